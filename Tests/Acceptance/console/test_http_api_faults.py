"""The HTTP API while brokers, disks and etcd fail, beside mirrors, and with records that are made to use up its
memory.
"""

import contextlib
import http.client
import json
import os
import select
import signal
import struct
import threading
from pathlib import Path

import pytest

from testkit import mirrors
from testkit.cli import call
from testkit.clients import Background
from testkit.clusters import SHORT_DEMOTIONS, Cluster, Relay, stopped_etcd
from testkit.codec import unsigned_varint
from testkit.disks import fill
from testkit.hostile import MIB, Memory
from testkit.http_api import (
    SETTINGS,
    Api,
    column,
    consume,
    places,
    problem,
    producer,
    records_of,
    refusal,
    send,
    values,
)
from testkit.registries import Registry, avro, json_schema, protobuf
from testkit.secured import AUTHORIZER
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]
LISTS = ["/cluster", "/topics", "/groups", "/clients", "/findings", "/schemas", "/transactions", "/mirrors", "/users"]


@pytest.fixture
def cluster(tmp_path, request):
    with Cluster(tmp_path, SETTINGS | SHORT_DEMOTIONS | {"offsets.topic.replication.factor": 3}) as cluster:
        request.node.brokers = cluster.brokers
        wait_until(lambda: not refusal(Api(cluster.brokers[0]).create, "t", 3))
        cluster.heal()
        yield cluster


@pytest.fixture
def api(make_broker):
    return Api(make_broker(settings=SETTINGS).start())


def to_each(value):
    return [{"value": value, "partition": partition} for partition in range(3)]


@pytest.mark.parametrize("fault", ["kill", "pause", "move"])
def test_writers_streams_and_searches_go_on_when_leaders_change(cluster, fault):
    api, written, ending = Api(cluster.brokers[0]), [], threading.Event()

    def write():
        while not ending.wait(0.02):
            written.extend(api.produce("t", *to_each("x")))

    def search():
        while not ending.wait(0.1):
            before, steps = set(places(written[:])), []
            if status := refusal(steps.extend, api.steps("POST", "/topics/t/search", limit=200)):
                assert status == 503
                continue
            found = places(records_of(steps))
            assert found == sorted(set(found)) and {each for each, _ in before - set(found)} <= set(
                steps[0]["coverage"]["unavailable"]
            )

    def goes_on():
        stream.take(len(written) + 30)

    with api.follow("t") as stream:
        workers = [Background(write), Background(search)]
        try:
            for victim, replicas in zip(cluster.brokers[1:], ("2,3", "1,2")):
                goes_on()
                if fault == "kill":
                    cluster.kill([victim], goes_on)
                elif fault == "pause":
                    cluster.pause(victim)
                else:
                    cluster.call("cluster", "move", "t", "--to", replicas)
                cluster.heal()
            goes_on()
        finally:
            ending.set()
            for worker in workers:
                worker.finish()
        assert places(stream.take(len(written))) == places(written) == places(consume(cluster, "t", 3))


def test_readers_move_to_another_broker_which_says_what_is_unavailable(cluster):
    lost, other = map(Api, cluster.brokers[:2])
    lost.post("/topics", topic="single", partitions=3, replicationFactor=1, config={"min.insync.replicas": "1"})
    offline = column(lost.get("/topics/single")["partitions"], "leader").index(1)
    with lost.follow("t") as earlier:
        for topic in ("t", "single"):
            lost.produce(topic, *to_each("x"))
    first = lost.post("/topics/t/search", limit=1)
    assert not any(refusal(other.get, path) for path in LISTS)
    lost.broker.kill()
    assert {path: refusal(other.get, path) for path in LISTS} == dict.fromkeys(LISTS)
    cluster.await_fence(lost.broker)
    with other.follow("t", earlier.id) as stream:
        assert (
            places(stream.take(3))
            == places(first["records"] + other.search("t", cursor=first["cursor"]))
            == [(0, 0), (1, 0), (2, 0)]
        )
    assert column(other.get("/cluster")["brokers"], "state") == ["fenced", "running", "running"]
    assert column([other.get("/topics/single")["partitions"][offline]], "leader", "awaitedBrokers") == [(None, [1])]
    assert (
        other.get("/topics/single/records")["unavailable"]
        == other.post("/topics/single/search")["coverage"]["unavailable"]
        == [offline]
    )
    failure = problem(other.produce, "single", *to_each("y"))
    assert failure["status"] == refusal(other.follow, "single") == refusal(other.replay, "single", target="t") == 503
    assert ["error" in each for each in failure["records"]] == [each == offline for each in range(3)]


def test_records_and_lists_are_served_while_etcd_is_away(cluster):
    api = Api(cluster.brokers[1])
    with stopped_etcd(cluster):
        assert {path: refusal(api.get, path) for path in LISTS} == dict.fromkeys(LISTS)
        assert refusal(api.create, "new") == 503
        assert places(api.produce("t", *to_each("x"))) == places(api.search("t"))
    wait_until(lambda: refusal(api.create, "new") != 503)


