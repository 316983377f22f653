"""The lag history of groups, and the other figures of the console's overview and lists."""

import contextlib
import json
import time

import pytest
from confluent_kafka import Consumer
from confluent_kafka.admin import AdminClient, NewPartitions

from testkit import cli, clusters, groups, queues
from testkit.http_api import SETTINGS, Api, column, refusal
from testkit.registries import Registry, avro
from testkit.sasl import PASSWORD, SHA256
from testkit.secured import AUTHORIZER, Secured
from testkit.waiting import wait_for_value, wait_until

pytestmark = pytest.mark.martlet
# The 288 samples then cover 72 seconds.
FAST = {"martlet.lag.history.interval.ms": 250}


def lags(api, group):
    return column(api.get(f"/groups/{group}/lag")["samples"], "lag")


def await_lag(api, group, lag, times=2):
    """Waits until the newest samples have this lag, and returns the history."""

    def is_reached(history):
        return [sample["lag"] for sample in history["samples"] if sample["lag"] is not None][-times:] == [lag] * times

    return wait_for_value(lambda: api.get(f"/groups/{group}/lag"), is_reached)


def measured(history):
    return {sample["time"]: sample["lag"] for sample in history["samples"] if sample["lag"] is not None}


def test_the_history_says_when_a_lag_began_and_survives_a_crash(make_broker):
    broker = make_broker(settings=SETTINGS | FAST | {"martlet.shards": 2}).start()
    api = Api(broker)
    api.create("orders", partitions=2)
    groups.commit(broker, "billing", {("orders", 0): 0, ("orders", 1): 0})
    calm = await_lag(api, "billing", 0)
    api.produce("orders", *[{"value": "x", "partition": number % 2} for number in range(100)])
    await_lag(api, "billing", 100)
    groups.commit(broker, "billing", {("orders", 0): 50, ("orders", 1): 50})
    before = await_lag(api, "billing", 0)
    (episode,) = before["episodes"]
    assert max(measured(calm)) <= episode["beganAfter"] < episode["beganBy"] <= episode["peakTime"] < episode["endedBy"]
    assert episode["peakLag"] == 100
    # The response to a commit shows that all earlier writes of the coordinator are durable.
    groups.commit(broker, "billing", {("orders", 0): 49})

    broker.kill()
    time.sleep(0.6)
    api = Api(broker.start())
    after = await_lag(api, "billing", 1)
    assert measured(before).items() <= measured(after).items()
    assert None in column(after["samples"], "lag")[:-1], "the time without a broker is a gap"
    text = cli.call(broker, "group", "describe", "billing")
    assert "the lag began between" in text and "peaked with 100 offsets" in text
    described = json.loads(cli.call(broker, "group", "describe", "billing", "--json", "--history"))
    assert described["lagHistory"]["episodes"][0] == episode


def test_the_history_counts_the_records_of_an_added_partition(make_broker):
    broker = make_broker(settings=SETTINGS | FAST).start()
    api = Api(broker)
    api.create("orders")
    groups.commit(broker, "billing", {("orders", 0): 0})
    admin = AdminClient({"bootstrap.servers": broker.address})
    admin.create_partitions([NewPartitions("orders", 2)])["orders"].result()
    wait_until(lambda: len(api.get("/topics/orders")["partitions"]) == 2)
    api.produce("orders", *[{"value": "x", "partition": 1}] * 10)
    await_lag(api, "billing", 10)
    cli.call(broker, "topic", "trim", "orders", "--partition", "1", "--before-offset", "3", "--yes")
    await_lag(api, "billing", 7)
    groups.commit(broker, "billing", {("orders", 1): 9})
    await_lag(api, "billing", 1)


def test_a_running_group_does_not_lag_where_it_began_at_the_end(make_broker):
    broker = make_broker(settings=SETTINGS | FAST).start()
    api = Api(broker)
    api.create("orders", 2)
    api.produce("orders", *[{"value": "x", "partition": 1}] * 10)
    groups.commit(broker, "billing", {("orders", 0): 0})
    await_lag(api, "billing", 10)
    consumer = Consumer({"bootstrap.servers": broker.address, "group.id": "billing", "enable.auto.commit": False})
    with contextlib.closing(consumer):
        consumer.subscribe(["orders"])
        wait_until(lambda: consumer.poll(0.1) or consumer.assignment())
        await_lag(api, "billing", 0)


