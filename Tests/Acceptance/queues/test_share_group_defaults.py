"""What a share group does for which nothing is set."""

import json
import re

import pytest

from testkit import http_api, queues, sasl
from testkit.cli import Terminal, call, martlet, run
from testkit.http_api import Api, column
from testkit.queues import DELIVER_AT, acknowledge, now_ms, numbers, offered, take
from testkit.secured import AUTHORIZER, Secured, password_of
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
LETTERS = "__share_dlq.workers"
HOUR = 3_600_000


@pytest.fixture
def broker(make_broker):
    broker = make_broker(settings=queues.SETTINGS | {"martlet.shards": 3}).start()
    call(broker, "topic", "create", "jobs")
    start(broker, "workers")
    return broker


def start(broker, group):
    call(broker, "group", "reset-offsets", group, "--type", "share", "--topic", "jobs", "--to-earliest", "--execute")


def add(broker, jobs, **fields):
    Api(broker).produce("jobs", *({"value": str(job)} | fields for job in jobs))


def letters(broker, group="workers"):
    return json.loads(call(broker, "group", "dead-letters", group, "--json"))


def share(broker):
    return Api(broker).get("/groups/workers")["partitions"][0]["share"]


def test_a_retry_comes_after_a_pause(broker):
    add(broker, [0])
    jobs = take(broker, 1)
    released = now_ms()
    acknowledge(broker, release=jobs)
    assert column(take(broker, 1), "deliveryCount") == [2] and now_ms() >= released + 1_000


def test_a_dead_job_can_be_sent_back_and_is_not_copied(broker):
    assert letters(broker)["letters"] == []
    assert "0 records" in call(broker, "group", "redrive", "workers", "--execute")
    add(broker, [7], key="secret")
    acknowledge(broker, reject=take(broker, 1))
    wait_until(lambda: letters(broker)["letters"] and share(broker)["dead"] == 1)
    assert column(http_api.consume(broker, LETTERS), "key", "value") == [(None, None)]
    assert "sent 1 record" in call(broker, "group", "redrive", "workers", "--execute")
    assert column(take(broker, 1), "key", "value") == [("secret", "7")]
    assert "sent 0 records" in call(broker, "group", "redrive", "workers", "--execute")


def test_a_group_can_be_set_to_drop_its_dead_jobs(broker):
    call(broker, "config", "set", "--group", "workers", "errors.deadletterqueue.topic.name=")
    add(broker, [0])
    acknowledge(broker, reject=take(broker, 1))
    wait_until(lambda: share(broker)["dead"] == 1)
    assert run(broker, "topic", "describe", LETTERS).returncode == 1


def test_the_letters_of_each_group_are_counted_apart(broker):
    def counts():
        rows = Api(broker).get("/attention")["deadLetters"]
        return column(rows, "group", "deadLetters", "deadLettersComplete")

    start(broker, "others")
    add(broker, range(3))
    acknowledge(broker, reject=take(broker, 1))
    wait_until(lambda: counts() == [("workers", 1, True)] and share(broker)["dead"] == 1)
    call(broker, "group", "redrive", "workers", "--in-place", "--execute")
    call(broker, *"consume jobs --share --group others --count 3 --acknowledge reject".split())
    wait_until(lambda: counts() == [("others", 3, True)])


@pytest.mark.parametrize("codec", ["none", "zstd"])
def test_a_delay_is_honoured_also_after_a_crash(broker, codec):
    producer = http_api.producer(broker, **{"compression.type": codec, "linger.ms": 100})
    http_api.send(producer, "jobs", [{"value": "0"}])
    delayed = {"value": "2" * 500, "headers": {DELIVER_AT: str(now_ms() + HOUR)}}
    http_api.send(producer, "jobs", [{"value": "1"}, delayed, {"value": "3"}])
    jobs = take(broker, 3)
    assert numbers(jobs) == [0, 1, 3]
    acknowledge(broker, accept=jobs)
    broker.restart_after_kill()
    due = now_ms() + 500
    add(broker, [4], deliverAt=due)
    assert numbers(take(broker, 1)) == [4] and now_ms() >= due
    assert offered(broker) == [] and share(broker)["scheduled"] == 1


def test_a_delay_beyond_the_retention_makes_a_dead_letter(broker):
    add(broker, [0], delayMs=8 * 24 * HOUR)
    add(broker, [1])
    assert numbers(take(broker, 1)) == [1]
    (letter,) = wait_until(lambda: letters(broker)["letters"])
    assert "retention.ms" in letter["message"]


