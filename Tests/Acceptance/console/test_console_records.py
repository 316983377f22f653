"""Finding, showing, editing and analyzing records in the console, in Chromium."""

import base64
import itertools
import json
import re
import struct

import pytest

from testkit import aging, consoles
from testkit.consoles import Console, expect
from testkit.http_api import Api
from testkit.registries import protobuf

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]

NEW_YEAR_2020 = 1_577_836_800_000
PHONE = {"width": 400, "height": 850}
FAILED_ABOVE_500 = 'total > 500 && status == "failed"'
serial_numbers = itertools.count()


@pytest.fixture(scope="module")
def site(browser, tmp_path_factory):
    with consoles.open_broker(tmp_path_factory.mktemp("broker")) as site:
        site.create("orders", [order(n) for n in range(900)], partitions=3)
        yield site


@pytest.fixture
def console(browser, site):
    with Console(browser, site) as console:
        yield console


@pytest.fixture
def name():
    return f"t{next(serial_numbers)}"


def order(n):
    """One each minute. The even ones have failed."""
    return {
        "key": f"order-{n}",
        "value": {"total": n, "status": "paid" if n % 2 else "failed", "items": [{"sku": f"A{n}"}], "note": "Timeout"},
        "partition": n % 3,
        "timestamp": NEW_YEAR_2020 + n * 60_000,
        "headers": [{"key": "source", "value": "web"}],
    }


def encoded(data):
    return base64.b64encode(data).decode()


def cells(console, column):
    return console.records.locator(f"td:nth-child({column})")


def keys(console):
    return cells(console, 5)


def search(console, values):
    console.fill(values)
    console.click("Search")


def test_a_newcomer_finds_the_newest_failed_order_above_500(console):
    console.open("topics", "orders")
    expect(console.records).to_have_count(50)
    console.click("Examples")
    console.inspect("In these records", "value.items[0].sku")
    console.click(FAILED_ABOVE_500)
    console.page.keyboard.press("Enter")
    console.shows("Paused: 100 records found", "newest first")
    console.click("Find more")
    console.shows("Finished: 199 records found", "Searched 900 records")
    expect(keys(console)).to_have_text([f"order-{n}" for n in range(898, 500, -2)])
    console.main.locator(".coverage summary").click()
    expect(console.main.locator(".coverage tbody td")).to_have_text("0 0 300 1 0 300 2 0 300".split())
    console.site.shell(console.main.locator(".coverage .command code").text_content() + " | wc -l | grep -x 199")


@pytest.mark.parametrize("limit", [2**32, 2**53])
def test_large_offsets_are_shown_exactly(browser, tmp_path, limit):
    offsets = range(limit - 2, limit + 2)
    with consoles.open_broker(tmp_path) as site:
        (broker,) = site.brokers
        site.create("old")
        broker.stop()
        aging.write_log(broker, "old", [offsets])
        broker.start()
        with Console(browser, site) as console:
            console.open("topics", "old")
            expect(cells(console, 3)).to_have_text([str(offset) for offset in reversed(offsets)])


def test_each_example_is_a_valid_filter(console):
    console.open("topics", "orders")
    console.click("Examples")
    for example in console.main.locator(".examples dt").all_text_contents():
        with console.page.expect_response("**/search") as response:
            search(console, {"Filter": example})
        assert response.value.ok, example


def test_mistakes_are_pointed_out(console):
    console.open("topics", "orders")
    search(console, {"Filter": 'note == "😀" && total # 5'})
    expect(console.main.locator(".failure mark")).to_have_text("#")
    field = console.main.get_by_label("Filter", exact=True)
    assert field.evaluate("input => input.value.slice(input.selectionStart, input.selectionEnd)") == "#"
    console.inspect(failures=1)
    search(console, {"Filter": "totl > 500"})
    console.shows("No record had the field value.totl")
    search(console, {"Filter": "", "Search keys, values and headers": "total > 897"})
    console.follow("Use it as a filter")
    expect(keys(console)).to_have_text(["order-899", "order-898"])


def test_text_ignores_case_unless_told(console):
    console.open("topics", "orders", text="timeout")
    expect(console.records.first.locator("mark")).to_have_text("Timeout")
    console.unfold_filters()
    console.main.get_by_label("Match case").check()
    console.shows("Finished: 0 records found")


def test_the_first_row_is_near_the_top_of_a_phone(console):
    console.page.set_viewport_size(PHONE)
    console.open("topics", "orders")
    expect(console.stat("Offsets")).to_have_text("900")
    assert console.records.first.bounding_box()["y"] < 330
    console.unfold_filters()
    search(console, {"Filter": FAILED_ABOVE_500, "Partitions": "0"})
    expect(keys(console).first).to_have_text("order-894")
    expect(console.main.get_by_label("Partitions")).to_be_hidden()
    expect(console.main.get_by_label("Filter", exact=True)).to_be_visible()
    expect(console.main.get_by_role("button", name="Filters")).to_have_text("Filters1")


