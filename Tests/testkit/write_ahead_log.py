"""Produces records until they are in a broker's write-ahead log, and reads them back."""

from confluent_kafka import Consumer, Producer, TopicPartition

from testkit.waiting import wait_until

PARTITIONS = 32


def produce_until_logged(address, broker):
    """Produces rounds of a record for each partition, until the newest ten are in the broker's write-ahead log.

    Returns the number of rounds.
    """
    producer = Producer({"bootstrap.servers": address, "acks": "all", "linger.ms": 20})
    errors, rounds = [], 0

    def is_logged():
        nonlocal rounds
        for partition in range(PARTITIONS):
            producer.produce(
                "keyed", f"round {rounds:06}.", partition=partition, on_delivery=lambda error, _: errors.append(error)
            )
        assert producer.flush(60) == 0 and not any(errors)
        rounds += 1
        return rounds > 10 and find(broker, rounds - 10) is not None

    wait_until(is_logged, seconds=120)
    return rounds


def find(broker, number):
    """A file of the write-ahead log that has a record of this round, and its position there."""
    for path in (broker.data / "write-ahead-log").glob("*.wal"):
        if (position := path.read_bytes().find(f"round {number:06}.".encode())) >= 0:
            return path, position
    return None


def check_rounds(address, rounds):
    consumer = Consumer({"bootstrap.servers": address, "group.id": "unused", "enable.auto.commit": False})
    consumer.assign([TopicPartition("keyed", partition, 0) for partition in range(PARTITIONS)])
    found = {partition: [] for partition in range(PARTITIONS)}
    for _ in range(rounds * PARTITIONS):
        record = consumer.poll(60)
        assert record is not None and record.error() is None
        found[record.partition()].append(record.value().decode())
    consumer.close()
    assert list(found.values()) == [[f"round {number:06}." for number in range(rounds)]] * PARTITIONS
