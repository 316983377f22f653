"""Copies the topic "input" to "output" in capitals, exactly once. Its arguments: BOOTSTRAP GROUP-PROTOCOL."""

import itertools
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

TRANSACTION_SIZE = 200


def retried(call, *arguments):
    while True:
        try:
            return call(*arguments)
        except KafkaException as error:
            if not error.args[0].retriable():
                raise


def take(consumer, batch):
    while len(batch) < TRANSACTION_SIZE:
        message = consumer.poll(0.05)
        if message is None and batch:
            return
        if message is not None and not message.error():
            batch.append(message)


def abort_one(producer, partition):
    producer.begin_transaction()
    producer.produce("output", "aborted", partition=partition)
    producer.flush()
    retried(producer.abort_transaction)


def copy(batch, consumer, producer):
    producer.begin_transaction()
    for message in batch:
        producer.produce("output", message.value().upper(), partition=message.partition())
    ends = {message.partition(): message.offset() + 1 for message in batch}
    offsets = [TopicPartition("input", *each) for each in ends.items()]
    retried(producer.send_offsets_to_transaction, offsets, consumer.consumer_group_metadata())
    retried(producer.commit_transaction)


def main(bootstrap, protocol):
    common = {
        "bootstrap.servers": bootstrap,
        "reconnect.backoff.ms": 20,
        "reconnect.backoff.max.ms": 100,
        "retry.backoff.ms": 20,
        "retry.backoff.max.ms": 100,
        # With "rebootstrap", the default, librdkafka 2.16 may never return from sending offsets once all brokers were
        # away.
        "metadata.recovery.strategy": "none",
    }
    producer = Producer(common | {"transactional.id": "copier", "linger.ms": 1, "batch.num.messages": 50})
    retried(producer.init_transactions)
    # Left to itself, the producer asks for a new topic only after a second.
    producer.list_topics("output")
    consumer = Consumer(
        common
        | ({"group.instance.id": "copier"} if protocol == "classic" else {})
        | {
            "group.id": "copier",
            "group.protocol": protocol,
            "enable.auto.commit": False,
            "auto.offset.reset": "earliest",
            "max.partition.fetch.bytes": 1000,
            "queued.min.messages": 5000,
            "fetch.queue.backoff.ms": 10,
            "fetch.wait.max.ms": 50,
        }
    )
    batch, total = [], 0
    # The only member has all partitions or none.
    consumer.subscribe(["input"], on_revoke=lambda *_: batch.clear())
    for number in itertools.count(1):
        take(consumer, batch)
        try:
            if number % 10 == 0:
                abort_one(producer, batch[0].partition())
            copy(batch, consumer, producer)
            total += len(batch)
            print(f'"totalProcessed":{total}', flush=True)
        except KafkaException as error:
            print(error, flush=True)
            if error.args[0].fatal():
                raise
            retried(producer.abort_transaction)
            for start in {message.partition(): message.offset() for message in reversed(batch)}.items():
                consumer.seek(TopicPartition("input", *start))
        batch.clear()


if __name__ == "__main__":
    main(*sys.argv[1:])
