"""Consumers that read nothing get little of the broker's work, and others go on while they hold its memory."""

import contextlib
import re
import socket

import pytest

from testkit import backups, queues, wire
from testkit.cli import describe_topic
from testkit.clients import create_topic
from testkit.hostile import MIB, Peer
from testkit.stalled_clients import (
    RECORD_BYTES,
    fetch_from_start,
    fill_small_partitions,
    reclaimed_connections,
    stalled_peers,
)
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet

BUDGET = 2 * MIB
SETTINGS = queues.SETTINGS | {"queued.max.request.bytes": BUDGET}


def served_partitions(response):
    rows = wire.parse("Fetch", 4, response)["responses"][0]["partitions"]
    assert not any(row["errorCode"] for row in rows)
    return sum(bool(row["records"]) for row in rows)


def metric(broker, series):
    return float(re.search(rf"^{series} (\S+)$", queues.metrics(broker), re.MULTILINE)[1])


def test_a_consumer_earns_larger_responses_by_reading(make_broker):
    broker = make_broker(settings={"martlet.http.listeners": "127.0.0.1:0"}).start()
    fill_small_partitions(broker, "events", 60)
    with Peer(broker, receive_buffer=4_096) as stalled, Peer(broker) as reading:
        stalled.send(fetch_from_start("events", 60) * 3)
        assert stalled.socket.recv(1, socket.MSG_PEEK)
        # 256 KiB, 1 MiB, and all that there is.
        counts = [9, 35, 60]
        assert [served_partitions(reading.call(fetch_from_start("events", 60))) for _ in counts] == counts
        assert metric(broker, 'kafka_network_requestmetrics_requests_total{request="Fetch",version="4"}') == 4
        assert served_partitions(stalled.read_response()) == counts[0]
        assert served_partitions(stalled.read_response()) == counts[1]


def test_a_first_response_has_the_bytes_that_its_fetch_waits_for(make_broker):
    broker = make_broker().start()
    fill_small_partitions(broker, "events", 30)
    with Peer(broker) as consumer:
        assert served_partitions(consumer.call(fetch_from_start("events", 30, minimum_bytes=20 * RECORD_BYTES))) == 20


@contextlib.contextmanager
def memory_pressure(broker, topic):
    """Consumers of the topic's first batch, which read nothing, take all memory for responses."""
    with stalled_peers(broker, fetch_from_start(topic, 1) * 1_000, 6):
        wait_until(lambda: metric(broker, "martlet_memory_used_bytes") >= BUDGET / 2 or reclaimed_connections(broker))
        yield
        wait_until(lambda: reclaimed_connections(broker), what="a stalled consumer to be closed")


def padded_numbers(count):
    return [f"{number:<{RECORD_BYTES}}" for number in range(count)]


@pytest.mark.nightly
def test_a_worker_gets_all_jobs_while_memory_is_short(make_broker):
    broker = make_broker(settings=SETTINGS).start()
    fill_small_partitions(broker, "events", 1)
    queue = queues.Queue(broker, partitions=4)
    # A lock does not end while its job waits for memory.
    queue.set("share.record.lock.duration.ms=60000")
    queue.add(padded_numbers(200))
    with memory_pressure(broker, "events"), contextlib.closing(queues.consumer(broker.address)) as worker:
        assert queues.work(worker, 200) == queues.first(range(200))
    queue.await_end()


@pytest.mark.nightly
def test_records_come_from_the_bucket_while_memory_is_short(make_broker, tmp_path):
    backup = backups.Backup.in_directory(tmp_path / "bucket", interval_ms=3_600_000)
    broker = make_broker(settings=SETTINGS | backup.settings | backups.QUICK_CLEANING).start()
    create_topic(broker, "events", **backups.TIERED)
    values = padded_numbers(200)
    backups.produce(broker, "events", values)
    backups.checkpoint(broker)
    wait_until(lambda: describe_topic(broker, "events")["partitions"][0]["localStartOffset"] == len(values))
    with memory_pressure(broker, "events"):
        assert backups.values(broker, "events") == values
