"""A broker's address leads to another broker for a while, as a stale name does after pods have exchanged addresses."""

import pytest

from testkit import wire
from testkit.clusters import Cluster, Forwarder
from testkit.record_batches import build_batch
from testkit.transactions import call
from testkit.waiting import wait_for_value, wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]


def test_a_follower_finds_its_leader_when_the_address_is_right_again(tmp_path):
    cluster = Cluster(tmp_path)
    leader, stranger, follower = cluster.brokers
    with Forwarder(stranger.host, stranger.port) as address:
        leader.settings["advertised.listeners"] = f"PLAINTEXT://{leader.host}:{address.port}"
        with cluster:
            topic = {
                "name": "t",
                "numPartitions": -1,
                "replicationFactor": -1,
                "assignments": [{"partitionIndex": 0, "brokerIds": [1, 3]}],
            }
            assert call(leader, "CreateTopics", 5, topics=[topic], timeoutMs=30_000)["topics"][0]["errorCode"] == 0
            wait_until(lambda: "the address leads to another broker than broker 1" in follower.log_text())
            address.target = (leader.host, leader.port)

            def write_to_both_replicas():
                request = wire.produce_values("t", {0: build_batch([("key", "value")])}, acks=-1)
                responses = [call(broker, "Produce", 8, **request) for broker in (leader, follower)]
                return [response["responses"][0]["partitionResponses"][0]["errorCode"] for response in responses]

            wait_for_value(write_to_both_replicas, lambda codes: 0 in codes, seconds=120)
