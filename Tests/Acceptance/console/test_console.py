"""The console in Chromium, on one open broker and on three secured ones."""

import base64
import contextlib
import itertools
import json
import re
import subprocess

import pytest
from confluent_kafka import Consumer, Producer, ShareConsumer

from testkit import cli, consoles, mirrors
from testkit.backups import TIERED_ARGUMENTS, Backup
from testkit.consoles import Console, expect
from testkit.queues import now_ms
from testkit.secured import AUTHORIZER, Secured, password_of
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]

MARKUP = """<img src=x onerror="alert('$HOME')"> a/b?c#%41+&"""
LARGE_NUMBER = 9_007_199_254_740_993
NEW_YEAR_2020 = 1_577_836_800_000
HOSTILE = [
    {
        "key": MARKUP,
        "value": json.dumps({MARKUP: [MARKUP], "id": LARGE_NUMBER}),
        "headers": [{"key": MARKUP, "value": MARKUP}],
    },
    {
        "keyBase64": "/wA=",
        "valueBase64": base64.b64encode(b"\xff\x00<b>").decode(),
        "headers": [{"key": "h", "valueBase64": "/w=="}],
    },
    {"key": "\ufeffgone", "value": None, "headers": [{"key": "h", "value": None}]},
    {"key": "", "value": "a\u202eb\u200b\x00\u2028"},
]
on_one = pytest.mark.parametrize("site", ["one"], indirect=True)
on_three = pytest.mark.parametrize("site", ["three"], indirect=True)
serial_numbers = itertools.count(100)


@pytest.fixture(scope="module")
def one(tmp_path_factory):
    with consoles.open_broker(tmp_path_factory.mktemp("one")) as site:
        yield site


@pytest.fixture(scope="module")
def three(tmp_path_factory):
    with consoles.secured_cluster(tmp_path_factory.mktemp("three")) as site:
        yield site


@pytest.fixture(params=["one", "three"])
def site(request, browser):
    site = request.getfixturevalue(request.param)
    request.node.brokers = site.brokers
    return site


@pytest.fixture
def visitor(browser, site):
    """Not logged in."""
    with Console(browser, site) as console:
        yield console


@pytest.fixture
def console(visitor, site):
    if site.key:
        visitor.open("clients")
        visitor.log_in("admin")
    return visitor


@pytest.fixture(params=["button", "command"])
def both_ways(request, console):
    """A dialog's button and the command that it shows have the same effect."""
    console.uses_commands = request.param == "command"


@pytest.fixture
def name():
    return f"t{next(serial_numbers)}"


def orders(count):
    """One each minute."""
    return [
        {
            "key": f"k{n}",
            "value": {"n": n, "user": {"id": n % 10}},
            "timestamp": NEW_YEAR_2020 + n * 60_000,
            "headers": [{"key": "parity", "value": "odd" if n % 2 else "even"}],
        }
        for n in range(count)
    ]


def refuse(route, _request=None, status=503):
    route.fulfill(status=status, json={"status": status, "title": "Busy", "detail": "Try later."})


def alter_responses(console, pattern, change):
    """Lets `change` edit the broker's responses, for states that take long to bring about."""

    def respond(route):
        body = route.fetch().json()
        change(body)
        route.fulfill(json=body)

    console.page.route(pattern, respond)


def test_a_tiered_topic_shows_its_records_and_what_the_bucket_has(browser, tmp_path):
    backup = Backup.in_directory(tmp_path / "bucket")
    with consoles.open_broker(tmp_path, backup.settings) as site, Console(browser, site) as console:
        site.create("orders", orders(3))
        site.call("config", "set", "--topic", "orders", *TIERED_ARGUMENTS)
        site.call("remote", "checkpoint")
        wait_until(lambda: json.loads(site.call("topic", "describe", "orders", "--json"))["size"] == 0)
        console.open("topics", "orders")
        console.inspect("In bucket", "Backup age", "k0")
        console.follow("Partitions")
        console.inspect("B in bucket")


def test_an_empty_broker_says_what_to_do(browser, tmp_path):
    with consoles.open_broker(tmp_path) as site, Console(browser, site) as console:
        for section, advice in {
            "": "create your first topic",
            "topics": "martlet topic create",
            "groups": "martlet consume",
            "schemas": "martlet schema register",
            "transactions": "--transactional-id",
            "mirrors": "martlet mirror create",
            "nowhere": "no such page",
            "access": "No users",
        }.items():
            console.open(section)
            console.inspect(advice)
        console.follow("Rules")
        console.inspect("martlet secure")
        console.open("clients")
        console.main.get_by_label("Show internal connections").check()
        console.inspect("martlet-console")


def test_overview(console, site):
    console.open()
    expect(console.stat("Brokers")).to_have_text(f"{len(site.brokers)} of {len(site.brokers)} running")
    expect(console.main.locator("canvas[width]:visible")).to_have_count(2)
    console.inspect(*(str(broker.data) for broker in site.brokers))
    console.follow(f"Broker {len(site.brokers)}")
    console.fill({"Filter settings": "log.dirs"})
    console.inspect(str(site.brokers[-1].data))


