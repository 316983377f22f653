"""Counters and clocks at the values that they reach after weeks or months. Offsets are in test_large_offsets.py."""

import struct
import time

import kafka
import pytest

from testkit import aging, backups, queues, transactions
from testkit.backups import Backup, numbers
from testkit.clients import create_topic
from testkit.clusters import SHORT_DEMOTIONS, Cluster
from testkit.raw import Raw
from testkit.record_batches import split_batches
from testkit.transactional_clients import Confluent, begin_with
from testkit.waiting import wait_until

BASE_SEQUENCE_POSITION = 53


def test_any_correlation_id_is_returned(broker):
    """Java's client goes on with negative ids."""
    create_topic(broker, "t")
    transactions.settled_ends([broker], "t")
    connection = Raw(broker)
    for correlation_id in 2**31 - 1, -(2**31), -1:
        connection.correlation = correlation_id - 1
        connection.send_produce("t", ["value"])
        assert connection.receive()[0] == correlation_id


def test_the_sequence_of_a_real_producer_wraps(broker):
    """aiokafka cannot do this: see findings/aiokafka-wraps-its-sequence-to-a-negative-number.sh."""
    create_topic(broker, "t")
    producer = kafka.KafkaProducer(bootstrap_servers=broker.address, enable_idempotence=True)
    # The first record gets the producer its id. No client has a setting for the first sequence.
    create_topic(broker, "other")
    producer.send("other", b"first").get(60)
    producer._transaction_manager.set_sequence_number(kafka.TopicPartition("t", 0), 2**31 - 1)
    producer.send("t", b"before").get(60)
    broker.restart_after_kill()
    producer.send("t", b"after").get(60)
    producer.close()
    batches = split_batches(Raw(broker).fetch("t", 0, 0)[1])
    assert [struct.unpack_from(">i", batch, BASE_SEQUENCE_POSITION)[0] for batch in batches] == [2**31 - 1, 0]


@pytest.mark.martlet
@pytest.mark.nightly
@pytest.mark.parametrize("limit_ms", [2**31, 2**32])
def test_a_cluster_works_while_its_uptime_passes_a_limit(tmp_path, request, limit_ms):
    backup = Backup.in_directory(tmp_path / "bucket")
    cluster = Cluster(tmp_path, queues.REPLICATED | SHORT_DEMOTIONS | backup.settings)
    request.node.brokers = cluster.brokers
    clock = aging.SkippingClock(tmp_path, cluster.brokers)
    margin_seconds = 20
    with cluster:
        end = time.monotonic() + margin_seconds
        queue = queues.Queue(cluster, replicas=3)
        queue.set("share.record.lock.duration.ms=1000")
        create_topic(cluster, "t", replicas=3)
        idle = Raw(cluster.brokers[0])
        idle.api_versions()

        clock.skip(limit_ms // 1000 + 1 - margin_seconds)
        assert idle.socket.recv(1) == b"", "the broker has seen the time pass"
        written = []
        while not written or time.monotonic() < end:
            added = numbers(len(written), len(written) + 100)
            backups.produce(cluster, "t", added)
            written += added
        cluster.heal()

        # Only timers end this transaction, and the lock of this job.
        abandoned = begin_with(Confluent(cluster, "writer", timeout=5000), "t", "abandoned")
        queue.add([7])
        queues.take(cluster.brokers[0], 1)
        assert queues.numbers(queues.take(cluster.brokers[1], 1)) == [7]
        transactions.settled_ends(cluster.brokers, "t")
        abandoned.close()

        backups.checkpoint(cluster)
        cluster.pause(cluster.brokers[0])
        cluster.heal()
        assert backups.values(cluster, "t") == written


@pytest.mark.martlet
@pytest.mark.nightly
def test_etcd_keeps_no_key_about_a_process_that_has_ended(tmp_path):
    with Cluster(tmp_path) as cluster:
        cluster.heal()
        witness, _, victim = cluster.brokers
        cluster.kill([victim], lambda: cluster.await_fence(victim))
        cluster.heal()
        assert "another broker refuses connections" in witness.log_text()
        wait_until(lambda: not any("/suspect/" in key for key in cluster.etcd.keys()))