def test_fields_and_headers_become_columns(console):
    console.open("topics", "orders", record="2:299")
    console.click("Show value.items[0].sku as a column")
    console.click('Show headers["source"] as a column')
    console.click("Close")
    console.begin("Columns", {"Another field": "a..b"})
    console.dialog.get_by_label("value.total").check()
    console.click("Apply")
    console.inspect("is not a field", failures=1)
    console.fill({"Another field": "coupon"})
    console.click("Apply")
    search(console, {"Filter": "total == 7"})
    console.page.reload()
    expect(console.records.locator(".extra")).to_have_text(["A7", "web", "7", "–"])
    console.inspect("items[0].sku", "source (header)")


def test_a_large_record_is_read_again_for_a_new_column(console, site, name):
    site.create(name, [{"value": {"padding": "x" * 30_000, "id": 7}}])
    console.open("topics", name)
    console.begin("Columns", {"Another field": "id"})
    console.click("Apply")
    expect(console.records.locator(".extra")).to_have_text(["7"])


def test_the_panel_steps_through_the_list_and_beyond_its_page(console):
    console.open("topics", "orders", record="2:283")
    console.shows("49 of 50+")
    for key, place, number in (("j", "50 of 50+", 850), ("ArrowRight", "51 of 100+", 849), ("k", "50 of 100+", 850)):
        console.page.keyboard.press(key)
        console.shows(place, f"order-{number}")
    expect(console.main.locator("tr.current")).to_contain_text("order-850")
    console.open("topics", "orders", record="2:299")
    expect(console.button("Previous record")).to_be_disabled()


def test_java_numbers_are_shown_searched_replayed_and_edited(console, site, name):
    site.create(name, [{"keyBase64": encoded(struct.pack(">q", n)), "value": f"v{n}"} for n in range(38, 44)])
    site.create(f"{name}-copy")
    console.open("topics", name, record="0:0")
    console.click("Show as long")
    console.begin("Edit and send again", {"Key": "9007199254740993"})
    console.confirm("Send")
    search(console, {"Filter": "key > 41"})
    expect(keys(console)).to_have_text(["9007199254740993", "43", "42"])
    for console.uses_commands in (False, True):
        console.begin("Replay all", {"Target topic": f"{name}-copy"})
        console.click("Preview")
        console.confirm("Replay")
    assert site.contents(f"{name}-copy") == site.contents(name)[4:] * 2


@pytest.mark.parametrize("uses_commands", [False, True])
def test_what_is_not_edited_keeps_its_bytes(console, site, name, uses_commands):
    console.uses_commands = uses_commands
    headers = [
        {"key": "binary", "valueBase64": "/w=="},
        {"key": "none", "value": None},
        {"key": " a=\nb", "value": "two\r\nlines"},
        {"key": "none", "value": "‹null›"},
    ]
    originals = [
        {"key": "\ufeffa\r\nb", "value": '{ "n": 1.50 }\r\n', "headers": headers},
        {"keyBase64": "/wA=", "value": None, "headers": []},
        {"key": "", "value": "", "headers": []},
        {"key": None, "valueBase64": "/wA=", "headers": []},
    ]
    site.create(name, originals)
    site.register(f"{name}-value", {"name": "total", "type": "long"})
    for offset in range(len(originals)):
        console.open("topics", name, record=f"0:{offset}")
        console.begin("Edit and send again")
        console.confirm("Send")
    console.open("topics", name, record="0:0")
    console.begin("Edit and send again", {"Value": "edited"})
    lines = console.dialog.get_by_label("Headers").input_value()
    console.fill({"Headers": lines + "\nretry=1"})
    console.confirm("Send")
    edited = originals[0] | {"value": "edited", "headers": [*headers, {"key": "retry", "value": "1"}]}
    assert site.contents(name) == [*originals, *originals, edited]


@pytest.mark.parametrize("uses_commands", [False, True])
def test_an_edited_value_keeps_its_schema_and_partition(console, site, name, uses_commands):
    console.uses_commands = uses_commands
    total = {"name": "total", "type": "long"}
    site.create(name, partitions=5)
    site.register(f"{name}-value", total)
    site.call("produce", name, "--schema", f"{name}-value", "--partition", "3", stdin='{"total": 1}\n')
    site.register(f"{name}-value", total, {"name": "currency", "type": "string", "default": "EUR"})
    console.open("topics", name, record="3:0")
    console.begin("Edit and send again", {"Value": '{"total": 2}'})
    console.inspect("written with the schema")
    console.confirm("Send")
    lines = site.call("consume", name, "--partition", "3", "--until-end", "--decode", "--json").splitlines()
    first, second = map(json.loads, lines)
    assert (second["value"], second["valueSchema"]) == ({"total": 2}, first["valueSchema"])


