"""Applies the topic's changes to the Iceberg table, each of them exactly once.

The sink keeps nothing outside of the table. After any failure it ends, and its next start goes on from the last commit.
"""

import os
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, TopicCollection, TopicPartition
from confluent_kafka.admin import AdminClient
from pyiceberg.exceptions import CommitFailedException

import events
import lake

TOPIC = "shop.public.orders"
CLIENT = {"bootstrap.servers": os.environ["BOOTSTRAP"], "reconnect.backoff.max.ms": 1000, "log_level": 2}
CONSUMER = {
    # The position is in the table, so the sink joins no group and commits nothing to the broker.
    "group.id": "unused",
    "enable.auto.commit": False,
    # A killed Connect leaves records of an aborted transaction behind, and sends the same changes again.
    "isolation.level": "read_committed",
    # If retention has removed unread records, going on at the oldest one would lose their changes.
    "auto.offset.reset": "error",
}
# Each commit writes several files. A real lake commits about once a minute.
BATCH_SECONDS = 1
BATCH_RECORDS = 10_000


def main():
    admin = AdminClient(CLIENT)
    table = lake.open_table()
    position = lake.stored_position(table)
    if position is None:
        # An empty commit ties the new table to this topic.
        position = lake.Position(topic_id(admin), next_offset=0)
        commit(table, changes=[], position=position)
    consumer = Consumer(CLIENT | CONSUMER)
    consumer.assign([TopicPartition(TOPIC, 0, position.next_offset)])
    print(f"reading from offset {position.next_offset}")

    while True:
        records = read_batch(consumer)
        # This comes after the read, so it proves that the records are from the topic of the stored position.
        if topic_id(admin) != position.topic_id:
            sys.exit("The topic was deleted and created again, so the table's offset means nothing in it.")
        changes, next_offset, failure = decode_batch(records, consumer)
        if next_offset > position.next_offset:
            position = lake.Position(position.topic_id, next_offset)
            commit(table, changes, position)
            print(f"committed {len(changes)} changes; the next offset is {next_offset}")
        if failure:
            sys.exit(f"The record at offset {next_offset} cannot be decoded ({failure}). See skip.py.")


def commit(table, changes, position):
    try:
        lake.commit(table, changes, position)
    except CommitFailedException:
        sys.exit("Somebody else has written to the table, so this sink's position may be out of date.")


def topic_id(admin):
    topic = admin.describe_topics(TopicCollection([TOPIC]))[TOPIC].result()
    if len(topic.partitions) != 1:
        sys.exit("The topic has got more partitions, so the order of the changes is lost.")
    return str(topic.topic_id)


def read_batch(consumer):
    records = consumer.consume(BATCH_RECORDS, timeout=BATCH_SECONDS)
    for record in records:
        if record.error() and record.error().code() == KafkaError._AUTO_OFFSET_RESET:
            sys.exit("The topic no longer has the table's offset, so changes are missing.")
        if record.error():
            raise KafkaException(record.error())
    return records


def decode_batch(records, consumer):
    """The changes up to the first record that cannot be decoded, the offset after them, and the error or None."""
    changes = []
    for record in records:
        # A tombstone follows each delete, for topics that are compacted. It adds nothing to the delete.
        if record.value() is None:
            continue
        try:
            changes.append(events.decode(record))
        except events.Undecodable as error:
            return changes, record.offset(), error
    # The markers of transactions have offsets too, and the consumer's position is past them. The offset after the last
    # record would be a marker's, and would look like lost records once retention has removed it.
    [partition] = consumer.position([TopicPartition(TOPIC, 0)])
    return changes, partition.offset, None


if __name__ == "__main__":
    main()
