#!/usr/bin/env python3
"""What the backup to an object store costs one broker.

    Benchmarks/backup.py latency [--seconds 60]      producers' p99 with a bucket and with one that hangs, to none
    Benchmarks/backup.py upload [--megabytes 1000]   the CPU for an upload, to that of SHA-256, MD5 and curl
    Benchmarks/backup.py rounds [--partitions 10000] the requests and the metadata of a round

The bucket is SeaweedFS, which the variable SEAWEEDFS names. It runs at the lowest priority, but shares the cores and
the disk with the broker. The sides of a ratio take turns, and each figure is a median with its range.
"""

import argparse
import contextlib
import json
import os
import pathlib
import re
import resource
import signal
import statistics
import subprocess
import tempfile
import urllib.request

import producing
from run import HERE, precise_cpu_seconds, use_martlet
from testkit import backups, brokers
from testkit.cli import call
from testkit.clusters import Etcd
from testkit.object_stores import ACCESS_KEY, BUCKET, SECRET, SeaweedFS
from testkit.paths import RELEASE_BINARY
from testkit.record_batches import build_batch
from testkit.reserved_ports import reserve_port
from testkit.waiting import wait_until
from transactions import summary

# With this interval, only `martlet remote checkpoint` begins a round.
ONE_HOUR_MS = 3_600_000
EXTENT_BYTES = 16 << 20


class DistantBucket(SeaweedFS):
    def command(self):
        # The volumes of the tests hold only 2 GB.
        return ["nice", "-n", "19", *super().command(), "-master.volumeSizeLimitMB=1024"]

    def settings(self, interval_ms):
        return {
            "martlet.remote.url": f"s3://{BUCKET}/{os.urandom(4).hex()}",
            "martlet.remote.endpoint": self.endpoint,
            "martlet.remote.interval.ms": interval_ms,
        }

    @contextlib.contextmanager
    def hanging(self):
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def new_folder():
    with tempfile.TemporaryDirectory(dir=HERE.parent) as folder:
        yield pathlib.Path(folder)


@contextlib.contextmanager
def new_bucket():
    with new_folder() as folder, DistantBucket(os.environ["SEAWEEDFS"], folder) as bucket:
        yield bucket


@contextlib.contextmanager
def new_broker(settings):
    with new_folder() as folder, brokers.Martlet(folder / "broker", settings) as broker:
        if "martlet.remote.url" in settings:
            backups.checkpoint(broker)
        yield broker


def sum_of_metric(url, pattern):
    with urllib.request.urlopen(f"{url}/metrics", timeout=60) as response:
        values = re.findall(rf"^{pattern} (\S+)$", response.read().decode(), re.MULTILINE)
    assert values, f"{url} has no metric {pattern}"
    return sum(map(float, values))


def producer_p99_ms(side, seconds):
    """At 16 MB/s on 256 partitions, with a round every 5 s."""
    with new_bucket() as bucket, new_broker({} if side == "no bucket" else bucket.settings(5_000)) as broker:
        with bucket.hanging() if side == "hanging bucket" else contextlib.nullcontext():
            load = ["--rate", "16000", "--size", "1000", "--partitions", "256", "--duration", str(seconds)]
            report = json.loads(call(broker, "bench", "produce", "--json", *load))
        (latency,) = report["latencyMilliseconds"].values()
        return latency["p99"]


def measure_latency(options):
    found = {"no bucket": [], "bucket": [], "hanging bucket": []}
    for number in range(options.repetitions):
        for side in found if number % 2 == 0 else reversed(found):
            os.sync()
            found[side].append(producer_p99_ms(side, options.seconds))
    for side, values in found.items():
        ratios = [own / base for own, base in zip(values, found["no bucket"])]
        print(f"{side:15} p99 {summary(values)} ms: {summary(ratios)} times that without a bucket")


