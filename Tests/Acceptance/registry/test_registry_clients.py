"""Unmodified serializers and Martlet's commands use the registry, and topics check what they write."""

import json

import pytest
from confluent_kafka import KafkaError, Producer
from confluent_kafka import schema_registry as confluent
from confluent_kafka.serialization import MessageField, SerializationContext
from kafka import KafkaConsumer, TopicPartition
from schema_registry.client import SchemaRegistryClient, schema
from schema_registry.serializers import AvroMessageSerializer, JsonMessageSerializer

from testkit import clients, raw
from testkit.cli import martlet
from testkit.registries import avro
from testkit.serializers import ORDER, serde

pytestmark = pytest.mark.martlet
STRATEGIES = {
    "TopicNameStrategy": (confluent.topic_subject_name_strategy, "orders-value"),
    "RecordNameStrategy": (confluent.record_subject_name_strategy, "shop.Order"),
    "TopicRecordNameStrategy": (confluent.topic_record_subject_name_strategy, "orders-shop.Order"),
}


def printed_by(registry, *arguments, text="", status=0):
    """What a command prints: its output, or its errors if it has to fail."""
    done = martlet(
        *arguments, "--registry", registry.url, broker=registry.broker, input=text, status=status, timeout=120
    )
    return done.stderr if status else done.stdout


def produce(registry, **record):
    """The code of the error with which the record is refused, or None."""
    producer, outcomes = Producer({"bootstrap.servers": registry.broker.address, "compression.type": "lz4"}), []
    producer.produce("orders", **record, on_delivery=lambda error, _: outcomes.append(error and error.code()))
    producer.flush(60)
    return outcomes[0]


@pytest.mark.parametrize("place", ["prefix", "header"])
@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.parametrize("kind", ["avro", "protobuf", "json"])
def test_confluents_serializers_on_a_topic_that_validates(registry, protos, kind, strategy, place):
    clients.create_topic(
        registry.broker,
        "orders",
        **{"martlet.value.schema.validation": "full", "martlet.value.subject.name.strategy": strategy},
    )
    name_subject, subject = STRATEGIES[strategy]
    serialize, deserialize, order = serde(
        kind,
        registry,
        {
            "subject.name.strategy": name_subject,
            "schema.id.serializer": getattr(confluent, f"{place}_schema_id_serializer"),
        },
    )
    context = SerializationContext("orders", MessageField.VALUE, [])
    value = serialize(order, context)
    assert registry.get(f"/subjects/{subject}/versions") == [1] and len(context.headers) == (place == "header")
    assert produce(registry, value=value, headers=context.headers) is None
    assert produce(registry, value=value[:-1], headers=context.headers) == KafkaError.INVALID_RECORD
    assert (
        json.loads(printed_by(registry, "consume", "orders", "--from", "beginning", "--until-end", "--decode")) == ORDER
    )
    assert deserialize(value, context) == order

    registry.broker.kill()
    assert deserialize(serialize(order, context), context) == order, "both have cached the schema"


@pytest.mark.parametrize("kind", ["avro", "protobuf", "json"])
def test_what_the_command_line_writes_is_read_by_deserializers(registry, protos, kind):
    context = SerializationContext("orders", MessageField.VALUE)
    serialize, deserialize, order = serde(kind, registry, {})
    value = serialize(order, context)
    for settings in ({}, {"use.latest.version": True}):
        assert serde(kind, registry, settings | {"auto.register.schemas": False})[0](order, context) == value

    command = ["produce", "orders", "--schema", "orders-value", *(["--message", "Order"] if kind == "protobuf" else [])]
    printed_by(registry, *command, text=json.dumps(ORDER))
    assert "cents" in printed_by(registry, *command, text=json.dumps(ORDER | {"total": {"cents": "many"}}), status=1)
    printed_by(
        registry,
        *command,
        "--json",
        text=printed_by(registry, "consume", "orders", "-f", "beginning", "-e", "-d", "-j"),
    )
    consumer = KafkaConsumer(bootstrap_servers=registry.broker.address, auto_offset_reset="earliest")
    consumer.assign([TopicPartition("orders", 0)])
    assert [deserialize(next(consumer).value, context) for _ in range(2)] == [order] * 2
    consumer.close()


