"""A mirror brings the schemas of its source, with their ids."""

import pytest
from confluent_kafka import Producer
from confluent_kafka import schema_registry as confluent
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from kafka import KafkaConsumer, TopicPartition

from testkit import clients, clusters, mirrors, registries, secured
from testkit.cli import call, run
from testkit.registries import Registry, avro, json_schema, protobuf, referring
from testkit.reserved_ports import reserve_ports
from testkit.secured_registry import Caller
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
SETTINGS = mirrors.SETTINGS | registries.SETTINGS
ORDER = {"customer": "annabel", "total": {"cents": 1250}}
ORDER_SCHEMA = avro("Order", customer="string", total="Money")
ALL = "/schemas?deleted=true&subjectPrefix=:*:"


@pytest.fixture
def source(make_broker):
    """Has one record in `t`, whose schema refers to another."""
    registry = Registry(make_broker("source", settings=SETTINGS).start())
    clients.create_topic(registry.broker, "t")
    registry.register("money", avro("Money", cents="int"))
    schema = confluent.Schema(ORDER_SCHEMA["schema"], "AVRO", [confluent.SchemaReference("Money", "money", 1)])
    serialize = AvroSerializer(confluent.SchemaRegistryClient({"url": registry.url}), schema)
    value = serialize(ORDER, SerializationContext("t", MessageField.VALUE))
    producer = Producer({"bootstrap.servers": registry.broker.address})
    producer.produce("t", value)
    assert producer.flush(60) == 0
    return registry


@pytest.fixture
def target(make_broker):
    return Registry(make_broker("target", settings=SETTINGS | {"martlet.shards": 2}).start())


def copy(source, target, *arguments):
    mirrors.create(source.broker, target.broker, "t*", *arguments)
    return mirrors.wait_for_end([source.broker], target.broker)


def first_record(broker, topic, url):
    """As Confluent's deserializer reads it."""
    consumer = KafkaConsumer(bootstrap_servers=broker.address, auto_offset_reset="earliest")
    consumer.assign([TopicPartition(topic, 0)])
    value = next(consumer).value
    consumer.close()
    return AvroDeserializer(confluent.SchemaRegistryClient({"url": url}))(
        value, SerializationContext(topic, MessageField.VALUE)
    )


@pytest.mark.nightly
@pytest.mark.parametrize("way", ["topic", "registry"])
def test_an_empty_registry_gets_the_schemas_as_they_are(source, target, way):
    source.register("note", protobuf("message Note { string text = 1; }"))
    source.register("page", json_schema(type="string"))
    source.register(":.staging:t-value", avro("Staged"))
    source.call("PUT", "/config", {"compatibility": "FULL"})
    source.call("PUT", "/config/page", {"compatibility": "NONE"})
    source.register("page", json_schema(type="integer"))
    source.call("DELETE", "/subjects/page/versions/1")
    source.register("gone", avro("Gone"))
    source.forget("/subjects/gone")
    found = copy(source, target, *(["--from-registry", source.url] if way == "registry" else []))
    assert (found["schemas"], found["settings"]["schema.context"]) == (6, ".")
    assert target.get(ALL) == source.get(ALL)
    assert [target.get(path)["compatibilityLevel"] for path in ("/config", "/config/page")] == ["FULL", "NONE"]
    assert first_record(target.broker, "t", target.url) == ORDER

    late = source.register("page", json_schema(type="boolean"))
    wait_until(lambda: target.refusal("GET", f"/schemas/ids/{late}") is None, seconds=120)
    source.call("DELETE", "/subjects/page/versions/2")
    source.call("DELETE", "/config/page")
    highest = source.register("gone", avro("GoneAgain"))
    source.forget("/subjects/gone")
    mirrors.promote(target.broker)
    assert [row for row in target.get(ALL) if row["subject"] != "gone"] == source.get(ALL)
    assert target.refusal("GET", "/config/page") == 40408
    assert target.register("own", avro("Own")) == highest + 1


def test_a_registry_in_use_gets_them_in_a_context(source, target):
    own = [target.register(name, avro(name)) for name in ("one", "two")]
    source.call("PUT", "/config", {"compatibility": "FULL"})
    source.register(":.staging:t-value", referring(ORDER_SCHEMA, "Money", ":.:money"))
    arguments = [
        "mirror",
        "run",
        "--name",
        "m",
        "--from",
        source.broker.address,
        "t",
        "--prefix",
        "paris.",
        "--until-end",
    ]
    assert "add /contexts/.m to schema.registry.url" in call(target.broker, *arguments)
    assert target.get("/subjects") == ["one", "two", ":.m:money", ":.m:paris.t-value", ":.m.staging:paris.t-value"]
    assert [target.get(path)["compatibilityLevel"] for path in ("/config", "/config/:.m:")] == ["BACKWARD", "FULL"]
    assert "Money" in target.get("/subjects/:.m.staging:paris.t-value/versions/1?format=resolved")["schema"]
    assert own == [1, 2] and "two" in target.get("/schemas/ids/2")["schema"]
    assert first_record(target.broker, "paris.t", target.url + "/contexts/.m") == ORDER
    assert first_record(target.broker, "paris.t", target.url) == ORDER, "the subject leads to the context"

    target.broker.restart_after_kill()
    late = source.register("late", avro("Late"))
    call(target.broker, *arguments)
    assert target.get("/subjects/:.m:late/versions/1")["id"] == late
    mirrors.promote(target.broker, "--now")
    assert target.register(":.m:own", avro("Own")) == late + 1