@on_one
def test_a_part_fails_by_itself(console):
    console.page.route("**/findings*", refuse, times=1)
    console.open()
    console.inspect("Try later.", "1 of 1 running", failures=1)
    finding = {"code": "test", "severity": "warning", "what": MARKUP, "why": "A reason.", "fix": "A remedy."}
    console.page.route("**/findings*", lambda route: route.fulfill(json={"items": [finding], "total": 1}))
    console.click("Try again")
    console.main.get_by_text(MARKUP).click()
    console.inspect("A remedy.")


def test_a_topic_is_created_changed_trimmed_and_deleted(console, site, name, both_ways):
    console.open("topics")
    console.begin("Create topic", {"Name": name, "Partitions": "2", "Settings": "retention.ms=3d"})
    console.confirm("Create")
    if not console.uses_commands:
        console.shows("No records")
    console.open("topics", name, tab="settings", filter="retention.ms", sort="-name")
    setting = console.rows.filter(has=console.page.get_by_text("retention.ms", exact=True))
    console.inspect("259200000")
    for values, result in (({"Value": "2h"}, "7200000"), ({"Use": "The broker's default"}, "Broker configuration")):
        setting.get_by_role("button").click()
        console.fill(values)
        console.confirm("Save")
        expect(setting).to_contain_text(result)
    console.follow("Partitions")
    console.begin("Add partitions", {"New total": "3"})
    console.confirm("Add")
    expect(console.rows).to_have_count(3)
    console.inspect()

    site.produce(name, [order | {"partition": 1} for order in orders(10)])
    for values, deleted, left in (
        ({"Time": "2020-01-01 09:02"}, 2, 8),
        ({"Delete": "Records before an offset", "Offset": "5", "Partitions": "1"}, 3, 5),
        ({"Delete": "All records"}, 5, 0),
    ):
        console.begin("Trim", values)
        expect(console.button("Delete records")).to_be_disabled()
        console.click("Preview")
        console.shows(f"Up to {deleted} records")
        console.confirm("Delete records")
        expect(console.stat("Offsets")).to_have_text(str(left))

    console.begin("Delete", {"Type its name to confirm": "another"})
    expect(console.dialog.locator("input:invalid")).to_have_count(1)
    console.fill({"Type its name to confirm": name})
    console.confirm("Delete topic")
    console.open("topics", filter=name)
    console.shows("No topics match")


@on_one
def test_the_state_of_a_list_is_in_its_address(console, site, name):
    site.call("topic", "create", *(f"{name}-{n:02}" for n in range(53)))
    console.open("topics")
    console.fill({"Filter topics": name})
    expect(console.page).to_have_url(re.compile("filter="))
    console.click("Topic")
    expect(console.rows.first).to_contain_text(f"{name}-52")
    console.click("Next")
    console.inspect("51–53 of 53")
    console.page.reload()
    console.follow(f"{name}-00")
    console.inspect("No records")
    console.page.go_back()
    expect(console.rows.get_by_role("link")).to_have_text([f"{name}-02", f"{name}-01", f"{name}-00"])


@on_one
def test_keys_lead_everywhere_and_a_poll_keeps_focus_and_selection(console, site, name):
    site.create(f"{name}-b")
    console.open("topics", filter=name)
    link, keyboard = console.main.get_by_role("link", name=f"{name}-b"), console.page.keyboard
    expect(link).to_be_visible()
    console.main.press("j")
    link.select_text()
    site.create(f"{name}-a")
    expect(console.rows).to_have_count(2)
    expect(link).to_be_focused()
    assert console.page.evaluate("String(getSelection())") == f"{name}-b"
    keyboard.press("/")
    expect(console.main.get_by_role("searchbox")).to_be_focused()
    keyboard.press("Control+k")
    keyboard.type(f"{name}-a")
    console.inspect(f"{name}-a")
    keyboard.press("Enter")
    expect(console.page.locator("h1")).to_have_text(f"{name}-a")


@on_one
def test_a_hidden_tab_does_not_poll(console):
    console.page.clock.install()
    console.open("topics", filter="none")
    console.shows("No topics match")
    console.set_hidden(True)
    console.page.evaluate(
        "() => { window.requests = []; window.fetch = url => new Promise(() => requests.push(url.split('?')[0])); }"
    )
    for is_hidden, requests in ((True, []), (False, ["api/v1/label.json", "api/v1/topics"])):
        console.set_hidden(is_hidden)
        console.page.clock.run_for(30_000)
        assert sorted(console.page.evaluate("requests")) == requests


@on_one
def test_the_menu_of_a_phone_and_the_theme(console):
    console.page.set_viewport_size({"width": 400, "height": 800})
    console.open("topics")
    console.click("Menu")
    console.click("Switch theme")
    console.page.get_by_role("link", name="Groups").click()
    expect(console.button("Switch theme")).to_be_hidden()
    console.page.reload()
    expect(console.page.locator("html")).to_have_attribute("data-theme", "dark")


def test_hostile_records_are_shown_as_they_are(console, site, name):
    site.create(name, HOSTILE)
    console.open("topics", filter=name)
    console.follow(name)
    console.inspect(MARKUP, "Tombstone", "ff 00 3c 62 3e", "a‹U+202E›b‹U+200B›‹U+0000›‹U+2028›")
    console.follow("1")
    console.inspect("00000000 ff 00 3c 62 3e")
    console.click("Next record")
    console.page.reload()
    expect(console.dialog.locator(".tree")).to_contain_text(f"id: {LARGE_NUMBER}")
    expect(console.dialog.locator(".facts > *")).to_have_text([MARKUP, MARKUP])
    console.inspect()
    console.page.keyboard.press("Escape")
    expect(console.page).not_to_have_url(re.compile("record="))


