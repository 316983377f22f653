"""The topics of a queue wait for its group, within a limit."""

import json
import secrets
import shutil
import time

import pytest

from testkit import http_api, queues
from testkit.cli import call, martlet, run
from testkit.clusters import Cluster
from testkit.http_api import Api, column
from testkit.queues import acknowledge, now_ms, numbers, take
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
CREATE = ("queue", "create", "jobs", "--group", "workers")
FULL_PARTITIONS = 'martlet_queue_full_partitions{topic="jobs"}'
EXPIRED_MS = 15 * 86_400_000


@pytest.fixture
def broker(make_broker):
    return make_broker(settings=queues.SETTINGS | queues.QUICK_CLEANING | {"martlet.shards": 3}).start()


def add_expired(broker, jobs, topic="jobs"):
    Api(broker).produce(topic, *({"value": str(job), "timestamp": now_ms() - EXPIRED_MS} for job in jobs))


def start_of(broker, topic):
    return Api(broker).get(f"/topics/{topic}")["partitions"][0]["startOffset"]


def await_retention(broker):
    """Waits until retention has deleted a record that was written now, to a topic that waits for nobody."""
    call(broker, "topic", "create", "plain", "--if-not-exists")
    before = start_of(broker, "plain")
    add_expired(broker, [0], "plain")
    wait_until(lambda: start_of(broker, "plain") > before)


def test_a_job_expires_only_when_the_queues_own_group_has_finished_it(broker):
    call(broker, *CREATE)
    call(broker, "group", "reset-offsets", "other", "--type", "share", "--topic", "jobs", "--to-earliest", "--execute")
    add_expired(broker, range(3))
    await_retention(broker)
    assert "retention" not in call(broker, "group", "describe", "workers")
    assert "retention.ms may delete it" in call(broker, "group", "describe", "other")
    jobs = take(broker, 3)
    assert numbers(jobs) == [0, 1, 2]
    acknowledge(broker, accept=jobs)
    wait_until(lambda: start_of(broker, "jobs") == 3)


def test_the_jobs_stay_over_a_crash_and_without_a_position(broker):
    call(broker, *CREATE)
    add_expired(broker, range(3))
    call(broker, "group", "delete", "workers", "--yes")
    broker.restart_after_kill()
    await_retention(broker)
    assert numbers(take(broker, 3)) == [0, 1, 2]


def test_an_ordered_queue_gets_no_partitions_while_its_group_has_no_position(broker):
    call(broker, *CREATE, "--config", queues.ORDERED)
    call(broker, "group", "delete-offsets", "workers", "--topic", "jobs", "--yes")
    assert "in the order of its keys" in run(broker, "topic", "alter", "jobs", "--partitions", "2", status=1).stderr
    call(broker, "topic", "alter", "dlq.jobs", "--partitions", "2")


def test_a_topic_does_not_wait_for_a_group_that_is_gone(broker):
    call(broker, *CREATE)
    add_expired(broker, range(3))
    call(broker, "config", "set", "--topic", "jobs", "martlet.queue.group=nobody")
    wait_until(lambda: start_of(broker, "jobs") == 3)


@pytest.mark.nightly
def test_a_dead_letter_expires_only_after_its_retry(broker):
    call(broker, *CREATE, "--retention", "1s")
    Api(broker).produce("jobs", {"value": "0"})
    acknowledge(broker, reject=take(broker, 1))
    (letter,) = wait_until(lambda: http_api.consume(broker, "dlq.jobs"))
    wait_until(lambda: start_of(broker, "jobs") == 1 and now_ms() > letter["timestamp"][1] + 2_000)
    await_retention(broker)
    call(broker, "group", "redrive", "workers", "--execute")
    assert numbers(take(broker, 1)) == [0]
    wait_until(lambda: start_of(broker, "dlq.jobs") == 1)


def test_a_full_queue_refuses_jobs_until_workers_have_made_room(broker):
    def write():
        return martlet("produce", "jobs", broker=broker, input="x" * 3_000 + "\n")

    call(broker, *CREATE, "--retention-bytes", "1000")
    outcomes = []
    wait_until(lambda: outcomes.append(write()) or outcomes[-1].returncode != 0, interval=0.2)
    assert "The queue is full" in outcomes[-1].stderr
    wait_until(lambda: f"{FULL_PARTITIONS} 1" in queues.metrics(broker))
    acknowledge(broker, accept=take(broker, len(outcomes) - 1))
    wait_until(lambda: f"{FULL_PARTITIONS} 0" in queues.metrics(broker))
    assert write().returncode == 0


@pytest.mark.nightly
def test_a_rule_for_the_longest_retention_ends_the_wait(broker):
    call(broker, *CREATE, "--retention", "7d")
    add_expired(broker, range(3))
    call(broker, "config", "set", "--broker", "default", "martlet.topic.policy.max.retention.ms=20d")
    await_retention(broker)
    assert "retention.ms may delete it in 4 d" in call(broker, "group", "describe", "workers")
    assert 'retention_seconds{consumergroup="workers",topic="jobs"} 1728000' in queues.metrics(broker)
    assert start_of(broker, "jobs") == 0
    call(broker, "config", "set", "--broker", "default", "martlet.topic.policy.max.retention.ms=14d")
    wait_until(lambda: start_of(broker, "jobs") == 3)
    assert "has deleted up to 3 records" in call(broker, "group", "describe", "workers")


