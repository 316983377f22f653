"""The state that clients cause has budgets, for the broker and for each user."""

import asyncio
import contextlib
import json
import re

import pytest
from confluent_kafka import Consumer, ElectionType, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from testkit import cli, clients, group_protocol, groups, http_api, queues, transactions, wire
from testkit.clocks import shifted_clock, start_with_environment
from testkit.clusters import Cluster
from testkit.hostile import MIB, Memory
from testkit.http_api import Api
from testkit.raw import Raw
from testkit.record_batches import build_batch
from testkit.secured import AUTHORIZER, Secured, password_of
from testkit.selection import need
from testkit.tools import Tools
from testkit.waiting import wait_for_value, wait_until

pytestmark = pytest.mark.martlet

BUDGET = 100_000
PARTITIONS = 6
POLICY_VIOLATION = 44
TRANSACTIONAL_ID_NOT_FOUND = 105
SESSION_LIMIT_REACHED = 133
SETTINGS = http_api.SETTINGS | {
    "martlet.state.max.bytes": BUDGET,
    "martlet.shards": 3,
    "group.initial.rebalance.delay.ms": 0,
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
}


@pytest.fixture
def broker(make_broker):
    broker = make_broker(settings=SETTINGS).start()
    clients.create_topic(broker, "t", PARTITIONS)
    return broker


@pytest.fixture
def secured(tmp_path):
    """Eve floods, and Ann has to go on. Without an authorizer, the HTTP API of an open broker would have no logins."""
    logins = AUTHORIZER | {"allow.everyone.if.no.acl.found": "true", "sasl.enabled.mechanisms": "SCRAM-SHA-512"}
    with Secured(tmp_path, SETTINGS | logins) as broker:
        broker.add_users("admin", "eve", "ann")
        broker.port = broker.ports["PLAINTEXT"]
        clients.create_topic(broker, "t", PARTITIONS)
        yield broker


def plain(broker):
    return {"bootstrap.servers": broker.address, "client.id": "leaky"}


def used(broker, kind):
    metrics = Api(broker).request("GET", "/metrics").read().decode()
    return int(re.search(rf'^martlet_state_used_bytes{{kind="{kind}"}} (\d+)$', metrics, re.M)[1])


def set_budget(broker, size):
    cli.call(broker, "config", "set", "--broker", "default", f"martlet.state.max.bytes={size}")


def refusals(doctor):
    return [each for each in json.loads(doctor.stdout)["findings"] if each["code"] == "writes.refused"]


def commit(client, group, partition=0):
    """Commits an offset with 4 kB of metadata, and returns the error code."""
    offset = TopicPartition("t", partition, 1, metadata="x" * 4_000)
    with contextlib.closing(Consumer(client | {"group.id": group})) as consumer:

        def attempt():
            try:
                consumer.commit(offsets=[offset], asynchronous=False)
            except KafkaException as error:
                return error.args[0]
            return KafkaError(0)

        return wait_for_value(attempt, lambda error: error.name() not in groups.NO_COORDINATOR_YET).code()


def write(producer, partitions=range(PARTITIONS)):
    """Writes a record to each partition, and returns the error codes."""
    errors = set()
    for partition in partitions:
        producer.produce(
            "t", "v", partition=partition, on_delivery=lambda error, _: errors.add(error.code() if error else 0)
        )
    assert producer.flush(60) == 0
    return errors


def idempotent(client):
    return Producer(client | {"enable.idempotence": True, "retry.backoff.ms": 10})


def begin_transactions(client, name):
    """Returns the error code. librdkafka keeps asking for a refused id, and gives the last error at its timeout."""
    # See findings/librdkafka-retries-a-refused-transactional-id.sh.
    producer = Producer(client | {"transactional.id": name + "x" * 15_000})

    def attempt():
        try:
            producer.init_transactions(0.5)
        except KafkaException as error:
            return error.args[0].code()
        return 0

    return wait_for_value(attempt, lambda code: code in (0, POLICY_VIOLATION))