@on_one
def test_large_values_and_topics_make_small_pages(console, site, name):
    values = [json.dumps(list(range(100_000))), "[" * 50_000 + "]" * 50_000, "\x00" * 500_000]
    site.create(name, [{"value": value, "partition": 0} for value in values], partitions=1100)
    for offset in range(3):
        console.open("topics", name, partition=0, record=f"0:{offset}")
        expect(console.stat("Offset")).to_have_text(str(offset))
        assert console.page.locator("*").count() < 2000 and len(console.page.content()) < 300_000
    console.open("topics", name, tab="partitions")
    console.shows("1–50 of 1,100")
    console.follow("Records")
    console.shows("3 records, newest first")
    site.call("topic", "delete", name)


@on_one
def test_a_record_that_the_api_omits_is_no_tombstone(console, site, name):
    site.call("topic", "create", name, "--config", "max.message.bytes=8000000")
    site.call("produce", name, "--max-request-size", "8000000", stdin="x" * (5 << 20))
    console.open("topics", name, record="0:0")
    console.shows("Too large to show: 5 MiB", "martlet consume")
    console.click("Close")
    console.main.get_by_label("Select 0:0").check()
    console.click("Download")
    console.shows("The download failed: record 0:0 is too large")


def test_records_are_paged_and_found_by_offset_and_time(console, site, name):
    site.create(name, orders(70))
    console.open("topics", name)
    expect(console.records.first).to_contain_text("k69")
    console.click("Load more")
    expect(console.records).to_have_count(70)
    console.unfold_filters()
    for values, offsets in (
        ({"From": "68"}, ["68", "69"]),
        ({"From": "2020-01-01 09:10", "Until": "2020-01-01T00:12Z"}, ["10", "11"]),
    ):
        console.fill(values)
        console.click("Search")
        expect(console.records.get_by_role("link")).to_have_text(offsets)
    console.fill({"From": "yesterday"})
    console.click("Search")
    console.shows("“yesterday” is not a time")


def test_search(console, site, name):
    site.create(name, orders(300) + HOSTILE, partitions=3)
    for values, found in (
        ({"Key": "k7"}, "1 record"),
        ({"Key": "k"}, "0 records"),
        ({"Search keys, values and headers": MARKUP}, "1 record"),
        ({"JSON field": "user.id=3", "Header": "parity=odd"}, "30 records"),
    ):
        console.open("topics", name)
        console.unfold_filters()
        console.fill(values)
        console.click("Search")
        console.shows(f"Finished: {found} found", "Searched 304 records", "in 3 partitions")
    console.click("Add a JSON field condition")
    console.fill({"JSON field": "n=13"})
    console.click("Search")
    console.page.reload()
    console.inspect("Finished: 1 record found", "k13")
    console.open("topics", name, header="parity=even")
    console.click("Find more")
    console.shows("Finished: 150 records found")


@on_one
def test_a_search_is_stopped_continued_and_retried(console, site, name):
    site.create(name, orders(10))
    held = []
    responses = iter([held.append, refuse, lambda route: refuse(route, status=429)])
    console.page.route("**/search", lambda route: next(responses, type(route).fallback)(route))
    with console.page.expect_request("**/search"):
        console.open("topics", name, key="k7")
    console.click("Stop")
    console.shows("Stopped: 0 records")
    held[0].abort()
    console.click("Continue")
    console.shows("Finished: 1 record found")


def test_the_live_tail_resumes_without_a_gap_and_is_bounded(console, site, name):
    site.create(name, orders(1))
    console.open("topics", name)
    console.click("Live tail")
    expect(console.main.locator(".status .badge")).to_have_text("Live")
    site.produce(name, HOSTILE[:1])
    console.inspect(MARKUP)
    with console.page.expect_event("requestfailed", lambda request: "/stream" in request.url):
        console.set_hidden(True)
    site.produce(name, orders(2))
    console.set_hidden(False)
    expect(console.records.get_by_role("link")).to_have_text(["3", "2", "1"])
    console.click("Pause")
    site.produce(name, orders(2000))
    site.call("topic", "trim", name, "--before-offset", "10")
    console.click("Resume")
    console.shows("1,997 records", "Deleted before they could be shown: up to 6 records")
    expect(console.records).to_have_count(500)


@pytest.mark.parametrize("has_proxy", [False, True])
def test_the_live_tail_outlasts_a_restart(browser, tmp_path, has_proxy):
    with contextlib.ExitStack() as stack:
        site = stack.enter_context(
            consoles.open_broker(tmp_path, {"martlet.console.anonymous.remote": str(has_proxy).lower()})
        )
        if has_proxy:
            site = stack.enter_context(consoles.behind_nginx(site, tmp_path))
        console = stack.enter_context(Console(browser, site))
        site.create("orders", orders(1))
        console.open("topics", "orders", live="true", **{"from": 0})
        console.shows("k0")
        site.brokers[0].kill()
        console.shows("status 502" if has_proxy else "does not respond", "Reconnecting")
        site.brokers[0].start()
        site.produce("orders", orders(2))
        expect(console.records.get_by_role("link")).to_have_text(["2", "1", "0"])


