"""Creating a queue, its retention, its jobs in flight, and its dead letters by reason."""

import concurrent.futures
import json
import re

import pytest

from testkit import http_api, queues
from testkit.cli import call, martlet, run
from testkit.http_api import Api, column, problem
from testkit.queues import QUICK_CLEANING, REJECT, TAKES_LETTERS, metrics, now_ms, numbers, redrive, state, take
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
nightly = pytest.mark.nightly
CREATE = ("queue", "create", "jobs", "--group", "workers")
LETTERS = "/groups/workers/dead-letters"
DAY_MS = 86_400_000


@pytest.fixture
def broker(make_broker):
    return make_broker(settings=queues.SETTINGS | QUICK_CLEANING).start()


@pytest.fixture
def queue(broker):
    return queues.Queue(broker)


def add(broker, jobs, **fields):
    lines = "".join(json.dumps({"value": str(job)} | fields) + "\n" for job in jobs)
    martlet("produce", "jobs", "--json", broker=broker, status=0, input=lines)


def results(broker, *options):
    created = json.loads(call(broker, *CREATE, "--json", *options))
    return column(created["resources"], "result"), created["startedPartitions"]


def create_without_waiting(broker):
    """A share group and its position, on a topic that does not wait for it."""
    results(broker)
    call(broker, "config", "unset", "--topic", "jobs", "martlet.queue.group")


def fail(broker, jobs, reason, kind="reject"):
    Api(broker).post("/topics/jobs/acknowledgements", reason=reason, **{kind: column(jobs, "receipt")})


def dead_letters(broker, *options):
    return json.loads(call(broker, "group", "dead-letters", "workers", "--json", *options))


def reasons(broker, *options):
    return {each["reason"]: (each["count"], each["retried"]) for each in dead_letters(broker, *options)["reasons"]}


def findings(broker):
    return column(Api(broker).items("/findings"), "code")


def test_a_new_queue_skips_no_waiting_job_and_keeps_dead_ones(broker):
    assert results(broker) == (["created"] * 3, 1)
    add(broker, range(3))
    assert json.loads(call(broker, "group", "describe", "workers", "--json"))["lag"] == 3
    with queues.consumer(broker.address) as worker:
        assert queues.work(worker, 3, lambda job: REJECT) == queues.first(range(3))
    wait_until(lambda: reasons(broker) == {"Offset rejected by client.": (3, 0)})
    assert results(broker) == (["unchanged"] * 3, 0)
    call(broker, "group", "redrive", "workers", "--execute")
    assert numbers(take(broker, 3)) == [0, 1, 2]


def test_a_repetition_finishes_a_queue(broker):
    results(broker, "--partitions", "2")
    call(broker, "topic", "delete", "dlq.jobs", "--yes")
    call(broker, "group", "delete", "workers", "--yes")
    call(broker, "config", "set", "--group", "workers", "martlet.share.order=key")
    call(broker, "config", "unset", "--group", "workers", "share.auto.offset.reset")
    created = Api(broker).post("/queues", queue="jobs", group="workers")
    assert column(created["resources"], "result") == ["created", "created", "unchanged"]
    assert (created["resources"][0]["otherSettings"], created["startedPartitions"]) == (["martlet.share.order=key"], 2)


def test_several_instances_may_create_a_queue_at_once(broker):
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: Api(broker).post("/queues", queue="jobs", group="workers"), range(4)))
    assert results(broker) == (["unchanged"] * 3, 0)


def test_a_repetition_accepts_a_retention_that_was_raised(broker):
    results(broker)
    call(broker, "config", "set", "--topic", "jobs", "retention.ms=30d")
    topic = json.loads(call(broker, *CREATE, "--json"))["resources"][2]
    assert (topic["result"], topic["otherSettings"]) == ("unchanged", [f"retention.ms={30 * DAY_MS}"])


