"""A cluster of three with three replicas and min.insync.replicas=2, beside Apache Kafka's if KAFKA_HOME names one.

kill, restart  the longest time without an acknowledgement at 25 MB/s, when a leader is killed, or is restarted
partitions     creating 2,000 partitions, and the time until others lead and acknowledge those of a killed broker
cost           CPU and memory of the brokers for produces of 64 KiB at 25 MB/s, the clusters in turn
latency        produces of 1 KiB with acks=all, 1,000 a second, the clusters in turn
etcd           a producer and a consumer group while etcd is away
syncs          the loads of cost and latency without a broker: three threads only append and sync (syncs.c)
"""

import contextlib
import os
import subprocess
import time

from confluent_kafka import Consumer
from confluent_kafka.admin import AdminClient

from benchkit.compiling import compile_c
from benchkit.figures import show
from benchkit.load import Cell, Generator
from benchkit.servers import new_folder
from cluster.clusters_compared import QUIET, Compared, LibraryLoad, RawLoad

SMALL = {"segment.bytes": 64 << 20, "retention.bytes": 64 << 20}
# What a topic's replicas do before an acknowledgement. Martlet's default is the first, Kafka's the second.
CLASSES = {"synced": {"flush.messages": 1}, "cached": {"flush.messages": 2**63 - 1}}


def gaps(cluster, runs, cell, options):
    cluster.create(cell, 6, SMALL)
    found = {"librdkafka": [], "raw requests": []}
    with LibraryLoad(cluster, cell, 6, options.rate) as library:
        for number in range(runs):
            broker = cluster.brokers[number % 3]
            with RawLoad(cluster, cell, [number % 3]) as raw:
                for load in (library, raw):
                    load.goes_on()
                library.take_longest_gap(), raw.take_longest_gap()
                if cell == "kill":
                    broker.kill()
                else:
                    broker.stop()
                    broker.start()
                for name, load in zip(found, (library, raw)):
                    load.goes_on()
                    found[name].append(load.take_longest_gap() * 1000)
            if cell == "kill":
                broker.start()
            cluster.settle(cell)
    for name, values in found.items():
        show(f"{cluster.name} {cell}, longest gap, {name}", values, "ms")
    print(f"{cluster.name} {cell}: {len(library.errors)} of {library.sent} records failed")


def partitions(cluster, runs, topic, options):
    count = options.partitions
    began = time.monotonic()
    cluster.create(topic, count)
    print(f"{cluster.name}: {count} partitions are created after {time.monotonic() - began:.1f} s")
    for first in range(3):
        with RawLoad(cluster, topic, range(first, count, 3)) as raw:
            raw.goes_on()
    print(f"{cluster.name}: each of them has acknowledged a record after {time.monotonic() - began:.1f} s")
    led, acknowledged = [], []
    for number in range(runs):
        victim, witness = cluster.brokers[number % 3], cluster.brokers[(number + 1) % 3]
        admin = AdminClient({"bootstrap.servers": witness.address, **QUIET})
        began = time.monotonic()
        victim.kill()
        while any(
            each.leader in (-1, number % 3 + 1) for each in admin.list_topics(topic).topics[topic].partitions.values()
        ):
            time.sleep(0.02)
        led.append((time.monotonic() - began) * 1000)
        with RawLoad(cluster, topic, range(number % 3, count, 3)) as raw:
            while len(times := raw.acknowledged[number % 3]) < 2:
                time.sleep(0.02)
        acknowledged.append((times[1] - began) * 1000)
        victim.start()
        cluster.settle(topic)
    show(f"{cluster.name} kill, until all partitions have leaders", led, "ms")
    show(f"{cluster.name} kill, until all of them acknowledge", acknowledged, "ms")


def replicate(cluster, generator, topic, *, size, records, requests, rate):
    """Has the load generator write to partition 0. Returns the percentiles of its requests' times, in ms."""
    cell = Cell("replicate", size, records, connections=1, in_flight=5, requests=requests)
    return generator.latencies_ms(cluster.brokers[0].port, cell, rate, topic)


def cost(cluster, generator, topic, seconds, options):
    size = 65_536
    before = cluster.cpu_times()
    requests = seconds * options.rate // size
    replicate(cluster, generator, topic, size=size, records=64, requests=requests, rate=options.rate / size)
    own, kernel = ((now - then) / (requests * size / 1e9) for now, then in zip(cluster.cpu_times(), before))
    return {"CPU s/GB": own + kernel, "of it in the kernel": kernel, "resident MB": cluster.resident_bytes() / 1e6}