@on_three
def test_the_console_works_under_the_path_of_a_proxy(browser, site, name, tmp_path):
    site.create(name, orders(3))
    group = name + MARKUP
    site.call("consume", name, "--group", group, "--from", "beginning", "--until-end")
    with consoles.behind_nginx(site, tmp_path) as proxied, Console(browser, proxied) as console:
        console.page.goto(f"{proxied.url}#/topics/{name}?record=0:1")
        console.log_in("admin")
        expect(console.dialog).to_contain_text("k1")
        console.click("Close")
        console.main.get_by_label("Select all shown").check()
        with console.page.expect_download() as download:
            console.click("Download")
        assert len(download.value.path().read_text().splitlines()) == 3

        console.click("Live tail")
        expect(console.main.locator(".status .badge")).to_have_text("Live")
        for count, uses_commands in enumerate([False, True], start=1):
            console.uses_commands = uses_commands
            console.begin("Write record", {"Value": "proxied"})
            console.confirm("Write")
            expect(console.records).to_have_count(count)

        console.open("groups", group)
        expect(console.stat("Lag")).to_have_text("2")
        expect(console.main.locator("canvas[width]")).to_be_visible()
        console.click("Log out")
        console.shows("Log in to Martlet")


@on_one
def test_a_shown_time_means_the_same_to_commands_and_in_links(console, site, name):
    site.create(name, orders(3))
    console.open("topics", name)
    console.unfold_filters()
    console.fill({"From": "2020-01-01 09:01"})
    console.click("Search")
    expect(console.records).to_have_count(2)
    expect(console.page).to_have_url(re.compile(re.escape("09%3A01%2B09%3A00")))
    shown = console.records.last.locator("td").nth(3).inner_text()
    assert shown == "2020-01-01 09:02:00+09:00"
    assert json.loads(site.call("consume", name, "--from", shown, "--until-end", "--json"))["key"] == "k2"
    console.begin("Trim", {"Time": shown})
    console.shows("Asia/Seoul", "2020-01-01T00:02:00.000Z")
    console.fill({"Time": "2020-02-30"})
    console.shows("is not a time")


def test_records_are_written(console, site, name, both_ways):
    site.create(name)
    console.open("topics", name)
    for values in (
        {"Key": MARKUP, "Value": "one\ntwo\u202e\\n!", "Headers": f"h={MARKUP}"},
        {"Kind of value": "Bytes, as base64", "Base64": "/wA=", "Partition": "0"},
        {"Key": "k", "Kind of value": "Tombstone"},
    ):
        console.begin("Write record", values)
        console.confirm("Write")
    expect(console.records).to_have_count(3)
    assert site.contents(name) == [
        {"key": MARKUP, "value": "one\ntwo\u202e\\n!", "headers": [{"key": "h", "value": MARKUP}]},
        {"key": None, "valueBase64": "/wA=", "headers": []},
        {"key": "k", "value": None, "headers": []},
    ]


def test_a_record_with_a_schema_is_written_decoded_and_downloaded(console, site, name, both_ways):
    site.create(name, HOSTILE)
    site.register(f"{name}-value", {"name": "total", "type": "long"})
    console.open("topics", name)
    console.begin("Write record", {"Value": json.dumps({"total": LARGE_NUMBER})})
    console.confirm("Write")
    console.follow("4")
    console.shows(f"total: {LARGE_NUMBER}", "Schema id")
    console.click("Hex")
    console.shows("82 80 80 80 80 80 80 20")
    console.click("Close")
    console.main.get_by_label("Select all shown").check()
    with console.page.expect_download() as download:
        console.click("Download")
    site.create(f"{name}-copy")
    site.call("produce", f"{name}-copy", "--json", stdin=download.value.path().read_text())
    assert site.contents(f"{name}-copy") == site.contents(name)


def test_ticked_records_and_a_whole_search_are_replayed(console, site, name, both_ways):
    def replay(button, target, count):
        site.create(target)
        console.begin(button, {"Target topic": target})
        console.click("Preview")
        console.shows(f"{count} records will be written")
        assert site.contents(target) == []
        console.confirm("Replay")
        return site.contents(target)

    site.create(name, orders(3000) + HOSTILE)
    source = site.contents(name)
    console.open("topics", name)
    for offset in (3000, 3001):
        console.main.get_by_label(f"Select 0:{offset}").check()
    assert replay("Replay", f"{name}-ticked", 2) == source[3000:3002]
    console.open(
        "topics", name, header="parity=even", text="user", partition=0, isolation="uncommitted", **{"from": 100}
    )
    assert replay("Replay all", f"{name}-found", "1,450") == source[100:3000:2]


@on_one
def test_a_replay_copies_what_was_previewed_and_is_not_retried(console, site, name):
    site.create(name, orders(3))
    site.create(f"{name}-copy")
    console.open("topics", name)
    console.begin("Replay all", {"Target topic": f"{name}-copy"})
    console.click("Preview")
    console.shows("3 records will be written")
    console.page.route("**/replay", refuse, times=1)
    console.click("Replay")
    console.shows("Stopped after 0 of 3 records", "Try later.")
    console.click("Preview")
    console.shows("3 records will be written")
    site.produce(name, orders(1))
    console.confirm("Replay")
    assert site.contents(f"{name}-copy") == site.contents(name)[:3]


