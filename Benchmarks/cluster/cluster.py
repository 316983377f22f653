#!/usr/bin/env python3
"""A cluster of three with three replicas and min.insync.replicas=2, beside Apache Kafka's if KAFKA_HOME names one.

    .venv/bin/python Benchmarks/cluster.py [--runs 20] [--kafka-runs 20] [--minutes 10] CELL...

kill, restart  the longest time without an acknowledgement at 25 MB/s, when a leader is killed, or is stopped and
started again partitions     creating 2,000 partitions, and the time until others lead and acknowledge those of a killed
broker cost           CPU and memory of the brokers for produces of 64 KiB at 25 MB/s, the clusters in turn latency
produces of 1 KiB with acks=all, 1,000 a second, the clusters in turn etcd           a producer and a consumer group
while etcd is away
"""

import argparse
import contextlib
import os
import pathlib
import statistics
import subprocess
import tempfile
import time

from confluent_kafka import Consumer
from confluent_kafka.admin import AdminClient

import run
from clusters_compared import QUIET, Compared, LibraryLoad, RawLoad
from testkit import brokers
from testkit.paths import RELEASE_BINARY

RATE = 25_000_000
SMALL = {"segment.bytes": 64 << 20, "retention.bytes": 64 << 20}
# What a topic's replicas do before an acknowledgement. Martlet's default is the first, Kafka's the second.
CLASSES = {"synced": {"flush.messages": 1}, "cached": {"flush.messages": 2**63 - 1}}


def show(what, values, unit, digits=0):
    print(
        f"{what:58} median {statistics.median(values):9.{digits}f} {unit} "
        f"({min(values):.{digits}f} to {max(values):.{digits}f}, {len(values)} runs)",
        flush=True,
    )


def gaps(cluster, runs, cell):
    cluster.create(cell, 6, SMALL)
    found = {"librdkafka": [], "raw requests": []}
    with LibraryLoad(cluster, cell, 6, RATE) as library:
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
    print(f"{cluster.name} {cell}: {len(library.errors)} of {library.sent} records failed", flush=True)


def partitions(cluster, runs, topic):
    count, began = 2_000, time.monotonic()
    cluster.create(topic, count)
    print(f"{cluster.name}: {count} partitions are created after {time.monotonic() - began:.1f} s", flush=True)
    for first in range(3):
        with RawLoad(cluster, topic, range(first, count, 3)) as raw:
            raw.goes_on()
    print(f"{cluster.name}: each of them has acknowledged a record after {time.monotonic() - began:.1f} s", flush=True)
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


def replicate(cluster, topic, size, records, requests, rate):
    """Has the load generator write to partition 0.

    Returns the 50th and 99th percentile of its requests' times, in ms.
    """
    words = [
        cluster.directory.parent / "load",
        cluster.brokers[0].port,
        "replicate",
        topic,
        size,
        records,
        1,
        5,
        requests,
        rate,
    ]
    fields = subprocess.run(list(map(str, words)), check=True, capture_output=True, text=True).stdout.split()
    return int(fields[4]) / 1000, int(fields[5]) / 1000


def cost(cluster, topic, seconds):
    size, before = 65_536, cluster.cpu_times()
    requests = seconds * RATE // size
    replicate(cluster, topic, size, 64, requests, RATE / size)
    own, kernel = ((now - then) / (requests * size / 1e9) for now, then in zip(cluster.cpu_times(), before))
    return {"CPU s/GB": own + kernel, "of it in the kernel": kernel, "resident MB": cluster.resident_bytes() / 1e6}


def latency(cluster, topic, seconds):
    return dict(zip(("p50 ms", "p99 ms"), replicate(cluster, topic, 1_100, 1, seconds * 1_000, 1_000)))


def in_turn(clusters, runs, measure):
    """Martlet in both classes, and Kafka with its default, after a warm-up for Java's compiler."""
    rows = {
        (cluster, kind): [] for cluster in clusters for kind in CLASSES if cluster.name == "Martlet" or kind == "cached"
    }
    for cluster, kind in rows:
        cluster.create(f"{measure.__name__}-{kind}", 1, SMALL | CLASSES[kind])
        measure(cluster, f"{measure.__name__}-{kind}", 30 if cluster.name == "Kafka" else 1)
    for _ in range(runs):
        for (cluster, kind), found in rows.items():
            os.sync()
            found.append(measure(cluster, f"{measure.__name__}-{kind}", 2))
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
        print(f"etcd away for {minutes} minutes: {load.sent} records sent, {read} read and committed", flush=True)
        cluster.etcd.__enter__()
        cluster.create("back", 1)
        load.goes_on()
    read_until(lambda: read >= load.sent - len(load.errors))
    consumer.close()
    print(
        f"etcd is back: {load.sent} sent, {len(load.errors)} failed, {read} read, "
        f"longest gap {load.take_longest_gap() * 1000:.0f} ms"
    )


def main():
    alone, together = {"kill": gaps, "restart": gaps, "partitions": partitions}, {"cost": cost, "latency": latency}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cells", nargs="+", choices=[*alone, *together, "etcd"])
    parser.add_argument("--runs", type=int, default=20)
    parser.add_argument("--kafka-runs", type=int, default=20, help="of the cells in which a broker starts again")
    parser.add_argument("--minutes", type=float, default=10)
    options = parser.parse_args()
    brokers.Martlet.binary = RELEASE_BINARY
    runs = {"Martlet": options.runs} | ({"Kafka": options.kafka_runs} if os.environ.get("KAFKA_HOME") else {})
    with tempfile.TemporaryDirectory(dir=run.HERE.parent / ".build") as name:
        folder = pathlib.Path(name)
        run.build(folder)
        if cells := [cell for cell in together if cell in options.cells]:
            with contextlib.ExitStack() as stack:
                clusters = [stack.enter_context(Compared(folder, kind)) for kind in runs]
                for cell in cells:
                    in_turn(clusters, options.runs, together[cell])
        if cells := [cell for cell in alone if cell in options.cells]:
            for kind in filter(runs.get, runs):
                with Compared(folder, kind) as cluster:
                    for cell in cells:
                        alone[cell](cluster, runs[kind], cell)
        if "etcd" in options.cells:
            with Compared(folder, "Martlet") as cluster:
                etcd(cluster, options.minutes)


if __name__ == "__main__":
    main()
