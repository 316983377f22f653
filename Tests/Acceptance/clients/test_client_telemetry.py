"""Client telemetry (KIP-714), and what the brokers see of a client."""

import contextlib
import json
import re

import pytest
from confluent_kafka import Consumer

from testkit import cli, clusters, compression
from testkit.http_api import SETTINGS, Api, refusal
from testkit.raw import Raw
from testkit.secured import AUTHORIZER, Secured, password_of
from testkit.selection import need
from testkit.telemetry import field, metric, repeating, steady_producer
from testkit.tools import Tools
from testkit.waiting import wait_for_value, wait_until

pytestmark = pytest.mark.martlet

QUICK = SETTINGS | {"martlet.shards": 2, "martlet.telemetry.idle.interval.ms": 200, "martlet.metrics.clients": 10}
CLIENT_METRICS = 16
INVALID_REQUEST, UNSUPPORTED_COMPRESSION_TYPE, INVALID_RECORD, THROTTLING_QUOTA_EXCEEDED = 42, 76, 87, 89
UNKNOWN_SUBSCRIPTION_ID, TELEMETRY_TOO_LARGE = 117, 118
QUEUE_TIME = "org.apache.kafka.producer.record.queue.time.avg"


@pytest.fixture
def broker(make_broker):
    started = make_broker(settings=QUICK).start()
    cli.call(started, "topic", "create", "orders")
    return started


def subscribe(broker, name, settings):
    configs = [{"name": key, "configOperation": 0, "value": value} for key, value in settings.items()]
    resource = {"resourceType": CLIENT_METRICS, "resourceName": name, "configs": configs}
    assert Raw(broker).call("IncrementalAlterConfigs", 1, resources=[resource])["responses"][0]["errorCode"] == 0


def subscriptions(broker):
    return [each["resourceName"] for each in Raw(broker).call("ListConfigResources", 0)["configResources"]]


def scrape(broker):
    return Api(broker).request("GET", "/metrics").read().decode()


def describe(broker, client_id):
    return json.loads(cli.call(broker, "client", "describe", client_id, "--json"))


def figures(rows):
    return {row["name"]: row["value"] for row in rows}


def reported(report):
    return figures(row for instance in report["instances"] for row in instance["figures"])


def hints(report):
    return {hint["code"]: hint["advice"] for hint in report["hints"]}


def await_report(api, client_id, condition):
    return wait_for_value(lambda: api.get(f"/clients/{client_id}"), condition, interval=0.3)


class Pusher(Raw):
    """A connection that has asked for its subscription."""

    def __init__(self, broker):
        super().__init__(broker)
        self.assignment = self.call("GetTelemetrySubscriptions", 0, clientInstanceId=bytes(16))

    def push(self, payload, **others):
        ids = {name: self.assignment[name] for name in ("clientInstanceId", "subscriptionId")}
        return self.call("PushTelemetry", 0, metrics=payload, **ids | others)["errorCode"]


def test_librdkafka_pushes_for_a_subscription_and_its_small_batches_are_found(broker):
    subscribe(broker, "all", {"metrics": "*", "interval.ms": "200", "match": "client_id=hasty"})
    api = Api(broker)
    with (
        steady_producer(broker, "hasty", "orders", {"linger.ms": 0}),
        steady_producer(broker, "patient", "orders", {"linger.ms": 300}),
    ):
        await_report(api, "patient", lambda report: "recordsPerBatch" in figures(report["brokerFigures"]))
        report = await_report(api, "hasty", lambda report: hints(report) and reported(report).get("produceLatency"))
        assert "linger.ms" in hints(report)["small-batches"]
        assert api.get("/clients")["smallBatches"] == ["hasty"]
        assert "hasty: small batches" in cli.run(broker, "cluster", "clients").stderr
        assert "Raise linger.ms" in cli.call(broker, "client", "describe", "hasty")
        assert api.get("/clients/patient")["state"] == "unwatched"
        text = scrape(broker)
    assert re.search(r'_producer_node_request_latency_avg{client_id="hasty",client_instance_id=".+",node_id="1"}', text)
    assert "patient" not in text