def write_as(connection, producer_id, partitions=range(PARTITIONS)):
    """Writes to each partition under an invented producer id, and returns the error codes."""
    batch = build_batch(["v"], producer_id=producer_id, producer_epoch=0, sequence=0)
    response = connection.call("Produce", 8, **wire.produce_values("t", dict.fromkeys(partitions, batch)))
    return {row["errorCode"] for row in response["responses"][0]["partitionResponses"]}


def flood(attempt):
    """Calls `attempt` with 0, 1, 2 and so on, until it is refused. Returns how many were accepted."""
    for number in range(100):
        errors = attempt(number)
        if errors != {0}:
            assert errors - {0} == {POLICY_VIOLATION}
            return number
    raise AssertionError("nothing was refused")


def flood_groups(client, prefix="app"):
    return flood(lambda number: {commit(client, f"{prefix}-{number}")})


def flood_producers(broker):
    with contextlib.closing(Raw(broker)) as connection:
        connection.client_id = "leaky"
        return flood(lambda number: write_as(connection, 10**9 + number))


def first_result(broker, group, protocol):
    """What a new member gets first: the text of an error, or a record."""
    settings = {"group.id": group, "group.protocol": protocol, "auto.offset.reset": "earliest"}
    with contextlib.closing(Consumer(plain(broker) | settings)) as consumer:
        consumer.subscribe(["t"])
        message = consumer.poll(60)
        return message.error().str() if message.error() else message.value()


def test_new_groups_are_refused_and_existing_ones_go_on(broker):
    assert write(Producer(plain(broker))) == {0}
    assert flood_groups(plain(broker)) == 8
    for protocol in ("classic", "consumer"):
        assert "Policy violation" in first_result(broker, "new", protocol)
    assert commit(plain(broker), "app-0", partition=1) == 0
    assert first_result(broker, "app-1", "classic") == b"v"
    assert first_result(broker, "app-2", "consumer") == b"v"

    (finding,) = refusals(cli.run(broker, "doctor", "--json"))
    assert "by client 'leaky'" in finding["what"] and "its budget for groups" in finding["what"]
    assert "raise martlet.state.max.bytes" in finding["fix"]

    cli.call(broker, "group", "delete", "app-3", "app-4", "app-5", "--yes")
    assert commit(plain(broker), "new") == 0


def test_new_producers_are_refused_and_existing_ones_go_on(broker):
    existing = idempotent(plain(broker))
    assert write(existing, range(3)) == {0}
    assert flood_producers(broker) in (15, 16)
    assert write(existing) == {0}
    late = idempotent(plain(broker))
    assert write(late) == {POLICY_VIOLATION}
    assert write(Producer(plain(broker))) == {0}
    (finding,) = refusals(cli.run(broker, "doctor", "--json"))
    assert "to t by client 'leaky'" in finding["what"] and "its budget for producers" in finding["what"]

    set_budget(broker, 2 * BUDGET)
    assert write(late) == {0}


def test_producers_that_expire_or_lose_their_topic_no_longer_count(make_broker):
    broker = make_broker(settings=SETTINGS | {"producer.id.expiration.check.interval.ms": 50}).start()
    clients.create_topic(broker, "t", PARTITIONS)
    accepted = flood_producers(broker)
    cli.call(broker, "topic", "delete", "t", "--yes")
    assert used(broker, "producers") == 0
    clients.create_topic(broker, "t", PARTITIONS)
    assert flood_producers(broker) == accepted
    cli.call(broker, "config", "set", "--broker", "default", "producer.id.expiration.ms=1")
    wait_until(lambda: used(broker, "producers") == 0)


