"""What `consume --decode --json` and the HTTP API show can be written again."""

import json
import struct
import uuid

import pytest

from testkit import brokers
from testkit.cli import Commands
from testkit.http_api import SETTINGS, Api, column, consume, problem, producer, send
from testkit.registries import Registry, avro, json_schema, protobuf
from testkit.reserved_ports import reserve_port

pytestmark = pytest.mark.martlet
TWO_MESSAGES = protobuf("message Created { string id = 1; } message Cancelled { string id = 1; }")
# Pairs of a schema and a payload.
SAMPLES = {
    "versions": [(avro(n="int"), b"\x02"), (avro(n="int", m=("int", 0)), b"\x02\x04")],
    "null": [({"schema": '["null", "string"]'}, payload) for payload in (b"\x00", b"\x02\x04{}")],
    "messages": [(TWO_MESSAGES, indexes + b"\x0a\x01x") for indexes in (b"\x00", b"\x02\x02")],
    "json": [(json_schema(type=["object", "string"]), payload) for payload in (b'{"value":[1.5]}', b'"{}"')],
}


@pytest.fixture(scope="module")
def own(tmp_path_factory):
    settings = SETTINGS | {"martlet.registry.listeners": f"127.0.0.1:{reserve_port()}"}
    with brokers.Martlet(tmp_path_factory.mktemp("martlet"), settings) as broker:
        yield Commands(broker)


def framed(number, payload):
    return struct.pack(">bi", 0, number) + payload


def stored(own, topic):
    return column(consume(own.broker, topic), "key", "value")


@pytest.mark.parametrize("sample", SAMPLES)
def test_decoded_records_are_written_as_the_same_bytes(own, sample):
    api, registry = Api(own.broker), Registry(own.broker)
    source, without_subject = own.topic(), own.topic()
    records = [
        {part: framed(registry.register(f"{source}-{part}", schema), payload) for part in ("key", "value")}
        for schema, payload in SAMPLES[sample]
    ] + [{"value": None}]
    send(producer(own.broker), source, [record | {"partition": 0} for record in records])
    original, shown = stored(own, source), api.read(source)
    lines = own.run(f"consume {source} --until-end --decode --json").stdout
    assert "Base64" not in lines
    for target in source, without_subject:
        own.run(f"produce {target} --json", input=lines)
        api.produce(target, *shown)
    assert stored(own, source) == 3 * original and stored(own, without_subject) == 2 * original


def test_a_foreign_schema_is_replaced_by_that_of_the_subject_or_refused(own):
    topic, other = own.topic(), own.topic()
    record = {"value": {"id": "x"}, "valueSchema": "id 999", "valueMessage": "Cancelled", "partition": 0}
    assert "id 999" in own.run(f"produce {topic} --json", status=1, input=json.dumps(record)).stderr
    assert "id 999" in problem(Api(own.broker).produce, topic, record)["detail"]
    number = Registry(own.broker).register(f"{topic}-value", TWO_MESSAGES)
    for wrong in {"valueMessage": "Paid"}, {"value": {"n": 1}}, {"valueSchema": "seven"}:
        own.run(f"produce {topic} --json", status=1, input=json.dumps(record | wrong))
    own.run(f"produce {topic} --json", input=json.dumps(record))
    own.run(f"produce {other} --json --schema {topic}-value", input=json.dumps(record))
    assert stored(own, topic) == stored(own, other) == [(None, framed(number, b"\x02\x02\x0a\x01x"))]


def test_a_schema_may_be_named_by_its_guid(own):
    topic, registry = own.topic(), Registry(own.broker)
    registry.register("by-guid", avro(n="int"))
    guid = registry.call("GET", "/subjects/by-guid/versions/1")["guid"]
    own.write(topic, {"value": {"n": 1}, "valueSchema": f"GUID {guid}", "partition": 0})
    assert stored(own, topic) == [(None, b"\x01" + uuid.UUID(guid).bytes + b"\x02")]


def test_without_a_registry_the_input_ends_at_a_decoded_line(broker):
    commands = Commands(broker)
    lines = '{"value": "a"}\n{"value": {}, "valueSchema": "id 1"}\n{"value": "c"}\n'
    assert "line 2: its value was decoded" in commands.run("produce t --json", status=1, input=lines).stderr
    assert commands.words("consume t --until-end") == ["a"]


def test_a_record_without_a_time_is_copied(own):
    api, topic = Api(own.broker), own.topic({"value": "a", "timestamp": -1})
    api.produce(topic, *api.read(topic))
    assert column(api.read(topic), "timestamp") == [-1, -1]
    assert own.objects(f"replay {topic} {own.topic()} --execute")[0]["records"] == 2
