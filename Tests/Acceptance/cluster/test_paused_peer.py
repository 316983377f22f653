"""What a broker does while another one is paused, but not fenced yet."""

import contextlib
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from testkit import mirrors, raw, wire
from testkit.clusters import Cluster
from testkit.record_batches import build_batch
from testkit.transactions import call
from testkit.waiting import wait_for_value

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]

STORE_OFFSETS = 9


@pytest.fixture
def cluster(tmp_path):
    with Cluster(tmp_path, {"broker.session.timeout.ms": 30_000, "offsets.topic.num.partitions": 1}) as cluster:
        cluster.call("topic", "create", "t", "--partitions", "1")
        yield cluster


@contextlib.contextmanager
def paused(broker):
    broker.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        broker.process.send_signal(signal.SIGCONT)


def describe_partition(broker):
    return call(broker, "Metadata", 8, topics=[{"name": "t"}])["topics"][0]["partitions"][0]


def test_a_duplicate_with_acks_1_does_not_wait_for_followers(cluster):
    cluster.heal()
    node = describe_partition(cluster.brokers[0])["leaderId"]
    leader = cluster.brokers[node - 1]
    followers = [broker for broker in cluster.brokers if broker is not leader]
    raw.write(leader, "t", "first")
    batch = build_batch([("key", "value")], producer_id=9, producer_epoch=0, sequence=0)
    request = wire.produce_values("t", {0: batch}, acks=1)
    with paused(followers[0]), paused(followers[1]):
        for _ in range(2):
            row = call(leader, "Produce", 8, **request)["responses"][0]["partitionResponses"][0]
            assert (row["errorCode"], row["baseOffset"]) == (0, 1)
        # A wait for the followers would have ended only with their removal.
        assert len(describe_partition(leader)["isrNodes"]) == 3


def test_a_mirror_keeps_an_offset_that_is_committed_while_it_looks_up_epochs(cluster, broker):
    mirrors.create(broker, cluster, "other*")
    found = wait_for_value(
        lambda: call(cluster.brokers[0], "FindCoordinator", 1, key="g"), lambda row: row["errorCode"] == 0, seconds=120
    )
    node = found["nodeId"]
    coordinator, leader = cluster.brokers[node - 1], cluster.brokers[node % 3]
    cluster.call("cluster", "move", "__consumer_offsets", "--to", str(node))
    cluster.call("cluster", "move", "t", "--to", str(node % 3 + 1))
    mirrors.commit(coordinator, "g", "t", 10)
    offsets = [{"group": "g", "topic": "t", "partition": 0, "offset": 20, "metadata": ""}]
    with ThreadPoolExecutor() as pool, paused(leader):
        stored = pool.submit(call, coordinator, "ManageMirrors", 0, action=STORE_OFFSETS, name="m", offsets=offsets)
        # Nothing shows that the search has begun.
        time.sleep(1)
        mirrors.commit(coordinator, "g", "t", 90)
    assert stored.result()["errorCode"] == 0
    assert mirrors.offsets(coordinator, "g") == {("t", 0): (90, -1, "")}