def test_an_edit_keeps_the_other_numbers_of_an_avro_record(console, site, name):
    site.create(name)
    site.register(f"{name}-value", {"name": "note", "type": "string"}, {"name": "total", "type": ["long", "double"]})
    site.call("produce", name, "--schema", f"{name}-value", stdin='{"note": "old", "total": 5.0}\n')
    console.open("topics", name, record="0:0")
    console.begin("Edit and send again")
    text = console.dialog.get_by_label("Value", exact=True).last.input_value()
    console.fill({"Value": text.replace("old", "new")})
    console.confirm("Send")
    original, copy = (
        base64.b64decode(record["valueBase64"]) for record in Api(site.brokers[0]).read(name, encoding="base64")
    )
    assert original.endswith(struct.pack("<d", 5)) and copy == original.replace(b"old", b"new")


def test_an_edit_that_would_drop_unknown_fields_needs_consent(console, site, name):
    schema = protobuf("message Order { string note = 1; }")["schema"]
    api = Api(site.brokers[0])
    number = api.post(f"/schemas/{name}-value/versions", type="PROTOBUF", schema=schema)["id"]
    header = {"key": "__value_schema_id", "valueBase64": encoded(struct.pack(">bib", 0, number, 0))}
    site.create(name, [{"valueBase64": encoded(b"\x0a\x03old\x78\x01"), "headers": [header]}])
    console.open("topics", name, record="0:0")
    console.begin("Edit and send again", {"Value": '{"note": "new"}'})
    console.click("Send")
    console.inspect("Protobuf fields that the schema lacks", failures=1)
    (original,) = site.contents(name)
    console.dialog.get_by_label("Send an edited value anyway").check()
    console.confirm("Send")
    assert site.contents(name) == [original, original | {"value": "\x0a\x03new"}]


def test_an_edit_keeps_line_ends_and_the_names_of_headers(console, site, name):
    header = {"key": "a\n\ufffd", "keyOriginal": encoded(b"a\n\xff")}
    site.create(name, [{"value": "one\r\nold", "headers": [header | {"value": "1"}]}])
    console.open("topics", name, record="0:0")
    console.begin("Edit and send again", {"Value": "one\nnew", "Headers": "a \ufffd=2"})
    console.confirm("Send")
    assert site.contents(name)[1] == {"key": None, "value": "one\r\nnew", "headers": [header | {"value": "2"}]}


def test_the_check_of_a_schema_warns_that_a_message_moves(console, site, name):
    Api(site.brokers[0]).post(f"/schemas/{name}/versions", type="PROTOBUF", schema=protobuf("message B {}")["schema"])
    console.open("schemas", name)
    console.begin("New version", {"Schema": protobuf("message A {} message B {}")["schema"]})
    console.click("Check")
    console.shows("can follow version 1", "the message B moves")


def test_the_analysis_names_the_skew_and_leads_to_its_key(console, site, name):
    hot = [{"key": "<b>hot</b>", "value": "v", "partition": 1}] * 90
    site.create(name, hot + [{"key": f"k{n}", "value": None, "partition": 0} for n in range(10)], partitions=2)
    console.open("topics", name)
    console.follow("Analysis")
    console.inspect(
        "the whole of 2 partitions", "partition 1 has 90.0 % of them", "No other key has more than 1 record"
    )
    expect(console.stat("Distinct keys")).to_have_text("11")
    expect(console.stat("Tombstones")).to_have_text("10")
    console.follow("<b>hot</b>")
    console.shows("Finished: 90 records found")

    console.page.route("**/analysis", lambda route: route.continue_(post_data='{"sample": 10}'), times=1)
    console.follow("Analysis")
    console.shows("the newest 10.0 % of each partition")
    console.click("Analyze all records")
    console.shows("the whole of 2 partitions", f"martlet topic analyze {name} --all")
    expect(console.page).to_have_url(re.compile("all=true"))


def test_the_analysis_shows_keys_as_numbers(console, site, name):
    site.create(name, [{"keyBase64": encoded(struct.pack(">i", 4711)), "value": "v"}] * 2)
    console.open("topics", name, tab="analysis")
    console.main.get_by_label("Key format").select_option(label="Integer")
    console.follow("4711")
    console.shows("Finished: 2 records found")


def test_records_that_cannot_be_judged_are_reported(console, site, name):
    records = [{"value": {"total": 7}}, {"value": {"total": "many"}}]
    site.create(name, records)
    report = "Left out 1 record that could not be judged. The first is at offset"
    console.open("topics", name)
    search(console, {"Filter": "total > 5 or totl > 5"})
    console.inspect(f"{report} 1 of {name}-0", "No record had the field value.totl")
    console.click("Live tail")
    expect(console.main.get_by_text("Live", exact=True)).to_be_visible()
    site.produce(name, records)
    console.inspect(f"{report} 3 of {name}-0", "No record had the field value.totl")