def test_a_broker_that_alone_has_lost_etcd_does_not_serve_by_its_old_permissions(tmp_path):
    cluster = Cluster(tmp_path, SETTINGS | AUTHORIZER | {"super.users": "User:ANONYMOUS"})
    lonely = cluster.brokers[2]
    with Relay(cluster.etcd, lonely) as relay, cluster:
        api, registry = Api(lonely), Registry(lonely)
        wait_until(lambda: not refusal(api.create, "t"))
        cluster.call("cluster", "move", "t", "--to", "1,2")
        registry.register("s", avro())
        with api.follow("t") as stream:
            relay.is_cut = True
            assert stream.ending() == 503
        assert refusal(api.get, "/session") == refusal(api.produce, "t", "x") == 503
        assert registry.refusal("GET", "/subjects") == 50001
        relay.is_cut = False
        wait_until(lambda: not refusal(api.produce, "t", "x"))
        assert registry.get("/subjects") == ["s"]


def create_with_costly_schema(api, topic):
    Registry(api.broker).register(
        f"{topic}-value", json_schema(allOf=[{"items": {"minimum": -number}} for number in range(20)])
    )
    return api.create(topic)


def test_a_write_that_is_encoded_in_many_steps_is_all_or_nothing_and_lets_others_pass(api):
    api.produce(api.create("plain"), "x")

    def writes_that_pass(count):
        topic = create_with_costly_schema(api, f"costly-{count}")
        records = [{"value": [number] + [0] * 2_000} for number in range(count)]
        assert problem(api.produce, topic, *records, {"value": [-1]})["detail"].startswith(f"records[{count}]: ")
        passed = 0
        with api.sent("POST", f"/api/v1/topics/{topic}/records", json.dumps({"records": records})) as slow:
            while not select.select([slow.sock], [], [], 0)[0]:
                api.produce("plain", "x")
                passed += 1
            assert slow.getresponse().status == 200
        assert values(api.read(topic)) == values(records)
        return passed

    # A faster machine needs more records.
    assert any(writes_that_pass(count) > 10 for count in (20, 100, 500))


@pytest.mark.parametrize("work", ["encoding", "decoding"])
def test_work_with_schemas_counts_for_the_request_quota(api, work):
    """The quota allows 50 ms in its window, far more than the shards need for one request."""
    if work == "encoding":
        create_with_costly_schema(api, "t")
    else:
        number = Registry(api.broker).register("t-value", json_schema())
        value = struct.pack(">bi", 0, number) + json.dumps([[1]] * 100_000).encode()
        send(producer(api.broker, **{"compression.type": "gzip"}), api.create("t"), [{"value": value}] * 20)
    call(api.broker, "quota", "set", "--client-id", "martlet-console", "request_percentage=0.5")
    if work == "encoding":
        api.produce("t", {"value": [1] * 100_000})
    else:
        api.get("/topics/t/records")
    wait_until(lambda: refusal(api.get, "/schemas") == 429, 5)


def test_a_mirror_is_paused_and_resumed_and_its_topic_is_read_only(api, make_broker):
    source = Api(make_broker("source", settings=SETTINGS).start())
    source.produce(source.create("t"), "first")
    mirrors.create(source.broker, api.broker, "t")
    mirrors.wait_for_end([source.broker], api.broker)
    with api.follow("t", offset=0) as stream:
        api.post("/mirrors/m/pause")
        assert column(api.items("/mirrors"), "name", "state") == [("m", "paused")]
        source.produce("t", "second")
        api.post("/mirrors/m/resume")
        assert stream.take(2) == source.read("t")
        assert refusal(api.produce, "t", "refused") == refusal(api.replay, "t", target="t") == 409
        mirrors.promote(api.broker)
        api.produce("t", "third")
        assert values(stream.take(3)) == ["first", "second", "third"]


def test_a_full_disk_refuses_records_and_can_be_freed_by_the_api(make_broker, small_disk):
    disk, broker, written = small_disk(48), make_broker(settings=SETTINGS), []
    broker.data = disk / "data"
    api = Api(broker.start())
    api.produce(api.create("old"), *["x" * 900_000] * 4)
    api.create("t")
    fill(disk / "ballast")
    assert refusal(lambda: [written.extend(api.produce("t", "x" * 900_000)) for _ in range(60)]) == 503
    assert places(api.read("t")) == places(written) and "broker.directory.space" in column(
        api.items("/findings"), "code"
    )
    api.delete("/topics/old")
    (disk / "ballast").unlink()
    written += api.produce("t", "again")
    assert places(consume(broker.restart_after_kill(), "t")) == places(written)