def test_a_group_with_its_member_and_trend(console, site, name):
    # Without timestamps, the member does not count as stuck when it has stayed at its offset for 30 seconds.
    site.create(name, [{"value": "v", "timestamp": -1}] * 10)
    group = name + MARKUP
    settings = {"group.id": group, "client.id": MARKUP, "auto.offset.reset": "earliest", "enable.auto.commit": False}
    with contextlib.closing(Consumer(site.client | settings)) as consumer:
        consumer.subscribe([name])
        consumer.commit(consumer.poll(60), asynchronous=False)
        console.open("clients", filter="onerror")
        console.inspect(MARKUP, name)
        console.open("topics", name, tab="clients")
        console.shows(MARKUP)
        console.follow("Groups")
        console.shows(group)
        console.open("groups", filter=name)
        console.inspect("Stable")
        console.follow(group)
        expect(console.stat("Lag")).to_have_text("9")
        console.shows("steady")
        site.produce(name, orders(50))
        console.inspect("rising")
        for tab in ("Members", "Rebalances"):
            console.follow(tab)
            expect(console.rows.filter(has_text=MARKUP).first).to_be_visible()
            console.inspect()
        console.begin("Delete")
        console.click("Delete group")
        expect(console.dialog.get_by_role("alert")).to_be_visible()


@on_one
def test_the_trend_counts_partitions_without_a_commit(console, site, name):
    site.create(name, [{"value": "v", "partition": 0}] * 100, partitions=2)
    mirrors.commit(site.brokers[0], name, name, 0)
    console.open("groups", filter=name)
    console.shows("steady")
    site.produce(name, [{"value": "v", "partition": 1}] * 500)
    mirrors.commit(site.brokers[0], name, name, 60)
    console.inspect("40 + 500 without a commit", "rising")
    console.open("groups", name)
    console.inspect("40 + 500 without a commit", "rising", f"no offset in {name} (1)")
    assert "the lag leaves out up to 500 records" in site.call("group", "describe", name)

    console.begin("Reset offsets", {"Move to": "An offset", "Offset": "999"})
    console.click("Preview")
    console.shows("999 is past the end")
    console.click("Cancel")
    mirrors.commit(site.brokers[0], name, name, 999)
    console.shows(f"beyond the end of {name} (0)")

    alter_responses(console, f"**/v1/groups/{name}", lambda group: group["partitions"][0].update(end=None, lag=None))
    console.inspect(f"These figures leave out {name} (0)", "at least 0 +")
    expect(console.stat("Trend")).to_have_text("–")


@on_one
def test_a_trend_has_to_exceed_the_noise(console):
    console.open("topics")
    for samples, direction in (
        ([0, 0, 1, 3], "steady"),
        ([3, 2, 1, 0], "steady"),
        ([0, 900, 100, 800, 50, 950], "steady"),
        ([1_000_000, 999_950, 999_900, 999_850], "steady"),
        ([900, 900, 0, 100, 200, 300], "steady"),
        ([1_000_000, 1_000_050, 1_000_100, 1_000_150], "rising"),
        ([400, 300, 200, 100], "falling"),
    ):
        found = console.page.evaluate(
            "async samples => (await import('/console/trend.js')).directionOf(samples)", samples
        )
        assert found == direction, samples


def test_a_group_is_reset_and_deleted(console, site, name, both_ways):
    site.create(name, orders(10))
    group = name + MARKUP
    site.call("consume", name, "--group", group, "--from", "beginning", "--until-end")
    console.open("groups", group)
    expect(console.stat("Lag")).to_have_text("0")
    for values, effect, lag in (
        ({"Move to": "The beginning"}, "reads 10 again", 10),
        ({"Move to": "An offset", "Offset": "4"}, "skips 4", 6),
        ({"Move to": "A relative offset", "Offsets": "-1", "Topic": name, "Partitions": "0"}, "reads 1 again", 7),
        ({"Move to": "A time", "Time": "2020-01-01 09:08"}, "skips 5", 2),
        ({"Move to": "The end"}, "skips 2", 0),
    ):
        console.begin("Reset offsets", values)
        console.click("Preview")
        console.shows(effect)
        console.confirm("Reset")
        expect(console.stat("Lag")).to_have_text(str(lag))
    console.begin("Delete")
    console.confirm("Delete group")
    console.open("groups", filter=name)
    console.shows("No groups match")