def test_stored_state_is_loaded_and_served_beyond_the_budget(broker):
    existing = idempotent(plain(broker))
    assert write(existing) == {0}
    group_count = flood_groups(plain(broker))
    before = used(broker, "groups"), used(broker, "producers")
    set_budget(broker, 1)
    broker.restart_after_kill()
    assert [commit(plain(broker), f"app-{number}") for number in range(group_count)] == [0] * group_count
    assert write(existing) == {0}
    assert (used(broker, "groups"), used(broker, "producers")) == before
    assert commit(plain(broker), "new") == POLICY_VIOLATION


def test_a_user_leaves_room_for_others(tmp_path):
    settings = SETTINGS | {"sasl.enabled.mechanisms": "SCRAM-SHA-512", "martlet.state.max.bytes": 60_000}
    with Secured(tmp_path, settings) as broker:
        broker.add_users("admin", "eve", "ann")
        broker.call("topic", "create", "t", "--partitions", "30")
        eve, ann = (broker.client("SASL_PLAINTEXT", user) | {"client.id": f"{user}-app"} for user in ("eve", "ann"))

        assert flood_groups(eve) == 5
        assert commit(ann, "billing") == 0
        assert flood(lambda _: write(idempotent(eve), range(30))) == 2
        assert write(idempotent(ann)) == {0}
        assert flood(lambda number: {begin_transactions(eve, f"app-{number}")}) == 2
        assert begin_transactions(ann, "billing") == 0

        found = [finding["what"] for finding in refusals(broker.run("doctor", "--json"))]
        assert found and all("by client 'eve-app' (User:eve at" in each for each in found)


def restart_and_load(broker, kind):
    before = used(broker, kind)
    broker.restart_after_kill()
    wait_for_value(lambda: used(broker, kind), lambda loaded: loaded == before)


def test_a_restart_gives_a_user_no_new_share_of_groups(secured):
    eve, ann = (secured.client("SASL_PLAINTEXT", user) for user in ("eve", "ann"))
    assert flood_groups(eve) == 8
    restart_and_load(secured, "groups")
    assert commit(eve, "another") == POLICY_VIOLATION
    assert commit(eve, "app-0", partition=1) == 0
    assert commit(ann, "billing") == 0


def test_a_deleted_group_leaves_no_owner_to_its_successor(secured):
    eve, ann = (secured.client("SASL_PLAINTEXT", user) for user in ("eve", "ann"))
    count = flood_groups(ann)
    secured.call("group", "delete", *(f"app-{number}" for number in range(count)), "--yes")
    assert flood_groups(eve) == count
    restart_and_load(secured, "groups")
    assert (commit(eve, "another"), commit(ann, "billing")) == (POLICY_VIOLATION, 0)


def test_a_group_that_a_transaction_has_created_keeps_its_owner(secured):
    eve = secured.client("SASL_PLAINTEXT", "eve")
    producer = Producer(eve | {"transactional.id": "app", "retry.backoff.ms": 10})
    producer.init_transactions(60)
    offsets = [TopicPartition("t", partition, 1, metadata="x" * 4_000) for partition in range(PARTITIONS)]
    for group in ("first", "second"):
        with contextlib.closing(Consumer(eve | {"group.id": group})) as consumer:
            producer.begin_transaction()
            producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), 60)
            producer.commit_transaction(60)
            assert consumer.committed([TopicPartition("t", 0)], 60)[0].offset == 1
    restart_and_load(secured, "groups")
    assert commit(eve, "another") == POLICY_VIOLATION


def test_transactions_without_records_cannot_fill_the_logs_with_producers(broker):
    clients.create_topic(broker, "wide", 50)
    topics = [{"name": "wide", "partitions": list(range(50))}]
    transactions.call(broker, "FindCoordinator", 1, key="any", keyType=1)

    def mark_all_partitions(number):
        name = f"app-{number}"
        producer = wait_for_value(
            lambda: transactions.call(broker, "InitProducerId", 1, transactionalId=name, transactionTimeoutMs=60_000),
            lambda response: response["errorCode"] in (0, POLICY_VIOLATION),
        )
        if producer["errorCode"] != 0:
            return {producer["errorCode"]}
        producer_id = producer["producerId"]
        added = {"v3AndBelowTransactionalId": name, "v3AndBelowProducerId": producer_id, "v3AndBelowTopics": topics}
        transactions.call(broker, "AddPartitionsToTxn", 1, **added)
        ended = transactions.call(broker, "EndTxn", 1, transactionalId=name, producerId=producer_id, committed=False)
        return {ended["errorCode"]}

    assert flood(mark_all_partitions) == 10