def test_only_committed_jobs_run_and_no_marker_stays_in_the_lag(broker):
    http_api.open_transaction(broker, "first", "jobs", [{"value": "0"}]).abort_transaction(30)
    http_api.open_transaction(broker, "second", "jobs", [{"value": "1"}]).commit_transaction(30)
    jobs = take(broker, 1)
    assert numbers(jobs) == [1]
    acknowledge(broker, accept=jobs)
    assert Api(broker).get("/groups/workers")["lag"] == 0


def test_a_job_that_is_too_large_for_http_becomes_a_dead_letter(broker):
    producer = http_api.producer(broker, **{"compression.type": "gzip", "message.max.bytes": 10_000_000})
    http_api.send(producer, "jobs", [{"value": b"x" * 5_000_000}])
    add(broker, [1])
    assert column(take(broker, 1), "offset") == [1]
    (letter,) = wait_until(lambda: letters(broker)["letters"])
    assert "too large" in letter["message"]


def test_the_list_of_dead_letters_names_those_that_wait(broker):
    call(broker, "config", "set", "--group", "workers", "errors.deadletterqueue.topic.name=dlq.jobs")
    call(broker, "topic", "create", "dlq.jobs")
    add(broker, [0])
    acknowledge(broker, reject=take(broker, 1))
    expected = f"1 dead letter not written yet: topic dlq.jobs needs {queues.TAKES_LETTERS}=true"
    wait_until(lambda: expected in call(broker, "group", "dead-letters", "workers"))


def test_clients_neither_create_nor_write_nor_delete_the_built_in_topic(broker):
    assert "POLICY_VIOLATION" in run(broker, "topic", "create", LETTERS, status=1).stderr
    add(broker, [0])
    acknowledge(broker, reject=take(broker, 1))
    wait_until(lambda: letters(broker)["letters"])
    settings = json.loads(call(broker, "topic", "describe", LETTERS, "--json"))["config"]
    assert (settings["retention.ms"], settings["cleanup.policy"]) == (str(28 * 24 * HOUR), "delete")
    assert "INVALID_TOPIC" in martlet("produce", LETTERS, broker=broker, input="forged\n", status=1).stderr
    assert "POLICY_VIOLATION" in run(broker, "topic", "delete", LETTERS, "--yes", status=1).stderr
    assert call(broker, "topic", "list").split() == ["jobs"]


@pytest.mark.nightly
def test_the_built_in_topic_ends_once_its_group_and_its_letters_are_gone(broker):
    add(broker, [0])
    acknowledge(broker, reject=take(broker, 1))
    wait_until(lambda: share(broker)["dead"] == 1)
    wait_until(lambda: run(broker, "group", "delete", "workers", "--yes").returncode == 0)
    assert len(http_api.consume(broker, LETTERS)) == 1
    call(broker, "topic", "trim", LETTERS, "--all", "--yes")
    wait_until(lambda: run(broker, "topic", "describe", LETTERS).returncode == 1)


@pytest.mark.parametrize("group", ["shop:workers", pytest.param("g" * 300, marks=pytest.mark.nightly, id="long")])
def test_a_group_whose_name_fits_no_topic_gets_its_dead_jobs_back(broker, group):
    start(broker, group)
    add(broker, [0])
    call(broker, "consume", "jobs", "--share", "--group", group, "--count", "1", "--acknowledge", "reject")
    wait_until(lambda: letters(broker, group)["letters"])
    assert "sent 1 record" in call(broker, "group", "redrive", group, "--execute", "--yes")