@pytest.mark.nightly
def test_a_new_group_does_not_inherit_a_deleted_groups_history(make_broker):
    broker = make_broker(settings=SETTINGS | FAST).start()
    api = Api(broker)
    api.produce(api.create("orders"), *"abcdefg")
    groups.commit(broker, "billing", {("orders", 0): 0})
    await_lag(api, "billing", 7)
    api.delete("/groups/billing")
    assert lags(api, "billing") == []
    groups.commit(broker, "billing", {("orders", 0): 5})
    assert set(measured(await_lag(api, "billing", 2)).values()) == {2}
    broker.restart_after_kill()
    assert set(measured(await_lag(Api(broker), "billing", 2)).values()) == {2}


@pytest.mark.nightly
def test_the_history_is_turned_off_and_on_at_run_time(make_broker):
    broker = make_broker(settings=SETTINGS | FAST | {"martlet.lag.history.enable": "false"}).start()
    api = Api(broker)
    api.produce(api.create("orders"), "x")
    groups.commit(broker, "billing", {("orders", 0): 0})
    assert refusal(api.get, "/groups/billing/lag") == 409
    time.sleep(1)
    assert "lag since" not in cli.call(broker, "group", "describe", "billing")
    turned_on = queues.now_ms()
    cli.call(broker, "config", "set", "--broker", "default", "martlet.lag.history.enable=true")
    assert min(measured(await_lag(api, "billing", 1))) >= turned_on


@pytest.mark.nightly
def test_a_full_disk_leaves_a_gap_and_the_offsets_as_they_were(make_broker, small_disk):
    disk = small_disk(64)
    broker = make_broker(settings=SETTINGS | {"martlet.lag.history.interval.ms": 50})
    broker.data = disk / "data"
    api = Api(broker.start())
    api.produce(api.create("orders"), *"abc")
    groups.commit(broker, "billing", {("orders", 0): 1})
    await_lag(api, "billing", 2)
    with open(disk / "ballast", "wb", buffering=0) as ballast, contextlib.suppress(OSError):
        while True:
            ballast.write(bytes(1 << 16))
    wait_until(lambda: "could not be stored" in broker.log_text(), 30)
    wait_until(lambda: set(lags(api, "billing")[-20:-1]) <= {None})
    (disk / "ballast").unlink()
    wait_until(lambda: lags(api, "billing")[-3:-1] == [2, 2])
    assert groups.committed(broker, "billing", [("orders", 0)]) == {("orders", 0): 1}
    assert broker.stop() == 0


@pytest.mark.nightly
def test_a_history_needs_the_permission_for_the_group_and_all_its_topics(tmp_path):
    with Secured(tmp_path, SETTINGS | FAST, ["PLAINTEXT"]) as broker:
        api = Api(broker)
        for topic in ("open", "secret"):
            api.produce(api.create(topic), "x")
        groups.commit(broker, "billing", {("open", 0): 0, ("secret", 0): 0})
        await_lag(api, "billing", 2)
        # The samples so far still have the topic's lag.
        api.delete("/topics/secret")
        for user in ("admin", "reader"):
            api.call("PUT", f"/users/{user}", password=PASSWORD)
        assert broker.stop() == 0
        broker.protocols = ["SASL_PLAINTEXT"]
        broker.settings |= AUTHORIZER | {"sasl.enabled.mechanisms": SHA256}
        api = Api(broker.start())
        reader = api.basic("reader")
        for kind, name in (("group", "billing"), ("topic", "open"), ("topic", "secret")):
            assert refusal(reader.get, "/groups/billing/lag") == 403
            rule = {"permission": "allow", "principal": "User:reader", "operation": "describe"}
            api.basic("admin").post("/acls", **rule, type=kind, pattern=name)
        assert 2 in lags(reader, "billing")
        assert column(reader.items("/topics", details="true"), "topic", "cleanupPolicy") == [("open", None)]


