"""Followers that fetch from a leader with several shards."""

import random

import pytest
from confluent_kafka import Producer

from testkit import clusters
from testkit.selection import SEED

pytestmark = pytest.mark.martlet


def test_a_follower_is_woken_by_records_that_arrive_while_its_fetch_reads_other_shards(tmp_path):
    """A fetch that missed them would wait longer than the producer does."""
    patient = {
        "replica.fetch.wait.max.ms": 100_000,
        "replica.lag.time.max.ms": 200_000,
        "replica.socket.timeout.ms": 200_000,
    }
    with clusters.Cluster(tmp_path, patient) as cluster:
        cluster.call("topic", "create", "busy", "--partitions", "12")
        producer, chance = Producer({"bootstrap.servers": cluster.address, "linger.ms": 0}), random.Random(SEED)
        for _ in range(300):
            for partition in chance.sample(range(12), 6):
                producer.produce("busy", "record", partition=partition)
                producer.poll(chance.random() / 2000)
            assert producer.flush(20) == 0
