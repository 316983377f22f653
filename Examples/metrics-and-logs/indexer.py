"""Writes the topic `logs` to the chosen store."""

import json

from confluent_kafka import Consumer, KafkaException

from client import CLIENT
from stores import Line, chosen_store

MAX_CHARACTERS = 8000


def parse(record):
    """Any record gives a line that every store accepts. A refused line would hold up all that come after it."""
    text = (record.value() or b"").decode(errors="replace")
    try:
        entry = json.loads(text)
        fields = [str(entry[name]) for name in ("service", "level", "message")]
    except (ValueError, KeyError, TypeError, RecursionError):
        fields = ["unknown", "unknown", text]
    fields = [field[:MAX_CHARACTERS].replace("\0", " ").encode(errors="replace").decode() for field in fields]
    return Line(f"{record.partition()}-{record.offset()}", record.timestamp()[1], *fields)


with chosen_store() as store:
    store.create()
    consumer = Consumer(
        CLIENT
        | {
            # Each store has a group of its own, so a new store begins with the oldest line.
            "group.id": f"logs-to-{store.name}",
            "auto.offset.reset": "earliest",
            # After a kill, the new process takes the old one's place at once.
            "group.instance.id": "indexer",
            "enable.auto.offset.store": False,
            "auto.commit.interval.ms": 500,
        }
    )
    consumer.subscribe(["logs"])
    print(f"writing logs to {store.name}")
    while True:
        records = consumer.consume(1000, timeout=0.2)
        for record in records:
            if record.error():
                raise KafkaException(record.error())
        if records:
            store.add([parse(record) for record in records])
        # Only what the store has is committed. After a crash some lines come again, and the store knows their ids.
        for record in records:
            consumer.store_offsets(record)
