"""Apache Kafka's own tools on a cluster of three."""

import json
import re
import subprocess

import pytest

from testkit.clusters import Cluster
from testkit.selection import need
from testkit.tools import Tools

pytestmark = pytest.mark.nightly


@pytest.mark.martlet
@pytest.mark.timeout(300)
def test_kafkas_tools_work_on_a_cluster(tmp_path):
    with Cluster(tmp_path, {"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 3}) as cluster:
        tools = Tools(need("KAFKA_HOME"), cluster)
        assert "Created topic orders" in tools.call(
            "kafka-topics", "--create", "--topic", "orders", "--partitions", 3, "--replication-factor", 3
        )

        sent = tools.call("kafka-verifiable-producer", "--topic", "orders", "--max-messages", 200, "--acks", -1)
        assert '"sent":200,"acked":200' in sent
        read = tools.call(
            "kafka-verifiable-consumer",
            "--topic",
            "orders",
            "--max-messages",
            200,
            "--group-id",
            "billing",
            "--reset-policy",
            "earliest",
        )
        counts = [json.loads(line).get("count", 0) for line in read.splitlines() if "records_consumed" in line]
        assert sum(counts) == 200 and '"success":true' in read
        ends = re.findall(r"^orders:\d:(\d+)$", tools.call("kafka-get-offsets", "--topic", "orders"), re.MULTILINE)
        assert len(ends) == 3 and sum(map(int, ends)) == 200
        verify_replicas(tools, cluster)

        reassign(tools, tmp_path)
        assert "Successfully completed leader election (PREFERRED)" in tools.call(
            "kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions"
        )
        assert rows(tools) == [("2", "2,1")] * 3

        cluster.brokers[1].kill()
        cluster.await_fence(cluster.brokers[1])
        assert (
            rows(tools, "--under-replicated-partitions")
            == rows(tools, "--under-min-isr-partitions")
            == [("1", "2,1")] * 3
        )
        assert rows(tools, "--unavailable-partitions") == []


@pytest.mark.martlet
@pytest.mark.timeout(300)
def test_kafkas_tools_work_at_followers_and_coming_replicas(tmp_path):
    cluster = Cluster(tmp_path, {"martlet.shards": 3})
    for broker in cluster.brokers:
        broker.settings["log.dirs"] = f"{broker.directory}/a,{broker.directory}/b"
    with cluster:
        tools = Tools(need("KAFKA_HOME"), cluster)
        assert "Created topic orders" in tools.call(
            "kafka-topics", "--create", "--topic", "orders", "--replica-assignment", "1:2"
        )
        assert tools.call("kafka-transactions", "find-hanging", "--broker-id", 2).split()[:2] == ["Topic", "Partition"]

        plan, wanted = tmp_path / "plan.json", [f"{broker.directory}/b" for broker in cluster.brokers]
        plan.write_text(
            json.dumps(
                {
                    "version": 1,
                    "partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2, 3], "log_dirs": wanted}],
                }
            )
        )
        options = ["--reassignment-json-file", plan]
        assert (
            tools.call("kafka-reassign-partitions", "--execute", *options).count(
                "Successfully started moving log directory"
            )
            == 3
        )
        while "still in progress" in (verified := tools.call("kafka-reassign-partitions", "--verify", *options)):
            pass
        assert verified.count("completed successfully") == 3, verified


def verify_replicas(tools, cluster):
    """The tool goes on until it is ended."""
    with subprocess.Popen(
        [
            f"{tools.home}/bin/kafka-replica-verification.sh",
            "--broker-list",
            cluster.address,
            "--topics-include",
            "orders",
            "--report-interval-ms",
            "100",
        ],
        stdout=subprocess.PIPE,
        text=True,
        env=tools.environment(),
    ) as verification:
        try:
            assert any("max lag is 0 for partition orders-" in line for line in verification.stdout)
        finally:
            verification.kill()


def reassign(tools, place):
    plan = place / "plan.json"
    partitions = [{"topic": "orders", "partition": number, "replicas": [2, 1]} for number in range(3)]
    plan.write_text(json.dumps({"version": 1, "partitions": partitions}))
    options = ["--reassignment-json-file", plan]
    assert "Successfully started partition reassignments" in tools.call(
        "kafka-reassign-partitions", "--execute", "--throttle", 50_000_000, *options
    )
    while "still in progress" in (verified := tools.call("kafka-reassign-partitions", "--verify", *options)):
        pass
    assert verified.count("is completed") == 3 and "Clearing topic-level throttles on topic orders" in verified
    assert "No partition reassignments found" in tools.call("kafka-reassign-partitions", "--list")


def rows(tools, *options):
    """Leader and replicas of each partition of the topic."""
    described = tools.call("kafka-topics", "--describe", *options or ["--topic", "orders"])
    return re.findall(r"Topic: orders\s+Partition: \d+\s+Leader: (\S+)\s+Replicas: (\S+)", described)