def test_a_restart_gives_a_user_no_new_share_of_transactional_ids(secured):
    eve, ann = (secured.client("SASL_PLAINTEXT", user) for user in ("eve", "ann"))
    assert flood(lambda number: {begin_transactions(eve, f"app-{number}")}) == 4
    restart_and_load(secured, "transactions")
    assert begin_transactions(eve, "another") == POLICY_VIOLATION
    assert begin_transactions(eve, "app-0") == 0
    assert begin_transactions(ann, "billing") == 0


def finish_jobs(broker, user, group, topic):
    """Takes jobs once as an HTTP worker, accepts them, and returns their values."""
    api = Api(broker).basic(user, password_of(user))
    jobs = api.post(f"/topics/{topic}/jobs", group=group, limit=100, waitMs=200)["records"]
    if jobs:
        api.post(f"/topics/{topic}/acknowledgements", accept=http_api.column(jobs, "receipt"))
    return http_api.column(jobs, "value")


def test_a_group_that_an_http_worker_creates_counts_against_its_user(secured):
    eve, ann = (secured.client("SASL_PLAINTEXT", user) for user in ("eve", "ann"))
    clients.create_topic(secured, "jobs", 13)
    http_api.send(Producer(ann), "jobs", [{"value": "job", "partition": partition} for partition in range(13)])
    secured.call("config", "set", "--group", "mailers", "share.auto.offset.reset=earliest")
    flood_groups(eve)
    finished = []
    wait_until(lambda: finished.extend(finish_jobs(secured, "ann", "mailers", "jobs")) or len(finished) == 13)
    restart_and_load(secured, "groups")
    # If the queue had lost its owner, Ann would have room for three groups.
    assert flood_groups(ann, "billing") == 1


def test_a_small_user_goes_on_while_another_holds_more_than_the_budget(secured):
    eve, ann = (secured.client("SASL_PLAINTEXT", user) for user in ("eve", "ann"))
    assert commit(ann, "billing") == 0
    set_budget(secured, 6 * BUDGET)
    flood_groups(eve)
    flood_producers(secured)
    # A lower limit has the same effect as a failover that brings more state.
    set_budget(secured, 2 * BUDGET)
    assert min(used(secured, "groups"), used(secured, "producers")) > 2 * BUDGET
    assert commit(eve, "another") == POLICY_VIOLATION
    assert commit(ann, "billing", partition=1) == 0
    assert flood_groups(ann, "report") == 1
    assert write(idempotent(ann)) == {0}


def test_an_http_worker_learns_that_its_group_is_refused(secured):
    flood_groups(secured.client("SASL_PLAINTEXT", "eve") | {"client.id": "leaky"})
    api = Api(secured).basic("eve", password_of("eve"))
    response = api.request("POST", "/api/v1/topics/t/jobs", json.dumps({"group": "new", "waitMs": 10_000}))
    assert response.status == 409 and "its budget for groups" in json.load(response)["detail"]
    found = [finding["what"] for finding in refusals(secured.run("doctor", "--json"))]
    assert any("User:eve" in each and "leaky" not in each for each in found), found


def configure_groups(broker, names, value="earliest"):
    """Sets one setting of each group, or removes it. Returns the error codes."""
    configs = [{"name": "share.auto.offset.reset", "configOperation": 0 if value else 1, "value": value}]
    resources = [{"resourceType": 32, "resourceName": name, "configs": configs} for name in names]
    with contextlib.closing(Raw(broker)) as connection:
        response = connection.call("IncrementalAlterConfigs", 1, resources=resources)
    return [row["errorCode"] for row in response["responses"]]


