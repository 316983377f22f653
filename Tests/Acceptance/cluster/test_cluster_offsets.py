"""What consumers are told about offsets while leaders change."""
import subprocess

import pytest
from confluent_kafka import KafkaError

import brokers
import clients
import raw
from clusters import Cluster


@pytest.mark.martlet
def test_a_new_leader_names_no_end_before_its_high_watermark_has_caught_up(tmp_path):
    """KIP-207: the end that consumers see never goes back."""
    with Cluster(tmp_path) as cluster:
        last, *others = cluster.brokers
        cluster.call("topic", "create", "t")
        for broker in others:
            broker.stop()
        subprocess.run([brokers.BINARY, "produce", "t", "--acks", "1", "-b", last.address], input=b"x", check=True)
        last.stop()
        last.start()
        clients.wait_until(lambda: raw.Raw(last).end_offset("t")[0] == KafkaError.OFFSET_NOT_AVAILABLE)
        cluster.start(others)
        clients.wait_until(lambda: (0, 1) in [raw.Raw(broker).end_offset("t") for broker in cluster.brokers])