def test_the_processes_that_convert_protobuf_are_replaced_and_end_with_the_broker(api):
    def children():
        return [
            int(pid)
            for file in Path(f"/proc/{api.broker.pid}/task").glob("*/children")
            for pid in file.read_text().split()
        ]

    def await_end(pids, cause):
        descriptors = list(map(os.pidfd_open, pids))
        cause()
        for descriptor in descriptors:
            assert select.select([descriptor], [], [], 60)[0]
            os.close(descriptor)

    Registry(api.broker).register("t-value", protobuf("message View { string page = 1; }"))
    with api.follow(api.create("t"), where="page=home") as stream:
        for count in (1, 2, 3):
            await_end(pids := children(), lambda: [os.kill(pid, signal.SIGKILL) for pid in pids])
            api.produce("t", {"value": {"page": "home"}})
            assert (
                values(stream.take(count)) == values(api.search("t", where=["page=home"])) == [{"page": "home"}] * count
            )
    assert children()
    await_end(children(), api.broker.kill)


def test_a_stream_decodes_again_after_a_message_that_was_too_large_to_convert(api):
    fields = " ".join(f"int32 field_number_{n} = {n};" for n in range(1, 101))
    Registry(api.broker).register(
        "t-value", protobuf(f"message Job {{ repeated Part parts = 1; int32 id = 2; }} message Part {{ {fields} }}")
    )
    with api.follow(api.create("t"), where="id=7") as stream:
        api.produce("t", {"value": {"parts": [{}] * 10_000}})
        wait_until(lambda: api.produce("t", {"value": {"id": 7}}) and stream.read_event())


def test_many_requests_leave_no_memory_and_no_descriptors(api):
    def work(rounds):
        for _ in range(rounds):
            for path in LISTS:
                api.get(path)
            assert api.read("t", limit=2) and api.search("t", limit=2) and api.replay("t", target="copy")
            assert [refusal(api.produce, "copy", each) for each in ("x", {"value": "x", "timestamp": 2**62})] == [
                None,
                400,
            ]
            assert refusal(api.get, "/groups/absent") == refusal(api.read, "absent") == 404
            assert refusal(lambda: api.follow("t", offset=0).take(3)) in (None, 429)

    def descriptors():
        return len(os.listdir(f"/proc/{api.broker.pid}/fd"))

    api.produce(api.create("t", 3), *to_each("x" * 5_000))
    api.create("copy")
    work(1)
    before = descriptors()
    work(100)
    with Memory(api.broker, "8,000 requests") as memory:
        work(400)
    wait_until(lambda: descriptors() <= before + 8)
    memory.settles(8 * MIB)


@pytest.mark.parametrize("path", ["/metrics", "/api/v1/session", "/config"])
def test_a_request_that_is_passed_to_a_shard_leaves_nothing_behind(api, path):
    def repeat(count):
        for _ in range(count):
            connection.request(*request)
            with connection.getresponse() as response:
                assert response.read() and response.status < 500

    url, request = (
        (Registry(api.broker).url, ("DELETE", f"{path}/absent")) if path == "/config" else (api.url, ("GET", path))
    )
    connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=120)
    repeat(2_000)
    with Memory(api.broker, path) as memory:
        repeat(15_000)
    assert memory.after - memory.before < MIB


def test_streams_that_nobody_reads_hold_little_memory(api):
    send(producer(api.broker, **{"compression.type": "zstd"}), api.create("t", 8), [{"value": "x" * 10_000}] * 20_000)
    with Memory(api.broker, "ten streams") as memory, contextlib.ExitStack() as stack:
        for _ in range(10):
            stack.enter_context(api.follow("t", offset=0)).take(1)
        memory.stays_the_same()
    assert memory.growth < 50 * MIB


@pytest.mark.parametrize("kind", ["zeros", "page-of-symbols", "record-of-symbols"])
def test_records_that_grow_when_they_are_shown_take_bounded_memory(api, kind):
    if kind == "zeros":
        records = [{"value": bytes(30 * MIB)}] * 2
    else:
        schema = avro(states={"type": "array", "items": {"type": "enum", "name": "State", "symbols": ["S" * 1_000]}})
        number, items = Registry(api.broker).register("t-value", schema), 100 if kind == "page-of-symbols" else 100_000
        records = [{"value": struct.pack(">bi", 0, number) + unsigned_varint(2 * items) + bytes(items + 1)}] * (
            100_000 // items
        )
    send(producer(api.broker, **{"compression.type": "gzip", "message.max.bytes": 64 * MIB}), api.create("t"), records)
    readers = [
        lambda: api.get("/topics/t/records", limit=1_000)["records"],
        lambda: api.post("/topics/t/search", limit=1_000)["records"],
        lambda: api.follow("t", offset=0).take(1),
    ]
    with Memory(api.broker, kind) as memory:
        assert [read()[0]["offset"] for read in readers] == [0, 0, 0]
    assert memory.growth < 128 * MIB


def test_a_body_of_many_small_parts_takes_bounded_memory(api):
    api.create("t")
    for records, status in [
        ([{"value": "x" * 380}] * 10_000, None),
        ([[0]] * 1_000_000, 400),
        ([{"value": [0] * 2_000_000}], 413),
    ]:
        with Memory(api.broker, f"status {status}") as memory:
            assert (
                refusal(api.call, "POST", "/topics/t/records", json.dumps({"records": records}, separators=(",", ":")))
                == status
            )
        assert memory.growth < 128 * MIB