def test_a_proto_file_and_its_descriptor_have_one_id(registry, protos):
    printed_by(registry, "schema", "register", "money.proto", protos / "money.proto")
    printed_by(registry, "schema", "register", "text", protos / "order.proto", "--reference", "money.proto=money.proto")
    serialize, _, order = serde("protobuf", registry, {})
    assert serialize(order, SerializationContext("orders", MessageField.VALUE))[:5] == b"\0\0\0\0\2"
    assert "map<string, string> labels = 1;" in printed_by(registry, "schema", "describe", "orders-value")


def test_python_schema_registry_client(registry):
    client, fresh = SchemaRegistryClient(registry.url), SchemaRegistryClient(registry.url)
    view = schema.AvroSchema(avro(page="string")["schema"])
    for subject, serializer, each in [
        ("a", AvroMessageSerializer, view),
        ("j", JsonMessageSerializer, schema.JsonSchema({"type": "object"})),
    ]:
        value = serializer(client).encode_record_with_schema(subject, each, {"page": "/"})
        assert serializer(fresh).decode_message(value) == {"page": "/"}
    assert fresh.check_version("a", view).version == fresh.get_schema("a").version == 1
    assert not client.test_compatibility("a", schema.AvroSchema(avro(page="int")["schema"]))
    assert client.update_compatibility("FULL") and client.get_compatibility() == "FULL"
    assert client.delete_subject("a") == [1] and client.get_subjects() == ["j"] and client.get_by_id(99) is None


def test_a_batch_with_bad_records_is_refused_whole_and_names_each(registry):
    clients.create_topic(
        registry.broker,
        "orders",
        **{"confluent.value.schema.validation": "true", "martlet.key.schema.validation": "true"},
    )
    own, foreign = (
        b"\0" + registry.register(subject, avro(name)).to_bytes(4, "big") + b"not looked at"
        for subject, name in [("orders-value", "Own"), ("other-value", "Foreign")]
    )
    connection = raw.Raw(registry.broker)
    connection.send_produce(
        "orders", [(None, own), (None, b"text"), (None, None), (None, foreign), (None, b"\0\0\0\0\x63"), (own, own)]
    )
    connection.send_produce("orders", [(None, own), (None, None)])
    assert connection.receive_produce() == (
        KafkaError.INVALID_RECORD,
        -1,
        {
            1: "The value is refused: it does not begin with a schema id",
            3: "The value is refused: the schema with the id 2 is not registered for the subject 'orders-value'",
            4: "The value is refused: no schema has the id 99",
            5: "The key is refused: the schema with the id 1 is not registered for the subject 'orders-key'",
        },
    )
    assert connection.receive_produce() == (0, 0, {}), "responses keep their order, and nothing of the first was stored"
    registry.call("DELETE", "/subjects/orders-value")
    assert produce(registry, value=own) == KafkaError.INVALID_RECORD


def test_schema_commands(registry):
    def with_schema(command, *more, status=0, **fields):
        return printed_by(
            registry, "schema", command, "views", "-", "-t", "avro", *more, text=avro(**fields)["schema"], status=status
        )

    assert "--allow-new" in with_schema("check", page="string", status=1)
    assert "can be registered" in with_schema("check", "--allow-new", page="string")
    assert with_schema("register", page="string") == "registered version 1 of views (id 1)\n"
    assert "At View.ms, " in with_schema("check", page="string", ms="int", status=1)
    assert "New readers cannot read old records" in with_schema("diff", page="string", ms="int")
    with_schema("register", page="string", ms=("int", 0))
    changes = [
        line for line in printed_by(registry, "schema", "diff", "views").splitlines() if line[:2] in ("+ ", "- ")
    ]
    assert changes == ['+    {"name": "ms", "type": "int", "default": 0}']
    assert printed_by(registry, "schema", "list").splitlines()[1].split() == ["views", "2", "2", "AVRO"]
    assert json.loads(printed_by(registry, "schema", "describe", "views@1")) == json.loads(
        avro(page="string")["schema"]
    )
    assert printed_by(registry, "schema", "compatibility", "views", "--set", "FULL") == "FULL\n"
    printed_by(registry, "schema", "delete", "views@2", "--permanent")
    assert "not found" in printed_by(registry, "schema", "describe", "--id", "2", status=1)
    registry.broker.kill()
    assert "does not respond" in with_schema("check", page="string", status=1)
