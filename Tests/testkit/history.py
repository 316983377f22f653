"""Writers that note every record they send, and what a reader of committed records must then find."""

import itertools
import random
import threading
from dataclasses import dataclass

from confluent_kafka import KafkaError, KafkaException, Producer, TopicPartition

from testkit import clients, transactions
from testkit.waiting import wait_until


@dataclass
class Transaction:
    """A record outside of a transaction has one of its own. None until the outcome is known."""

    is_committed: bool | None = None


@dataclass
class Record:
    topic: str
    key: str
    is_tombstone: bool
    transaction: Transaction
    offset: int | None = None


class History:
    """Of topics with one partition. A record's index in `records` is its header."""

    def __init__(self):
        self.records = {}
        self.numbers = itertools.count()
        # The seconds until each acknowledgement, in the order of their arrival.
        self.latencies = []

    def send(self, producer, topic, chance, transaction):
        key = f"k{chance.randrange(chance.choice([5, 200]))}"
        value = None if chance.random() < 0.3 else "x" * chance.choice([1, 100, 2000])
        number = next(self.numbers)
        record = self.records[number] = Record(topic, key, value is None, transaction or Transaction())

        def delivered(error, message):
            if not error and message.offset() is not None and message.offset() >= 0:
                record.offset = message.offset()
                self.latencies.append(message.latency())
                if not transaction:
                    record.transaction.is_committed = True

        producer.produce(topic, value, key, partition=0, headers={"number": str(number)}, on_delivery=delivered)

    def check(self, topic, read, start, is_compacted, has_all_tombstones):
        """`read` has the offset and number of each record that a reader got; those before `start` may be deleted."""
        for offset, number in read:
            record = self.records[number]
            assert (record.topic, record.offset) in ((topic, None), (topic, offset)), (
                f"{record} is read at {topic}:{offset}"
            )
            assert record.transaction.is_committed is not False, f"{record} was aborted, and is read"
            record.offset, record.transaction.is_committed = offset, True
        own = [
            record
            for record in self.records.values()
            if record.topic == topic and record.transaction.is_committed is not False
        ]
        newest, seen = {}, {offset for offset, _ in read}
        for record in own:
            newest[record.key] = max(
                newest.get(record.key, -1), float("inf") if record.offset is None else record.offset
            )
        last = {self.records[number].key: self.records[number] for _, number in read}
        for record in own:
            if (
                not record.transaction.is_committed
                or record.offset is None
                or record.offset < start
                or record.offset in seen
            ):
                continue
            assert is_compacted and (record.is_tombstone or newest[record.key] != record.offset), f"{record} is lost"
            older = last.get(record.key)
            if has_all_tombstones and record.is_tombstone and older:
                assert older.is_tombstone or older.offset > record.offset, f"{older} is read, but not {record}"


class Writers:
    """One idempotent and two transactional producers, until the block ends. `security` has settings of librdkafka."""

    def __init__(self, history, address, topics, seed, security=None):
        self.security = security or {}
        self.history, self.address, self.topics = history, address, topics
        self.stopped = threading.Event()
        self.work = [
            clients.Background(self.write, name, random.Random(f"{seed} {name}"))
            for name in (None, f"{topics[0]}-1", f"{topics[0]}-2")
        ]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stopped.set()
        for work in self.work:
            work.finish()

    def write(self, transactional_id, chance):
        settings = transactions.QUICK_RETRIES | {
            **self.security,
            "bootstrap.servers": self.address,
            "enable.idempotence": True,
            "log_level": 0,
            "message.timeout.ms": 10_000,
        }
        if transactional_id:
            settings |= {"transactional.id": transactional_id, "transaction.timeout.ms": 15_000}
        pauses = self.pauses(chance)
        while not self.stopped.is_set():
            # After any error the next producer takes over, which decides what this one has left open.
            try:
                producer = Producer(settings)
                if transactional_id:
                    producer.init_transactions(10)
                while not self.stopped.wait(next(pauses)):
                    self.write_some(producer, Transaction() if transactional_id else None, chance)
            except KafkaException:
                self.stopped.wait(0.2)

    def pauses(self, chance):
        """Yields the seconds that a producer waits before its next few records."""
        while True:
            yield chance.random() / 10

    def write_some(self, producer, transaction, chance):
        if transaction:
            producer.begin_transaction()
        for _ in range(chance.randint(1, 8)):
            self.history.send(producer, chance.choice(self.topics), chance, transaction)
        producer.flush(15)
        if not transaction:
            return
        if chance.random() < 0.6:
            producer.commit_transaction(15)
            transaction.is_committed = True
        else:
            transaction.is_committed = False
            producer.abort_transaction(15)


def offset_and_number(message):
    return message.offset(), int(dict(message.headers())["number"])


def read_committed(site, topic):
    """The log's start, and the offset and number of each record, when no transaction is open."""
    [end] = transactions.settled_ends(site.brokers, topic)
    consumer = transactions.consumer(site, **{"enable.partition.eof": True, "auto.offset.reset": "earliest"})
    consumer.assign([TopicPartition(topic, 0, -2)])
    read = []

    def is_at_end():
        for message in consumer.consume(10_000, 0.05):
            if not message.error():
                read.append(offset_and_number(message))
            elif message.error().code() == KafkaError._PARTITION_EOF and message.offset() >= end:
                return True
        return False

    try:
        wait_until(is_at_end, seconds=120)
        return consumer.get_watermark_offsets(TopicPartition(topic, 0), timeout=60)[0], read
    finally:
        consumer.close()
