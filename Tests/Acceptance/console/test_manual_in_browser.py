"""The manual in Chromium: its search, its diagrams, and its pages on a phone."""

import re
import sys

import pytest

from testkit import manuals
from testkit.consoles import expect
from testkit.programs import Program

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]


@pytest.fixture(scope="module")
def manual_url(tmp_path_factory):
    site = tmp_path_factory.mktemp("manual")
    done = manuals.build(site)
    assert done.returncode == 0, done.stderr
    with Program(sys.executable, "-u", "-m", "http.server", "--bind", "127.0.0.1", "--directory", site, "0") as server:
        yield re.search(r"http://[\d.:]+/", server.wait_for("^Serving"))[0]


@pytest.fixture
def tab(browser, manual_url):
    with browser.new_context(base_url=manual_url) as context:
        yield context.new_page()


def test_the_search_finds_a_setting_an_alert_and_a_korean_word(tab):
    tab.goto("/")
    field = tab.get_by_placeholder("Search")
    field.click()
    for query, target in [
        ("min.insync.replicas", "#mininsyncreplicas"),
        ("BackupOld", "#backupold"),
        ("파티션", "CONCEPTS.ko/"),
    ]:
        field.fill(query)
        # The theme searches whenever a key is released.
        field.press("End")
        best_page = tab.locator(".md-search-result__item").first
        expect(best_page.locator(f'a[href*="{target}"]').first).to_be_visible()


def test_the_diagrams_are_drawn(tab):
    tab.goto("docs/internals/ARCHITECTURE/")
    # The theme replaces the `pre` of a diagram with a `div` when Mermaid has drawn it.
    expect(tab.locator("div.mermaid").first).to_be_visible()
    expect(tab.locator("pre.mermaid")).to_have_count(0)


@pytest.mark.parametrize("page", ["/", "docs/operate/CONFIGURATION/", "docs/operate/METRICS/", "commands/topic/"])
def test_a_page_fits_a_phone(tab, page):
    tab.set_viewport_size({"width": 390, "height": 844})
    tab.goto(page)
    assert tab.evaluate("document.body.scrollWidth") == 390
