"""Producers with keys on one broker: Martlet beside Apache Kafka, both with their default settings.

`make bench` runs this.

Each round gives every load to each broker in turn, every other round in reverse. The results are printed as Markdown,
with ratios taken within each round. `--publish` puts them, and plots, into docs/start/PERFORMANCE.md.
"""

import contextlib
import os
import subprocess
import sys
import time
from dataclasses import dataclass

import confluent_kafka

from benchkit.compiling import JavaClient, compile_c
from benchkit.figures import in_turn
from benchkit.options import require_variables
from benchkit.servers import KAFKA_HEAP, create_topics, new_folder
from benchkit.usage import cpu_seconds
from producers import keyed_report
from testkit import brokers
from testkit.paths import ROOT

PARTITIONS = [1, 16, 256, 2048]
# Of the producer in C.
CONNECTIONS = 4
# Bytes a second of the paced loads. Real clients need most of a core for more.
PACE, CLIENT_PACE = 16_384_000, 8_192_000
# How many there are, kcat's options, and the seconds until they have found their offsets.
CONSUMERS = {
    "": (0, [], 0),
    "a group of 8 at the end": (8, ["-o", "end", "-G", "group-{time}"], 5),
    "8 consumers of everything at the end": (8, ["-o", "end", "-C", "-t"], 2),
    "a consumer from the beginning": (1, ["-o", "beginning", "-C", "-t"], 0),
}


@dataclass(frozen=True)
class Load:
    client: str
    partitions: int
    # Bytes a second; 0 for as many as are taken.
    pace: int = 0
    # A key of CONSUMERS: who reads meanwhile.
    consumers: str = ""
    # The most unacknowledged records of a real client, which then has linger.ms=0. Without a limit it fills large
    # batches.
    window: int = 0

    @property
    def topic(self):
        return f"p{self.partitions}"


GROUPS = {
    "partitions": [Load("c", partitions, pace) for partitions in PARTITIONS for pace in (0, PACE)],
    "clients": [
        load
        for client in ("java", "librdkafka")
        for load in (Load(client, 256, window=320), Load(client, 256), Load(client, 256, CLIENT_PACE))
    ],
    "consumers": [Load("c", 256, PACE, consumers) for consumers in CONSUMERS if consumers],
}
# One load of each client.
TINY_LOADS = [
    Load("c", 16, PACE, "a consumer from the beginning"),
    Load("java", 16, window=320),
    Load("librdkafka", 16, CLIENT_PACE),
]


