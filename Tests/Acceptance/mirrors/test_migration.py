"""The move of docs/start/MIGRATION.md: an Apache Kafka with running clients goes to Martlet, and back."""

import contextlib
import itertools
import threading

import pytest
from confluent_kafka import Producer, TopicPartition

from testkit import brokers, clients, clusters, mirrors, transactions
from testkit.cli import call
from testkit.selection import need
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]
PARTITIONS = 2
TOPICS = {
    "plain": {},
    "transactional": {},
    "compacted": {"cleanup.policy": "compact", "segment.ms": "200", "min.cleanable.dirty.ratio": "0"},
}
SETTINGS = mirrors.SETTINGS | {"log.cleaner.backoff.ms": 100, "log.initial.task.delay.ms": 100}


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    need("KAFKA_HOME")
    with brokers.Kafka(tmp_path_factory.mktemp("kafka"), SETTINGS) as broker:
        yield broker


@pytest.fixture(params=["one broker", "three brokers"])
def martlet(request, tmp_path):
    is_alone = request.param == "one broker"
    with (
        brokers.Martlet(tmp_path, SETTINGS)
        if is_alone
        else clusters.Cluster(tmp_path, {"offsets.topic.num.partitions": 3}) as target
    ):
        yield target


class Application:
    """A producer and a consumer group for each topic.

    They run in one cluster after the other, and remember what they did.
    """

    def __init__(self):
        self.numbers = itertools.count()
        self.written, self.read = ({topic: [[] for _ in range(PARTITIONS)] for topic in TOPICS} for _ in range(2))

    def write(self, cluster, topic, stopped):
        is_transactional = topic == "transactional"
        producer = Producer(
            transactions.QUICK_RETRIES
            | {"bootstrap.servers": cluster.address, "enable.idempotence": True}
            | ({"transactional.id": "writer"} if is_transactional else {})
        )
        producer.list_topics(topic)
        if is_transactional:
            producer.init_transactions(transactions.PATIENCE_SECONDS)
        for turn in itertools.takewhile(lambda _: not stopped.wait(0.02), itertools.count()):
            is_aborted = is_transactional and turn % 3 == 1
            if is_transactional:
                producer.begin_transaction()
            for number in itertools.islice(self.numbers, 10):
                partition = number % PARTITIONS
                # Every other record of the compacted topic is soon replaced, and is not counted.
                is_replaced = topic == "compacted" and number % 4 < 2
                producer.produce(
                    topic, "replaced" if is_replaced else str(number), "same" if is_replaced else str(number), partition
                )
                self.written[topic][partition] += [str(number)] * (not is_aborted and not is_replaced)
            assert producer.flush(transactions.PATIENCE_SECONDS) == 0
            if is_transactional:
                (producer.abort_transaction if is_aborted else producer.commit_transaction)(
                    transactions.PATIENCE_SECONDS
                )

    def consume(self, cluster, topic, stopped, reset):
        consumer = transactions.consumer(cluster, f"{topic}-readers", **{"auto.offset.reset": reset})
        consumer.subscribe([topic])
        while not stopped.is_set():
            messages = consumer.consume(100, 0.05)
            assert not any(each.error() for each in messages), [each.error() for each in messages]
            for each in messages:
                self.read[topic][each.partition()] += [each.value().decode()] * (each.value() != b"replaced")
            if messages:
                ends = {each.partition(): each.offset() + 1 for each in messages}
                consumer.commit(offsets=[TopicPartition(topic, *end) for end in ends.items()], asynchronous=False)
        consumer.close()

    @contextlib.contextmanager
    def running(self, cluster, reset="error"):
        """The consumers stop first, so that they move with records left to read."""
        reading, writing = threading.Event(), threading.Event()
        readers = [clients.Background(self.consume, cluster, topic, reading, reset) for topic in TOPICS]
        writers = [clients.Background(self.write, cluster, topic, writing) for topic in TOPICS]
        try:
            self.wait_for_more(self.read)
            yield
        finally:
            reading.set()
            for each in readers:
                each.finish()
            self.wait_for_more(self.written)
            writing.set()
            for each in writers:
                each.finish()

    @staticmethod
    def wait_for_more(values):
        before = [(each, len(each)) for partitions in values.values() for each in partitions]
        wait_until(lambda: all(len(each) > count + 20 for each, count in before), seconds=120)


def test_to_martlet_and_back(kafka, martlet):
    servers, application = getattr(martlet, "brokers", [martlet]), Application()

    def delete_old_topics():
        call(kafka, "topic", "delete", *TOPICS, "--if-exists")
        wait_until(lambda: not set(TOPICS) & set(call(kafka, "topic", "list").split()), seconds=120)

    delete_old_topics()
    for topic, settings in TOPICS.items():
        clients.create_topic(kafka, topic, PARTITIONS, **settings)

    with application.running(kafka, reset="earliest"):
        wait_until(
            lambda: (
                call(kafka, "consume", "compacted", "--from", "beginning", "--until-end").count("replaced")
                < sum(map(len, application.written["compacted"])) // 2
            ),
            seconds=120,
        )
        call(martlet, "import", "--from", kafka.address)
        application.wait_for_more(application.read)
    call(martlet, "mirror", "promote", "import", "--quiet", "1")
    assert "no difference" in call(martlet, "mirror", "verify", "import")
    for topic, partition in itertools.product(["plain", "transactional"], range(PARTITIONS)):
        *copied, (end, _) = mirrors.batches(servers, topic, partition).items()
        assert (dict(copied), end) == (
            mirrors.batches([kafka], topic, partition),
            transactions.ends([kafka], topic, PARTITIONS)[partition],
        )

    back = ["mirror", "run", "--name", f"back-{len(servers)}", "--from", martlet.address, "*", "--until-end"]
    with application.running(martlet):
        delete_old_topics()
        call(kafka, *back)
    call(kafka, *back)
    assert "no difference" in call(kafka, "mirror", "verify", back[3], "--from", martlet.address)

    stopped = threading.Event()
    readers = [clients.Background(application.consume, kafka, topic, stopped, "error") for topic in TOPICS]
    try:
        wait_until(
            lambda: all(
                read[-1:] == written[-1:]
                for topic in TOPICS
                for read, written in zip(application.read[topic], application.written[topic])
            ),
            seconds=120,
        )
    finally:
        stopped.set()
        for each in readers:
            each.finish()
    for topic in TOPICS:
        transactions.check_exactly_once(application.read[topic], application.written[topic])
