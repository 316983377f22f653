"""What consumers are told about offsets while leaders change."""

import pytest
from confluent_kafka import KafkaError

from testkit import raw
from testkit.cli import martlet
from testkit.clusters import Cluster
from testkit.waiting import wait_until


@pytest.mark.martlet
def test_a_new_leader_names_no_end_before_its_high_watermark_has_caught_up(tmp_path):
    """KIP-207: the end that consumers see never goes back."""
    with Cluster(tmp_path) as cluster:
        last, *others = cluster.brokers
        cluster.call("topic", "create", "t")
        for broker in others:
            broker.stop()
        martlet("produce", "t", "--acks", "1", broker=last, input="x", status=0, timeout=None)
        last.stop()
        last.start()
        wait_until(lambda: raw.Raw(last).end_offset("t")[0] == KafkaError.OFFSET_NOT_AVAILABLE)
        cluster.start(others)
        wait_until(lambda: (0, 1) in [raw.Raw(broker).end_offset("t") for broker in cluster.brokers])