def test_nothing_with_other_settings_is_changed_or_adopted(broker):
    call(broker, "topic", "create", "jobs", "--config", "retention.ms=1h")
    refused = run(broker, *CREATE)
    assert refused.returncode == 1 and "retention.ms is 3600000, not 1209600000" in refused.stderr
    assert problem(Api(broker).post, "/queues", queue="jobs")["status"] == 409
    assert call(broker, "topic", "list").split() == ["jobs"]
    assert "earliest" not in call(broker, "config", "get", "--group", "workers")

    (advice,) = re.findall(r"^  martlet (.*)", refused.stderr, re.MULTILINE)
    call(broker, *advice.split())
    assert "1 partition, not 3" in run(broker, *CREATE, "--partitions", "3").stderr
    assert results(broker) == (["created", "created", "unchanged"], 1)

    add(broker, [0])
    call(broker, "consume", "jobs", "--group", "readers", "--from", "beginning", "--until-end")
    assert "not a share group" in run(broker, "queue", "create", "readers").stderr


@pytest.mark.parametrize(
    "options", [["a/b"], ["a", "-r", "3"], ["a", "-c", "no.such=1"], ["a", "-c", "share.auto.offset.reset=latest"]]
)
def test_a_mistake_leaves_nothing_behind(broker, options):
    assert run(broker, "queue", "create", "--group", "workers", *options).returncode == 1
    assert call(broker, "topic", "list").split() == []
    assert "earliest" not in call(broker, "config", "get", "--group", "workers")


def test_there_is_a_warning_before_retention_deletes_jobs(broker):
    def warning():
        return Api(broker).get("/groups/workers")["partitions"][0]["share"]["retentionWarning"]

    create_without_waiting(broker)
    add(broker, [0], timestamp=now_ms() - 8 * DAY_MS)
    add(broker, range(1, 100), timestamp=now_ms() - 6 * DAY_MS)
    assert "retention.ms may delete it in 5 d 23 h" in call(broker, "group", "describe", "workers")
    assert "queue.retention" in findings(broker)
    assert 'martlet_sharegroup_retention_seconds{consumergroup="workers",topic="jobs"} 1209600' in metrics(broker)

    queues.acknowledge(broker, accept=take(broker, 1))
    assert warning() is None and "queue.retention" not in findings(broker)
    size = json.loads(call(broker, "topic", "describe", "jobs", "--json"))["size"]
    call(broker, "config", "set", "--topic", "jobs", f"retention.bytes={size * 3 // 2}")
    assert "retention.bytes deletes the oldest" in warning()


@nightly
def test_deleted_jobs_are_reported_although_no_worker_has_ever_run(broker):
    create_without_waiting(broker)
    add(broker, range(3), timestamp=now_ms() - 15 * DAY_MS)
    wait_until(lambda: 'martlet_sharegroup_deleted_records_total{consumergroup="workers"} 3' in metrics(broker))
    assert "martlet_share_deleted_records_total 3" in metrics(broker)
    assert "has deleted up to 3 records" in call(broker, "group", "describe", "workers")
    assert "queue.deleted" in findings(broker)
    call(broker, "group", "reset-offsets", "workers", "--all-topics", "--to-current", "--execute")
    assert "queue.deleted" not in findings(broker)


@nightly
def test_deleted_jobs_are_reported_for_a_topic_that_was_made_anew(broker):
    results(broker)
    call(broker, "topic", "delete", "jobs", "--yes")
    call(broker, "topic", "create", "jobs", "--config", "retention.ms=1d")
    add(broker, range(3), timestamp=now_ms() - 2 * DAY_MS)
    wait_until(lambda: 'martlet_sharegroup_deleted_records_total{consumergroup="workers"} 3' in metrics(broker))


def test_jobs_in_flight_have_their_keys_attempts_and_time_left(broker, queue):
    queue.add([0], key="ann")
    queues.acknowledge(broker, release=take(broker, 1))
    take(broker, 1)
    queue.add(range(1, 30), key="bob")
    take(broker, 29)
    jobs = Api(broker).get("/groups/workers")["partitions"][0]["share"]["jobs"]
    assert len(jobs) == 20 and column(jobs[:2], "offset", "key", "attempt") == [(0, "ann", 2), (1, "bob", 1)]
    assert all(0 < job["remainingMs"] <= 30_000 for job in jobs)
    text = " ".join(queue.call("group", "describe", "workers").split())
    assert re.search(r"jobs-0@0 ann 2 [\d.]+ s ", text) and "and 10 more jobs in flight" in text


