"""How many replicas topics get if nobody chooses, and how they get more."""

import contextlib
import json
import signal

import pytest
from confluent_kafka import KafkaError, Producer

from testkit import cli, upgrades
from testkit.cli import call, martlet
from testkit.clusters import Cluster
from testkit.paths import BINARY
from testkit.programs import Program
from testkit.selection import need
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.timeout(300)]

RECORDS = ("x" * 10_000 + "\n") * 500


def with_defaults(directory, settings=None):
    common = {"offsets.topic.num.partitions": 2, "martlet.shards": 2}
    cluster = Cluster(directory, common | (settings or {}))
    for broker in cluster.brokers:
        del broker.settings["default.replication.factor"], broker.settings["min.insync.replicas"]
    return cluster


def partition(broker, topic):
    return cli.describe_topic(broker, topic)["partitions"][0]


def await_in_sync(broker, topic, count):
    wait_until(lambda: len(partition(broker, topic)["inSync"]) == count, what=f"{count} replicas of {topic} in sync")


def setting(broker, name, *owner):
    return json.loads(call(broker, "config", "get", *owner, name, "--json"))["value"]


def minimum(broker, topic):
    return setting(broker, "min.insync.replicas", "--topic", topic)


def stored_bytes(broker, topic):
    return sum(path.stat().st_size for path in broker.data.glob(f"{topic}-0/*.log"))


def test_three_brokers_keep_an_acknowledged_record_on_two_disks(tmp_path):
    with with_defaults(tmp_path) as cluster:
        first, *others = cluster.brokers
        cluster.heal()
        assert "3 replicas each" in call(first, "topic", "create", "asked")
        call(first, "topic", "create", "two", "--replication-factor", "2")
        martlet("produce", "used", "--bootstrap", first.address, input="a\n", status=0)
        assert len(partition(first, "used")["replicas"]) == 3
        assert [minimum(first, topic) for topic in ("asked", "used", "two")] == ["2", "2", "1"]
        assert setting(first, "default.replication.factor", "--broker", "1") == "3"
        assert "topics.unsafe" not in cli.run(first, "doctor").stdout

        cluster.heal()
        for broker in others:
            assert broker.stop() == 0
        wait_until(lambda: partition(first, "used")["inSync"] == [1], what="the others to leave")
        errors = []
        producer = Producer({"bootstrap.servers": first.address, "acks": "all", "retries": 0})
        producer.produce("used", "b", on_delivery=lambda error, _: errors.append(error and error.code()))
        producer.flush(60)
        assert errors == [KafkaError.NOT_ENOUGH_REPLICAS]


@pytest.mark.nightly
def test_topics_grow_and_shrink_with_their_cluster(tmp_path):
    cluster = with_defaults(tmp_path)
    first, second, third = cluster.brokers
    store = first.settings.pop("martlet.metadata.store")
    with cluster.etcd, first:
        call(first, "topic", "create", "free")
        call(first, "topic", "create", "chosen", "--replication-factor", "1")
        martlet("produce", "free", "--quiet", "--bootstrap", first.address, input=RECORDS, status=0)
        call(first, "cluster", "grow", "--store", store)
        call(first, "config", "set", "--broker", "default", "martlet.balancer.throttled.rate=1")
        with second, third:
            wait_until(lambda: stored_bytes(second, "free"), what="the first fetch")
            # An unthrottled copy of another topic takes longer than the rest of this one would.
            call(first, "topic", "create", "later")
            martlet("produce", "later", "--quiet", "--bootstrap", first.address, input=RECORDS * 2, status=0)
            assert stored_bytes(second, "free") < len(RECORDS) and minimum(first, "free") == "1"
            call(first, "config", "unset", "--broker", "default", "martlet.balancer.throttled.rate")
            await_in_sync(first, "free", 3)
            assert minimum(first, "free") == "2"
            assert partition(first, "chosen")["replicas"] == [1]

            call(first, "cluster", "shrink", "--to", "1")
            assert second.stop() == 0 and third.stop() == 0
        assert "broker 1 is alone now" in call(first, "cluster", "shrink", "--to", "1")
        assert minimum(first, "free") == "1"
        assert len(call(first, "consume", "free", "--from", "beginning", "--until-end")) == len(RECORDS)


@contextlib.contextmanager
def with_pending_growth(directory, *topics):
    """The topics have one replica on broker 1. They cannot grow while the other two brokers are in maintenance."""
    cluster = with_defaults(directory)
    first, second, third = cluster.brokers
    with cluster.etcd, first:
        for topic in topics:
            call(first, "topic", "create", topic)
        call(first, "config", "set", "--broker", "default", "martlet.balancer.maintenance.brokers=2,3")
        with second, third:
            cluster.heal()
            yield cluster


def end_maintenance(broker):
    call(broker, "config", "unset", "--broker", "default", "martlet.balancer.maintenance.brokers")


def test_named_brokers_win_over_a_growth_that_has_not_begun(tmp_path):
    with with_pending_growth(tmp_path, "moved", "staying", "free") as cluster:
        first = cluster.brokers[0]
        assert "moved is on 2" in call(first, "cluster", "move", "moved", "--to", "2")
        assert "nothing has to move" in call(first, "cluster", "move", "staying", "--to", "1")
        end_maintenance(first)
        # One round of the growth takes all empty partitions.
        await_in_sync(first, "free", 3)
        assert [partition(first, topic)["replicas"] for topic in ("moved", "staying")] == [[2], [1]]


