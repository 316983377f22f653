"""The overview, the cluster's name and colour, and the lag history, in Chromium."""

import contextlib
from types import SimpleNamespace

import pytest
from confluent_kafka import Consumer, TopicPartition

from testkit import consoles, groups, queues
from testkit.clusters import ThreeMachines
from testkit.consoles import Console, expect
from testkit.http_api import Api
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]

COLORS = ["red", "orange", "yellow", "green", "blue", "purple", "gray"]
MINUTE = 60_000
# 2026-03-10 09:00 in Seoul, the time zone of the browser.
MORNING = 1_773_100_800_000


@pytest.fixture
def console(browser, tmp_path):
    settings = {"martlet.lag.history.interval.ms": 500}
    with consoles.open_broker(tmp_path, settings) as site, Console(browser, site) as console:
        yield console


def test_the_overview_leads_to_the_time_at_which_a_lag_began(console):
    site = console.site
    (broker,) = site.brokers
    site.create("orders")
    groups.commit(broker, "billing", {("orders", 0): 0})
    console.open()
    console.shows("No group is falling behind")
    api = Api(broker)
    wait_until(lambda: api.get("/groups/billing/lag")["samples"])
    site.produce("orders", [{"value": "x", "timestamp": queues.now_ms() - 5 * MINUTE}] * 500)
    wait_until(lambda: api.get("/groups/billing/lag")["episodes"])
    console.page.reload()
    console.inspect("Groups that are behind", "500 offsets, no members")
    console.follow("billing")
    console.inspect("The lag began between", "It had reached 500 offsets", "is not back to normal")
    console.page.set_viewport_size({"width": 390, "height": 800})
    zone = console.main.locator("figcaption small").first
    assert zone.evaluate("zone => zone.offsetHeight < 2 * parseFloat(getComputedStyle(zone).fontSize)"), "one line"
    console.page.set_viewport_size({"width": 1280, "height": 800})
    console.open("groups")
    console.shows("Members", "Behind", "Dead letters", "min")
    console.open("topics")
    console.shows("Retention", "Forever")


def test_a_stuck_group_is_shown_with_its_offset(console):
    site = console.site
    site.create("orders", [{"value": "x", "timestamp": queues.now_ms() - 5 * MINUTE}] * 10)
    options = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
    with contextlib.closing(Consumer({"bootstrap.servers": site.client["bootstrap.servers"]} | options)) as consumer:
        consumer.subscribe(["orders"])
        assert consumer.poll(30)
        consumer.commit(offsets=[TopicPartition("orders", 0, 3)], asynchronous=False)
        wait_until(lambda: Api(site.brokers[0]).get("/groups/billing").get("stuck"))
        console.open()
        console.inspect("Groups that are behind", "stuck at offset 3 of orders-0 · 7 offsets")
        console.open("groups")
        console.shows("stuck at offset 3 of orders-0")
        console.follow("billing")
        console.inspect("The group is stuck at offset 3 of orders-0", "More consumers do not help")
        expect(console.stat("Trend")).to_have_text("stuck at offset 3 of orders-0")


def test_last_nights_lag_is_told_in_local_time(console):
    console.site.create("orders")
    groups.commit(console.site.brokers[0], "billing", {("orders", 0): 0})
    episode = {
        "beganAfter": MORNING - 560 * MINUTE,
        "beganBy": MORNING - 555 * MINUTE,
        "peakTime": MORNING - 360 * MINUTE,
        "peakLag": 12_000,
        "endedBy": MORNING - 300 * MINUTE,
    }
    samples = [{"time": MORNING - 5 * MINUTE * age, "lag": None if age == 9 else 0} for age in range(287, -1, -1)]
    history = {"intervalMs": 5 * MINUTE, "samples": samples, "episodes": [episode]}
    console.page.route("**/lag", lambda route: route.fulfill(json=history))
    console.page.clock.set_fixed_time(MORNING / 1000)
    console.open("groups", "billing")
    console.shows(
        "The lag began between 23:40 and 23:45 yesterday.",
        "It peaked with 12,000 offsets at 03:00 today, and was back to normal at 04:00.",
        "Where the line has a gap",
    )


def test_the_name_and_each_colour_are_in_the_frame_the_title_and_the_login_page(console):
    console.open("clients")
    expect(console.page).to_have_title("Clients · Martlet")
    console.site.call("config", "set", "--broker", "default", "martlet.cluster.name=Production <b>")
    console.page.evaluate("dispatchEvent(new Event('loginrequired'))")
    for color in COLORS:
        console.site.call("config", "set", "--broker", "default", f"martlet.cluster.color={color}")
        console.page.evaluate("dispatchEvent(new Event('datachange'))")
        expect(console.page.locator("html")).to_have_attribute("data-cluster-color", color)
        console.check_accessibility()
    console.shows("Log in to Martlet", "Production <b>")
    console.page.reload()
    expect(console.page).to_have_title("⚪ Production <b> · Clients · Martlet")
    expect(console.page.locator(".sidebar .cluster-name")).to_have_text("Production <b>")


def test_the_overview_shows_etcd_and_begins_with_the_cause_of_an_outage(browser, tmp_path):
    with ThreeMachines(tmp_path) as cluster:
        cluster.call("topic", "create", "orders")
        site = SimpleNamespace(url=f"http://{cluster.brokers[0].settings['martlet.http.listeners']}", key=None)
        with Console(browser, site) as console:
            console.open()
            console.inspect("3 of 3 members serving", "Backup", "not configured")
            for process in [*cluster.members[1:], cluster.brokers[2]]:
                process.__exit__()
            notices = console.main.locator(".notice")
            expect(notices.first).to_contain_text("etcd does not respond", timeout=120_000)
            expect(notices).to_have_count(1)
            console.inspect("stop no broker", "0 of 3 members serving")
            assert "Connection refused" not in console.main.inner_text()
