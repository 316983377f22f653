"""What the cluster refuses to do to a queue: another type, a reset under workers, more partitions under an order."""

import random
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewPartitions

from testkit import queues, transactions
from testkit.cli import call, run
from testkit.http_api import Api, column, refusal
from testkit.image_tools import link_tools
from testkit.queues import acknowledge, numbers, offered, take
from testkit.raw import Raw
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
CREATE = ("queue", "create", "jobs", "--group", "workers")
CHANGES = [
    "reset-offsets workers --topic jobs --to-latest --execute",
    "delete-offsets workers --topic jobs",
    "delete workers --yes",
]
INCONSISTENT_GROUP_PROTOCOL, NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND = 23, 68, 69


@pytest.fixture
def broker(make_broker):
    return make_broker(settings=queues.SETTINGS | {"martlet.shards": 3}).start()


@pytest.fixture
def queue(broker):
    return queues.Queue(broker)


def add(broker, jobs):
    Api(broker).produce("jobs", *({"value": str(job)} for job in jobs))


def is_in_use(broker, change):
    done = run(broker, "group", *change.split())
    return done.returncode == 1 and "NON_EMPTY_GROUP" in done.stderr


def test_a_reset_creates_the_share_group_that_was_configured(broker, queue):
    queue.add(range(5))
    done = run(
        broker, "group", "reset-offsets", "workers", "--topic", "jobs", "--to-offset", "3", "--execute", status=0
    )
    assert "created as a share group" in done.stderr
    assert numbers(take(broker, 2)) == [3, 4]


def test_a_reset_can_require_a_type(broker):
    call(broker, "topic", "create", "jobs")
    reset = ("group", "reset-offsets", "workers", "--topic", "jobs", "--to-earliest", "--execute", "--type")
    call(broker, *reset, "share")
    assert "is a share group" in run(broker, *reset, "consumer", status=1).stderr


def test_no_consumer_takes_the_name_of_a_configured_share_group(broker, queue):
    rows = [{"name": "jobs", "partitions": [{"partitionIndex": 0, "committedOffset": 1}]}]

    def commit():
        transactions.call(broker, "FindCoordinator", 1, key="workers")
        response = transactions.call(
            broker, "OffsetCommit", 6, groupId="workers", generationIdOrMemberEpoch=-1, topics=rows
        )
        return response["topics"][0]["partitions"][0]["errorCode"]

    wait_until(lambda: commit() == GROUP_ID_NOT_FOUND)
    protocols = [{"name": "range", "metadata": b""}]
    joined = transactions.call(
        broker, "JoinGroup", 3, groupId="workers", sessionTimeoutMs=6000, protocolType="consumer", protocols=protocols
    )
    assert joined["errorCode"] == INCONSISTENT_GROUP_PROTOCOL
    heartbeat = transactions.call(
        broker,
        "ConsumerGroupHeartbeat",
        0,
        groupId="workers",
        rebalanceTimeoutMs=6000,
        subscribedTopicNames=["jobs"],
        topicPartitions=[],
    )
    assert heartbeat["errorCode"] == GROUP_ID_NOT_FOUND
    queue.add([0])
    assert numbers(take(broker, 1)) == [0]


def test_the_tool_for_consumer_groups_leaves_a_queue_alone(broker, tmp_path):
    call(broker, *CREATE)
    add(broker, range(3))
    tool = [link_tools(tmp_path) / "kafka-consumer-groups", "--bootstrap-server", broker.address]
    reset = "--reset-offsets --group workers --topic jobs --to-latest --execute"
    done = subprocess.run(tool + reset.split(), capture_output=True, text=True, timeout=60)
    assert done.returncode == 1 and "is not a consumer group" in done.stdout
    assert numbers(take(broker, 3)) == [0, 1, 2]


def test_a_group_is_in_use_while_an_http_worker_holds_a_lock(broker, queue):
    queue.add([0])
    jobs = take(broker, 1)
    assert all(is_in_use(broker, change) for change in CHANGES)
    acknowledge(broker, accept=jobs)
    for change in CHANGES:
        call(broker, "group", *change.split())


def test_a_locked_key_outlasts_a_restart_and_the_deletion_of_its_job(broker, queue):
    queue.set(queues.ORDERED, "share.record.lock.duration.ms=60000")
    queue.add([0, 1], key="ann")
    take(broker, 1)
    broker.restart_after_kill()
    assert all(is_in_use(broker, change) for change in CHANGES)
    queue.call("topic", "trim", "jobs", "--before-offset", "1", "--yes")
    add(broker, [2])
    jobs = take(broker, 1)
    assert numbers(jobs) == [2]
    # The new leader has stored the state anew.
    acknowledge(broker, accept=jobs)
    assert all(is_in_use(broker, change) for change in CHANGES)


def test_a_group_can_be_reset_when_its_stored_locks_have_ended(broker, queue):
    queue.set(queues.ORDERED, "share.record.lock.duration.ms=1000")
    queue.add([0], key="ann")
    take(broker, 1)
    broker.restart_after_kill()
    wait_until(lambda: run(broker, "group", *CHANGES[0].split()).returncode == 0)


