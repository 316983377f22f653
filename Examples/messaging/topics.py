"""Writes to the topics and reads them. Each of them has one partition."""
import json
import os
import sys
from contextlib import closing

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

REQUESTS = "notifications"
NOTES = "notifications.notes"
# The states in which a message waits for a person, and the topics that list such messages.
PARKED = {"dead": "notifications.dead", "unsure": "notifications.unsure"}

CLIENT = {"bootstrap.servers": os.environ["BOOTSTRAP"], "reconnect.backoff.max.ms": 1000, "log_level": 2}
producer = Producer(CLIENT | {"enable.idempotence": True, "delivery.timeout.ms": 0, "linger.ms": 0})


def write(topic, key, value, headers=None):
    """Returns when the broker has acknowledged the record, however long that takes. None deletes the key."""
    errors = []
    encoded = None if value is None else json.dumps(value)
    producer.produce(topic, encoded, key, headers=headers, on_delivery=lambda error, _: errors.append(error))
    while producer.flush(5):
        print("waiting for the broker", file=sys.stderr)
    if errors[0]:
        raise KafkaException(errors[0])


def read_table(topic):
    """The newest value of each key of a compacted topic."""
    settings = {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True}
    table = {}
    with closing(Consumer(CLIENT | settings | {"auto.offset.reset": "earliest", "fetch.wait.max.ms": 10})) as consumer:
        consumer.assign([TopicPartition(topic, 0, 0)])
        while True:
            record = consumer.poll(5)
            if record is None:
                print("waiting for the broker", file=sys.stderr)
            elif record.error():
                if record.error().code() == KafkaError._PARTITION_EOF:
                    return table
                raise KafkaException(record.error())
            elif record.value() is None:
                table.pop(record.key().decode(), None)
            else:
                table[record.key().decode()] = json.loads(record.value())
