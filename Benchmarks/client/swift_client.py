#!/usr/bin/env python3
"""MartletClient beside librdkafka from C, in turns against one broker: records with keys on 16 partitions.

    sudo apt install librdkafka-dev
    make build test-tools
    .venv/bin/python Benchmarks/swift_client.py [--rounds 5] [--unsynced] [--directory /dev/shm]

The library is that of the tests' confluent-kafka, which is newer than Debian's. Both clients have their defaults,
except that librdkafka is idempotent too, has the same partitioner, and does not pause for a second whenever its
consumer's queue is full. It checks no checksums; MartletClient does.
"""

import argparse
import os
import statistics
import subprocess
import sysconfig
import tempfile
from collections import defaultdict
from pathlib import Path

from testkit import brokers, cli
from testkit.paths import RELEASE_BINARY, ROOT

SOURCES = ROOT / "Benchmarks/client"
BUILD = ROOT / ".build/client-load"
PROGRAMS = {"Swift": BUILD / "release/load", "C": BUILD / "load-c"}
PRODUCING = ["enable.idempotence=true", "partitioner=murmur2_random"]
SETTINGS = {
    "produce": PRODUCING,
    "lone": [*PRODUCING, "linger.ms=0"],
    "consume": ["group.id=unused", "enable.auto.commit=false", "fetch.queue.backoff.ms=5"],
}
LOADS = [(["produce", "consume"], 3_000_000, 100), (["produce", "consume"], 500_000, 1024), (["lone"], 5_000, 100)]


def build():
    subprocess.run(
        ["swift", "build", "-q", "-c", "release", "--package-path", SOURCES, "--scratch-path", BUILD], check=True
    )
    library = next(Path(sysconfig.get_path("platlib")).glob("confluent_kafka.libs/librdkafka*"))
    subprocess.run(
        ["cc", "-O2", SOURCES / "load.c", library, f"-Wl,-rpath,{library.parent}", "-o", PROGRAMS["C"]], check=True
    )


def measure(broker, rounds):
    """Microseconds for a record, on the clock and of CPU, by load and client."""
    results = defaultdict(lambda: defaultdict(list))
    for number in range(rounds):
        for modes, count, size in LOADS:
            for client in sorted(PROGRAMS, reverse=number % 2):
                topic = f"{client}-{number}-{count}"
                cli.call(broker, "topic", "create", topic, "--partitions", "16")
                for mode in modes:
                    os.sync()
                    times = subprocess.check_output(
                        [
                            PROGRAMS[client],
                            mode,
                            broker.address,
                            topic,
                            str(count),
                            str(size),
                            *(SETTINGS[mode] if client == "C" else []),
                        ]
                    )
                    results[mode, size][client].append([float(each) / count * 1e6 for each in times.split()])
                cli.call(broker, "topic", "delete", topic, "--yes")
    return results


def report(results):
    print(
        f"| librdkafka {subprocess.check_output([PROGRAMS['C']], text=True).strip()} | records/s: Swift | C | ratio | "
        f"µs of CPU: Swift | C | ratio |"
    )
    print("|---|--:|--:|--:|--:|--:|--:|")
    for (mode, size), runs in results.items():
        (swift, swift_cpu), (c, c_cpu) = (map(statistics.median, zip(*runs[client])) for client in PROGRAMS)
        ratios = [theirs[0] / ours[0] for ours, theirs in zip(runs["Swift"], runs["C"])]
        print(
            f"| {mode}, {size:,} bytes | {1e6 / swift:,.0f} | {1e6 / c:,.0f} | "
            f"{c / swift:.2f} ({min(ratios):.2f}–{max(ratios):.2f}) "
            f"| {swift_cpu:.2f} | {c_cpu:.2f} | {swift_cpu / c_cpu:.2f} |"
        )


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--unsynced", action="store_true", help="the broker does not sync, as Kafka does not")
    parser.add_argument("--directory", help="for the broker's data")
    options = parser.parse_args()
    brokers.Martlet.binary = RELEASE_BINARY
    build()
    settings = {"log.segment.delete.delay.ms": 0} | (
        {"log.flush.interval.messages": 2**63 - 1} if options.unsynced else {}
    )
    with (
        tempfile.TemporaryDirectory(dir=options.directory) as directory,
        brokers.Martlet(Path(directory), settings) as broker,
    ):
        report(measure(broker, options.rounds))


if __name__ == "__main__":
    main()
