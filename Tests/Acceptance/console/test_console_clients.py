"""The pages of clients in Chromium."""

import shutil

import pytest

from testkit import consoles
from testkit.consoles import Console, expect
from testkit.telemetry import steady_producer

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]

HASTY = "checkout <b>a/b,c=d"


@pytest.fixture
def console(tmp_path):
    playwright = pytest.importorskip("playwright.sync_api", reason="there is no Playwright: make console-tools")
    settings = {"martlet.telemetry.idle.interval.ms": 1000}
    with playwright.sync_playwright() as driver, consoles.open_broker(tmp_path, settings) as site:
        browser = driver.chromium.launch(
            executable_path=shutil.which("chromium") or pytest.skip("there is no chromium")
        )
        with Console(browser, site) as console:
            yield console


def test_the_producer_with_small_batches_is_found_and_watched(console):
    console.site.create("orders")
    (broker,) = console.site.brokers
    with (
        steady_producer(broker, HASTY, "orders", {"linger.ms": 0}),
        steady_producer(broker, "billing", "orders", {"linger.ms": 500, "enable.metrics.push": False}),
    ):
        console.open("clients")
        console.inspect(f"{HASTY} sends many small batches", "billing")
        console.main.locator(".notice a").click()
        console.shows("Its batches are too small", "Raise linger.ms", "Not watched")

        console.begin("Watch this client")
        console.confirm("Start watching")
        console.inspect("Watched for another", "Time in its queue", "without the wait for linger.ms")

        console.uses_commands = True
        console.begin("Stop watching")
        console.confirm("Stop watching")
        expect(console.button("Stop watching")).to_have_count(0)

        console.open("clients", "billing")
        console.shows("This client reports nothing", "enable.metrics.push", "Records per batch")
