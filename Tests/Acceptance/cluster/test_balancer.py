"""The balancer of a real cluster of four brokers."""

import json
import threading
from collections import Counter

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from testkit.cli import call, martlet
from testkit.clusters import Cluster
from testkit.waiting import wait_for_value, wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.timeout(300)]

FAST = {"martlet.balancer.interval.ms": 500, "martlet.balancer.broker.timeout.ms": 2_000}


def create(cluster, assignment):
    admin = AdminClient({"bootstrap.servers": cluster.address})
    admin.create_topics([NewTopic("t", len(assignment), replica_assignment=assignment)])["t"].result()


def partitions(broker):
    return json.loads(call(broker, "topic", "describe", "t", "--json"))["partitions"]


def replica_counts(broker):
    return Counter(node for partition in partitions(broker) for node in partition["replicas"])


def enable(broker):
    call(broker, "config", "set", "--broker", "default", "martlet.balancer.enable=true")


def test_the_balancer_advises_until_it_is_enabled(tmp_path):
    with Cluster(tmp_path, FAST, size=4) as cluster:
        first = cluster.brokers[0]
        create(cluster, [[1, 2, 3], [2, 3, 1], [3, 1, 2], [1, 2, 3]])
        plan = json.loads(call(first, "cluster", "balance", "--dry-run", "--json").splitlines()[0])
        assert [move["to"].count(4) for move in plan["moves"]].count(1) >= 1
        assert all(move["reason"].startswith("broker") for move in plan["moves"])
        advice = martlet("doctor", "--bootstrap", first.address).stdout
        assert "has more replicas than others: the balancer advises moving" in advice

        call(first, "cluster", "maintenance", "4")
        assert "broker 4 is in maintenance" in martlet("doctor", "--bootstrap", first.address).stdout
        assert "nothing has to move" in call(first, "cluster", "balance")
        assert replica_counts(first)[4] == 0

        enable(first)
        call(first, "cluster", "maintenance", "4", "--end")
        wait_for_value(lambda: replica_counts(first), lambda counts: counts == {1: 3, 2: 3, 3: 3, 4: 3})


def test_a_list_of_brokers_in_maintenance_must_have_ids(broker):
    setting = "martlet.balancer.maintenance.brokers=2;3"
    refused = martlet("config", "set", "--broker", "default", setting, "--bootstrap", broker.address, status=1)
    assert "must be a list of ids of brokers" in refused.stderr


class SkewedLoad:
    """Writes numbered records until it is stopped. Each partition gets a share that follows its weight."""

    def __init__(self, cluster, weights):
        self.producer = Producer({"bootstrap.servers": cluster.address, "enable.idempotence": True})
        self.turns = [partition for partition, weight in enumerate(weights) for _ in range(weight)]
        self.acknowledged = set()
        self.errors = []
        self.stopped = threading.Event()
        self.thread = threading.Thread(target=self.run)

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged.add(int(message.value()))

    def run(self):
        number = 0
        while not self.stopped.wait(0.05):
            for partition in self.turns:
                self.producer.produce("t", f"{number:01000}", partition=partition, on_delivery=self.delivered)
                number += 1
            self.producer.poll(0)
        self.producer.flush(60)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopped.set()
        self.thread.join()


@pytest.mark.nightly
def test_a_lost_broker_is_replaced_and_the_traffic_is_evened_out(tmp_path):
    """The lost broker is the one that runs the balancer, and its successor leads most of the traffic."""
    rotations = [[1, 2, 3], [2, 3, 4], [3, 4, 1], [4, 1, 2]]
    weights = [6, 8, 1, 1] * 4
    with Cluster(tmp_path, {**FAST, "martlet.balancer.enable": "true"}, size=4) as cluster:
        survivor = cluster.brokers[1]
        create(cluster, rotations * 4)

        def busiest_to_mean():
            traffic = Counter()
            for partition, weight in zip(partitions(survivor), weights):
                traffic[partition["leader"]] += weight
            return max(traffic.values()) / (sum(weights) / 3)

        with SkewedLoad(cluster, weights) as load:
            wait_until(lambda: len(load.acknowledged) > 500, what="the first records")
            cluster.brokers[0].kill()
            cluster.await_fence(cluster.brokers[0])
            assert busiest_to_mean() > 1.2
            wait_for_value(lambda: replica_counts(survivor), lambda counts: counts == {2: 16, 3: 16, 4: 16}, 120)
            wait_for_value(busiest_to_mean, lambda ratio: ratio <= 1.2, 120, interval=0.5)
        print(f"the busiest broker has {busiest_to_mean():.2f} of the mean; {len(load.acknowledged)} records")
        assert not load.errors
        read = call(survivor, "consume", "t", "--from", "beginning", "--until-end").split()
        assert sorted(map(int, read)) == sorted(load.acknowledged)


@pytest.mark.nightly
def test_a_move_is_throttled_while_the_balancer_is_enabled(tmp_path):
    settings = {"martlet.balancer.enable": "true", "martlet.balancer.throttled.rate": 1}
    with Cluster(tmp_path, settings) as cluster:
        first = cluster.brokers[0]
        create(cluster, [[1]])
        martlet("produce", "t", "--quiet", "--bootstrap", first.address, input=("x" * 10_000 + "\n") * 500, status=0)
        copy = tmp_path / "broker-2"

        def copied_bytes():
            return sum(path.stat().st_size for path in copy.rglob("t-0/*.log"))

        mover = threading.Thread(target=call, args=(first, "cluster", "move", "t", "--to", "2"))
        mover.start()
        wait_until(copied_bytes, what="the first fetch")
        # An unthrottled copy of another partition takes longer than the rest of this one would.
        call(first, "topic", "create", "other", "--replication-factor", "3")
        martlet(
            "produce", "other", "--quiet", "--bootstrap", first.address, input=("x" * 10_000 + "\n") * 1_000, status=0
        )
        assert copied_bytes() < 5_000_000
        call(first, "config", "set", "--broker", "default", "martlet.balancer.enable=false")
        mover.join()
        assert copied_bytes() > 5_000_000