@pytest.mark.nightly
def test_a_late_acknowledgement_does_not_bring_a_deleted_position_back(broker, queue):
    queue.add([0])
    jobs = take(broker, 1)
    acknowledge(broker, release=jobs)
    call(broker, "group", *CHANGES[1].split())
    assert refusal(acknowledge, broker, accept=jobs) == 409
    assert queue.describe()["partitions"] == []
    assert numbers(take(broker, 1)) == [0]


def test_a_partly_deleted_backlog_of_a_key_is_reported(broker, queue):
    queue.set(queues.ORDERED, "martlet.share.order.on.dead=block")
    queue.add(range(5000), key="ann")
    acknowledge(broker, reject=take(broker, 1))
    wait_until(lambda: column(queues.state(queue)["blockedKeys"], "reason", "waiting") == [("dead", 4999)])
    queue.call("topic", "trim", "jobs", "--before-offset", "2001", "--yes")
    wait_until(lambda: queues.state(queue)["deleted"] == 2000)
    assert queue.describe()["partitions"][0]["lag"] == 2999


def test_a_group_is_in_use_while_an_http_worker_waits(broker):
    call(broker, *CREATE)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(Api(broker).post, "/topics/jobs/jobs", group="workers", waitMs=20_000)
        wait_until(lambda: is_in_use(broker, CHANGES[0]))
        assert all(is_in_use(broker, change) for change in CHANGES[1:])
        add(broker, [0])
        assert numbers(waiting.result()["records"]) == [0]


@pytest.mark.nightly
def test_a_group_is_in_use_between_the_fetches_of_an_http_worker(broker):
    def errors_of_deletions(end):
        connection = Raw(broker)
        errors = set()
        while time.monotonic() < end:
            # Otherwise all clients would ask at the same instants.
            time.sleep(random.uniform(0, 0.25))
            errors.add(connection.call("DeleteGroups", 2, groupsNames=["workers"])["results"][0]["errorCode"])
        return errors

    def fetch_jobs():
        return Api(broker).post("/topics/jobs/jobs", group="workers", waitMs=20_000)["records"]

    call(broker, *CREATE)
    client_count = 300
    with ThreadPoolExecutor(client_count + 1) as pool:
        waiting = pool.submit(wait_until, fetch_jobs, interval=0)
        wait_until(lambda: is_in_use(broker, CHANGES[0]))
        # The worker fetches again each second.
        end = time.monotonic() + 8
        errors_by_client = list(pool.map(errors_of_deletions, [end] * client_count))
        add(broker, [0])
        assert set().union(*errors_by_client) == {NON_EMPTY_GROUP}
        assert numbers(waiting.result()) == [0]


def test_starting_a_group_keeps_the_positions_that_workers_have_taken(broker, queue):
    queue.add(range(2))
    acknowledge(broker, accept=take(broker, 2))
    rows = [{"topicName": "jobs", "partitions": [{"partitionIndex": 0, "startOffset": 0}]}]
    response = transactions.call(
        broker, "AlterShareGroupOffsets", 0, groupId="workers", topics=rows, keepsPositions=True
    )
    assert response["errorCode"] == 0
    assert offered(broker) == []


def test_the_topic_of_an_ordered_group_gets_no_more_partitions(broker, queue):
    queue.set(queues.ORDERED)
    queue.add([0], key="ann")
    acknowledge(broker, accept=take(broker, 1))
    admin = AdminClient({"bootstrap.servers": broker.address})
    results = admin.create_partitions([NewPartitions("jobs", 2), NewPartitions("dlq.jobs", 2)])
    results["dlq.jobs"].result(30)
    with pytest.raises(KafkaException, match="share group workers reads jobs in the order") as refusal:
        results["jobs"].result(30)
    assert refusal.value.args[0].code() == KafkaError.POLICY_VIOLATION
    queue.set("martlet.share.order=none")
    queue.call("topic", "alter", "jobs", "--partitions", "2")


def test_a_new_queue_runs_only_committed_jobs(broker):
    call(broker, *CREATE)
    producer = Producer({"bootstrap.servers": broker.address, "transactional.id": "shop"} | transactions.QUICK_RETRIES)
    producer.init_transactions(30)
    for value, conclude in (("aborted", producer.abort_transaction), ("committed", producer.commit_transaction)):
        producer.begin_transaction()
        producer.produce("jobs", value)
        producer.flush(30)
        conclude(30)
    assert column(take(broker, 1), "value") == ["committed"]


@pytest.mark.parametrize("setting", ["martlet.share.delay.ms=14d", "martlet.share.delay.max.ms=30d"])
def test_a_new_queue_keeps_its_jobs_longer_than_it_delays_them(broker, setting):
    assert "needs a longer retention" in run(broker, *CREATE, "--config", setting, status=1).stderr
    call(broker, *CREATE, "--config", setting, "--retention", "90d")


def test_a_new_queue_can_keep_a_rule_about_sizes(make_broker):
    rules = {"log.retention.bytes": 10**9, "martlet.topic.policy.max.retention.bytes": 10**10}
    broker = make_broker(settings=queues.SETTINGS | rules).start()
    assert "--retention-bytes" in run(broker, *CREATE, status=1).stderr
    assert "a partition is full with" in call(broker, *CREATE, "--retention-bytes", "5GB")
