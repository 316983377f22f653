#!/usr/bin/env python3
"""What tiered storage gives, and what it costs.

    Benchmarks/tiering.py read [--partitions 1]  a cold read, to eight parallel downloads of the same objects
    Benchmarks/tiering.py replace                the time until an empty broker is in sync, to that without tiering
    Benchmarks/tiering.py restore                the time from a restore to the first record

The bucket is the S3 server that the variable S3_SERVER names, with its files in memory. It is behind toxiproxy
(TOXIPROXY), with 50 ms of latency and 10 MB/s for each download. Both run at the lowest priority, but share the cores
with the brokers. Each repetition measures both sides of a ratio, and each figure is a median with its range.
"""

import argparse
import contextlib
import json
import os
import shutil
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from backup import ONE_HOUR_MS, new_folder
from run import use_martlet
from testkit import backups, brokers, wire
from testkit.backups import TIERED
from testkit.cli import call, martlet
from testkit.clients import create_topic
from testkit.clusters import Cluster
from testkit.object_stores import ACCESS_KEY, BUCKET, SECRET, Versity
from testkit.paths import RELEASE_BINARY
from testkit.raw import Raw, parse_fetch
from testkit.reserved_ports import reserve_port
from testkit.waiting import wait_until
from transactions import summary

RANGE_BYTES = 4 << 20


class ProxiedBucket(Versity):
    """`endpoint` is the server itself, and `distant_endpoint` the proxy."""

    def command(self):
        return ["nice", "-n", "19", *super().command()]

    def __enter__(self):
        super().__enter__()
        control, port = reserve_port(), reserve_port()
        self.distant_endpoint = f"http://127.0.0.1:{port}"
        command = ["nice", "-n", "19", os.environ["TOXIPROXY"], "-port", str(control)]
        self.proxy = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

        def post(path, **body):
            request = urllib.request.Request(f"http://127.0.0.1:{control}/{path}", json.dumps(body).encode())
            try:
                return urllib.request.urlopen(request, timeout=10).read()
            except urllib.error.URLError:
                return None

        wait_until(lambda: post("proxies", name="s3", listen=f"127.0.0.1:{port}", upstream=f"127.0.0.1:{self.port}"))
        assert post("proxies/s3/toxics", type="latency", attributes={"latency": 50})
        assert post("proxies/s3/toxics", type="bandwidth", attributes={"rate": 10_000})
        return self

    def __exit__(self, *_):
        if hasattr(self, "proxy"):
            self.proxy.kill()
            self.proxy.wait(30)
        super().__exit__()

    def backup(self):
        return backups.Backup(f"s3://{BUCKET}/cluster", self.distant_endpoint, interval_ms=ONE_HOUR_MS)

    def download(self, key, first, end):
        """Through the proxy. The signature names the server's own address, which stays in the Host header."""
        url = self.client.generate_presigned_url("get_object", {"Bucket": BUCKET, "Key": key})
        headers = {"Range": f"bytes={first}-{end - 1}", "Host": self.endpoint.removeprefix("http://")}
        request = urllib.request.Request(url.replace(self.endpoint, self.distant_endpoint), headers=headers)
        with urllib.request.urlopen(request, timeout=60) as response:
            return len(response.read())


@contextlib.contextmanager
def new_bucket():
    with (
        tempfile.TemporaryDirectory(dir="/dev/shm") as folder,
        ProxiedBucket(os.environ["S3_SERVER"], folder) as bucket,
    ):
        yield bucket


def seconds_of(action):
    start = time.monotonic()
    action()
    return time.monotonic() - start


def fill(servers, options, partitions, replicas, settings):
    create_topic(servers, "events", partitions, replicas, **settings)
    load = ["--topic", "events", "--size", "1000", "--records", str(options.megabytes * 1_000)]
    martlet("bench", "produce", *load, broker=servers, status=0, timeout=3_600)
    if settings:
        martlet("remote", "checkpoint", broker=servers, status=0, timeout=3_600)
        wait_until(lambda: json.loads(call(servers, "topic", "describe", "events", "--json"))["size"] == 0)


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
    with new_bucket() as bucket, new_folder() as folder, brokers.Martlet(folder, bucket.backup().settings) as broker:
        fill(broker, options, options.partitions, 1, TIERED)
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


def replacement_seconds(options, is_tiered):
    with new_bucket() as bucket, new_folder() as folder:
        with Cluster(folder, bucket.backup().settings if is_tiered else {}) as cluster:
            fill(cluster, options, 16, 3, TIERED if is_tiered else {})
            replaced = cluster.brokers[2]
            replaced.stop()
            shutil.rmtree(replaced.data)
            os.sync()

            def is_in_sync():
                rows = json.loads(call(cluster.brokers[0], "topic", "describe", "events", "--json"))["partitions"]
                return all(len(row["inSync"]) == 3 for row in rows)

            start = time.monotonic()
            replaced.start()
            wait_until(is_in_sync, 3_600)
            return time.monotonic() - start


def measure_replace(options):
    found = {True: [], False: []}
    for number in range(options.repetitions):
        for is_tiered in found if number % 2 == 0 else reversed(found):
            found[is_tiered].append(replacement_seconds(options, is_tiered))
    ratios = [tiered / plain for tiered, plain in zip(found[True], found[False])]
    print(
        f"seconds until in sync: tiered {summary(found[True])}, plain {summary(found[False])}: {summary(ratios)} times"
    )


def measure_restore(options):
    times = []
    with new_bucket() as bucket:
        backup = bucket.backup()
        with new_folder() as folder, brokers.Martlet(folder, backup.settings) as original:
            fill(original, options, 16, 1, TIERED)
            store = backups.status(original)["store"]
        for _ in range(options.repetitions):
            with new_folder() as folder:
                restored = brokers.Martlet(folder, backup.settings)
                start = time.monotonic()
                backup.restore(restored, "--store", store)
                with restored:
                    fetch_first_record(restored)
                    times.append(time.monotonic() - start)
    print(f"seconds from the restore to the first record: {summary(times)}")


def main():
    measurements = {"read": measure_read, "replace": measure_replace, "restore": measure_restore}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("measurement", choices=measurements)
    parser.add_argument("--repetitions", type=int, default=5)
    parser.add_argument("--megabytes", type=int, default=2_000)
    parser.add_argument("--partitions", type=int, default=1)
    parser.add_argument("--binary", default=str(RELEASE_BINARY))
    options = parser.parse_args()
    for variable in ("S3_SERVER", "TOXIPROXY"):
        if variable not in os.environ:
            parser.error(f"set {variable} to the path of that program")
    os.environ |= {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET}
    use_martlet(options.binary)
    measurements[options.measurement](options)


if __name__ == "__main__":
    main()