def test_bad_pushes_get_clear_errors(broker):
    subscribe(broker, "all", {"metrics": "*", "interval.ms": "600000"})
    good = metric(QUEUE_TIME, 7)
    pusher = Pusher(broker)
    assert (pusher.assignment["requestedMetrics"], pusher.assignment["pushIntervalMs"]) == ([""], 600_000)
    assert pusher.push(good, subscriptionId=1) == UNKNOWN_SUBSCRIPTION_ID
    assert pusher.push(good) == 0
    assert pusher.push(good, clientInstanceId=b"another instance") == THROTTLING_QUOTA_EXCEEDED
    assert pusher.push(good, terminating=True) == 0
    assert pusher.push(good) == INVALID_REQUEST

    bomb = compression.compress(compression.GZIP, field(9, bytes(50 << 20)))
    assert Pusher(broker).push(bomb, compressionType=compression.GZIP) == TELEMETRY_TOO_LARGE
    assert Pusher(broker).push(bytes(2 << 20)) == TELEMETRY_TOO_LARGE
    assert Pusher(broker).push(good[:-1]) == INVALID_RECORD
    assert Pusher(broker).push(good, compressionType=9) == UNSUPPORTED_COMPRESSION_TYPE
    assert "when it is decompressed" in cli.call(broker, "client", "describe", "raw")

    # Names that are the same in Prometheus, and labels that would forge or break a series.
    hostile = metric("a.b", 1, client_id="x") + metric("a_b", 2) + metric("A-b", 3, is_sum=True, **{"k\n": '"\n'})
    assert Pusher(broker).push(hostile) == 0
    lines = [line for line in scrape(broker).splitlines() if line.startswith("client_telemetry_a_b")]
    assert sorted(re.sub(r'instance_id="[^"]*"', "", line) for line in lines) == [
        'client_telemetry_a_b{client_id="raw",client_,k_="\\"\\n"} 3',
        'client_telemetry_a_b{client_id="raw",client_} 2',
    ]


def test_values_are_in_the_metrics_only_if_a_setting_asks(make_broker):
    broker = make_broker(settings=SETTINGS).start()
    assert Pusher(broker).assignment["pushIntervalMs"] == 30_000
    subscribe(broker, "all", {"metrics": "*"})
    assert Pusher(broker).push(metric(QUEUE_TIME, 7)) == 0
    assert "client_telemetry_" not in scrape(broker)
    cli.call(broker, "config", "set", "--broker", "default", "martlet.metrics.clients=1")
    assert "client_telemetry_producer_record_queue_time_avg{" in scrape(broker)


def test_telemetry_can_be_turned_off(make_broker):
    broker = make_broker(settings={"martlet.telemetry.enable": "false"}).start()
    with contextlib.closing(Raw(broker)) as connection:
        assert not {71, 72} & set(connection.api_versions()[1])
        assert describe(broker, "raw")["state"] == "disabled"


def test_the_brokers_figures_need_no_report(broker):
    cli.call(broker, "quota", "set", "--client-id", "mute", "producer_byte_rate=100")
    cli.call(broker, "topic", "create", "narrow", "--config", "max.message.bytes=70")
    api = Api(broker)
    api.call("PUT", "/clients/mute/watch")
    with steady_producer(broker, "mute", "narrow", {"enable.metrics.push": False}):
        report = await_report(api, "mute", lambda report: {"throttled", "error-10"} <= hints(report).keys())
    assert report["state"] == "silent" and "enable.metrics.push" in report["explanation"]
    assert figures(report["brokerFigures"])["recordsPerBatch"] >= 1
    cli.call(broker, "client", "unwatch", "mute")
    assert subscriptions(broker) == []


@pytest.mark.nightly
def test_a_user_without_permissions_sees_only_their_own_clients(tmp_path):
    with Secured(tmp_path, QUICK, ["PLAINTEXT"]) as broker:
        broker.add_users("admin", "ann", "eve")
        assert broker.stop() == 0
        broker.protocols = ["SASL_PLAINTEXT"]
        broker.settings |= AUTHORIZER | {"sasl.enabled.mechanisms": "SCRAM-SHA-512"}
        api = Api(broker.start())
        admin, ann, eve = (api.basic(user, password_of(user)) for user in ("admin", "ann", "eve"))
        admin.create("orders")
        admin.post("/acls", permission="allow", principal="User:ann", operation="write", type="topic", pattern="orders")
        assert refusal(ann.call, "PUT", "/clients/shop/watch") == 403
        admin.call("PUT", "/clients/shop/watch")
        with steady_producer(broker, "shop", "orders", broker.client("SASL_PLAINTEXT", "ann")):
            await_report(ann, "shop", lambda report: report["instances"])
            assert admin.get("/clients/shop")["instances"]
            hidden = eve.get("/clients/shop")
        assert (hidden["instances"], hidden["brokerFigures"], hidden["watchRemainingMs"]) == ([], [], None)
        assert refusal(eve.delete, "/clients/shop/watch") == 403


