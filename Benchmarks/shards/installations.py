"""The brokers that shards.py compares, and its load."""

import contextlib
import re
import subprocess
import tempfile
import time
import urllib.request
from dataclasses import dataclass
from pathlib import Path

from benchkit.servers import KAFKA_HEAP, create_topics, new_folder
from benchkit.usage import cpu_seconds
from cluster.clusters_compared import SETTINGS, Compared
from testkit import brokers
from testkit.reserved_ports import reserve_port
from testkit.waiting import wait_until

TOPIC = "keyed"
PARTITIONS = 96
# What keyed.c puts into a request.
REQUEST_BYTES = 16 * 1024
RECORDS_IN_REQUEST = 64
# A partition keeps two segments, so that long runs fit on the disk.
BOUNDED = {"segment.bytes": 32 << 20, "retention.bytes": 32 << 20}


@dataclass(frozen=True)
class System:
    name: str
    # None for Apache Kafka.
    binary: str | None


@dataclass(frozen=True)
class Produced:
    requests: float
    seconds: float
    p50_ms: float
    p99_ms: float


class Installation:
    """One broker or three with the topic of the load. They run until `stack` ends."""

    def __init__(self, system, stack, *, broker_count, shards, prefix=()):
        folder = stack.enter_context(new_folder())
        settings = SETTINGS | {"min.insync.replicas": min(broker_count, 2)}
        if broker_count == 3:
            server = Compared(folder, "Martlet" if system.binary else "Kafka", settings)
            self.brokers = server.brokers
        elif system.binary:
            server = brokers.Martlet(folder, settings, prefix=prefix)
            self.brokers = [server]
        else:
            server = brokers.Kafka(folder, settings, prefix=KAFKA_HEAP)
            self.brokers = [server]
        self.metrics_addresses = []
        if system.binary:
            self.configure(system.binary, shards)
        stack.enter_context(server)
        self.address = server.address
        if broker_count == 3:
            server.create(TOPIC, PARTITIONS, BOUNDED)
        else:
            bounds = [f"{key}={value}" for key, value in BOUNDED.items()]
            create_topics(server, TOPIC, partitions=PARTITIONS, settings=bounds)
        # Kafka responds before the partitions have their logs.
        read_all = ["kcat", "-C", "-q", "-e", "-b", self.address, "-t", TOPIC]
        wait_until(lambda: subprocess.run(read_all, capture_output=True).returncode == 0)

    def configure(self, binary, shards):
        for broker in self.brokers:
            address = f"127.0.0.1:{reserve_port()}"
            self.metrics_addresses.append(address)
            broker.binary = binary
            broker.settings |= {"martlet.shards": shards, "martlet.http.listeners": address}

    def cpu_seconds(self):
        return sum(cpu_seconds(broker.pid) for broker in self.brokers)

    def metric(self, name):
        """The sum of all series of all brokers; 0 if they do not have the metric."""
        total = 0
        for address in self.metrics_addresses:
            with urllib.request.urlopen(f"http://{address}/metrics", timeout=60) as response:
                text = response.read().decode()
            total += sum(map(float, re.findall(rf"^{name}(?:{{.*}})? (\S+)$", text, re.M)))
        return total

    def produce(self, program, *, seconds, rate, connections=2):
        """`rate` is requests a second, or 0 for as many as are taken. `connections` go to each broker."""
        ports = ",".join(str(broker.port) for broker in self.brokers)
        arguments = [ports, TOPIC, PARTITIONS, seconds, rate, connections]
        output = subprocess.check_output([program, *map(str, arguments)], text=True)
        size, taken, p50, p99 = map(float, output.split())
        return Produced(requests=size / REQUEST_BYTES, seconds=taken, p50_ms=p50, p99_ms=p99)

    @contextlib.contextmanager
    def consumers(self, count, seconds_to_start=1.5):
        """Each consumer reads all partitions at their end.

        Gives a function that returns how many records the slowest has read. It ends the consumers.
        """
        command = ["kcat", "-C", "-q", "-b", self.address, "-t", TOPIC, "-o", "end", "-f", "."]
        with contextlib.ExitStack() as stack:
            outputs = [stack.enter_context(tempfile.NamedTemporaryFile()) for _ in range(count)]
            processes = [subprocess.Popen(command, stdout=output) for output in outputs]

            def finish():
                for process in processes:
                    process.terminate()
                    process.wait()
                return min((Path(output.name).stat().st_size for output in outputs), default=None)

            stack.callback(finish)
            time.sleep(seconds_to_start if count else 0)
            yield finish