def test_the_size_of_a_groups_settings_is_bounded(broker):
    assert configure_groups(broker, ["x" * 4_000, "x" * 5_000]) == [0, POLICY_VIOLATION]


@pytest.mark.nightly
def test_the_number_of_groups_with_settings_is_bounded(broker):
    names = [f"group-{number}" for number in range(99_999)]
    for start in range(0, len(names), 1_000):
        assert set(configure_groups(broker, names[start : start + 1_000])) == {0}
    assert configure_groups(broker, ["last", "new", "group-0"], "latest") == [0, POLICY_VIOLATION, 0]
    assert configure_groups(broker, ["group-0"], None) == [0]
    assert configure_groups(broker, ["new"]) == [0]


@pytest.mark.nightly
def test_a_user_leaves_room_for_the_settings_of_others(secured):
    def configure(user, names, operation=AlterConfigOpType.SET):
        admin = AdminClient(secured.client("SASL_PLAINTEXT", user))
        entry = ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=operation)
        resources = [ConfigResource(ConfigResource.Type.GROUP, name, incremental_configs=[entry]) for name in names]
        errors = [future.exception() for future in admin.incremental_alter_configs(resources).values()]
        return {error.args[0].code() if error else 0 for error in errors}

    assert flood(lambda batch: configure("eve", [f"app-{batch}-{number}" for number in range(1_000)])) == 75
    secured.restart_after_kill()
    assert configure("eve", ["another"]) == {POLICY_VIOLATION}
    assert configure("ann", ["billing"]) == {0}
    (finding,) = refusals(secured.run("doctor", "--json"))
    assert "User:eve" in finding["what"] and "settings of groups" in finding["what"]
    assert configure("ann", ["app-0-0", "app-0-1"], AlterConfigOpType.DELETE) == {0}
    assert configure("eve", ["another"]) == {0}


def add_reminders(broker, topic, count):
    """Writes reminders for different keys, and behind them a job that is due."""
    clients.create_topic(broker, topic, 1)
    headers = [(queues.DELIVER_AT, str(queues.now_ms() + 3_600_000))]
    reminders = [{"key": f"key-{number}", "value": "later", "headers": headers} for number in range(count)]
    producer = Producer(plain(broker) | {"queue.buffering.max.messages": count + 1})
    http_api.send(producer, topic, [*reminders, {"key": "last", "value": "now"}])


def make_ordered(broker, group):
    settings = queues.ORDERED, "martlet.share.delay.max.ms=7200000", "share.auto.offset.reset=earliest"
    cli.call(broker, "config", "set", "--group", group, *settings)


def await_due_job(broker, user, group, topic):
    assert wait_for_value(lambda: finish_jobs(broker, user, group, topic), bool) == ["now"]


def share_state(broker, group):
    described = cli.run(broker, "group", "describe", group, "--json")
    rows = json.loads(described.stdout)["partitions"] if described.returncode == 0 else []
    return (rows and rows[0].get("share")) or {}


def await_full_budget(broker, user, group, topic):
    def problem():
        assert finish_jobs(broker, user, group, topic) == []
        return share_state(broker, group).get("deliveryProblem")

    assert "its budget for queues" in wait_for_value(problem, bool)