def test_a_queue_is_shown_and_redriven(console, site, name, both_ways):
    group, letters = name + MARKUP, f"dlq.{name}"
    site.create(name, orders(5))
    site.call("topic", "create", letters, "--config", "errors.deadletterqueue.group.enable=true")
    site.call(
        "config",
        "set",
        "--group",
        group,
        "share.auto.offset.reset=earliest",
        "share.record.lock.duration.ms=60000",
        "martlet.share.retry.backoff.ms=300000",
        f"errors.deadletterqueue.topic.name={letters}",
        "errors.deadletterqueue.copy.record.enable=true",
    )
    for acknowledgement, count in {"reject": "3", "release": "2"}.items():
        site.call("consume", name, "--share", "--group", group, "--count", count, "--acknowledge", acknowledgement)
    site.produce(name, orders(1))
    with ShareConsumer(
        site.client | {"group.id": group, "client.id": MARKUP, "share.acknowledgement.mode": "explicit"}
    ) as worker:
        worker.subscribe([name])
        wait_until(lambda: len(worker.poll(1)))
        site.produce(name, orders(4))
        console.open("groups", filter=name)
        members, lag, behind, dead_letters = "1", "7", re.compile(r"\d d"), "3"
        expect(console.rows.locator("td.numeric")).to_have_text([members, lag, behind, dead_letters])
        console.open("groups", group)
        for label, count in {"In flight": "1", "Retrying": "2", "Dead": "3", "Waiting": "4"}.items():
            expect(console.stat(label)).to_have_text(count)
        expect(console.main.locator("table", has_text="Held by")).to_contain_text(MARKUP)
        console.inspect()

    console.begin("Redrive dead letters", {"Key": "k1"})
    console.click("Preview")
    console.shows("1 record will be sent back")
    console.confirm("Redrive")
    expect(console.stat("Waiting")).to_have_text("5")

    site.call("consume", name, "--group", f"{name}-audit", "--from", "beginning", "--until-end")
    console.begin("Redrive dead letters")
    console.click("Preview")
    console.shows("2 records will be sent back", f"get them too: {name}-audit")
    console.click("Redrive")  # The command would ask, because of the other group.
    expect(console.stat("Waiting")).to_have_text("7")
    assert [record["key"] for record in site.contents(name)[10:]] == ["k1", "k0", "k2"]


def test_a_queue_is_created_and_one_reason_is_retried(console, site, name, both_ways):
    def take(count, *options):
        return site.call("consume", name, "--share", "--group", name, "--count", str(count), *options)

    console.open("groups")
    console.begin("Create queue", {"Name": name, "Keep jobs for": "3d"})
    console.confirm("Create")
    two_days_ago = now_ms() - 2 * 86_400_000
    site.produce(name, [order | {"timestamp": two_days_ago} for order in orders(5)])
    console.open("groups", name)
    expect(console.stat("Behind")).to_have_text("2 d")
    expect(console.main).not_to_contain_text("may delete it")
    site.call("config", "unset", "--topic", name, "martlet.queue.group")
    console.inspect("retention.ms may delete it in 23 h")
    for reason in ("timeout after 3 s", MARKUP, "timeout after 12.5 s", "no such user", "no such user"):
        take(1, "--acknowledge", "reject", "--reason", reason)
    expect(console.stat("Dead")).to_have_text("5")

    console.follow("Show dead letters")
    console.inspect("timeout after # s", MARKUP)
    reasons = console.main.get_by_role("group", name="reasons").locator("tbody tr")
    reasons.filter(has_text="timeout after # s").get_by_role("button", name="Retry these").click()
    console.shows("2 records will be sent back")
    console.confirm("Retry")
    expect(reasons.filter(has_text="retried")).to_have_text([re.compile("timeout after # s.*all retried")])

    console.main.get_by_label(f"Tick dlq.{name}-0@4").check()
    console.click("Retry ticked letters")
    console.shows("1 record will be sent back")
    console.confirm("Retry")
    expect(reasons.filter(has_text="no such user")).to_contain_text("1 retried")
    assert [record["key"] for record in site.contents(name)[5:]] == ["k0", "k2", "k4"]

    console.follow("no such user")
    console.main.get_by_label("Hide retried").click()
    expect(console.main.get_by_role("group", name="dead letters").locator("tbody tr")).to_have_count(1)
    console.follow(f"{name}-0@3")
    console.shows(f"Record of {name}", "k3")


def test_scheduled_records_and_blocked_keys_are_shown(console, site, name, both_ways):
    site.create(name, [])
    settings = ["martlet.share.order=key", "martlet.share.order.on.dead=block", "martlet.share.delay.max.ms=86400000"]
    site.call("config", "set", "--group", name, "share.auto.offset.reset=earliest", *settings)
    site.produce(name, [{"key": MARKUP, "value": "job"}] * 3 + [{"value": "later", "delayMs": 7_200_000}])
    site.call("consume", name, "--share", "--group", name, "--count", "1", "--acknowledge", "reject")
    console.open("groups", name)
    for label, text in {"Scheduled": "1", "Waiting": "2", "Next due": re.compile("^in [12]")}.items():
        expect(console.stat(label)).to_have_text(text)
    keys = console.main.locator("table", has_text="Blocked by")
    expect(keys).to_contain_text(f"{name}-0@0")
    expect(keys).to_contain_text(MARKUP)
    console.inspect()

    console.begin("Skip")
    console.confirm("Skip")
    expect(keys).to_have_count(0)


def test_schemas_with_versions_and_a_diff(console, site, name):
    subject, first = name + MARKUP, {"name": "total", "type": "long", "doc": MARKUP}
    site.register(subject, first)
    site.register(subject, first, {"name": "currency", "type": "string", "default": "EUR"})
    console.open("schemas", filter=name)
    console.inspect(subject)
    console.follow(subject)
    console.inspect("currency")
    console.fill({"Show": "Version 1"})
    expect(console.main.locator("pre")).not_to_contain_text("currency")
    console.fill({"Compare with": "Version 2"})
    console.page.reload()
    expect(console.main.locator("ins", has_text="currency")).to_be_visible()
    console.inspect("New readers can read old records")


