"""How events get into the topic and out of it: in Avro, with the id of their schema in front."""

import os
from concurrent.futures import Future
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

TOPIC = "activity"
DATA = Path(os.environ["DATA"])
SCHEMA = Path(__file__).with_name("activity.avsc").read_text()
# Clients reconnect by themselves. A log level of 3 or more shows each attempt.
CONNECTION = {"bootstrap.servers": os.environ["BOOTSTRAP"], "reconnect.backoff.max.ms": 1000, "log_level": 2}

registry = SchemaRegistryClient({"url": os.environ["REGISTRY"]})
serialize = AvroSerializer(registry, SCHEMA, conf={"auto.register.schemas": False})
deserialize = AvroDeserializer(registry, SCHEMA)


def new_producer(timeout_seconds):
    return Producer(CONNECTION | {"enable.idempotence": True, "delivery.timeout.ms": timeout_seconds * 1000})


def new_consumer(settings):
    return Consumer(CONNECTION | {"auto.offset.reset": "earliest", "enable.auto.offset.store": False} | settings)


def send(producer, event):
    """Returns a future for the broker's acknowledgement, which the producer's poll() or flush() completes."""
    stored = Future()
    value = serialize(event, SerializationContext(TOPIC, MessageField.VALUE))
    # The key keeps a visitor's events in one partition, and so in order.
    producer.produce(
        TOPIC,
        key=event["visitor"],
        value=value,
        timestamp=event["time"],
        on_delivery=lambda error, _: stored.set_exception(KafkaException(error)) if error else stored.set_result(None),
    )
    return stored


def decode(messages):
    """Yields the events in these messages."""
    for message in messages:
        if message.error():
            raise KafkaException(message.error())
        # A record without a value is the only one that the topic takes unchecked.
        if message.value() is not None:
            yield deserialize(message.value(), SerializationContext(TOPIC, MessageField.VALUE, message.headers()))