@pytest.mark.nightly
def test_the_keys_of_a_users_queues_leave_room_for_others(secured):
    budget = 4_000_000
    set_budget(secured, budget)
    add_reminders(secured, "many", 20_000)
    add_reminders(secured, "few", 1_000)
    of_eve = [f"eve-{number}" for number in range(4)]
    for group in [*of_eve, "ann"]:
        make_ordered(secured, group)
    for group in of_eve:
        await_full_budget(secured, "eve", group, "many")
    secured.restart_after_kill()
    for group in of_eve:
        await_full_budget(secured, "eve", group, "many")
    assert budget / 2 < used(secured, "queues") < budget * 3 / 4
    assert "its budget for queues" in cli.findings(secured.run("doctor").stdout)["queue.waiting"]
    await_due_job(secured, "ann", "ann", "few")

    set_budget(secured, 10 * budget)
    for group in of_eve:
        await_due_job(secured, "eve", group, "many")
        assert share_state(secured, group)["scheduled"] == 20_000
    secured.call("topic", "delete", "many", "few", "--yes")
    wait_until(lambda: used(secured, "queues") == 0)


@pytest.mark.nightly
def test_many_small_queues_stay_within_the_budget_and_due_jobs_go_on(secured):
    budget = 300_000
    set_budget(secured, budget)
    add_reminders(secured, "few", 200)
    make_ordered(secured, "few")
    await_due_job(secured, "eve", "few", "few")
    add_reminders(secured, "many", 2_000)
    for number in range(10):
        make_ordered(secured, f"eve-{number}")
        await_full_budget(secured, "eve", f"eve-{number}", "many")
    assert used(secured, "queues") < budget

    soon = [(queues.DELIVER_AT, str(queues.now_ms() + 500))]
    for headers in (soon, []):
        http_api.send(Producer(plain(secured)), "few", [{"key": "new", "value": "now", "headers": headers}])
        await_due_job(secured, "eve", "few", "few")


def test_ordered_queues_keep_their_keys_and_go_on_beyond_the_budget(secured):
    set_budget(secured, 4_000_000)
    add_reminders(secured, "reminders", 2_000)
    add_reminders(secured, "jobs", 0)
    for name in ("reminders", "jobs"):
        make_ordered(secured, name)
        await_due_job(secured, "ann", name, name)
    set_budget(secured, 1)
    secured.restart_after_kill()
    wait_until(
        lambda: finish_jobs(secured, "ann", "reminders", "reminders") == [] and used(secured, "queues") > 300_000
    )
    assert share_state(secured, "reminders")["scheduled"] == 2_000

    values = [f"job-{number:03}" for number in range(500)]
    http_api.send(Producer(plain(secured)), "jobs", [{"key": value, "value": value} for value in values])
    finished = []
    wait_until(lambda: finished.extend(finish_jobs(secured, "ann", "jobs", "jobs")) or len(finished) >= len(values))
    assert sorted(finished) == values


@pytest.mark.nightly
def test_the_caches_of_queues_stay_near_their_budget_and_all_jobs_come(secured):
    budget = 1_000_000
    set_budget(secured, budget)
    clients.create_topic(secured, "jobs", 1)
    values = [f"job-{number:05}" for number in range(10_000)]
    http_api.send(Producer(plain(secured)), "jobs", [{"value": value} for value in values])
    for group in (f"eve-{number}" for number in range(10)):
        make_ordered(secured, group)
        finished = wait_for_value(lambda group=group: finish_jobs(secured, "eve", group, "jobs"), bool)
    assert budget / 2 < used(secured, "caches") < 1.5 * budget
    wait_until(lambda: finished.extend(finish_jobs(secured, "eve", group, "jobs")) or len(finished) >= len(values))
    assert sorted(finished) == values
    secured.call("topic", "delete", "jobs", "--yes")
    wait_until(lambda: used(secured, "caches") == 0)


