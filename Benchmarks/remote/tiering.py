"""What tiered storage gives, and what it costs.

    read [--partitions 1]   a cold read, to eight parallel downloads of the same objects
    latency [--seconds 60]  producers' p99 beside a reader of the bucket, to one of the disk
    replace                 the time until an empty broker is in sync, to that without tiering
    restore                 the time from a restore to the first record

The topic has 2,000 MB, unless --megabytes says otherwise. buckets.py describes the bucket. Each repetition measures
both sides of a ratio, and each figure is a median with its range.
"""

import contextlib
import json
import os
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from benchkit.figures import compare, seconds_of, summary
from benchkit.servers import new_folder
from remote.buckets import new_broker, new_bucket, producer_p99_ms
from testkit import backups, brokers, wire
from testkit.backups import TIERED
from testkit.cli import call, martlet
from testkit.clients import create_topic
from testkit.clusters import Cluster
from testkit.object_stores import BUCKET
from testkit.raw import Raw, parse_fetch
from testkit.record_batches import batch_spans
from testkit.waiting import wait_until

RANGE_BYTES = 4 << 20
READER_BYTES_PER_SECOND = 32_000_000


def fill(servers, options, settings, topic="events", partitions=16, replicas=1):
    create_topic(servers, topic, partitions, replicas, **settings)
    load = ["--topic", topic, "--size", "1000", "--records", str(options.megabytes * 1_000)]
    martlet("bench", "produce", *load, broker=servers, status=0, timeout=3_600)
    if "remote.storage.enable" in settings:
        martlet("remote", "checkpoint", broker=servers, status=0, timeout=3_600)
        wait_until(lambda: json.loads(call(servers, "topic", "describe", topic, "--json"))["size"] == 0)


def fetch_first_record(broker):
    raw = Raw(broker)
    values = wire.fetch_values("events", {0: 0}, maxWaitMs=500)
    wait_until(lambda: parse_fetch(raw.call("Fetch", 4, **values))[1], interval=0.005)
    raw.close()


def download_seconds(bucket):
    listed = bucket.client.get_paginator("list_objects_v2").paginate(Bucket=BUCKET)
    objects = [entry for page in listed for entry in page["Contents"] if "/data/" in entry["Key"]]
    ranges = [
        (entry["Key"], first, min(first + RANGE_BYTES, entry["Size"]))
        for entry in objects
        for first in range(0, entry["Size"], RANGE_BYTES)
    ]
    with ThreadPoolExecutor(8) as pool:
        return seconds_of(lambda: list(pool.map(lambda part: bucket.download(*part), ranges)))


def consume_seconds(broker, options):
    """With librdkafka's default settings."""
    command = ["kcat", "-C", "-b", broker.address, "-t", "events", "-o", "beginning", "-q", "-f", ""]
    return seconds_of(lambda: subprocess.run([*command, "-c", str(options.megabytes * 1_000)], check=True))


def measure_read(options):
    rates, first_records = [], []
    with new_bucket() as bucket, new_broker(bucket.backup().settings) as broker:
        fill(broker, options, TIERED, partitions=options.partitions)
        bucket.slow_down()
        small = bucket.keys("cluster/stores/")[0]
        for _ in range(options.repetitions):
            # A restart empties the caches.
            broker.restart_after_kill()
            first_records.append(
                seconds_of(lambda: fetch_first_record(broker)) / seconds_of(lambda: bucket.download(small, 0, 8))
            )
            broker.restart_after_kill()
            own, plain = consume_seconds(broker, options), download_seconds(bucket)
            print(f"consumer {options.megabytes / own:.0f} MB/s, downloads {options.megabytes / plain:.0f} MB/s")
            rates.append(plain / own)
    print(f"a cold read: {summary(rates)} times the rate of eight downloads")
    print(f"the first record: {summary(first_records)} times a small download")


def p99_ms_beside_reader(broker, topic, options):
    """The reader begins again at the end of the topic."""
    with ThreadPoolExecutor(1) as pool, contextlib.closing(Raw(broker)) as raw:
        load = pool.submit(producer_p99_ms, broker, options.seconds)
        start = time.monotonic()
        offset = size = 0
        while not load.done():
            error, records = parse_fetch(raw.call("Fetch", 4, **wire.fetch_values(topic, {0: offset}, maxWaitMs=500)))
            assert error == 0
            for _, last_offset, batch_size in batch_spans(records):
                offset = (last_offset + 1) % (options.megabytes * 1_000)
                size += batch_size
            time.sleep(max(start + size / READER_BYTES_PER_SECOND - time.monotonic(), 0))
        rate = size / (time.monotonic() - start)
    if not options.tiny:
        assert rate > 0.9 * READER_BYTES_PER_SECOND, f"the reader of {topic} got only {rate / 1e6:.0f} MB/s"
    return load.result()


def measure_latency(options):
    with new_bucket() as bucket, new_broker(bucket.backup(interval_ms=5_000).settings) as broker:
        fill(broker, options, {}, topic="local", partitions=1)
        fill(broker, options, TIERED, topic="tiered", partitions=1)
        bucket.slow_down()
        sides = {
            "local reader": lambda: p99_ms_beside_reader(broker, "local", options),
            "cold reader": lambda: p99_ms_beside_reader(broker, "tiered", options),
        }
        compare(sides, options.repetitions, "ms")


def replacement_seconds(cluster):
    replaced = cluster.brokers[2]
    replaced.stop()
    shutil.rmtree(replaced.data)
    os.sync()

    def is_in_sync():
        rows = json.loads(call(cluster.brokers[0], "topic", "describe", "events", "--json"))["partitions"]
        return all(len(row["inSync"]) == 3 for row in rows)

    assert not is_in_sync()
    start = time.monotonic()
    replaced.start()
    wait_until(is_in_sync, 3_600)
    return time.monotonic() - start


def measure_replace(options):
    """Both clusters run all the time. The disk needs room for three times the topic."""
    with new_bucket() as bucket, new_folder() as first_folder, new_folder() as second_folder:
        with Cluster(first_folder, bucket.backup().settings) as tiered, Cluster(second_folder, {}) as plain:
            fill(tiered, options, TIERED | {"file.delete.delay.ms": "0"}, replicas=3)
            fill(plain, options, {}, replicas=3)
            bucket.slow_down()
            sides = {"plain": lambda: replacement_seconds(plain), "tiered": lambda: replacement_seconds(tiered)}
            compare(sides, options.repetitions, "s")


def measure_restore(options):
    times = []
    with new_bucket() as bucket:
        backup = bucket.backup()
        with new_broker(backup.settings) as original:
            fill(original, options, TIERED)
            store = backups.status(original)["store"]
        bucket.slow_down()
        for _ in range(options.repetitions):
            with new_folder() as folder:
                restored = brokers.Martlet(folder, backup.settings)
                start = time.monotonic()
                backup.restore(restored, "--store", store)
                with restored:
                    fetch_first_record(restored)
                    times.append(time.monotonic() - start)
    print(f"seconds from the restore to the first record: {summary(times)}")


MEASUREMENTS = {
    "read": measure_read,
    "latency": measure_latency,
    "replace": measure_replace,
    "restore": measure_restore,
}


def add_options(parser):
    parser.add_measurements(MEASUREMENTS)
    parser.add_size("--repetitions", 5, tiny=1)
    parser.add_size("--seconds", 60, tiny=1, help="of each load")
    parser.add_size("--megabytes", 2_000, tiny=5)
    parser.add_argument("--partitions", type=int, default=1)


def main(options):
    for name in options.measurements:
        MEASUREMENTS[name](options)