@pytest.mark.nightly
def test_letters_need_the_permissions_of_their_group_and_its_topics_and_no_others(tmp_path):
    def run_as(user, line):
        return broker.run(*line.split(), client=broker.client(user=user))

    def reject(topic, reason):
        broker.call("topic", "create", topic)
        broker.call(*f"group reset-offsets workers --type share --topic {topic} --to-earliest --execute".split())
        broker.call("produce", topic, stdin="0\n")
        broker.call(
            *f"consume {topic} --share --group workers --count 1 --acknowledge reject --reason {reason}".split()
        )
        wait_until(lambda: reason in broker.call("group", "dead-letters", "workers"))

    users = sasl.initial_credentials("admin", "ann", "bob", "eve", password_of=password_of)
    logins = {"sasl.enabled.mechanisms": "SCRAM-SHA-512", "martlet.sasl.initial.credentials": users}
    with Secured(tmp_path, queues.SETTINGS | AUTHORIZER | logins, ["SASL_SSL"]) as broker:
        broker.call(*"acl grant ann admin jobs --group workers".split())
        broker.call(*"acl grant bob admin * --group others".split())
        broker.call(*"acl grant eve admin cards --group *".split())
        reject("jobs", "secret")

        assert "secret" in run_as("ann", "group dead-letters workers").stdout
        assert "sent 1 record" in run_as("ann", "group redrive workers --execute").stdout
        assert "sent 0 records" in run_as("ann", "group redrive workers --execute").stdout
        assert run_as("ann", f"config set --topic {LETTERS} segment.ms=1").returncode == 1
        assert LETTERS not in run_as("bob", "topic list --internal").stdout
        for stranger in "bob", "eve":
            refused = run_as(stranger, f"consume {LETTERS} --from beginning --count 1")
            assert "TOPIC_AUTHORIZATION_FAILED" in refused.stderr and not refused.stdout

        reject("cards", "private")
        refused = run_as("ann", "group dead-letters workers")
        assert "TOPIC_AUTHORIZATION_FAILED" in refused.stderr and "private" not in refused.stdout


@pytest.mark.nightly
def test_a_worker_gets_no_built_in_topic_that_would_not_count_against_its_limit(tmp_path):
    def reject(group):
        broker.call(*f"acl grant ann reader jobs --group {group}".split())
        broker.call(*f"group reset-offsets {group} --type share --topic jobs --to-earliest --execute".split())
        line = f"consume jobs --share --group {group} --count 1 --acknowledge reject"
        assert broker.run(*line.split(), client=broker.client(user="ann")).stdout == "0\n"

    def built_in_topics():
        return re.findall(r"__share_dlq\S+", broker.call("topic", "list", "--internal"))

    users = sasl.initial_credentials("admin", "ann", password_of=password_of)
    logins = {"sasl.enabled.mechanisms": "SCRAM-SHA-512", "martlet.sasl.initial.credentials": users}
    with Secured(tmp_path, queues.SETTINGS | AUTHORIZER | logins, ["SASL_SSL"]) as broker:
        broker.call("topic", "create", "jobs")
        broker.call("produce", "jobs", stdin="0\n")
        reject("w" * 245)
        wait_until(lambda: "too long for a built-in dead-letter topic" in broker.log_text())
        reject("workers")
        wait_until(built_in_topics)
        assert built_in_topics() == [LETTERS]


def test_the_jobs_that_the_default_start_skips_are_reported_until_a_reset(broker):
    def skipped(group):
        """Empty until the group has a position."""
        described = run(broker, "group", "describe", group, "--json")
        rows = json.loads(described.stdout)["partitions"] if described.returncode == 0 else []
        return [row["share"]["skipped"] for row in rows if row.get("share")]

    def begin(group):
        assert Api(broker).post("/topics/jobs/jobs", group=group, limit=1, waitMs=200)["records"] == []
        return skipped(group)

    add(broker, range(3))
    call(broker, "config", "set", "--group", "chosen", "share.auto.offset.reset=latest")
    wait_until(lambda: begin("late") and begin("chosen"))
    assert (skipped("late"), skipped("chosen"), skipped("workers")) == ([3], [0], [0])
    assert "has skipped up to 3 earlier records" in call(broker, "group", "describe", "late")
    call(broker, *"group reset-offsets late --all-topics --to-current --execute".split())
    assert skipped("late") == [0]


@pytest.mark.nightly
def test_a_share_consumer_says_why_records_do_not_come(broker):
    add(broker, range(3))
    transaction = http_api.open_transaction(broker, "open", "jobs", [{"value": "3"}])
    with Terminal("consume", "jobs", "--share", "--group", "late", "--bootstrap", broker.address) as consumer:
        consumer.read_until("has skipped up to 3 earlier records")
        consumer.read_until("an open transaction holds jobs-0 back from offset 3")
    transaction.abort_transaction(30)


def test_a_fetch_that_allows_no_bytes_gets_no_job(broker):
    add(broker, [0])
    with queues.consumer(broker.address, **{"fetch.max.bytes": 0, "fetch.min.bytes": 0}) as worker:

        def count_fetches():
            assert not list(worker.poll(0.1))
            counts = re.findall(r'requests_total\{[^}]*"ShareFetch"[^}]*\} (\d+)', queues.metrics(broker))
            return sum(map(int, counts))

        wait_until(lambda: count_fetches() >= 5)
    assert column(take(broker, 1), "deliveryCount") == [1]