@pytest.mark.nightly
def test_small_caches_lose_no_scheduled_job_and_keep_the_order(secured):
    clients.create_topic(secured, "jobs", 1)
    make_ordered(secured, "workers")
    http_api.send(Producer(plain(secured)), "jobs", [{"value": "now"}])
    await_due_job(secured, "ann", "workers", "jobs")
    set_budget(secured, 1)
    due = queues.now_ms() + 5_000
    scheduled = [{"value": f"job-{job}", "headers": [(queues.DELIVER_AT, str(due - job % 7))]} for job in range(3_000)]
    keyed = [{"key": "ann", "value": f"step-{step}"} for step in range(30)]
    http_api.send(Producer(plain(secured)), "jobs", keyed + scheduled)
    values = http_api.column(keyed + scheduled, "value")
    finished = []
    wait_until(lambda: finished.extend(finish_jobs(secured, "ann", "workers", "jobs")) or len(finished) >= len(values))
    assert sorted(finished) == sorted(values)
    assert [value for value in finished if value.startswith("step")] == http_api.column(keyed, "value")


def test_a_user_leaves_share_sessions_to_others(tmp_path):
    settings = SETTINGS | {"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512", "martlet.sasl.plain.without.tls": "true"}
    with Secured(tmp_path, settings | {"group.share.max.share.sessions": 8, "group.share.max.size": 8}) as broker:
        broker.add_users("admin", "eve", "ann")
        broker.port = broker.ports["SASL_PLAINTEXT"]

        def log_in(user):
            connection = Raw(broker)
            connection.call("SaslHandshake", 1, mechanism="PLAIN")
            secret = f"\0{user}\0{password_of(user)}".encode()
            assert connection.call("SaslAuthenticate", 1, authBytes=secret)["errorCode"] == 0
            return connection

        def open_session(connection, member):
            return connection.call("ShareFetch", 1, groupId="g", memberId=member, shareSessionEpoch=0)["errorCode"]

        with contextlib.closing(log_in("eve")) as eve, contextlib.closing(log_in("ann")) as ann:
            assert [open_session(eve, f"eve-{number}") for number in range(7)] == [0] * 6 + [SESSION_LIMIT_REACHED]
            assert open_session(ann, "ann") == 0
        (finding,) = refusals(broker.run("doctor", "--json"))
        assert "User:eve" in finding["what"] and "group.share.max.share.sessions" in finding["what"]


