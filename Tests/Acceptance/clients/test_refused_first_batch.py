"""A new producer's second batch does not overtake a first one that was refused.

librdkafka 2.16.0 (in confluent-kafka 2.16.1) reports a refused batch as delivered once a later one has succeeded.
And if a later one gets OUT_OF_ORDER_SEQUENCE_NUMBER, it raises its epoch, and can write records twice.
"""

import itertools

import pytest

from testkit import wire
from testkit.cli import call
from testkit.clusters import Cluster
from testkit.hostile import Peer
from testkit.record_batches import build_batch
from testkit.transaction_protocol import Request
from testkit.waiting import wait_for_value, wait_until

pytestmark = pytest.mark.martlet
UNKNOWN_TOPIC_OR_PARTITION = 3
NOT_LEADER_OR_FOLLOWER = 6
NOT_ENOUGH_REPLICAS = 19
OUT_OF_ORDER_SEQUENCE_NUMBER = 45
KAFKA_STORAGE_ERROR = 56


def send(peer, sequence=None, partition=0, value="value"):
    """The error code of one batch. Without a sequence its producer is not idempotent."""
    producer = {} if sequence is None else {"producer_id": 7, "producer_epoch": 0, "sequence": sequence}
    values = wire.produce_values("t", {partition: build_batch([value], **producer)})
    return max(Request("Produce", 8, **values).errors(peer), default=0)


def check_order(peer, partition=0):
    wait_until(lambda: send(peer, partition=partition) == 0)
    assert [send(peer, sequence, partition) for sequence in (1, 0, 1)] == [NOT_ENOUGH_REPLICAS, 0, 0]


def test_when_the_topic_or_the_partition_was_not_known(make_broker):
    broker = make_broker(settings={"martlet.shards": 3}).start()
    peer = Peer(broker)
    for command, partitions in ("create", range(3)), ("alter", range(3, 6)):
        for partition in partitions:
            assert send(peer, 0, partition) == UNKNOWN_TOPIC_OR_PARTITION
        call(broker, "topic", command, "t", "--partitions", str(partitions.stop))
        for partition in partitions:
            check_order(peer, partition)


def test_when_the_sequence_wraps_behind_the_refused_batch(broker):
    last = 2**31 - 1
    peer = Peer(broker)
    assert [send(peer, last), send(peer, 0)] == [UNKNOWN_TOPIC_OR_PARTITION] * 2
    call(broker, "topic", "create", "t")
    assert [send(peer, 0), send(peer, last), send(peer, 0)] == [NOT_ENOUGH_REPLICAS, 0, 0]


def test_a_gap_that_the_broker_has_not_caused_is_out_of_order(broker):
    call(broker, "topic", "create", "t")
    peer = Peer(broker)
    assert [send(peer, 0), send(peer, 2)] == [0, OUT_OF_ORDER_SEQUENCE_NUMBER]


def test_a_gap_of_a_known_producer_behind_a_refusal_is_retriable_for_a_while(broker):
    peer = Peer(broker)
    assert send(peer, 1) == UNKNOWN_TOPIC_OR_PARTITION
    call(broker, "topic", "create", "t")
    assert send(peer, 0) == 0
    assert [send(peer, 2) for _ in range(11)] == [NOT_ENOUGH_REPLICAS] * 10 + [OUT_OF_ORDER_SEQUENCE_NUMBER]


def test_a_producer_that_gives_its_first_batch_up_is_not_held_for_good(broker):
    peer = Peer(broker)
    assert send(peer, 0) == UNKNOWN_TOPIC_OR_PARTITION
    call(broker, "topic", "create", "t")
    assert [send(peer, 1) for _ in range(11)] == [NOT_ENOUGH_REPLICAS] * 10 + [0]


def test_a_gap_behind_a_batch_that_found_no_space_is_retriable(make_broker, small_disk):
    disk = small_disk(48)
    filler = disk / "filler"
    filler.write_bytes(bytes(24 << 20))
    broker = make_broker(settings={"log.dirs": disk / "data"}).start()
    call(broker, "topic", "create", "t")
    peer = Peer(broker)
    for sequence in itertools.count():
        if error := send(peer, sequence, value="x" * 900_000):
            break
    assert error == KAFKA_STORAGE_ERROR and sequence > 0
    filler.unlink()
    assert (
        wait_for_value(lambda: send(peer, sequence + 1), lambda error: error != KAFKA_STORAGE_ERROR)
        == NOT_ENOUGH_REPLICAS
    )
    assert [send(peer, sequence), send(peer, sequence + 1)] == [0, 0]


@pytest.mark.nightly
def test_when_the_broker_did_not_lead_or_had_too_few_replicas(tmp_path):
    with Cluster(tmp_path) as cluster:
        peer = Peer(cluster.brokers[0])
        cluster.call("topic", "create", "t", "--partitions", "2", "--config", "min.insync.replicas=2")
        cluster.call("cluster", "move", "t", "--to", "2")
        wait_until(lambda: send(peer) == NOT_LEADER_OR_FOLLOWER)
        assert send(peer, 0) == NOT_LEADER_OR_FOLLOWER
        cluster.call("cluster", "move", "t", "--to", "1")
        check_order(peer)

        cluster.call("cluster", "move", "t", "--to", "1,2")
        cluster.brokers[1].stop()
        wait_until(lambda: send(peer, partition=1) == NOT_ENOUGH_REPLICAS)
        assert send(peer, 0, partition=1) == NOT_ENOUGH_REPLICAS
        call(cluster.brokers[0], "config", "set", "--topic", "t", "min.insync.replicas=1")
        check_order(peer, partition=1)