@pytest.mark.nightly
def test_a_watch_survives_a_kill_and_ends_by_itself(broker):
    cli.call(broker, "client", "watch", "raw", "--for", "1h", "--detach")
    before = Pusher(broker).assignment
    broker.restart_after_kill()
    assert Pusher(broker).push(metric(QUEUE_TIME, 7), subscriptionId=before["subscriptionId"]) == 0
    assert reported(describe(broker, "raw")) == {"queueTime": 7}

    cli.call(broker, "client", "watch", "raw", "--for", "2s", "--detach")
    broker.restart_after_kill()
    wait_until(lambda: subscriptions(broker) == [], interval=0.5)
    assert Pusher(broker).assignment["requestedMetrics"] == []


@pytest.mark.nightly
def test_a_slow_consumer_of_librdkafka(broker):
    cli.martlet("produce", "orders", broker=broker, input="job\n" * 20_000, status=0)
    settings = {"group.id": "workers", "client.id": "worker", "auto.offset.reset": "earliest"}
    with contextlib.closing(Consumer({"bootstrap.servers": broker.address} | settings)) as consumer:
        consumer.subscribe(["orders"])
        api = Api(broker)
        api.call("PUT", "/clients/worker/watch")
        with repeating(lambda: consumer.poll(1)):
            report = await_report(api, "worker", lambda report: "slow-processing" in hints(report))
    assert {"pollIdleTime", "assignedPartitions", "rebalanceTime", "fetchLatency"} <= reported(report).keys()


@pytest.mark.nightly
def test_java_reports_while_it_is_watched(broker):
    tools, api = Tools(need("KAFKA_HOME"), broker), Api(broker)
    tools.call("kafka-client-metrics", "--alter", "--name", "all", "--metrics", "*", "--match", "client_id=reader")
    api.call("PUT", "/clients/reader/watch")
    server = ("--bootstrap-server", broker.address, "--topic", "orders")
    load = ("--num-records", 100_000, "--record-size", 10, "--throughput", 50)
    with (
        tools.start(
            "kafka-producer-perf-test", *server, *load, "--command-property", "client.id=writer", "linger.ms=900"
        ),
        tools.start("kafka-console-consumer", *server, "--group", "readers", "--command-property", "client.id=reader"),
    ):
        await_report(api, "writer", lambda report: report["state"] == "unwatched")
        assert "Time in its queue" in cli.call(broker, "client", "watch", "writer", "--once")
        writer = await_report(api, "writer", lambda report: "long-queue" in hints(report))
        reader = await_report(api, "reader", lambda report: "commitLatency" in reported(report))
        text = scrape(broker)
    assert "Lower linger.ms" in hints(writer)["long-queue"]
    assert {"produceLatency", "bufferWait", "retriedRecords", "failedRecords"} <= reported(writer).keys()
    assert {"fetchLatency", "pollIdleTime", "longestTimeBetweenPolls", "rebalances", "rebalanceTime"} <= (
        reported(reader).keys()
    )
    assert reported(reader)["assignedPartitions"] == 1
    assert re.search(r'_consumer_node_request_latency_avg{client_id="reader",.*node_id="1"}', text)
    assert "NaN" not in "".join(line for line in text.splitlines() if line.startswith("client_telemetry_"))


@pytest.mark.nightly
def test_a_client_pushes_to_one_broker_and_produces_to_all(tmp_path):
    with clusters.Cluster(tmp_path, {"martlet.telemetry.idle.interval.ms": 200, "martlet.shards": 2}) as cluster:
        cli.call(cluster, "topic", "create", "orders", "--partitions", "3")
        with steady_producer(cluster, "spread", "orders", {"linger.ms": 0, "sticky.partitioning.linger.ms": 0}):
            wait_until(lambda: describe(cluster, "spread")["state"] == "unwatched", interval=0.5)
            report = json.loads(cli.call(cluster, "client", "watch", "spread", "--once", "--json"))
            assert (report["state"], len(report["instances"])) == ("reporting", 1)
            assert figures(report["brokerFigures"])["connections"] >= 3
        cli.call(cluster, "client", "watch", "spread", "--for", "1s", "--detach")
        wait_until(lambda: all(subscriptions(broker) == [] for broker in cluster.brokers), interval=0.5)
