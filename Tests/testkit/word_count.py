"""The input and the output of the Kafka Streams application in java/WordCount.java."""

import time
from collections import Counter

from confluent_kafka import Consumer, Producer, TopicPartition

PATIENCE_SECONDS = 120
WORDS = "the quick brown martlet flies over the lazy log".split()


class Counts:
    """The newest count of every word in the output topic."""

    def __init__(self, broker, partitions):
        self.consumer = Consumer(
            {
                "bootstrap.servers": broker.address,
                "group.id": "unused",
                "enable.auto.commit": False,
                "reconnect.backoff.max.ms": 500,
            }
        )
        self.consumer.assign([TopicPartition("counts", partition, 0) for partition in range(partitions)])
        self.newest = {}

    def wait_for(self, expected):
        deadline = time.monotonic() + PATIENCE_SECONDS
        while any(self.newest.get(word, 0) < count for word, count in expected.items()):
            assert time.monotonic() < deadline, f"{self.newest} of {expected}"
            for message in self.consumer.consume(1000, 0.5):
                if not message.error():
                    self.newest[message.key().decode()] = int(message.value())


def send_lines(broker, numbers):
    """Lines of three words each."""
    producer = Producer(
        {"bootstrap.servers": broker.address, "enable.idempotence": True, "reconnect.backoff.max.ms": 500}
    )
    for number in numbers:
        producer.produce("lines", " ".join(WORDS[(number + each) % len(WORDS)] for each in range(3)), str(number))
    assert producer.flush(PATIENCE_SECONDS) == 0


def counts(numbers):
    return Counter(WORDS[(number + each) % len(WORDS)] for number in numbers for each in range(3))
