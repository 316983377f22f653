"""What the tests of transactions share: settings, readers of both isolation levels, and questions to the broker."""

import contextlib
import threading

from confluent_kafka import Consumer, KafkaError, TopicPartition

from testkit import clients, groups, raw
from testkit.waiting import wait_until

PATIENCE_SECONDS = 120
SETTINGS = groups.SETTINGS | {
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    "transaction.state.log.num.partitions": 3,
    "offsets.topic.num.partitions": 3,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 100,
    "group.min.session.timeout.ms": 1000,
}
QUICK_RETRIES = {
    "reconnect.backoff.ms": 20,
    "reconnect.backoff.max.ms": 100,
    "retry.backoff.ms": 20,
    "retry.backoff.max.ms": 100,
    "metadata.recovery.strategy": "none",
}


def consumer(broker, group="unused", isolation="read_committed", **settings):
    return Consumer(
        QUICK_RETRIES
        | {
            "bootstrap.servers": broker.address,
            "group.id": group,
            "enable.auto.commit": False,
            "isolation.level": isolation,
            "fetch.wait.max.ms": 50,
            "fetch.error.backoff.ms": 50,
            "fetch.queue.backoff.ms": 50,
            "log_level": 2,
        }
        | settings
    )


class Reader:
    """Reads a topic from its start on a thread of its own. `values` has a list for each partition."""

    def __init__(self, broker, topic, partitions=1, isolation="read_committed"):
        self.consumer = consumer(
            broker, isolation=isolation, **{"enable.partition.eof": True, "auto.offset.reset": "error"}
        )
        self.consumer.assign([TopicPartition(topic, partition, 0) for partition in range(partitions)])
        self.values = [[] for _ in range(partitions)]
        self.ends = [-1] * partitions
        self.stopped = threading.Event()
        self.work = clients.Background(self.read)

    def read(self):
        while not self.stopped.is_set():
            for message in self.consumer.consume(1000, 0.05):
                if not message.error():
                    self.values[message.partition()].append(message.value().decode())
                elif message.error().code() == KafkaError._PARTITION_EOF:
                    self.ends[message.partition()] = message.offset()
                else:
                    assert message.error().code() != KafkaError._AUTO_OFFSET_RESET, message.error()

    def up_to(self, ends):
        """The values, when the reader has found nothing more at these offsets or later ones."""
        wait_until(lambda: all(reached >= end for reached, end in zip(self.ends, ends)), seconds=120)
        return self.values

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stopped.set()
        try:
            self.work.finish()
        finally:
            self.consumer.close()


def read(broker, topic, partitions=1, isolation="read_committed"):
    """The values of each partition that can be read now."""
    with Reader(broker, topic, partitions, isolation) as reader:
        return reader.up_to([0] * partitions)


def call(broker, api, version, **values):
    with contextlib.closing(raw.Raw(broker)) as connection:
        return connection.call(api, version, **values)


def ends(brokers, topic, partitions=1, stable=False):
    """The high watermarks or the last stable offsets; -1 for a partition that none of the brokers leads."""
    wanted = [{"name": topic, "partitions": [{"partitionIndex": each, "timestamp": -1} for each in range(partitions)]}]
    rows = [
        row
        for broker in brokers
        for row in call(broker, "ListOffsets", 5, replicaId=-1, isolationLevel=int(stable), topics=wanted)["topics"][0][
            "partitions"
        ]
    ]
    return [max(row["offset"] for row in rows if row["partitionIndex"] == each) for each in range(partitions)]


def settled_ends(brokers, topic, partitions=1):
    """The ends of the partitions, when their last stable offsets have reached them."""
    found = []

    def is_settled():
        found[:] = ends(brokers, topic, partitions, stable=True)
        return -1 not in found and found == ends(brokers, topic, partitions)

    wait_until(is_settled, seconds=120)
    return found


def read_settled(broker, topic):
    """The committed values of the only partition, when no transaction is open in it."""
    settled_ends([broker], topic)
    return read(broker, topic)[0]


def commit_open_transactions(broker, topic):
    """Writes the markers that would commit the open transactions of the only partition, without their coordinator."""
    topics = [{"name": topic, "partitionIndexes": [0]}]
    (partition,) = call(broker, "DescribeProducers", 0, topics=topics)["topics"][0]["partitions"]
    for producer in partition["activeProducers"]:
        if producer["currentTxnStartOffset"] < 0:
            continue
        marker = {name: producer[name] for name in ("producerId", "producerEpoch", "coordinatorEpoch")}
        response = call(broker, "WriteTxnMarkers", 1, markers=[marker | {"transactionResult": True, "topics": topics}])
        assert response["markers"][0]["topics"][0]["partitions"][0]["errorCode"] == 0


def described(broker, transactional_id):
    return call(broker, "DescribeTransactions", 0, transactionalIds=[transactional_id])["transactionStates"][0]


def wait_for_state(broker, transactional_id, state):
    wait_until(lambda: described(broker, transactional_id)["transactionState"] == state, seconds=120)


def doubled(partitions):
    return sum(len(values) - len(set(values)) for values in partitions)


def check_exactly_once(found, expected):
    """Both have a list of values for each partition."""
    if found != expected:
        lost = sum(len(set(wanted) - set(values)) for values, wanted in zip(found, expected))
        foreign = sum(len(set(values) - set(wanted)) for values, wanted in zip(found, expected))
        first = [next((pair for pair in zip(*both) if pair[0] != pair[1]), None) for both in zip(found, expected)]
        raise AssertionError(
            f"{lost} lost, {doubled(found)} doubled, {foreign} foreign; first found and expected: {first}"
        )