def broker_upload_seconds(bucket, megabytes):
    with new_broker(bucket.settings(ONE_HOUR_MS)) as broker:
        call(broker, "topic", "create", "events")
        call(broker, "bench", "produce", "--topic", "events", "--size", "1000", "--records", str(megabytes * 1_000))
        before = precise_cpu_seconds(broker.pid)
        size = backups.checkpoint(broker)["size"]
        return (precise_cpu_seconds(broker.pid) - before) / (size / 1e9)


def tools_upload_seconds(bucket, megabytes):
    def used_seconds():
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime

    with new_folder() as folder:
        extents = [folder / f"extent-{index}" for index in range(megabytes * 1_000_000 // EXTENT_BYTES)]
        for extent in extents:
            extent.write_bytes(os.urandom(EXTENT_BYTES))
        upload = ["curl", "--fail", "--silent", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3"]
        upload += ["--user", f"{ACCESS_KEY}:{SECRET}", "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        for extent in extents:
            upload += ["--upload-file", extent, f"{bucket.endpoint}/{BUCKET}/{extent.name}"]
        before = used_seconds()
        # OpenSSL uses the processor's instructions for SHA-256, as the broker does.
        for command in (["openssl", "sha256", *extents], ["openssl", "md5", *extents], upload):
            subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        return (used_seconds() - before) / (len(extents) * EXTENT_BYTES / 1e9)


def measure_upload(options):
    found = {broker_upload_seconds: [], tools_upload_seconds: []}
    for number in range(options.repetitions):
        for side in found if number % 2 == 0 else reversed(found):
            with new_bucket() as bucket:
                found[side].append(side(bucket, options.megabytes))
    own, tools = found.values()
    ratios = [ours / theirs for ours, theirs in zip(own, tools)]
    print(f"seconds of CPU for a GB: broker {summary(own)}, tools {summary(tools)}: {summary(ratios)} times")


def measure_rounds(options):
    """Each partition gets one small batch before each round."""
    with new_folder() as folder, Etcd(folder) as etcd, new_bucket() as bucket:
        wait_until(etcd.is_healthy)
        http = f"127.0.0.1:{reserve_port()}"
        settings = {"martlet.metadata.store": etcd.store, "martlet.http.listeners": http}
        with new_broker(settings | bucket.settings(ONE_HOUR_MS)) as broker:
            call(broker, "topic", "create", "wide", "--partitions", str(options.partitions), "--timeout", "200")
            batch = build_batch([(None, bytes(100))])
            write = producing.produce("wide", dict.fromkeys(range(options.partitions), batch), acks=-1)
            connection = producing.Connection(broker.port)

            def totals():
                requests = sum_of_metric(f"http://{http}", r'martlet_remote_requests_total\{operation="(?:put|list)"\}')
                return requests, sum_of_metric(etcd.url, "etcd_(?:debugging_)?mvcc_total_put_size_in_bytes")

            history = [totals()]
            for _ in range(options.rounds):
                connection.pour([write])
                backups.checkpoint(broker)
                history.append(totals())
    for name, column in zip(("uploads and listings", "bytes of metadata"), zip(*history)):
        each = [after - before for before, after in zip(column, column[1:])]
        print(f"{name} in a round: mean {statistics.mean(each):.0f}, median {summary(each)}")


def main():
    measurements = {"latency": measure_latency, "upload": measure_upload, "rounds": measure_rounds}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("measurement", choices=measurements)
    parser.add_argument("--repetitions", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=60)
    parser.add_argument("--megabytes", type=int, default=1_000)
    parser.add_argument("--partitions", type=int, default=10_000)
    parser.add_argument("--rounds", type=int, default=128)
    parser.add_argument("--binary", default=str(RELEASE_BINARY))
    options = parser.parse_args()
    if "SEAWEEDFS" not in os.environ:
        parser.error("set SEAWEEDFS to the path of the program weed")
    os.environ |= {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET}
    use_martlet(options.binary)
    measurements[options.measurement](options)


if __name__ == "__main__":
    main()