def latency(cluster, generator, topic, seconds, _options):
    times = replicate(cluster, generator, topic, size=1_100, records=1, requests=seconds * 1_000, rate=1_000)
    return {"p50 ms": times["p50"], "p99 ms": times["p99"]}


def syncs(folder, options):
    program = compile_c("cluster/syncs.c", folder)
    for size, rate in (65_536, options.rate // 65_536), (1_100, 1_000):
        words = [folder, size, rate, options.seconds * rate]
        figures = subprocess.check_output([program, *map(str, words)], text=True)
        print(f"only syncs, {size:,} bytes {rate:,} times a second: {figures.strip()}")


def side_by_side(clusters, generator, measure, options):
    """Martlet in both classes, and Kafka with its default, after a warm-up for Java's compiler."""
    rows = {
        (cluster, kind): [] for cluster in clusters for kind in CLASSES if cluster.name == "Martlet" or kind == "cached"
    }
    for cluster, kind in rows:
        cluster.create(f"{measure.__name__}-{kind}", 1, SMALL | CLASSES[kind])
        measure(cluster, generator, f"{measure.__name__}-{kind}", 30 if cluster.name == "Kafka" else 1, options)
    for _ in range(options.runs):
        for (cluster, kind), found in rows.items():
            os.sync()
            found.append(measure(cluster, generator, f"{measure.__name__}-{kind}", options.seconds, options))
    for (cluster, kind), found in rows.items():
        for unit in found[0]:
            show(f"{cluster.name}, {kind}", [each[unit] for each in found], unit, 2)
            if cluster is not clusters[-1]:
                kafka = rows[clusters[-1], "cached"]
                show("    beside Kafka", [own[unit] / other[unit] for own, other in zip(found, kafka)], "times", 2)


def etcd(cluster, minutes):
    cluster.create("away", 3, SMALL)
    consumer = Consumer({"bootstrap.servers": cluster.address, "group.id": "away", "auto.offset.reset": "earliest"})
    consumer.subscribe(["away"])
    read = 0

    def read_until(condition):
        nonlocal read
        while not condition():
            if messages := consumer.consume(1_000, timeout=1):
                assert not any(message.error() for message in messages)
                read += len(messages)
                consumer.commit(asynchronous=False)

    with LibraryLoad(cluster, "away", 3, 500_000) as load:
        read_until(lambda: read > 0)
        load.take_longest_gap()
        cluster.etcd.__exit__()
        end = time.monotonic() + 60 * minutes
        read_until(lambda: time.monotonic() > end)
        print(f"etcd away for {minutes} minutes: {load.sent} records sent, {read} read and committed")
        cluster.etcd.__enter__()
        cluster.create("back", 1)
        load.goes_on()
    read_until(lambda: read >= load.sent - len(load.errors))
    consumer.close()
    print(
        f"etcd is back: {load.sent} sent, {len(load.errors)} failed, {read} read, "
        f"longest gap {load.take_longest_gap() * 1000:.0f} ms"
    )


def add_options(parser):
    parser.add_measurements(["kill", "restart", "partitions", "cost", "latency", "etcd", "syncs"])
    parser.add_optional_kafka()
    parser.add_size("--runs", 20, tiny=1)
    parser.add_size("--kafka-runs", 20, tiny=1, help="of the measurements in which a broker starts again")
    parser.add_size("--seconds", 2, tiny=1, help="of each run of cost, latency and syncs")
    parser.add_size("--rate", 25_000_000, tiny=1_000_000, help="bytes a second")
    parser.add_size("--partitions", 2_000, tiny=12)
    parser.add_size("--minutes", 10.0, tiny=0.02, help="for which etcd is away")


def main(options):
    alone = {"kill": gaps, "restart": gaps, "partitions": partitions}
    together = {"cost": cost, "latency": latency}
    runs = {"Martlet": options.runs} | ({} if options.without_kafka else {"Kafka": options.kafka_runs})
    with new_folder() as folder:
        generator = Generator(folder)
        if cells := [cell for cell in together if cell in options.measurements]:
            with contextlib.ExitStack() as stack:
                clusters = [stack.enter_context(Compared(folder, kind)) for kind in runs]
                for cell in cells:
                    side_by_side(clusters, generator, together[cell], options)
        if cells := [cell for cell in alone if cell in options.measurements]:
            for kind in filter(runs.get, runs):
                with Compared(folder, kind) as cluster:
                    for cell in cells:
                        alone[cell](cluster, runs[kind], cell, options)
        if "etcd" in options.measurements:
            with Compared(folder, "Martlet") as cluster:
                etcd(cluster, options.minutes)
        if "syncs" in options.measurements:
            syncs(folder, options)
