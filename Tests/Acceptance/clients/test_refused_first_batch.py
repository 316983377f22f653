"""A new producer's second batch does not overtake a first one that was refused: librdkafka would report both as delivered."""
import pytest
from aiokafka.record.default_records import DefaultRecordBatchBuilder

from clients import wait_until
from clusters import Cluster, call
from hostile import Peer
from transaction_protocol import Request

pytestmark = pytest.mark.martlet
UNKNOWN_TOPIC_OR_PARTITION = 3
NOT_LEADER_OR_FOLLOWER = 6
NOT_ENOUGH_REPLICAS = 19


def send(peer, sequence=None, partition=0):
    """The error code of one batch. Without a sequence its producer is not idempotent."""
    producer = (-1, -1, -1) if sequence is None else (7, 0, sequence)
    builder = DefaultRecordBatchBuilder(2, 0, False, *producer, 1 << 20)
    builder.append(0, None, None, b"value", [])
    data = [{"name": "t", "partitionData": [{"index": partition, "records": bytes(builder.build())}]}]
    return max(Request("Produce", 8, transactionalId=None, acks=-1, timeoutMs=30_000, topicData=data).errors(peer), default=0)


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


def test_a_producer_that_gives_its_first_batch_up_is_not_held_for_good(broker):
    peer = Peer(broker)
    assert send(peer, 0) == UNKNOWN_TOPIC_OR_PARTITION
    call(broker, "topic", "create", "t")
    assert [send(peer, 1) for _ in range(11)] == [NOT_ENOUGH_REPLICAS] * 10 + [0]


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
