"""Three brokers of Martlet or of Apache Kafka on this machine, and steady producers that note when they were
acknowledged.
"""

import os
import shutil
import threading
import time

from confluent_kafka import ElectionType, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic

from benchkit import producing
from benchkit.usage import cpu_times
from testkit import clusters
from testkit.record_batches import build_batch

SETTINGS = {"min.insync.replicas": 2, "log.retention.check.interval.ms": 5_000, "log.segment.delete.delay.ms": 1_000}
QUIET = {"log_level": 0}


class Compared(clusters.Cluster):
    def __init__(self, directory, name, settings=None, network=None):
        """`name` is Martlet or Kafka. The default settings are SETTINGS, and for Martlet three shards."""
        self.name, self.directory = name, directory / name
        self.directory.mkdir()
        if name == "Martlet":
            super().__init__(self.directory, settings or SETTINGS | {"martlet.shards": 3}, network)
        else:
            kafka = clusters.KafkaCluster(self.directory, settings or SETTINGS, network)
            self.etcd = kafka.etcd
            self.brokers = kafka.brokers
            self.machines = kafka.machines

    def __enter__(self):
        super().__enter__()
        self.admin = AdminClient({"bootstrap.servers": self.address, **QUIET})
        return self

    def __exit__(self, *_):
        super().__exit__()
        shutil.rmtree(self.directory)
        os.sync()

    def create(self, topic, partitions, settings=None, first_leader=0):
        """Partition 0 is led by the broker with the index `first_leader`, 1 by the next one, and so on."""
        replicas = [
            [(first_leader + partition + place) % 3 + 1 for place in range(3)] for partition in range(partitions)
        ]
        new = NewTopic(topic, partitions, replica_assignment=replicas, config=settings or {})
        self.admin.create_topics([new], operation_timeout=300, request_timeout=300)[topic].result()
        self.settle(topic)

    def settle(self, topic):
        """Waits until all replicas are in sync, and the preferred ones lead."""
        while True:
            try:
                partitions = self.admin.list_topics(topic, timeout=10).topics[topic].partitions.values()
                if partitions and all(len(each.isrs) == 3 for each in partitions):
                    if all(each.leader == each.replicas[0] for each in partitions):
                        return
                    self.admin.elect_leaders(ElectionType.PREFERRED).result()
            except KafkaException:
                pass
            time.sleep(0.2)

    def cpu_times(self):
        """Seconds of all brokers in their own code, and in the kernel."""
        return [sum(column) for column in zip(*(cpu_times(broker.pid) for broker in self.brokers))]

    def resident_bytes(self):
        return sum(broker.resident_bytes() for broker in self.brokers)


class SteadyLoad:
    """Writes to partitions on a thread of its own, while it is the context."""

    def __init__(self, cluster, topic, partitions):
        self.cluster, self.topic = cluster, topic
        self.acknowledged = {partition: [time.monotonic()] for partition in partitions}
        self.errors = []
        self.stopping = threading.Event()

    def __enter__(self):
        self.thread = threading.Thread(target=self.write, daemon=True)
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.thread.join()

    def goes_on(self):
        """Waits until each partition is acknowledged later than a second from now."""
        then = time.monotonic() + 1
        while any(times[-1] < then for times in self.acknowledged.values()):
            assert self.thread.is_alive(), "the producer has ended"
            time.sleep(0.05)

    def take_longest_gap(self):
        """The longest time in seconds that any partition was without an acknowledgement since the last call."""
        longest = 0
        for times in self.acknowledged.values():
            seen = times[:]
            del times[: len(seen) - 1]
            longest = max([longest, *(later - earlier for earlier, later in zip(seen, seen[1:]))])
        return longest


class LibraryLoad(SteadyLoad):
    """An idempotent producer of librdkafka with its default time-outs, and records of 10 kB."""

    def __init__(self, cluster, topic, partitions, bytes_per_second):
        super().__init__(cluster, topic, range(partitions))
        self.rate, self.sent = bytes_per_second / 10_000, 0

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged[message.partition()].append(time.monotonic())

    def write(self):
        producer = Producer({"bootstrap.servers": self.cluster.address, "enable.idempotence": True, **QUIET})
        producer.list_topics(self.topic)
        value, began = os.urandom(10_000), time.monotonic()
        while not self.stopping.wait(0.004):
            while self.sent < (time.monotonic() - began) * self.rate:
                producer.produce(
                    self.topic, value, partition=self.sent % len(self.acknowledged), on_delivery=self.delivered
                )
                self.sent += 1
            producer.poll(0)
        producer.flush()


class RawLoad(SteadyLoad):
    """One request at a time for the same partitions.

    After an error it asks the next broker, without a library's pauses.
    """

    def write(self):
        request = producing.produce(
            self.topic, dict.fromkeys(self.acknowledged, build_batch([(None, b"probe")])), acks=-1
        )
        connection, turn = None, 0
        while not self.stopping.wait(0.005):
            try:
                connection = connection or producing.Connection(self.cluster.brokers[turn % 3].port)
                connection.socket.sendall(request)
                producing.check_produced(connection.read_frame())
                for times in self.acknowledged.values():
                    times.append(time.monotonic())
            except (OSError, RuntimeError):
                connection, turn = None, turn + 1
