"""A broker under a cap on its memory, with hostile but valid clients. Each crowd asks for more than the cap."""

import contextlib
import resource
import time

import pytest
from confluent_kafka import Consumer, TopicPartition

from testkit import clients, wire
from testkit.hostile import MIB, Bystander, Memory, Peer, batch, produce, produce_error, record
from testkit.stalled_clients import fetch_from_start, fill_small_partitions, reclaimed_connections, stalled_peers
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]

BUDGET = 64 * MIB
# What the process may map beyond what it has before the crowd comes. That includes the stacks of further threads, and
# pages that were never touched. An allocation beyond it ends the broker.
CAP = 6 * BUDGET
PARTITIONS = 400
UPLOAD = produce("large", batch(record(bytes(900_000))))


def waiting_fetch():
    """It finds nothing for an hour."""
    values = wire.fetch_values("events", dict.fromkeys(range(PARTITIONS), 1), maxWaitMs=3_600_000)
    return wire.frame("Fetch", 4, values)


# What each client of a crowd sends, and how many clients there are.
CROWDS = {
    # With the usual minimum of one byte, each would get only one small response.
    "consumers that read nothing": (lambda: fetch_from_start("events", PARTITIONS, minimum_bytes=4 * MIB) * 20, 80),
    "metadata that nobody reads": (lambda: wire.frame("Metadata", 1, {"topics": None}) * 600, 60),
    "uploads that do not end": (lambda: UPLOAD[:-1], 500),
    "fetches that wait": (waiting_fetch, 900),
    "uploads behind fetches that wait": (lambda: waiting_fetch() + UPLOAD, 400),
}


def consume_all_partitions(broker):
    settings = {"bootstrap.servers": broker.address, "group.id": "honest", "enable.auto.commit": False, "log_level": 0}
    with contextlib.closing(Consumer(settings)) as consumer:
        consumer.assign([TopicPartition("events", index, 0) for index in range(PARTITIONS)])
        unread, deadline = set(range(PARTITIONS)), time.monotonic() + 300
        while unread:
            assert time.monotonic() < deadline, f"{len(unread)} partitions were not read"
            unread -= {message.partition() for message in consumer.consume(PARTITIONS, 0.2) if not message.error()}


@pytest.mark.parametrize("crowd", CROWDS)
def test_a_crowd_stays_within_the_cap_and_others_are_served(make_broker, crowd):
    settings = {"queued.max.request.bytes": BUDGET, "martlet.http.listeners": "127.0.0.1:0"}
    broker = make_broker(settings=settings).start()
    fill_small_partitions(broker, "events", PARTITIONS)
    clients.create_topic(broker, "large")
    make_content, count = CROWDS[crowd]
    bystander = Bystander(broker)
    with Memory(broker, crowd) as memory:
        cap = memory.read("VmData") + CAP
        resource.prlimit(broker.pid, resource.RLIMIT_DATA, (cap, cap))
        with stalled_peers(broker, make_content(), count):
            wait_until(lambda: reclaimed_connections(broker), 300, what="a stalled client to be closed", interval=0.5)
            bystander.goes_on()
            consume_all_partitions(broker)
            with Peer(broker) as producer:
                assert produce_error(producer.call(UPLOAD)) == 0
    bystander.finish()
    # Resident memory also has what comes on top of the budget, and what was freed but not yet returned to the kernel.
    assert memory.growth < 2 * BUDGET