@pytest.mark.nightly
def test_the_history_counts_other_brokers_partitions_and_moves_with_the_coordinator(tmp_path):
    settings = SETTINGS | FAST | {"offsets.topic.replication.factor": 3, "martlet.lag.history.interval.ms": 500}
    with clusters.Cluster(tmp_path, settings) as cluster:
        api = Api(cluster.brokers[0])
        api.post("/topics", topic="orders", partitions=3, replicationFactor=1)
        api.produce("orders", *[{"value": "x", "partition": number % 3, "timestamp": 0} for number in range(30)])
        groups.commit(cluster, "billing", {("orders", partition): 0 for partition in range(3)})
        before = await_lag(api, "billing", 30)
        groups.commit(cluster, "billing", {("orders", 0): 0})
        (row,) = api.items("/groups", details="true")
        assert row["lagSecondsComplete"] and row["lagSeconds"] > 10**9

        coordinator = cluster.brokers[api.get("/groups/billing")["coordinator"] - 1]
        survivor = Api(next(broker for broker in cluster.brokers if broker is not coordinator))
        assert coordinator.stop() == 0
        # One partition is offline now. A sum without it would look like progress.
        wait_until(lambda: lags(survivor, "billing")[-6:] == [None] * 6)
        assert "a partition of billing has no leader" in " ".join(survivor.get("/attention")["problems"])
        coordinator.start()
        stopped_at = max(measured(before))
        wait_until(lambda: lags(survivor, "billing")[-3:-1] == [30, 30])
        after = measured(survivor.get("/groups/billing/lag"))
        assert set(after.values()) == {30} and measured(before).items() <= after.items() and max(after) > stopped_at


def test_the_overview_lists_groups_that_are_behind_and_dead_letters_until_they_are_dealt_with(make_broker):
    broker = make_broker(settings=queues.SETTINGS | FAST).start()
    api = Api(broker)
    assert api.get("/attention") == {"behind": [], "deadLetters": []}
    hour = 3_600_000
    api.create("orders")
    api.produce("orders", *[{"value": "x", "timestamp": queues.now_ms() - age} for age in (48 * hour, hour, 0)])
    for group, offset in {"abandoned": 0, "slow": 1, "prompt": 2, "finished": 3}.items():
        groups.commit(broker, group, {("orders", 0): offset})
    queue = queues.Queue(broker)
    queue.add(range(3))
    queues.reject(queue, 3)

    attention = api.get("/attention")
    assert column(attention["behind"], "group", "lag", "members") == [("slow", 2, 0)]
    assert attention["behind"][0]["lagSeconds"] >= 3_600
    assert column(attention["deadLetters"], "group", "deadLetters") == [("workers", 3)]
    (finished,) = api.items("/groups", details="true", filter="finished")
    assert (finished["lagSeconds"], finished["deadLetters"]) == (0, None)

    assert queues.redrive(queue, "--execute")[0] == 3
    groups.commit(broker, "slow", {("orders", 0): 3})
    assert api.get("/attention")["deadLetters"] == []
    assert "slow" not in column(api.get("/attention")["behind"], "group")
    await_lag(api, "workers", 3)


def test_the_jobs_that_were_finished_after_a_slow_one_are_no_lag(make_broker):
    broker = make_broker(settings=queues.SETTINGS | FAST).start()
    queues.Queue(broker).add(range(10))
    slow, *others = queues.take(broker, 10)
    await_lag(Api(broker), "workers", 10)
    queues.acknowledge(broker, accept=others)
    await_lag(Api(broker), "workers", 1)
    queues.acknowledge(broker, accept=[slow])
    await_lag(Api(broker), "workers", 0)


def test_dead_letters_still_need_attention_after_a_reset_of_the_offsets(make_broker):
    broker = make_broker(settings=queues.SETTINGS).start()
    queue = queues.Queue(broker)
    queue.add(range(3))
    queues.reject(queue, 3)
    cli.call(broker, "group", "reset-offsets", "workers", "--all-topics", "--to-current", "--execute")
    assert column(Api(broker).get("/attention")["deadLetters"], "group", "deadLetters") == [("workers", 3)]


def test_the_list_of_topics_has_retention_and_schemas(make_broker):
    broker = make_broker(settings=SETTINGS).start()
    api = Api(broker)
    api.create("orders", **{"retention.ms": "3d", "retention.bytes": "1000000"})
    api.create("users", **{"cleanup.policy": "compact"})
    Registry(broker).register("orders-value", avro("order"))
    orders, users = api.items("/topics", details="true", filter="ers")
    assert column([orders], "cleanupPolicy", "retentionMs", "retentionBytes") == [("delete", 259_200_000, 1_000_000)]
    assert column([orders["schema"]], "type", "version") == [("AVRO", 1)]
    assert (users["cleanupPolicy"], users["schema"]) == ("compact", None)