class Clients:
    """Each kind of producer returns its bytes, its seconds, and the 50th and 99th percentile of its latency in
    milliseconds.
    """

    def __init__(self, folder, stack, has_java):
        self.program = compile_c("producers/keyed.c", folder)
        self.java_client = JavaClient("producers/Keyed.java", folder, stack) if has_java else None

    def produce(self, broker, load, seconds):
        return getattr(self, load.client)(broker, load, seconds)

    def c(self, broker, load, seconds):
        words = [broker.port, load.topic, load.partitions, seconds, load.pace / 16_384, CONNECTIONS]
        return map(float, subprocess.check_output([self.program, *map(str, words)], text=True).split())

    def java(self, broker, load, seconds):
        figures = self.java_client.ask(broker.port, load.topic, seconds, load.pace / 1024, load.window)
        return map(float, figures.split())

    def librdkafka(self, broker, load, seconds):
        times, value = [], bytes(1024)

        def delivered(error, message):
            times.append(sys.exit(f"librdkafka: {error}") if error else message.latency() * 1e3)

        producer = confluent_kafka.Producer(
            {"bootstrap.servers": broker.address, "on_delivery": delivered} | ({"linger.ms": 0} if load.window else {})
        )
        # The first record waits for the topic's metadata.
        producer.produce(load.topic, value, b"first")
        producer.flush()
        times.clear()
        start, number = time.monotonic(), 0
        while (elapsed := time.monotonic() - start) < seconds:
            due = (
                int(elapsed * load.pace / len(value))
                if load.pace
                else number + min(1_000, (load.window or 50_000) - len(producer))
            )
            for key in range(number, due):
                producer.produce(load.topic, value, b"%d" % key)
            producer.poll(0 if due > number else 0.001)
            number = max(number, due)
        producer.flush()
        taken = time.monotonic() - start
        times.sort()
        return len(times) * len(value), taken, times[len(times) // 2], times[len(times) * 99 // 100]


@contextlib.contextmanager
def consuming(broker, load):
    count, options, pause = CONSUMERS[load.consumers]
    # With the lowest priority: they stand for other machines, and would otherwise take the broker's core.
    command = [
        "nice",
        "-n",
        "19",
        "kcat",
        "-q",
        "-b",
        broker.address,
        "-f",
        "",
        *(word.format(time=time.time()) for word in options),
        load.topic,
    ]
    processes = [subprocess.Popen(command) for _ in range(count)]
    try:
        time.sleep(pause)
        yield
        if any(process.poll() is not None for process in processes):
            sys.exit("a consumer has failed")
    finally:
        for process in processes:
            process.kill()
            process.wait()


def measure(clients, broker, load, seconds):
    # What the broker before has left in the page cache would be written during this measurement.
    os.sync()
    with consuming(broker, load):
        before = cpu_seconds(broker.pid)
        size, taken, p50, p99 = clients.produce(broker, load, seconds)
        cpu = cpu_seconds(broker.pid) - before
    return {"MB/s": size / taken / 1e6, "CPU s/GB": cpu / size * 1e9, "p50 ms": p50, "p99 ms": p99}


def prepare(broker, clients, loads, warm_up_seconds):
    for topic, partitions in {load.topic: load.partitions for load in loads}.items():
        create_topics(broker, topic, partitions=partitions)
        # Kafka responds before its broker knows the topic, and that before the partitions have their logs.
        deadline = time.monotonic() + 120
        while (
            read := subprocess.run(["kcat", "-C", "-q", "-e", "-b", broker.address, "-t", topic], capture_output=True)
        ).returncode:
            if time.monotonic() > deadline:
                sys.exit(read.stderr.decode())
    kinds = dict.fromkeys(Load(load.client, load.partitions, window=load.window) for load in loads)
    for load in kinds:
        clients.produce(broker, load, max(1, warm_up_seconds / len(kinds)))


def add_options(parser):
    parser.add_size("--rounds", 5, tiny=1)
    parser.add_size("--seconds", 3.0, tiny=0.5, help="of each measurement")
    parser.add_size("--warm", 30.0, tiny=0, help="seconds of load for Kafka before the first round")
    parser.add_selection("--groups", GROUPS)
    parser.add_argument("--publish", action="store_true")


def main(options):
    require_variables("KAFKA_HOME")
    if options.publish and (options.tiny or options.groups != list(GROUPS)):
        sys.exit("--publish needs all groups, in their full size")
    loads = TINY_LOADS if options.tiny else [load for group in options.groups for load in GROUPS[group]]
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(new_folder())
        servers = {
            "Martlet": stack.enter_context(brokers.Martlet(folder / "martlet")),
            "Kafka": stack.enter_context(brokers.Kafka(folder / "kafka", prefix=KAFKA_HEAP)),
        }
        clients = Clients(folder, stack, has_java=any(load.client == "java" for load in loads))
        for name, broker in servers.items():
            prepare(broker, clients, loads, options.warm if name == "Kafka" else 0)
        results = {load: {name: [] for name in servers} for load in loads}
        for number in range(options.rounds):
            for load in loads:
                for name in in_turn(servers, number):
                    results[load][name].append(measure(clients, servers[name], load, options.seconds))
            print(f"round {number + 1} of {options.rounds}", file=sys.stderr, flush=True)
    text = keyed_report.table(results) + keyed_report.conditions(brokers.KAFKA_HOME, options.rounds, options.seconds)
    print(text)
    if options.publish:
        keyed_report.publish(text, results, ROOT / "docs/start")
