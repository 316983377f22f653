"""A producer is faster than the disks of three healthy brokers."""

import pytest
from confluent_kafka import Producer

from testkit import gray_failures, replicated_topic
from testkit.clusters import Cluster
from testkit.transactions import call

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]
RECORDS = 200


def test_a_burst_is_slowed_down_and_moves_nothing(tmp_path, request):
    cluster = Cluster(tmp_path, {"martlet.shards": 3})
    request.node.brokers = cluster.brokers
    for broker in cluster.brokers:
        gray_failures.limit_disk(broker, 2_000_000)

    def describe():
        partition = call(cluster.brokers[1], "Metadata", 8, topics=[{"name": "t"}])["topics"][0]["partitions"][0]
        return partition["leaderId"], partition["leaderEpoch"], sorted(partition["isrNodes"])

    with cluster:
        replicated_topic.create(cluster)
        before = describe()
        offsets = []
        producer = Producer({"bootstrap.servers": cluster.address, "acks": 1, "linger.ms": 100})
        for _ in range(RECORDS):
            producer.produce("t", bytes(100_000), on_delivery=lambda _, message: offsets.append(message.offset()))
        assert producer.flush(120) == 0
        assert offsets == list(range(RECORDS))
        assert describe() == before
