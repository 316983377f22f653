"""The topic of changes. A key is TABLE/ID. A value is {"row": …, "types": …}, or null if the row was deleted."""

import json
import os
from collections import namedtuple
from contextlib import closing

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

TOPIC = "shop.changes"
CLIENT = {"bootstrap.servers": os.environ["BOOTSTRAP"], "reconnect.backoff.max.ms": 1000, "log_level": 2}

Change = namedtuple("Change", "offset table id row types", defaults=(None, None))


def read(offset, until_end=False):
    """Yields lists of the changes from `offset` on. The caller keeps its own offset, so no group is joined."""
    settings = {
        "group.id": "unused",
        "enable.auto.commit": False,
        "auto.offset.reset": "error",
        "enable.partition.eof": until_end,
        "fetch.wait.max.ms": 100,
    }
    with closing(Consumer(CLIENT | settings)) as consumer:
        consumer.assign([TopicPartition(TOPIC, 0, offset)])
        while True:
            records = consumer.consume(1000, timeout=0.1)
            errors = [record.error() for record in records if record.error()]
            for error in errors:
                if error.code() != KafkaError._PARTITION_EOF:
                    raise KafkaException(error)
            if changes := [parse(record) for record in records if not record.error()]:
                yield changes
            if errors:
                return


def parse(record):
    return Change(record.offset(), *record.key().decode().split("/", 1), **json.loads(record.value() or "{}"))


def raise_if_refused(error, _record):
    if error:
        raise KafkaException(error)


class Writer:
    def __init__(self):
        # Records are sent until the broker has them, in order. After a refused one, no later one is stored.
        self.producer = Producer(
            CLIENT
            | {
                "enable.idempotence": True,
                "enable.gapless.guarantee": True,
                "message.timeout.ms": 0,
                "on_delivery": raise_if_refused,
            }
        )

    def put(self, table, row, types):
        self.send(f"{table}/{row['id']}", json.dumps({"row": row, "types": types}, ensure_ascii=False))

    def delete(self, table, id):
        self.send(f"{table}/{id}", None)

    def send(self, key, value):
        if len(self.producer) >= 1000:
            self.flush()
        self.producer.produce(TOPIC, value, key, partition=0)

    def flush(self):
        """Returns when the broker has acknowledged every record."""
        self.producer.flush()

    def live_keys(self):
        """(table, id) of each row that the topic holds and has not deleted."""
        self.flush()
        rows = {(change.table, change.id): bool(change.row) for batch in read(0, until_end=True) for change in batch}
        return {key for key, is_live in rows.items() if is_live}
