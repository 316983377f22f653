"""What the scrubber costs, with one shard and with eight.

    throughput  producers' throughput while it reads at its default rate, to that without it
    latency     the same for their p99
    verify      the rate of `cluster verify`, to that of reading the same files from the disk
    repair      the bytes that are fetched to repair one batch, to the size of the log

The throughput of whole runs differs by 10 %. So one producer keeps running, while the scrubber is turned on and off
for pairs of short windows. The ratio comes with its 95 % confidence interval. `--rate 0` compares equal sides, and so
tests that interval. For the other ratios the sides take turns, and each figure is a median with its range.
"""

import contextlib
import json
import os
import random
import re
import subprocess
import time
import urllib.request
from functools import cache, partial
from typing import NamedTuple

from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from benchkit.figures import compare, ratio_of_pairs, seconds_of
from benchkit.servers import create_topics, new_folder
from testkit import brokers
from testkit.cli import call
from testkit.clusters import Cluster
from testkit.reserved_ports import reserve_port

RATE = "martlet.scrubber.bytes.per.second"
DEFAULT_RATE = 8 << 20
SHARD_COUNTS = [1, 8]
HTTP_LISTENERS = "martlet.http.listeners"
# The scrubber reads every half second, so a window has exactly one read.
WINDOW_SECONDS = 0.5
# A window begins this long after the setting has changed, when a read that was under way has ended.
SETTLING_SECONDS = 0.1
WARM_UP_SECONDS = 2


def fill(servers, megabytes, replicas=1):
    """One partition, which is the hardest to read in parallel."""
    call(servers, "topic", "create", "old", "--partitions", "1", "--replication-factor", str(replicas))
    records = ["--size", "1000", "--records", str(megabytes * 1_000), "--warm-up", "0"]
    call(servers, "bench", "produce", "--topic", "old", *records)


def segments(broker):
    return sorted((broker.data / "old-0").glob("*.log"))


def set_rate(broker, rate):
    entry = ConfigEntry(RATE, str(rate), incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource("broker", "1", incremental_configs=[entry])
    admin_of(broker).incremental_alter_configs([resource])[resource].result(60)


@cache
def admin_of(broker):
    """A new connection for each window would make the run much longer."""
    return AdminClient({"bootstrap.servers": broker.address, "log_level": 0})


class Counters(NamedTuple):
    seconds: float
    produced_bytes: float
    scrubbed_bytes: float


def read_counters(broker):
    with urllib.request.urlopen(f"http://{broker.settings[HTTP_LISTENERS]}/metrics", timeout=60) as response:
        metrics = response.read().decode()

    def value(name):
        return float(re.search(rf"^{name} (\S+)$", metrics, re.MULTILINE)[1])

    return Counters(
        seconds=time.monotonic(),
        produced_bytes=value("kafka_server_brokertopicmetrics_bytesin_total"),
        scrubbed_bytes=value("martlet_scrubber_read_bytes_total"),
    )


def run_window(broker, rate):
    """Returns by how much the counters have grown."""
    set_rate(broker, rate)
    time.sleep(SETTLING_SECONDS)
    before = read_counters(broker)
    time.sleep(WINDOW_SECONDS)
    after = read_counters(broker)
    return Counters(*(end - start for end, start in zip(after, before)))


@contextlib.contextmanager
def running_producer(broker):
    """It writes as fast as it can, into a topic that stays small."""
    settings = [f"retention.bytes={32 << 20}", f"segment.bytes={32 << 20}"]
    create_topics(broker, "load", partitions=16, settings=settings)
    load = ["--topic", "load", "--size", "1000", "--duration", "86400"]
    command = [broker.binary, "bench", "produce", "--bootstrap", broker.address, *load]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as producer:
        try:
            time.sleep(WARM_UP_SECONDS)
            yield
            assert producer.poll() is None, "the producer has ended"
        finally:
            producer.kill()
    call(broker, "topic", "delete", "load", "--yes")


def measure_throughput(broker, options):
    rates = {"no scrubber": 0, "scrubber": options.rate}
    windows = {name: [] for name in rates}
    with running_producer(broker):
        for _ in range(options.pairs):
            # With a fixed order, the broker's periodic work could always fall into the same side.
            for name in random.sample(list(rates), k=len(rates)):
                windows[name].append(run_window(broker, rates[name]))
    set_rate(broker, 0)

    throughputs = {}
    for name, side in windows.items():
        throughputs[name] = [window.produced_bytes / window.seconds for window in side]
        total = Counters(*map(sum, zip(*side)))
        produced = total.produced_bytes / total.seconds / 1e6
        scrubbed = total.scrubbed_bytes / total.seconds / 1e6
        print(f"{name:16} {produced:,.1f} MB/s, while {scrubbed:,.1f} MB/s were scrubbed")
    ratio, margin = ratio_of_pairs(throughputs["scrubber"], bases=throughputs["no scrubber"])
    print(f"{'ratio':16} {ratio:.3f} ({ratio - margin:.3f}–{ratio + margin:.3f} with 95 % confidence)")


def measure_latency(broker, options):
    def p99(rate):
        set_rate(broker, rate)
        load = ["--size", "1000", "--partitions", "16", "--duration", str(options.seconds), "--rate", "16000"]
        (latency,) = json.loads(call(broker, "bench", "produce", "--json", *load))["latencyMilliseconds"].values()
        return latency["p99"]

    sides = {"no scrubber": partial(p99, 0), "scrubber": partial(p99, options.rate)}
    compare(sides, options.repetitions, "ms (p99 at 16 MB/s)")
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


ON_ONE_BROKER = {"verify": measure_verify, "latency": measure_latency, "throughput": measure_throughput}


def add_options(parser):
    parser.add_measurements([*ON_ONE_BROKER, "repair"])
    parser.add_size("--repetitions", 3, tiny=1)
    parser.add_size("--pairs", 64, tiny=2, help="of windows, for the throughput")
    parser.add_size("--seconds", 4, tiny=1, help="of each load, for the latency")
    parser.add_argument("--rate", type=int, default=DEFAULT_RATE, help="the scrubber's bytes per second")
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
            "log.initial.task.delay.ms": 0,
            "log.retention.check.interval.ms": 100,
            HTTP_LISTENERS: f"127.0.0.1:{reserve_port()}",
        }
        with new_folder() as folder, brokers.Martlet(folder / "broker", settings) as broker:
            fill(broker, options.megabytes)
            for measure in measurements:
                measure(broker, options)
    if "repair" in options.measurements:
        measure_repair(options)