@pytest.mark.nightly
def test_a_change_of_leaders_changes_nobodys_room(tmp_path):
    with Cluster(tmp_path, SETTINGS | {"offsets.topic.replication.factor": 3}) as cluster:
        clients.create_topic(cluster, "t", PARTITIONS, replicas=3)
        assert write(idempotent(plain(cluster))) == {0}
        # Each coordinator gets two of these groups, which take 30 % of its budget.
        for number in range(6):
            assert [commit(plain(cluster), f"app-{number}", partition) for partition in range(3)] == [0] * 3

        def has_its_part_of_the_producers(broker):
            return used(broker, "producers") == PARTITIONS * (512 // 3)

        def groups_by_broker():
            return [used(broker, "groups") for broker in cluster.brokers]

        def groups_after_an_election():
            admin.elect_leaders(ElectionType.PREFERRED).result()
            return groups_by_broker()

        admin = AdminClient(plain(cluster))
        wait_until(lambda: all(map(has_its_part_of_the_producers, cluster.brokers)))
        before = groups_by_broker()
        assert all(before)
        for node, broker in enumerate(cluster.brokers, 1):
            cluster.call("cluster", "demote", str(node))
            wait_until(lambda broker=broker: used(broker, "groups") == 0)
            wait_until(lambda: all(map(has_its_part_of_the_producers, cluster.brokers)))
            cluster.call("cluster", "demote", str(node), "--undo")
            wait_for_value(groups_after_an_election, lambda found: found == before)

        cluster.call("cluster", "demote", "1")
        wait_until(lambda: used(cluster.brokers[0], "groups") == 0)
        assert [commit(plain(cluster), f"new-{number}") for number in range(3)] == [0] * 3


@pytest.mark.nightly
def test_a_week_of_checkpoints_and_functions_is_never_refused(make_broker):
    """Half of the budget holds the state of little more than a day. Each start of the broker is a day later."""
    settings = {"martlet.state.max.bytes": 30_000, "transaction.state.log.num.partitions": 1, "martlet.shards": 1}
    broker = make_broker(settings=SETTINGS | settings).start()
    clients.create_topic(broker, "t", PARTITIONS)

    def commit_checkpoint(name):
        producer = Producer(plain(broker) | {"transactional.id": name, "retry.backoff.ms": 10})
        producer.init_transactions(60)
        producer.begin_transaction()
        assert write(producer) == {0}
        producer.commit_transaction(60)
        transactions.wait_for_state(broker, name, "CompleteCommit")

    commit_checkpoint("job-0-0")
    first = transactions.described(broker, "job-0-0")
    for day in range(7):
        broker.stop()
        start_with_environment(broker, shifted_clock(f"+{day}d"))
        for number in range(1, 8):
            commit_checkpoint(f"job-{day}-{number}")
            assert write(idempotent(plain(broker)), [number % PARTITIONS]) == {0}

    assert transactions.described(broker, "job-0-0")["errorCode"] == TRANSACTIONAL_ID_NOT_FOUND
    producer = {"producerId": first["producerId"], "producerEpoch": first["producerEpoch"]}
    assert (
        transactions.call(broker, "EndTxn", 1, transactionalId="job-0-0", committed=True, **producer)["errorCode"] == 0
    )


@pytest.mark.nightly
def test_javas_clients_show_the_refusal(broker):
    tools = Tools(need("KAFKA_HOME"), broker)
    flood_groups(plain(broker))
    flood_producers(broker)
    target = ["--bootstrap-server", broker.address, "--topic", "t"]
    assert "its budget for producers" in tools.run("kafka-console-producer", *target, text="v\n")
    consume = ["kafka-console-consumer", *target, "--from-beginning", "--max-messages", 1]
    assert "do not satisfy the configured policy" in tools.run(*consume, "--group", "new")
    modern = ["--command-property", "group.protocol=consumer"]
    assert "its budget for groups" in tools.run(*consume, *modern, "--group", "new")
    assert "Processed a total of 1 messages" in tools.run(*consume, "--group", "app-0")


@pytest.mark.nightly
def test_50_000_groups_fit_the_default_and_take_no_more_than_they_are_charged(make_broker):
    broker = make_broker(settings=http_api.SETTINGS | {"log.flush.interval.messages": 1 << 62}).start()
    clients.create_topic(broker, "t", 10)

    async def commit_all():
        connection = await group_protocol.Connection.open(broker)
        for number in range(200):
            await group_protocol.ready(connection, f"group-{number:06}")
        first = group_protocol.commit_frame("group-000000", "t", dict.fromkeys(range(10), 0))
        frames = (first.replace(b"group-000000", b"group-%06d" % number) for number in range(50_000))
        responses = {response async for response in connection.pour(frames, 256)}
        return [group_protocol.commit_errors(wire.parse("OffsetCommit", 8, response)) for response in responses]

    with Memory(broker, "50,000 groups with ten offsets") as memory:
        assert asyncio.run(commit_all()) == [{0}]
    assert memory.growth < used(broker, "groups") < 224 * MIB


@pytest.mark.nightly
def test_a_million_reminders_fit_the_default_and_ten_such_queues_stay_within_it(make_broker):
    broker = make_broker(settings=http_api.SETTINGS).start()
    add_reminders(broker, "reminders", 1_000_000)
    names = [f"queue-{number}" for number in range(10)]
    for group in names:
        make_ordered(broker, group)
    with Memory(broker, "ten ordered queues with a million reminders") as memory:
        for group in names[:2]:
            await_due_job(broker, "ann", group, "reminders")
        for group in names[2:]:
            await_full_budget(broker, "ann", group, "reminders")
    assert used(broker, "queues") < 448 * MIB
    # The scans of the log take memory too, and a dictionary may have just doubled its size.
    assert memory.growth < 1.5 * 448 * MIB
