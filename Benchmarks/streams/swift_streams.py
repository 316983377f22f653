#!/usr/bin/env python3
"""MartletStreams beside Kafka Streams, in turns against one broker: a count in windows over 100,000 keys.

    make build test-tools kafka-home
    PYTHONPATH=Tests .venv/bin/python Benchmarks/swift_streams.py [--rounds 3] [--records 6000000]

Both are exactly-once with their defaults: one processing thread, and a commit every 100 ms. They work off a backlog on
4 partitions, in which a window of one minute has a million records. The first third of it is not measured, so that the
JVM is warm. Both have to reach the same counts.
"""

import argparse
import collections
import os
import random
import re
import statistics
import struct
import subprocess
import tempfile
import time
from pathlib import Path

import confluent_kafka

from testkit import brokers, cli
from testkit.paths import RELEASE_BINARY, ROOT
from testkit.programs import Program

SOURCES = ROOT / "Benchmarks/streams"
BUILD = ROOT / ".build/streams-count"
KEYS = 100_000
PARTITIONS = 4
RECORDS_IN_WINDOW = 1_000_000
WINDOW_MS = 60_000
Figures = collections.namedtuple("Figures", "rate cpu memory")


def build():
    subprocess.run(
        ["swift", "build", "-q", "-c", "release", "--package-path", SOURCES, "--scratch-path", BUILD], check=True
    )
    path = f"{BUILD}:{brokers.KAFKA_HOME}/libs/*"
    subprocess.run(["javac", "-proc:none", "-cp", path, "-d", BUILD, SOURCES / "Count.java"], check=True)
    logging = f"-Dlog4j2.configurationFile={brokers.KAFKA_HOME}/config/tools-log4j2.yaml"
    return {"MartletStreams": [BUILD / "release/count"], "Kafka Streams": ["java", logging, "-cp", path, "Count"]}


def write_events(broker, count):
    """Returns the expected counts of a thousand keys, by the key of the output."""
    cli.call(broker, "topic", "create", "events", "--partitions", str(PARTITIONS))
    producer = confluent_kafka.Producer({"bootstrap.servers": broker.address, "linger.ms": 50})
    generator, value, expected = random.Random(1), bytes(100), collections.Counter()
    start = (int(time.time()) * 1000 - 3_600_000) // WINDOW_MS * WINDOW_MS
    for number in range(count):
        key, timestamp = generator.randrange(KEYS), start + number * WINDOW_MS // RECORDS_IN_WINDOW
        producer.produce("events", value, f"user-{key}", key % PARTITIONS, timestamp=timestamp)
        if key < 1_000:
            expected[f"user-{key}@{timestamp // WINDOW_MS * WINDOW_MS}".encode()] += 1
        if number % 50_000 == 0:
            producer.flush()
    producer.flush()
    return expected


def run(broker, command, name, total):
    cli.call(broker, "topic", "create", name, "--partitions", str(PARTITIONS))
    settings = {"bootstrap.servers": broker.address, "group.id": name, "isolation.level": "read_uncommitted"}
    observer = confluent_kafka.Consumer(settings)
    inputs = [confluent_kafka.TopicPartition("events", index) for index in range(PARTITIONS)]
    with Program(*command, broker.address, name, broker.directory / name) as program:
        process = Path(f"/proc/{program.process.pid}")

        def reach(count):
            while (done := sum(max(each.offset, 0) for each in observer.committed(inputs))) < count:
                assert not program.ended, program.lines
                time.sleep(0.05)
            ticks = sum(map(int, (process / "stat").read_text().rpartition(")")[2].split()[11:13]))
            return done, time.monotonic(), ticks / os.sysconf("SC_CLK_TCK")

        before = reach(total // 3)
        records, seconds, cpu = (after - earlier for after, earlier in zip(reach(total), before))
        peak = int(re.search(r"VmHWM:\s*(\d+)", (process / "status").read_text())[1]) * 1024
    observer.close()
    return Figures(records / seconds, cpu / records, peak)


def check(broker, topic, expected):
    """Compares the last counts of a thousand keys."""
    consumer = confluent_kafka.Consumer(
        {"bootstrap.servers": broker.address, "group.id": "unused", "fetch.queue.backoff.ms": 5}
    )
    consumer.assign([confluent_kafka.TopicPartition(topic, index, 0) for index in range(PARTITIONS)])
    found = {}
    while messages := consumer.consume(100_000, 2):
        found |= {each.key(): struct.unpack(">q", each.value())[0] for each in messages if each.key() in expected}
    consumer.close()
    assert found == expected, f"{topic} has other counts"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--records", type=int, default=6_000_000)
    parser.add_argument("--binary", default=RELEASE_BINARY)
    options = parser.parse_args()
    brokers.Martlet.binary = options.binary
    commands, results = build(), collections.defaultdict(list)
    with (
        tempfile.TemporaryDirectory() as directory,
        brokers.Martlet(Path(directory), {"group.initial.rebalance.delay.ms": 0}) as broker,
    ):
        expected = write_events(broker, options.records)
        for number in range(options.rounds):
            for title in sorted(commands, reverse=number % 2):
                name = f"{title.replace(' ', '')}-{number}"
                os.sync()
                results[title].append(run(broker, commands[title], name, options.records))
                print(title, results[title][-1], flush=True)
                if number == 0:
                    check(broker, name, expected)
    print("| | records a second | µs of CPU a record | peak resident memory, MB |\n|---|--:|--:|--:|")
    for title, rounds in results.items():
        rate, cpu, memory = map(statistics.median, zip(*rounds))
        print(f"| {title} | {rate:,.0f} | {cpu * 1e6:.2f} | {memory / 1e6:.0f} |")
    pairs = list(zip(results["MartletStreams"], results["Kafka Streams"]))
    ratios = [[own[index] / other[index] for own, other in pairs] for index in range(3)]
    print(
        "| ratio | "
        + " | ".join(f"{statistics.median(each):.2f} ({min(each):.2f}–{max(each):.2f})" for each in ratios)
        + " |"
    )


if __name__ == "__main__":
    main()
