"""Lags, counts and sizes cover every partition, or are not given."""

import json
import re

import pytest

from testkit import cli, clusters, groups, queues
from testkit.http_api import SETTINGS, Api
from testkit.waiting import wait_for_value, wait_until

pytestmark = pytest.mark.martlet


def samples(brokers, family):
    text = "".join(queues.metrics(broker) for broker in brokers)
    return [float(value) for value in re.findall(rf'^{family}\{{consumergroup="billing".* (\S+)$', text, re.M)]


def test_no_sum_leaves_out_a_partition(tmp_path):
    settings = SETTINGS | {"offsets.topic.num.partitions": 1}
    with clusters.Cluster(tmp_path, settings) as cluster:
        cluster.heal()
        api = Api(cluster.brokers[0])
        api.post("/topics", topic="orders", partitions=3, replicationFactor=1)
        api.produce("orders", *[{"value": "x", "partition": number % 3} for number in range(30)])
        groups.commit(cluster, "billing", {("orders", partition): 0 for partition in range(3)})
        wait_until(lambda: samples(cluster.brokers, "kafka_consumergroup_lag_sum") == [30])
        wait_until(lambda: len(samples(cluster.brokers, "kafka_consumergroup_lag_seconds")) == 3)

        coordinator = cluster.brokers[api.get("/groups/billing")["coordinator"] - 1]
        stopped, other = (broker for broker in cluster.brokers if broker is not coordinator)
        assert stopped.stop() == 0
        wait_until(lambda: samples([coordinator, other], "kafka_consumergroup_lag") == [10, 10])
        assert samples([coordinator, other], "kafka_consumergroup_lag_sum") == []
        assert Api(coordinator).get("/cluster")["size"] is None
        for kind, figure in ("topic", "records"), ("group", "lag"):
            assert json.loads(cli.run(coordinator, kind, "list", "--json", status=1).stdout)[figure] is None
        cli.run(coordinator, "top", "--once", status=1)
        assert (
            json.loads(cli.run(coordinator, "topic", "describe", "orders", "--json", status=1).stdout)["size"] is None
        )

        def brokers_without_size():
            rows = map(json.loads, cli.call(coordinator, "cluster", "brokers", "--json").splitlines())
            return [row["id"] for row in rows if row["size"] is None]

        wait_for_value(brokers_without_size, lambda found: found == [stopped.settings["node.id"]])


@pytest.mark.nightly
def test_no_command_succeeds_without_a_broker_that_it_needs(tmp_path):
    settings = {"offsets.topic.num.partitions": 3, "offsets.topic.replication.factor": 1}
    with clusters.Cluster(tmp_path, settings) as cluster:
        first, second, third = cluster.brokers
        cli.call(first, "topic", "create", "orders")
        groups.commit(cluster, "billing", {("orders", 0): 0})
        cluster.heal()
        assert cli.call(first, "group", "list") == "billing\n"
        assert third.stop() == 0
        cluster.await_fence(third)
        # At first the broker is still listed, and the command fails to connect to it.
        wait_until(lambda: "has no leader" in cli.run(first, "group", "list", status=1).stderr, interval=0.5)

        # Without etcd nobody takes this broker for dead.
        with clusters.stopped_etcd(cluster):
            second.kill()
            assert cli.run(first, "client", "describe", "checkout", status=1).stdout


@pytest.mark.nightly
def test_doctor_knows_the_minimum_of_each_partition(tmp_path):
    cluster = clusters.Cluster(tmp_path)
    for broker in cluster.brokers:
        del broker.settings["default.replication.factor"], broker.settings["min.insync.replicas"]
    with cluster:
        first, *others = cluster.brokers
        cluster.heal()
        cluster.call("topic", "create", "t", "--partitions", "2", "--replication-factor", "3")
        cluster.call("cluster", "move", "t:1", "--to", "1")
        for broker in others:
            assert broker.stop() == 0
        wait_until(lambda: "fewer replicas in sync than min.insync.replicas: t-0" in cli.report(first, "doctor"))
