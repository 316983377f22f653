"""The drawing of a streams group's topology in Chromium."""

import itertools
import shutil

import pytest

from testkit import consoles, hostile
from testkit.consoles import Console, expect
from testkit.streams_protocol import PROCESSOR, SOURCE, WORD_COUNT, StreamsMember, description, node

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]


@pytest.fixture
def console(tmp_path):
    playwright = pytest.importorskip("playwright.sync_api", reason="there is no Playwright: make console-tools")
    with playwright.sync_playwright() as driver, consoles.open_broker(tmp_path) as site:
        browser = driver.chromium.launch(
            executable_path=shutil.which("chromium") or pytest.skip("there is no chromium")
        )
        with Console(browser, site) as console:
            yield console


def overlap(first, second):
    return all(
        first[start] < second[start] + second[size] and second[start] < first[start] + first[size]
        for start, size in (("x", "width"), ("y", "height"))
    )


def test_the_topology_is_drawn_once_a_member_has_sent_it(console):
    console.site.create("lines")
    member = StreamsMember(hostile.Peer(console.site.brokers[0]))
    member.join()
    console.open("groups", "counter")
    console.follow("Topology")
    console.shows("No topology")

    assert member.push(WORD_COUNT) == 0
    console.page.reload()
    console.inspect("Subtopology 1", "Global store stop-words", "drop-stop-words", "Store counts")
    drawing = console.main.locator(".topology")
    boxes = [each.bounding_box() for each in drawing.locator("rect").all()]
    assert len(boxes) == 16
    assert not any(overlap(*pair) for pair in itertools.combinations(boxes, 2))
    expect(drawing.locator(".edge")).to_have_count(14)

    drawing.get_by_role("link", name="Topic lines").click()
    expect(console.page.locator("h1")).to_have_text("lines")

    # The broker stores whatever a member sends: markup, a cycle, an edge to nowhere, and more than can be drawn.
    markup = "<img src=x onerror=alert(1)>"
    odd = [node(markup, SOURCE, ["a", "nowhere"]), node("a", PROCESSOR, ["b"]), node("b", PROCESSOR, ["a", "b"])]
    large = [node(f"step-{index}", PROCESSOR, [f"step-{index + 1}"]) for index in range(310)]
    assert member.push(description(odd, [], large)) == 0
    console.open("groups", "counter", tab="topology")
    console.inspect(markup, "It has no nodes", "too large to draw")
