"""MartletClient beside librdkafka from C, in turns against one broker: records with keys on 16 partitions.

The library is that of the tests' confluent-kafka, which is newer than Debian's. Both clients have their defaults,
except that librdkafka is idempotent too, has the same partitioner, and does not pause for a second whenever its
consumer's queue is full. It checks no checksums; MartletClient does.
"""

import os
import statistics
import subprocess
import sysconfig
from collections import defaultdict
from pathlib import Path

from benchkit.compiling import compile_c, compile_swift
from benchkit.figures import in_turn
from benchkit.servers import PAGE_CACHE, new_folder
from testkit import brokers, cli

PRODUCING = ["enable.idempotence=true", "partitioner=murmur2_random"]
SETTINGS = {
    "produce": PRODUCING,
    "lone": [*PRODUCING, "linger.ms=0"],
    "consume": ["group.id=unused", "enable.auto.commit=false", "fetch.queue.backoff.ms=5"],
}
LOADS = [(["produce", "consume"], 3_000_000, 100), (["produce", "consume"], 500_000, 1024), (["lone"], 5_000, 100)]


def build(folder, options):
    library = next(Path(sysconfig.get_path("platlib")).glob("confluent_kafka.libs/librdkafka*"))
    return {
        "Swift": compile_swift("client", product="load", is_tiny=options.tiny),
        "C": compile_c("client/load.c", folder, library, f"-Wl,-rpath,{library.parent}"),
    }


def measure(broker, programs, options):
    """Microseconds for a record, on the clock and of CPU, by load and client."""
    results = defaultdict(lambda: defaultdict(list))
    for number in range(options.rounds):
        for modes, full_count, size in LOADS:
            count = int(full_count * options.scale)
            for client in in_turn(sorted(programs), number):
                topic = f"{client}-{number}-{count}"
                cli.call(broker, "topic", "create", topic, "--partitions", "16")
                for mode in modes:
                    os.sync()
                    times = subprocess.check_output(
                        [
                            programs[client],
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


def report(results, programs):
    print(
        f"| librdkafka {subprocess.check_output([programs['C']], text=True).strip()} | records/s: Swift | C | ratio | "
        f"µs of CPU: Swift | C | ratio |"
    )
    print("|---|--:|--:|--:|--:|--:|--:|")
    for (mode, size), runs in results.items():
        (swift, swift_cpu), (c, c_cpu) = (map(statistics.median, zip(*runs[client])) for client in programs)
        ratios = [theirs[0] / ours[0] for ours, theirs in zip(runs["Swift"], runs["C"])]
        print(
            f"| {mode}, {size:,} bytes | {1e6 / swift:,.0f} | {1e6 / c:,.0f} | "
            f"{c / swift:.2f} ({min(ratios):.2f}–{max(ratios):.2f}) "
            f"| {swift_cpu:.2f} | {c_cpu:.2f} | {swift_cpu / c_cpu:.2f} |"
        )


def add_options(parser):
    parser.add_size("--rounds", 5, tiny=1)
    parser.add_size("--scale", 1.0, tiny=0.005, help="of the work in each measurement")
    parser.add_argument("--unsynced", action="store_true", help="the broker does not sync, as Kafka does not")
    parser.add_argument("--directory", help="for the broker's data")


def main(options):
    settings = {"martlet.shards": 3, "log.segment.delete.delay.ms": 0} | (PAGE_CACHE if options.unsynced else {})
    with new_folder() as folder:
        programs = build(folder, options)
        with new_folder(options.directory) as data, brokers.Martlet(data, settings) as broker:
            report(measure(broker, programs, options), programs)
