"""What the scrubber costs, with one shard and with eight.

    cost     producers' throughput and p99 while it reads at its default rate, to those without it
             (targets: at least 0.97, and at most 1.2)
    verify   the rate of `cluster verify`, to that of reading the same files from the disk (target: at least 0.7)
    repair   the bytes that are fetched to repair one batch, to the size of the log (target: at most 1 %)

The sides of a ratio take turns, and each figure is a median with its range.
"""

import json
import os
from functools import partial

from benchkit.figures import compare, seconds_of
from benchkit.servers import new_folder
from testkit import brokers
from testkit.cli import call
from testkit.clusters import Cluster

RATE = "martlet.scrubber.bytes.per.second"
DEFAULT_RATE = 8 << 20
SHARD_COUNTS = [1, 8]


def fill(servers, megabytes, replicas=1):
    """One partition, which is the hardest to read in parallel."""
    call(servers, "topic", "create", "old", "--partitions", "1", "--replication-factor", str(replicas))
    records = ["--size", "1000", "--records", str(megabytes * 1_000), "--warm-up", "0"]
    call(servers, "bench", "produce", "--topic", "old", *records)


def segments(broker):
    return sorted((broker.data / "old-0").glob("*.log"))


def set_rate(broker, rate):
    call(broker, "config", "set", "--broker", "default", f"{RATE}={rate}")


def measure_cost(broker, options):
    def produce(rate, *load):
        set_rate(broker, rate)
        shape = ["--size", "1000", "--partitions", "16", "--duration", str(options.seconds)]
        return json.loads(call(broker, "bench", "produce", "--json", *shape, *load))

    def throughput(rate):
        return produce(rate)["recordsPerSecond"] / 1_000

    def p99(rate):
        (latency,) = produce(rate, "--rate", "16000")["latencyMilliseconds"].values()
        return latency["p99"]

    for figure, unit in [(throughput, "MB/s"), (p99, "ms (p99 at 16 MB/s)")]:
        sides = {"no scrubber": partial(figure, 0), "scrubber": partial(figure, DEFAULT_RATE)}
        compare(sides, options.repetitions, unit)
    set_rate(broker, 0)


def measure_verify(broker, options):
    def read():
        buffer = bytearray(4 << 20)
        for path in segments(broker):
            with open(path, "rb", buffering=0) as file:
                while file.readinto(buffer):
                    pass

    def uncached_rate(action):
        for path in segments(broker):
            with open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return sum(path.stat().st_size for path in segments(broker)) / 1e6 / seconds_of(action)

    verify = partial(call, broker, "cluster", "verify", "old")
    sides = {"reading": partial(uncached_rate, read), "cluster verify": partial(uncached_rate, verify)}
    compare(sides, options.repetitions, "MB/s")


def measure_repair(options):
    """One log has a replica on a broker of each shard count. Each is damaged in turn."""
    with new_folder() as folder:
        cluster = Cluster(folder, {RATE: 0}, size=len(SHARD_COUNTS))
        for broker, shards in zip(cluster.brokers, SHARD_COUNTS):
            broker.settings["martlet.shards"] = shards
        with cluster:
            fill(cluster, options.repair_megabytes, replicas=len(SHARD_COUNTS))
            for broker, shards in zip(cluster.brokers, SHARD_COUNTS):
                flip_middle_bit(segments(broker)[0])
                report = json.loads(cluster.call("cluster", "verify", "--json"))
                fetched = sum(each["repairedBytes"] for each in report["brokers"])
                size = sum(path.stat().st_size for path in segments(broker))
                print(f"martlet.shards={shards}: a repair fetched {fetched:,} of {size:,} bytes: {fetched / size:.3%}")
                assert fetched > 0, "nothing was repaired"


def flip_middle_bit(path):
    with open(path, "r+b") as file:
        middle = path.stat().st_size // 2
        (byte,) = os.pread(file.fileno(), 1, middle)
        os.pwrite(file.fileno(), bytes([byte ^ 1]), middle)


ON_ONE_BROKER = {"verify": measure_verify, "cost": measure_cost}


def add_options(parser):
    parser.add_measurements([*ON_ONE_BROKER, "repair"])
    parser.add_size("--repetitions", 3, tiny=1)
    parser.add_size("--seconds", 4, tiny=1, help="of each load")
    parser.add_size("--megabytes", 2_000, tiny=10, help="that are scrubbed and verified")
    parser.add_size("--repair-megabytes", 5_000, tiny=10, help="of the log that is repaired")


def main(options):
    measurements = [measure for name, measure in ON_ONE_BROKER.items() if name in options.measurements]
    for shards in SHARD_COUNTS if measurements else []:
        print(f"martlet.shards={shards}")
        # With this interval, one pass follows another.
        settings = {
            "martlet.shards": shards,
            RATE: 0,
            "martlet.scrubber.interval.ms": 100,
            "log.segment.delete.delay.ms": 0,
        }
        with new_folder() as folder, brokers.Martlet(folder / "broker", settings) as broker:
            fill(broker, options.megabytes)
            for measure in measurements:
                measure(broker, options)
    if "repair" in options.measurements:
        measure_repair(options)
