"""The topics that last for the whole run, and the count of their records."""

import contextlib
import itertools
import time

from confluent_kafka import OFFSET_BEGINNING, KafkaError, KafkaException, TopicPartition

from testkit import history, transactions
from testkit.long_run.cluster import PATIENCE_SECONDS
from testkit.waiting import wait_for_value, wait_until

# Neither retention nor compaction removes a younger record, so the readers have to get every one.
KEPT_MS = 240_000
KINDS = {
    "events": [f"retention.ms={KEPT_MS}"],
    "state": ["cleanup.policy=compact", f"min.compaction.lag.ms={KEPT_MS}"],
    "tiered": [f"retention.ms={KEPT_MS}", "remote.storage.enable=true", "local.retention.ms=60000"],
}
# Each has one partition. Its name ends with the id of its preferred leader.
TOPICS = [f"{kind}-{leader}" for kind in KINDS for leader in (1, 2, 3)]
REPLICAS = {"1": "1,2,3", "2": "2,3,1", "3": "3,1,2"}
CLIENT_LIFE_SECONDS = 22


class PacedWriters(history.Writers):
    """They catch up after a delay, so that the sizes of the logs do not depend on the machine's speed."""

    def pauses(self, chance):
        due = time.monotonic()
        while True:
            due += chance.uniform(0, 2)
            yield due - time.monotonic()


class SteadyLoad:
    def __init__(self, cluster, chance):
        self.cluster = cluster
        self.chance = chance
        self.history = history.History()
        self.groups = (f"reader-{number}" for number in itertools.count())
        # The offset and the number of each record that was read.
        self.received = {topic: [] for topic in TOPICS}
        for topic in TOPICS:
            kind, leader = topic.split("-")
            cluster.call("topic", "create", topic, "--if-not-exists", *(f"--config={each}" for each in KINDS[kind]))
            cluster.call("cluster", "move", topic, "--to", REPLICAS[leader])

    def write(self):
        seed = self.chance.random()
        with PacedWriters(self.history, self.cluster.address, TOPICS, seed, self.cluster.client()):
            time.sleep(CLIENT_LIFE_SECONDS)

    def read(self):
        """A consumer goes on where the last one has stopped. It commits for a new group, which is left to expire."""
        end = time.monotonic() + CLIENT_LIFE_SECONDS
        with self._consumer(self.received) as consumer:
            while time.monotonic() < end:
                poll(consumer, self.received)
            with contextlib.suppress(KafkaException):
                consumer.commit(asynchronous=False)

    def check(self):
        """Each committed record was read once, and no aborted one. The logs still have all that they have to keep."""
        self._read_to_end(self.received)
        stored = {topic: [] for topic in TOPICS}
        starts = self._read_to_end(stored)
        for topic in TOPICS:
            received = self.received[topic]
            assert received and received == sorted(set(received)), f"{topic} was not read once and in order"
            self.history.check(topic, received, start=0, is_compacted=False, has_all_tombstones=True)
            is_compacted = topic.startswith("state")
            start = 0 if is_compacted else starts[topic]
            self.history.check(topic, stored[topic], start, is_compacted, has_all_tombstones=True)

    def summary(self):
        outcomes = [record.transaction.is_committed for record in self.history.records.values()]
        return (
            f"The lasting topics got {outcomes.count(True):,} committed records, {outcomes.count(False):,} aborted "
            f"ones, and {outcomes.count(None):,} whose outcome the producer did not learn."
        )

    def _consumer(self, received):
        settings = self.cluster.client() | {
            "enable.partition.eof": True,
            "auto.offset.reset": "earliest",
            "fetch.wait.max.ms": 500,
        }
        consumer = transactions.consumer(self.cluster, next(self.groups), **settings)
        positions = {topic: read[-1][0] + 1 if read else OFFSET_BEGINNING for topic, read in received.items()}
        consumer.assign([TopicPartition(topic, 0, offset) for topic, offset in positions.items()])
        return contextlib.closing(consumer)

    def _read_to_end(self, received):
        """Reads up to the high watermarks, and so outwaits open transactions. Returns the logs' starts after that."""
        ends = {topic: self._list_offset(topic, timestamp=-1) for topic in TOPICS}
        reached = dict.fromkeys(TOPICS, -1)
        with self._consumer(received) as consumer:

            def is_at_end():
                reached.update(poll(consumer, received))
                return all(reached[topic] >= ends[topic] for topic in TOPICS)

            wait_until(is_at_end, PATIENCE_SECONDS, what=lambda: f"{reached} has to reach {ends}")
        return {topic: self._list_offset(topic, timestamp=-2) for topic in TOPICS}

    def _list_offset(self, topic, timestamp):
        def ask():
            wanted = [{"name": topic, "partitions": [{"partitionIndex": 0, "timestamp": timestamp}]}]
            responses = self.cluster.ask_all("ListOffsets", 5, replicaId=-1, topics=wanted)
            return max(response["topics"][0]["partitions"][0]["offset"] for response in responses)

        return wait_for_value(ask, lambda offset: offset >= 0, PATIENCE_SECONDS, interval=1)


def poll(consumer, received):
    """Adds records to `received`. Returns the last stable offset of each topic whose end the consumer has reached."""
    ends = {}
    for message in consumer.consume(10_000, 1):
        if not message.error():
            received[message.topic()].append(history.offset_and_number(message))
        elif message.error().code() == KafkaError._PARTITION_EOF:
            ends[message.topic()] = message.offset()
    return ends
