"""Refused writes reach the log, the doctor, the console and the metrics. RefusedWriteTests.swift has the limits."""

import contextlib
import json

import pytest

from testkit import http_api, registries, wire
from testkit.cli import call, run
from testkit.clusters import Cluster
from testkit.http_api import Api
from testkit.raw import Raw
from testkit.record_batches import build_batch
from testkit.secured import AUTHORIZER, Secured
from testkit.waiting import wait_for_value, wait_until

pytestmark = pytest.mark.martlet
SETTINGS = http_api.SETTINGS | {"martlet.shards": 3, "socket.request.max.bytes": 100_000}
PARTITIONS = 6
NO_KEY = "a record without a key in a compacted topic"


def create_balances(broker):
    settings = ["--config", "cleanup.policy=compact", "--config", "max.message.bytes=2000"]
    call(broker, "topic", "create", "balances", "--partitions", str(PARTITIONS), *settings)


@pytest.fixture
def broker(make_broker):
    broker = make_broker(settings=SETTINGS).start()
    create_balances(broker)
    return broker


def produce(broker, batch, client="sink", topic="balances", acks=-1):
    """Sends the batch to each partition, and so to each shard. Then it disconnects."""
    with contextlib.closing(Raw(broker)) as connection:
        connection.client_id = client
        connection.send("Produce", 8, **wire.produce_values(topic, dict.fromkeys(range(PARTITIONS), batch), acks))
        if acks != 0:
            connection.receive()


def refusals_among(findings):
    return [finding["what"] for finding in findings if finding["code"] == "writes.refused"]


def refusals(broker):
    return refusals_among(json.loads(run(broker, "doctor", "--json").stdout)["findings"])


def await_refusal(broker, *parts):
    wait_for_value(lambda: refusals(broker), lambda found: any(all(part in one for part in parts) for one in found))


def test_a_refusal_is_shown_everywhere(broker):
    producer = http_api.producer(broker, **{"client.id": "sink"})
    producer.produce("balances", "no key")
    assert producer.flush(60) == 0

    line = f'client=sink user=User:ANONYMOUS address=127.0.0.1 topic=balances error=INVALID_RECORD reason="{NO_KEY}"'
    wait_until(lambda: line in broker.log_text())
    await_refusal(broker, "1 write to balances by client 'sink' (User:ANONYMOUS at 127.0.0.1)", NO_KEY)
    api = Api(broker)
    assert NO_KEY in refusals_among(api.items("/findings"))[0]
    assert NO_KEY in api.get("/clients/sink")["hints"][0]["what"]
    metrics = api.request("GET", "/metrics").read().decode()
    assert "\nmartlet_refused_writes_total 1\n" in metrics
    assert 'martlet_refused_write_age_seconds{topic="balances",error="INVALID_RECORD"}' in metrics


@pytest.mark.parametrize("acks", [0, -1])
def test_each_batch_counts_once_on_any_shard(broker, acks):
    cases = {
        "plain": (build_batch(["no key"]), NO_KEY),
        "compressed": (build_batch(["no key"], codec=1), NO_KEY),
        "large": (build_batch([("ann", "x" * 3_000)]), "the topic takes 2000"),
        "early": (build_batch([("ann", "1")], timestamp=2**50), "message.timestamp.after.max.ms"),
        "corrupt": (build_batch([("ann", "1")], crc=1), "checksum"),
    }
    for client, (batch, reason) in cases.items():
        produce(broker, batch, client=client, acks=acks)
        await_refusal(broker, f"{PARTITIONS} writes to balances by client '{client}'", reason)


def test_transactions_and_the_http_api_are_covered(broker):
    producer = http_api.producer(broker, **{"client.id": "shop", "transactional.id": "shop"})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("balances", "no key")
    await_refusal(broker, "client 'shop'", NO_KEY)

    api = Api(broker, source="127.0.0.9")
    with contextlib.suppress(http_api.Problem):
        api.produce("balances", "no key")
    await_refusal(broker, "at 127.0.0.9", NO_KEY)


def test_a_long_frame_counts_only_from_a_kafka_client(broker):
    scanner = Raw(broker)
    client = Raw(broker)
    client.api_versions()
    for connection in (scanner, client):
        connection.socket.sendall((200_000).to_bytes(4, "big"))
        with pytest.raises(ConnectionError):
            connection.read_frame()
    (refusal,) = refusals(broker)
    assert "client 'raw'" in refusal and "socket.request.max.bytes" in refusal


def test_a_report_has_no_contents_and_no_forged_line(broker):
    schema = {"schemaType": "JSON", "schema": json.dumps({"type": "object", "additionalProperties": False})}
    schema_id = registries.Registry(broker).register("balances-value", schema)
    call(broker, "config", "set", "--topic", "balances", "martlet.value.schema.validation=full")
    value = b"\0" + schema_id.to_bytes(4, "big") + b'{"s3cret": "s3cret"}'
    produce(broker, build_batch([("s3cret", value)]), client="sink\nforged\x1b")

    wait_until(lambda: "refused a write" in broker.log_text())
    for text in (broker.log_text(), refusals(broker)[0]):
        assert "schema validation refused a value: it does not fit the schema" in text
        assert not any(part in text for part in ("s3cret", "\nforged", "\x1b"))


def test_a_user_sees_only_what_it_may_describe(tmp_path):
    with Secured(tmp_path, {"sasl.enabled.mechanisms": "SCRAM-SHA-512", "martlet.shards": 3}) as broker:
        broker.add_users("admin", "alice")
        broker.call("topic", "create", "orders", "salaries")
        broker.stop()
        broker.settings |= AUTHORIZER
        broker.start().port = broker.ports["PLAINTEXT"]
        broker.call("acl", "grant", "alice", "reader", "orders", "--group", "billing")

        def seen_by(user):
            done = broker.run("doctor", "--json", client=broker.client(user=user))
            return refusals_among(json.loads(done.stdout)["findings"])

        for topic in ("orders", "salaries"):
            produce(broker, build_batch(["one"]), topic=topic)
        assert ["may not write to the topic" in refusal for refusal in seen_by("admin")] == [True, True]
        assert seen_by("alice") == []

        broker.run("produce", "orders", client=broker.client(user="alice"), stdin="one\n")
        (own,) = seen_by("alice")
        assert "User:alice" in own and "may not write" in own

        broker.call("acl", "grant", "alice", "describe", "--cluster")
        assert "to orders by client 'sink'" in str(seen_by("alice"))
        assert "salaries" not in str(seen_by("alice"))


def test_all_brokers_are_added_up_and_a_wrong_leader_is_no_refusal(tmp_path):
    with Cluster(tmp_path, {"martlet.shards": 2}) as cluster:
        create_balances(cluster)
        # These records wait until each partition has its leader.
        valid = [{"key": "ann", "partition": partition} for partition in range(PARTITIONS)]
        http_api.send(http_api.producer(cluster), "balances", valid)
        for broker in cluster.brokers:
            produce(broker, build_batch(["no key"]), acks=1)
        (refusal,) = refusals(cluster)
        assert refusal.startswith(f"{PARTITIONS} writes to balances")