def test_a_schema_is_registered_gets_a_field_and_gives_a_sample(console, site, name, both_ways):
    site.create(name)
    console.open("schemas")
    console.begin("Register schema", {"Subject": f"{name}-value"})
    expect(console.button("Register")).to_be_disabled()
    console.click("Check")
    console.inspect("will begin a new subject")
    console.confirm("Register")

    console.open("schemas", f"{name}-value")
    console.begin("New version")
    schema = json.loads(console.dialog.get_by_label("Schema", exact=True).input_value())
    schema["fields"].append({"name": "total", "type": "long", "doc": MARKUP})
    console.fill({"Schema": json.dumps(schema, indent=2)})
    console.click("Check")
    console.inspect("cannot be registered", "Order.total", "To fix it")
    expect(console.dialog.locator("ins", has_text="total")).to_be_visible()
    expect(console.button("Register")).to_be_disabled()
    schema["fields"][-1]["default"] = 0
    console.fill({"Schema": json.dumps(schema, indent=2)})
    console.click("Check")
    console.confirm("Register")
    expect(console.stat("Version")).to_have_text("2")

    console.open("topics", name)
    console.begin("Write record")
    console.confirm("Write")
    assert site.call("consume", name, "--from", "beginning", "--until-end", "--decode") == '{"id":"text","total":1}\n'


@on_one
def test_a_new_version_keeps_the_references_and_a_draft_is_marked(console, site, name):
    site.create(name)
    sku = {"type": "string", "pattern": "^A-7$"}
    order = {"type": "object", "properties": {"sku": {"$ref": "sku.json"}}, "required": ["sku"]}
    for subject, schema, references in (
        (f"{name}-sku", sku, ""),
        (f"{name}-key", {"type": "integer", "minimum": 5}, ""),
        (f"{name}-value", order, f"sku.json={name}-sku"),
    ):
        console.open("schemas")
        values = {"Subject": subject, "Type": "JSON Schema", "Schema": json.dumps(schema), "References": references}
        console.begin("Register schema", values)
        console.click("Check")
        console.confirm("Register")
        expect(console.main.locator("h1")).to_have_text(subject)
    console.inspect("References", f"{name}-sku, version 1")
    console.begin("New version")
    console.click("Check")
    console.shows(f"--reference sku.json={name}-sku@1", "This schema is version 1 already")
    console.open("topics", name)
    console.begin("Write record")
    expect(console.dialog.get_by_label("Key", exact=True)).to_have_value("5")
    console.inspect("No valid sample of the value", "^A-7$")


def test_compatibility_levels_are_set_and_reset(console, site, name, both_ways):
    def choose(dialog, level):
        console.begin(dialog, {"Level": level})
        console.confirm("Save")

    site.register(name, {"name": "total", "type": "long"})
    console.open("schemas")
    choose("Default compatibility", "Forward")
    console.open("schemas", name)
    choose("Compatibility", "Full transitive")
    expect(console.stat("Compatibility")).to_have_text("Full transitive")
    choose("Compatibility", "Default")
    expect(console.stat("Compatibility")).to_have_text("Forward")
    console.open("schemas")
    choose("Default compatibility", "Default")
    assert site.call("schema", "compatibility", name) == "BACKWARD\n"


def test_a_transaction_is_aborted(console, site, name, both_ways):
    site.create(name)
    producer = Producer(site.client | {"transactional.id": name + MARKUP, "transaction.timeout.ms": 600_000})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce(name, "undecided")
    assert producer.flush(60) == 0
    console.open("topics", name)
    console.shows("No records")
    console.unfold_filters()
    console.main.get_by_label("Uncommitted").check()
    console.shows("undecided")
    console.open("transactions", filter=name)
    console.main.get_by_label("Only open ones").check()
    console.inspect(name + MARKUP, "Ongoing")
    console.begin("Abort")
    console.confirm("Abort transaction")
    console.shows("No transactions match")


@on_one
def test_each_view_of_records_says_what_an_open_transaction_holds_back(console, site, name):
    site.create(name, orders(1))
    producer = Producer(site.client | {"transactional.id": name, "transaction.timeout.ms": 600_000})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce(name, "undecided")
    assert producer.flush(60) == 0
    site.produce(name, orders(2))
    notice = "holds back up to 3 records: partition 0 from offset 1"
    console.open("topics", name)
    console.inspect(notice)
    console.open("topics", name, key="k0")
    console.shows("Finished: 1 record found", notice)
    console.begin("Replay all", {"Target topic": name})
    console.click("Preview")
    console.shows("1 record will be written", notice)
    console.open("topics", name, live="true")
    console.shows(notice)
    producer.commit_transaction(60)
    expect(console.records).to_have_count(3)
    expect(console.main).not_to_contain_text("holds back")


