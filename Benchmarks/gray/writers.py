"""The clients of the benchmark `gray`. Each one writes numbered records to a topic of its own."""

import contextlib
import itertools
import json
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition

from cluster.clusters_compared import QUIET
from gray.observers import LOOK_SECONDS, Caller, asking_leaders, repeating
from testkit import brokers, wire
from testkit.programs import Program
from testkit.record_batches import build_batch
from testkit.waiting import wait_until

PARTITIONS = 3
# Each client sends one record to each partition in so many seconds. No pause can be shorter.
SEND_SECONDS = 0.2
PYTHON_CLIENT = [sys.executable, "-P", Path(__file__).with_name("python_client.py")]


class Writer:
    """Record `number` belongs to partition `number % PARTITIONS`. All times are of the monotonic clock."""

    def __init__(self, cluster, prefix, name):
        self.cluster = cluster
        self.name = name
        self.topic = f"{prefix}-{name}"
        self.program = None
        # The time of each record, by its number.
        self.sent = {}
        self.acknowledged = {}
        self.failed = {}
        # The times of a consumer's commits, by partition. It is empty for a client without a consumer.
        self.committed = {}

    def collect(self):
        """Brings the records' times up to date."""

    def finish(self):
        """Waits until the fate of each record is known."""

    def acknowledgement_times(self):
        times = {partition: [] for partition in range(PARTITIONS)}
        for number, at in self.acknowledged.copy().items():
            times[number % PARTITIONS].append(at)
        return times

    def has_progressed_since(self, moment):
        self.collect()
        series = [*self.acknowledgement_times().values(), *self.committed.values()]
        return all(max(times, default=0) > moment for times in series)

    def count_stored(self):
        """How often the topic has each number."""
        settings = {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True, **QUIET}
        consumer = Consumer({"bootstrap.servers": self.cluster.address, "fetch.wait.max.ms": 10, **settings})
        consumer.assign([TopicPartition(self.topic, partition, OFFSET_BEGINNING) for partition in range(PARTITIONS)])
        stored = Counter()
        unfinished = set(range(PARTITIONS))
        while unfinished:
            message = consumer.poll(120)
            assert message is not None, f"the partitions {unfinished} of {self.topic} cannot be read"
            if not message.error():
                stored[int(message.value())] += 1
            elif message.error().code() == KafkaError._PARTITION_EOF:
                unfinished.discard(message.partition())
        consumer.close()
        return stored


class Probe(Writer):
    """Sends single requests to whichever broker leads, and never repeats one. It shows the cluster's own pause."""

    def __init__(self, cluster, prefix):
        super().__init__(cluster, prefix, "probe")
        self.numbers = [itertools.count(partition, PARTITIONS) for partition in range(PARTITIONS)]

    def start(self, watcher, _stack):
        """Returns a context in which it writes."""
        return asking_leaders(self.cluster, watcher, self.produce, LOOK_SECONDS)

    def produce(self, caller, partition):
        number = next(self.numbers[partition])
        batch = build_batch([(None, str(number).encode())])
        self.sent[number] = time.monotonic()
        response = caller.call("Produce", 8, **wire.produce_values(self.topic, {partition: batch}))
        if response and response["responses"][0]["partitionResponses"][0]["errorCode"] == 0:
            self.acknowledged[number] = time.monotonic()


class PipedWriter(Writer):
    """A program that gets a line of input for each record."""

    def run(self, command, stack):
        """Starts the program, which runs until `stack` ends. Returns a context in which it writes."""
        self.program = stack.enter_context(Program(*command, stdin=subprocess.PIPE))
        return repeating(self.send, SEND_SECONDS)

    def line(self, number):
        raise NotImplementedError

    def send(self):
        numbers = range(len(self.sent), len(self.sent) + PARTITIONS)
        self.sent.update(dict.fromkeys(numbers, time.monotonic()))
        # A program that has ended is noticed by `collect`.
        with contextlib.suppress(OSError, ValueError):
            print(*map(self.line, numbers), sep="\n", file=self.program.process.stdin, flush=True)


class LibraryWriter(PipedWriter):
    """A producer and a consumer in python_client.py or JavaClient.java.

    The consumer reads `source_topic`, so its pauses do not include those of this producer. Its group has the broker
    with the id `coordinator`.
    """

    def __init__(self, cluster, prefix, name, command, settings, source_topic, coordinator):
        super().__init__(cluster, prefix, name)
        self.source_topic = source_topic
        self.command = command
        self.settings = settings
        self.coordinator = coordinator
        self.committed = {partition: [] for partition in range(PARTITIONS)}
        self.collected_lines = 0

    def start(self, _watcher, stack):
        assignments = [f"{key}={value}" for key, value in self.settings.items()]
        arguments = [self.cluster.address, self.topic, self.group(), self.source_topic, *assignments]
        return self.run([*self.command, *arguments], stack)

    def group(self):
        """Finds the name of a group that has the wanted coordinator."""
        caller = Caller(self.cluster.brokers[0])

        def find(group):
            response = caller.call("FindCoordinator", 2, key=group, keyType=0)
            return response and response["errorCode"] == 0 and response["nodeId"]

        groups = (f"{self.topic}-{number}" for number in itertools.count())
        return next(group for group in groups if wait_until(lambda: find(group), 300) == self.coordinator)

    def line(self, number):
        return number

    def collect(self):
        assert not self.program.ended, "\n".join([f"{self.name} has ended:", *self.program.lines[-20:]])
        lines = self.program.lines[self.collected_lines :]
        self.collected_lines += len(lines)
        for line in lines:
            match line.split():
                case ["acknowledged", number, at]:
                    self.acknowledged[int(number)] = float(at)
                case ["failed", number, at]:
                    self.failed[int(number)] = float(at)
                case ["committed", partition, at]:
                    self.committed[int(partition)].append(float(at))

    def finish(self):
        def is_finished():
            self.collect()
            return len(self.acknowledged) + len(self.failed) >= len(self.sent)

        wait_until(is_finished, 360, what=f"the last records of {self.name}")


class MartletWriter(PipedWriter):
    """`martlet produce`, which reports no single acknowledgements.

    A record counts as acknowledged when the leader's end offset has passed it. That is up to LOOK_SECONDS too late.
    """

    def __init__(self, cluster, prefix):
        super().__init__(cluster, prefix, "martlet")

    def start(self, watcher, stack):
        stack.enter_context(asking_leaders(self.cluster, watcher, self.read_end_offset, LOOK_SECONDS))
        command = [brokers.Martlet.binary, "produce", self.topic, "--json", "--bootstrap", self.cluster.address]
        return self.run(command, stack)

    def line(self, number):
        return json.dumps({"partition": number % PARTITIONS, "value": str(number)})

    def read_end_offset(self, caller, partition):
        response = caller.call("ListOffsets", 5, **wire.end_offsets_values(self.topic, [partition]))
        end_offset = response["topics"][0]["partitions"][0]["offset"] if response else 0
        now = time.monotonic()
        for offset in range(end_offset):
            self.acknowledged.setdefault(offset * PARTITIONS + partition, now)

    def finish(self):
        self.program.process.stdin.close()
        assert self.program.process.wait(360) == 0, "\n".join(self.program.lines)
        # The exit status says that all records were acknowledged.
        for number in self.sent:
            self.acknowledged.setdefault(number, time.monotonic())
