"""A broker whose syncs do not end accepts only a few megabytes."""

import time

import pytest

from testkit import mirrors, raw
from testkit.clients import create_topic
from testkit.gray_failures import SickDisk
from testkit.raw import Raw
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
VALUE = bytes(150_000)
BATCHES = 100
# The limit of each shard on a disk that has stored next to nothing.
LIMIT = 1 << 20


def size(broker):
    return sum(path.stat().st_size for path in broker.data.glob("t-*/*.log"))


def size_when_full(broker):
    wait_until(lambda: size(broker) >= LIMIT)
    # A broker without a limit would go on meanwhile.
    time.sleep(0.5)
    return size(broker)


def test_new_connections_wait_before_their_first_requests(make_broker):
    broker = make_broker(settings={"martlet.shards": 1})
    disk = SickDisk(broker)
    broker.start()
    create_topic(broker, "t", 1)
    raw.write(broker, "t", b"first")
    connections = [Raw(broker) for _ in range(BATCHES)]
    with disk.hung():
        for connection in connections:
            connection.send_produce("t", [(None, VALUE)])
        assert size_when_full(broker) < 3 * LIMIT
        assert Raw(broker).end_offset("t") == (0, 1)
    assert sorted(connection.receive_produce()[:2] for connection in connections) == [
        (0, offset) for offset in range(1, BATCHES + 1)
    ]


@pytest.mark.nightly
def test_a_mirror_waits_for_the_disk(make_broker):
    source, target = make_broker("source").start(), make_broker("target", settings={"martlet.shards": 1})
    disk = SickDisk(target)
    target.start()
    # A single partition would wait for its verification anyway.
    partitions = 10
    create_topic(source, "t", partitions)
    raw.write(source, "t", b"first")
    mirrors.create(source, target, "t")
    mirrors.wait_for_end([source], target)
    with disk.hung():
        for number in range(BATCHES):
            raw.write(source, "t", VALUE, partition=number % partitions)
        assert size_when_full(target) < 3 * LIMIT
    mirrors.wait_for_end([source], target)