def test_retrying_one_reason_leaves_the_others(broker, queue):
    queue.add(range(6))
    for number, job in enumerate(take(broker, 6)):
        fail(broker, [job], f"timeout at offset {number}" if number % 2 else "no such user")
        wait_until(lambda count=number + 1: state(queue)["dead"] == count)
    assert reasons(broker) == {"timeout at offset #": (3, 0), "no such user": (3, 0)}

    assert redrive(queue, "--reason", "timeout at offset #", "--execute") == (3, 0, [])
    assert reasons(broker) == {"timeout at offset #": (3, 3), "no such user": (3, 0)}
    assert Api(broker).post("/groups/workers/redrive", letters=["dlq.jobs-0@2", "dlq.jobs-0@3"])["count"] == 1
    waiting = Api(broker).get(LETTERS, hideRetried="true")["letters"]
    assert [(each["original"]["offset"], each["attempts"], each["value"]) for each in waiting] == [
        (4, 1, "4"),
        (0, 1, "0"),
    ]
    assert redrive(queue, "--execute") == (2, 0, [])
    assert numbers(take(broker, 6)) == [1, 3, 5, 2, 0, 4]


def test_letters_that_were_chosen_in_a_deleted_topic_are_not_retried(broker):
    def kill(job):
        add(broker, [job])
        fail(broker, take(broker, 1), f"job {job}")
        wait_until(lambda: column(Api(broker).get(LETTERS)["letters"], "message") == [f"job {job}"])
        return Api(broker).get(LETTERS)["topicId"]

    results(broker)
    old_id = kill(0)
    call(broker, "topic", "delete", "dlq.jobs", "--yes")
    results(broker)
    new_id = kill(1)

    route, letters = "/groups/workers/redrive", ["dlq.jobs-0@0"]
    assert problem(Api(broker).post, route, letters=letters, letterTopicId=old_id)["status"] == 410
    assert Api(broker).post(route, letters=letters, letterTopicId=new_id)["count"] == 1


def test_the_last_release_gives_the_reason(broker, queue):
    queue.set("share.delivery.count.limit=2")
    queue.add([0])
    fail(broker, take(broker, 1), "first", kind="release")
    queue.call(*"consume jobs --share --group workers --count 1 --acknowledge release --reason second".split())
    queue.await_end()
    assert column(dead_letters(broker)["letters"], "message", "attempts") == [("second", 2)]


def test_a_reason_outlasts_a_crash_before_its_letter(broker, queue):
    queue.set(f"{TAKES_LETTERS}=false", topic="dlq.jobs")
    queue.add([0])
    fail(broker, take(broker, 1), "no such user")
    broker.kill()
    broker.start()
    queue.set(f"{TAKES_LETTERS}=true", topic="dlq.jobs")
    queues.offered(broker)
    wait_until(lambda: reasons(broker) == {"no such user": (1, 0)})


@nightly
def test_a_large_dead_letter_topic_is_read_from_its_end(broker, queue):
    facts = {"topic": "jobs", "partition": "0", "offset": "0", "group": "workers"}
    headers = {f"__dlq.errors.{name}": value for name, value in facts.items()}
    http_api.send(queue.producer, "dlq.jobs", [{"value": "old", "headers": headers}] * 5)
    martlet("produce", "dlq.jobs", broker=broker, status=0, input="not a letter\n" * 99_998)
    assert (reasons(broker), dead_letters(broker)["skipped"]) == ({"No reason was given.": (2, 0)}, 3)
    steps = list(Api(broker).steps("GET", LETTERS, all="true"))
    assert sum(each["count"] for step in steps for each in step["reasons"]) == 5
