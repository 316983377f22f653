"""Whether watching for sick brokers harms three healthy ones, with three replicas and min.insync.replicas=2.

saturation  producers write as fast as they can; it fails if a broker is demoted, or a leader or in-sync replica changes
cost        idle CPU, and throughput and CPU flat out, as ratios to the build that --baseline names

In cost, the clusters of both builds run at the same time, and take the load in turn. Without --baseline, the build is
compared with itself, which shows the noise of the machine.
"""

import contextlib
import json
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from benchkit.figures import in_turn, ratio_of_pairs, ratios_of, seconds_of, show
from benchkit.load import Cell, Generator
from benchkit.servers import new_folder
from benchkit.usage import cpu_seconds
from cluster.clusters_compared import SETTINGS, Compared
from gray.observers import LOOK_SECONDS, TopicWatcher, repeating
from testkit.cli import martlet

# A replica keeps two segments, and the records of the six seconds that SETTINGS lets pass until a deletion.
BOUNDED = {"segment.bytes": 64 << 20, "retention.bytes": 64 << 20}
# The record sizes of the saturating producers. The first loads mainly the disk, and the second the processors.
SATURATING_SIZES = [10_000, 100]
SATURATED_PARTITIONS = 6
LOADED_TOPICS = ["first", "second", "third"]


def count_demotions(cluster):
    """Several brokers may log the same demotion, so this is the highest count of any."""
    return max(broker.log_text().count("a broker is demoted") for broker in cluster.brokers)


def saturation(folder, options):
    seconds = max(1, round(options.minutes * 60))
    with Compared(folder, "Martlet") as cluster:
        cluster.create("load", SATURATED_PARTITIONS, BOUNDED)
        watcher = TopicWatcher(cluster.brokers[0], "load")

        def produce(size):
            arguments = ["--topic", "load", "--size", str(size), "--duration", str(seconds), "--json"]
            done = martlet("bench", "produce", *arguments, broker=cluster, status=0, timeout=seconds + 600)
            return json.loads(done.stdout)

        with repeating(watcher.look, LOOK_SECONDS), ThreadPoolExecutor() as pool:
            reports = list(pool.map(produce, SATURATING_SIZES))
        for size, report in zip(SATURATING_SIZES, reports):
            print(
                f"records of {size:,} bytes: {report['bytesPerSecond'] / 1e6:.1f} MB/s, "
                f"{report['recordsPerSecond']:,.0f} a second, {report['failed']} failed"
            )
        demotions = count_demotions(cluster)
        print(
            f"{options.minutes} minutes, load {os.getloadavg()[2]:.1f}: {demotions} demotions, "
            f"{len(watcher.changes)} changes of leaders and in-sync replicas"
        )
        if demotions or watcher.changes:
            sys.exit("\n".join(f"{broker.address}:\n{broker.log_tail(100)}" for broker in cluster.brokers))


def brokers_cpu(cluster):
    return sum(cpu_seconds(broker.pid) for broker in cluster.brokers)


def idle_percentages(clusters, seconds):
    """The share of a core that each cluster's brokers use, all measured during the same seconds."""
    before = [brokers_cpu(cluster) for cluster in clusters]
    time.sleep(seconds)
    return [100 * (brokers_cpu(cluster) - used) / seconds for cluster, used in zip(clusters, before)]


def flat_out(cluster, generator, megabytes):
    """Writes to one partition at each broker. Returns MB/s, and the brokers' CPU seconds for a GB."""
    cell = Cell("replicate", batch_bytes=16_000, records=16, connections=2, in_flight=5, requests=0)
    cell = cell._replace(requests=megabytes * 1_000_000 // cell.batch_bytes // len(LOADED_TOPICS))

    def send(broker, topic):
        generator.run(broker.port, topic, cell)

    os.sync()
    before = brokers_cpu(cluster)
    with ThreadPoolExecutor() as pool:
        seconds = seconds_of(lambda: list(pool.map(send, cluster.brokers, LOADED_TOPICS)))
    return megabytes / seconds, (brokers_cpu(cluster) - before) / megabytes * 1_000


def show_pair(name, unit, values, baseline_values):
    show(f"{name}, baseline", baseline_values, unit)
    show(name, values, unit)
    show("    beside the baseline", ratios_of(values, baseline_values), "times", digits=3)
    if len(values) >= 30:
        ratio, margin = ratio_of_pairs(values, baseline_values)
        print(f"    of the sums: {ratio:.3f} ({ratio - margin:.3f}–{ratio + margin:.3f} with a confidence of 95 %)")


def start_cluster(binary, shards, stack, options):
    cluster = Compared(stack.enter_context(new_folder()), "Martlet", SETTINGS | {"martlet.shards": shards})
    for broker in cluster.brokers:
        broker.binary = binary
    stack.enter_context(cluster)
    cluster.create("idle", options.partitions)
    for index, topic in enumerate(LOADED_TOPICS):
        cluster.create(topic, 1, BOUNDED, first_leader=index)
    return cluster


def cost(folder, options):
    generator = Generator(folder)
    for shards in options.shards:
        with contextlib.ExitStack() as stack:
            binaries = [options.binary, options.baseline or options.binary]
            clusters = [start_cluster(binary, shards, stack, options) for binary in binaries]
            # The work that follows the creation of partitions has to end first.
            time.sleep(options.idle_seconds)
            idle = [idle_percentages(clusters, options.idle_seconds) for _ in range(options.idle_rounds)]
            show_pair(f"{shards} shards, idle", "% of a core", *zip(*idle))
            rates = {cluster: [] for cluster in clusters}
            costs = {cluster: [] for cluster in clusters}
            for cluster in clusters:
                flat_out(cluster, generator, options.megabytes)
            for number in range(options.rounds):
                for cluster in in_turn(clusters, number):
                    rate, cpu = flat_out(cluster, generator, options.megabytes)
                    rates[cluster].append(rate)
                    costs[cluster].append(cpu)
            show_pair(f"{shards} shards, flat out", "MB/s", *rates.values())
            show_pair(f"{shards} shards, CPU flat out", "s/GB", *costs.values())


MEASUREMENTS = {"saturation": saturation, "cost": cost}


def add_options(parser):
    parser.add_measurements(MEASUREMENTS)
    parser.add_size("--minutes", 30.0, tiny=0.02, help="of saturation")
    parser.add_argument("--baseline", help="the program to compare with in cost")
    parser.add_argument("--shards", type=int, nargs="+", default=[1, 8], help="of each broker in cost")
    parser.add_size("--partitions", 300, tiny=3, help="that stay idle in cost")
    parser.add_size("--idle-seconds", 10.0, tiny=0.2, help="of each idle round")
    parser.add_size("--idle-rounds", 3, tiny=1)
    parser.add_size("--rounds", 60, tiny=1, help="flat out")
    parser.add_size("--megabytes", 30, tiny=2, help="of each round flat out")


def main(options):
    for name in options.measurements:
        with new_folder() as folder:
            MEASUREMENTS[name](folder, options)