@on_one
def test_a_mirror_shows_halted_partitions_and_gaps(console, site, name, broker):
    def halt(response):
        for partition in response["items"][0]["partitions"]:
            partition.update(state="halted", problem="The logs differ.", lag=None, gaps=[{"start": 5, "end": 9}])

    cli.call(broker, "topic", "create", name)
    site.call("mirror", "create", "--name", name, "--from", broker.address, name)
    alter_responses(console, "**/v1/mirrors?*", halt)
    console.open("mirrors", filter=name)
    console.shows("Halted", "at least 0")
    console.follow(name)
    expect(console.stat("State")).to_have_text("Halted")
    console.inspect(f"before they were mirrored: 5 to 8 of {name}-0")


def test_a_mirror_is_paused_and_resumed(console, site, name, broker, both_ways):
    cli.call(broker, "topic", "create", name)
    site.call("mirror", "create", "--name", name, "--from", broker.address, name)
    console.open("mirrors", filter=name)
    console.inspect(broker.address)
    console.begin("Pause")
    console.confirm("Pause")
    console.follow(name)
    expect(console.stat("State")).to_have_text("Paused")
    console.begin("Resume")
    console.confirm("Resume")
    console.inspect("Running", "Copying")
    console.follow("Settings")
    console.inspect("bootstrap.servers")


def test_users_are_added_and_deleted(console, name, both_ways):
    console.open("access", filter=name)
    console.begin("Add user", {"Name": name + MARKUP, "Password": "s3cret"})
    expect(console.dialog).not_to_contain_text("s3cret")
    console.confirm("Save", stdin="s3cret\n")
    console.inspect(name + MARKUP)
    console.begin("Change password", {"Password": "another"})
    console.confirm("Save", stdin="another\n")
    console.begin("Delete")
    console.confirm("Delete user")
    console.shows("No users match")


@on_three
def test_rules_are_added_and_removed(console, name, both_ways):
    console.open("access", tab="rules", filter=name)
    for values in (
        {"Pattern": "orders*", "Operation": "write"},
        {"Resource": "cluster", "Operation": "describe"},
        {"Permission": "deny", "Resource": "group", "Pattern": MARKUP, "Host": "10.0.0.1"},
    ):
        console.begin("Add rule", {"Principal": name} | values)
        console.confirm("Add")
        for value in values.values():
            expect(console.rows).to_contain_text(value, ignore_case=True)
        console.inspect()
        console.begin("Remove")
        console.confirm("Remove")
        console.shows("No rules match")


@on_three
def test_a_refusal_is_explained_and_lifted(console, browser, site, name):
    site.create(name, [{"value": "confidential"}])
    site.call("user", "create", name, stdin=password_of(name))
    site.call("acl", "grant", name, "describe", name)
    with Console(browser, site) as guest:
        guest.open("clients")
        guest.log_in(name)
        for section in ("", "topics", "groups", "schemas", "transactions", "mirrors", "clients", "access"):
            guest.open(section)
            expect(guest.main.locator(".loading, .failure.bad")).to_have_count(0)
        guest.open("topics", name, tab="records")
        expect(guest.stat("Partitions")).to_have_text("1")
        guest.inspect(failures=1)
        guest.follow("Why is this refused?")
        guest.inspect("Refused", "The rule that would allow it")

        console.open("access", tab="check")
        console.fill({"Principal": name, "Name": name})
        console.click("Check")
        console.begin("Add rule")
        console.confirm("Add")
        console.inspect("Allowed", "The rule that decides")
        guest.page.go_back()
        guest.shows("confidential")
        site.call("user", "delete", name)
        guest.shows("Your login has ended.")


@on_three
def test_logins(visitor, site):
    visitor.open("groups")
    visitor.fill({"User": "admin", "Password": "wrong"})
    visitor.click("Log in")
    expect(visitor.main.get_by_role("alert")).to_be_visible()
    visitor.inspect()
    visitor.fill({"Method": "OIDC token", "Token": site.key.token(sub="carol")})
    visitor.click("Log in")
    visitor.shows("carol", "No groups")
    assert visitor.page.evaluate("document.cookie") == ""
    visitor.click("Log out")
    visitor.shows("Log in to Martlet")


def test_an_anonymous_user_is_offered_a_login(browser, tmp_path):
    settings = (
        consoles.listeners()
        | AUTHORIZER
        | {"sasl.enabled.mechanisms": "SCRAM-SHA-512", "super.users": "User:ANONYMOUS"}
    )
    with (
        Secured(tmp_path, settings, ["PLAINTEXT", "SASL_SSL"]) as broker,
        Console(browser, consoles.Site([broker])) as console,
    ):
        broker.add_users("alice")
        console.open("topics")
        for button in ("Log in", "Continue without a login", "Log in"):
            console.click(button)
            expect(console.page.locator("h1")).to_have_text("Log in to Martlet" if button == "Log in" else "Topics")
        console.log_in("alice")


@on_one
def test_a_shell_reads_back_each_word_of_a_command(console):
    words = [MARKUP, "-x", "", "~", "*", "{a,b}", "=ls", "`id`", "a'b\\", "tab\tline\n'!\\", "\u202e한😀a"]
    console.open("clients")
    command = console.page.evaluate(
        "async words => (await import('/console/commands.js')).martlet('verb', words)", words
    )
    for shell in ("bash", "zsh"):
        printed = subprocess.check_output(
            [shell, "-c", f"martlet() {{ printf '%s\\0' \"$@\"; }}; {command}"], text=True
        )
        assert printed.split("\0")[3:-1] == ["--", *words]