@pytest.mark.nightly
def test_a_drain_plans_again_if_a_topic_has_grown_to_its_broker(tmp_path):
    with with_pending_growth(tmp_path, "free") as cluster:
        first = cluster.brokers[0]
        call(first, "config", "set", "--broker", "default", "martlet.topic.policy.max.replicas=2")
        call(first, "topic", "create", "large", "--replication-factor", "1")
        call(first, "cluster", "move", "large", "--to", "3")
        martlet("produce", "large", "--quiet", "--bootstrap", first.address, input=RECORDS, status=0)
        with Program(BINARY, "cluster", "drain", "3", "--throttle", "10K", "-b", first.address) as drain:
            wait_until(lambda: 1 in partition(first, "large")["replicas"], what="the start of the move")
            drain.process.send_signal(signal.SIGSTOP)
            call(first, "cluster", "move", "large", "--to", "1", "--throttle", "1G")
            call(first, "cluster", "maintenance", "3", "--end")
            await_in_sync(first, "free", 2)
            assert partition(first, "free")["replicas"] == [1, 3]
            end_maintenance(first)
            drain.process.send_signal(signal.SIGCONT)
            assert drain.process.wait(120) == 0, drain.lines
        assert sorted(partition(first, "free")["replicas"]) == [1, 2]


@pytest.mark.nightly
def test_the_doctor_knows_the_minimum_of_each_partition(tmp_path):
    with with_defaults(tmp_path) as cluster:
        first, *others = cluster.brokers
        cluster.heal()
        call(first, "topic", "create", "t", "--partitions", "2")
        call(first, "cluster", "move", "t:1", "--to", "1")
        for broker in others:
            assert broker.stop() == 0
        assert cli.findings(cli.run(first, "doctor").stdout)["partitions.minimum"].count(" t-0") == 1


@pytest.mark.nightly
def test_a_throttle_ends_with_its_move_although_the_command_was_killed(tmp_path):
    with with_defaults(tmp_path) as cluster:
        first, second, _ = cluster.brokers
        call(first, "topic", "create", "t", "--replication-factor", "1")
        call(first, "cluster", "move", "t", "--to", "1")
        martlet("produce", "t", "--quiet", "--bootstrap", first.address, input=RECORDS, status=0)
        with Program(BINARY, "cluster", "move", "t", "--to", "2", "--throttle", "500K", "-b", first.address) as move:
            wait_until(lambda: stored_bytes(second, "t"), what="the first fetch")
            move.process.send_signal(signal.SIGKILL)
        assert stored_bytes(second, "t") < len(RECORDS)
        wait_until(lambda: partition(first, "t")["replicas"] == [2], what="the end of the move")
        for owner in ["--topic", "t"], ["--broker", "1"], ["--broker", "2"]:
            assert "throttled" not in call(first, "config", "get", *owner)


@pytest.mark.nightly
def test_the_dry_run_of_a_shrink_predicts_its_failure(tmp_path):
    with with_defaults(tmp_path) as cluster:
        first = cluster.brokers[0]
        cluster.heal()
        call(first, "topic", "create", "t")
        dry_run = ("cluster", "shrink", "--to", "1", "--dry-run")
        assert "nothing was changed" in cli.run(first, *dry_run, status=0).stderr
        call(first, "config", "set", "--broker", "default", "martlet.topic.policy.min.replicas=2")
        assert "martlet.topic.policy.min.replicas" in cli.run(first, *dry_run, status=1).stderr
        call(first, "config", "unset", "--broker", "default", "martlet.topic.policy.min.replicas")
        call(first, "cluster", "demote", "1")
        assert "broker 1 is demoted" in cli.run(first, *dry_run, status=1).stderr
        assert len(partition(first, "t")["replicas"]) == 3


@pytest.mark.nightly
def test_an_upgraded_cluster_forgets_the_defaults_that_nobody_chose(tmp_path):
    cluster = with_defaults(tmp_path)
    for broker in cluster.brokers:
        broker.binary = need("PREVIOUS_MARTLET")
    with cluster:
        first = cluster.brokers[0]
        call(first, "topic", "create", "old")
        call(first, "topic", "create", "wide", "--replication-factor", "3")
        for broker in cluster.brokers:
            upgrades.use_present_version(broker, holds=True).restart_after_kill()
            cluster.heal()
        # Below format level 8, the command has to set and remove the throttle.
        target = str(partition(first, "old")["replicas"][0] % 3 + 1)
        call(first, "cluster", "move", "old", "--to", target, "--throttle", "1G")
        assert "throttled" not in call(first, "config", "get", "--topic", "old")

        call(first, *upgrades.RAISE_FORMAT_LEVEL)
        assert "3 replicas each" in call(first, "topic", "create", "new")
        assert minimum(first, "wide") == "2"
        assert "old" in cli.findings(cli.run(first, "doctor").stdout)["topics.older"].split()
        assert len(partition(first, "old")["replicas"]) == 1