def partition_not_led_by(broker, node):
    return next(row["partition"] for row in Api(broker).get("/topics/jobs")["partitions"] if row["leader"] != node)


@pytest.mark.nightly
def test_finished_jobs_fill_no_queue_while_its_coordinator_is_away(request, tmp_path):
    def write(value):
        return martlet("produce", "jobs", "--partition", str(partition), broker=leader, input=value + "\n", status=0)

    single = {"offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 1, "min.insync.replicas": 1}
    with Cluster(tmp_path, queues.SETTINGS | single, size=2) as cluster:
        request.node.brokers = cluster.brokers
        cluster.call(*CREATE, "--partitions", "2", "--replication-factor", "1", "--retention-bytes", "10000")
        (node,) = column(Api(cluster.brokers[0]).get("/topics/__consumer_offsets")["partitions"], "leader")
        coordinator, leader = cluster.brokers[node - 1], cluster.brokers[node % 2]
        partition = partition_not_led_by(leader, node)
        write(secrets.token_hex(20_000))
        acknowledge(leader, accept=take(leader, 1))
        coordinator.kill()
        leader.restart_after_kill()
        write("first")
        # No event marks a refusal that does not come. This is longer than any change of a coordinator takes.
        time.sleep(35)
        write("second")


@pytest.mark.nightly
def test_a_backlog_leaves_room_on_the_smaller_disk_of_a_follower(request, tmp_path, small_disk):
    def write():
        time.sleep(0.1)
        return martlet("produce", "jobs", "--partition", str(partition), broker=large, input=job)

    disk = small_disk(100)
    job = secrets.token_hex(400_000) + "\n"
    two = {"default.replication.factor": 2, "offsets.topic.replication.factor": 2}
    cluster = Cluster(tmp_path, queues.SETTINGS | two, size=2)
    large, small = cluster.brokers
    small.settings["log.dirs"] = disk / "data"
    with cluster:
        request.node.brokers = cluster.brokers
        cluster.call(*CREATE, "--partitions", "2")
        partition = partition_not_led_by(large, 2)
        while (outcome := write()).returncode == 0:
            assert shutil.disk_usage(disk).free > 5 << 20
        assert "The queue is full" in outcome.stderr


def test_a_repetition_lets_the_topics_of_an_older_queue_wait(broker):
    call(broker, *CREATE)
    for topic in "jobs", "dlq.jobs":
        call(broker, "config", "unset", "--topic", topic, "martlet.queue.group")
    assert json.loads(call(broker, *CREATE, "--json"))["result"] == "created"
    assert json.loads(call(broker, *CREATE, "--json"))["result"] == "unchanged"
    assert all("workers" in call(broker, "config", "get", "--topic", topic) for topic in ("jobs", "dlq.jobs"))


@pytest.mark.nightly
def test_followers_keep_what_their_leader_keeps_and_delete_the_rest(request, tmp_path):
    with Cluster(tmp_path, queues.REPLICATED | queues.QUICK_CLEANING) as cluster:
        request.node.brokers = cluster.brokers
        cluster.call(*CREATE, "--replication-factor", "3")
        add_expired(cluster.brokers[0], range(3))
        await_retention(cluster.brokers[0])
        (node,) = column(Api(cluster.brokers[0]).get("/topics/jobs")["partitions"], "leader")
        leader, other = cluster.brokers[node - 1], cluster.brokers[node % 3]
        assert leader.stop() == 0
        leader.start()
        cluster.heal()
        jobs = take(other, 3)
        assert numbers(jobs) == [0, 1, 2]
        acknowledge(other, accept=jobs)
        first_segments = [broker.data / "jobs-0/00000000000000000000.log" for broker in cluster.brokers]
        wait_until(lambda: not any(path.exists() for path in first_segments))


@pytest.mark.nightly
def test_unfinished_jobs_leave_the_disk_but_not_the_bucket(make_broker, tmp_path):
    def local_start():
        return json.loads(call(broker, "topic", "describe", "jobs", "--json"))["partitions"][0].get("localStartOffset")

    bucket = tmp_path / "bucket"
    (bucket / ".martlet-store").mkdir(parents=True)
    settings = queues.SETTINGS | queues.QUICK_CLEANING | {"martlet.remote.url": f"file://{bucket}"}
    broker = make_broker(settings=settings).start()
    call(broker, *CREATE)
    call(broker, "config", "set", "--topic", "jobs", "remote.storage.enable=true", "local.retention.bytes=0")
    add_expired(broker, range(3))
    call(broker, "remote", "checkpoint")
    wait_until(lambda: local_start() == 3)
    call(broker, "remote", "checkpoint")
    jobs = take(broker, 3)
    assert numbers(jobs) == [0, 1, 2]
    acknowledge(broker, accept=jobs)
    wait_until(lambda: call(broker, "remote", "checkpoint") and start_of(broker, "jobs") == 3, interval=1)