def test_an_id_that_means_two_things_stops_a_mirror_before_its_first_record(source, target):
    target.register("other", avro("Other"))
    target.register("t-value", avro("Mine"))
    for options in [], ["--schema-context", "."]:
        refused = run(target.broker, "mirror", "create", "--from", source.broker.address, "t", *options)
        assert refused.returncode == 1 and "means two things" in refused.stderr
    assert "t" not in call(target.broker, "topic", "list").split()
    assert target.get("/subjects") == ["other", "t-value"]
    assert copy(source, target, "--no-schemas")["schemas"] == 0


def test_so_does_an_id_that_means_two_things_at_the_source(source, target):
    source.copy_in([registries.stored("double", 1, avro("Double"))])
    refused = run(target.broker, "mirror", "create", "--from", source.broker.address, "t")
    assert (
        refused.returncode == 1
        and "version 1 of 'double' is damaged, or has the id of another schema" in refused.stderr
    )
    assert call(target.broker, "topic", "list").split().count("t") == 0


@pytest.mark.nightly
def test_a_later_conflict_holds_back_new_topics_and_the_promotion(source, target):
    copy(source, target)
    assert target.register("mine", avro("Mine")) == source.register("theirs", avro("Theirs"))
    clients.create_topic(source.broker, "two")
    mirrors.commit(source.broker, "g", "t", 1)
    wait_until(lambda: mirrors.offsets(target.broker, "g"), seconds=120)
    found = mirrors.status(target.broker)
    assert "the id 3 means two things" in found["problem"] and len(found["partitions"]) == 1
    call(target.broker, "mirror", "alter", "m", "--schema-context", "old")
    mirrors.promote(target.broker)
    assert len(mirrors.status(target.broker)["partitions"]) == 2
    assert "Theirs" in target.get("/schemas/ids/3?subject=theirs")["schema"]


def test_a_secured_source(tmp_path, target):
    port, *ports = reserve_ports(5)
    settings = (
        secured.AUTHORIZER
        | mirrors.SETTINGS
        | {
            "sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "martlet.registry.listeners": f"https://127.0.0.1:{port}",
            "super.users": "User:admin;User:ANONYMOUS",
        }
    )
    with secured.Secured(tmp_path / "secured", settings, ports=ports) as source:
        source.add_users("admin", "copier")
        source.stop()
        source.protocols, source.https = ["SASL_SSL"], f"https://127.0.0.1:{port}"
        source.start().call("topic", "create", "t")
        source.call("acl", "grant", "copier", "reader", "t")
        source.call("acl", "grant", "copier", "describe-configs", "t")
        Caller(source, "admin").register("t-value", avro("Secret"))
        login = source.file(source.client(user="copier"))
        created = run(target.broker, "mirror", "create", "--name", "m", "--from-config", login, "t")
        assert created.returncode == 0 and "schemas are not mirrored" in created.stderr
        own = source.file(source.client(user="copier") | {"basic.auth.user.info": "admin:wrong"})
        call(target.broker, "mirror", "alter", "m", "--from-config", own, "--from-registry", source.https)
        wait_until(lambda: "status 401" in (mirrors.status(target.broker)["problem"] or ""), seconds=120)
        assert "wrong" not in run(target.broker, "mirror", "status", "--json", status=1).stdout
        call(target.broker, "mirror", "alter", "m", "--from-config", login, "--from-registry", source.https)
        wait_until(lambda: target.get("/subjects") == ["t-value"], seconds=120)


def test_any_broker_of_a_cluster_stores_them(source, tmp_path):
    large = [source.register(f"large{each}", json_schema(description=str(each) * 300_000)) for each in range(3)]
    with clusters.Cluster(tmp_path, registries.SETTINGS) as cluster:
        call(cluster, "topic", "create", "_schemas", "--partitions", "1", "--config", "cleanup.policy=compact")
        # Broker 1 keeps the mirror, and has to pass the schemas on.
        call(cluster, "cluster", "move", "_schemas", "--to", "2,3")
        mirrors.create(source.broker, cluster, "t")
        for broker in cluster.brokers:
            assert Registry(broker).get(ALL) == source.get(ALL)
        mirrors.promote(cluster)
        assert Registry(cluster.brokers[2]).register("own", avro("Own")) == large[-1] + 1
