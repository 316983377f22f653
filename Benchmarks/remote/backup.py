"""What the backup to an object store costs.

    latency [--seconds 60]       producers' p99 with a bucket and with one that is cut off, to none
    freeze [--partitions 10000]  how long a round holds back acknowledgements, to producers' p99
    upload [--megabytes 1000]    the CPU for an upload, to that of SHA-256, MD5 and curl
    rounds [--partitions 10000]  the requests and the metadata of a round

buckets.py describes the bucket. The sides of a ratio take turns, and each figure is a median with its range.
"""

import os
import resource
import statistics
import subprocess
from concurrent.futures import ThreadPoolExecutor

from benchkit import producing
from benchkit.figures import compare, summary
from benchkit.servers import new_folder
from benchkit.usage import cpu_seconds
from remote.buckets import metric_values, new_broker, new_bucket, producer_p99_ms
from testkit import backups
from testkit.cli import call
from testkit.clusters import Cluster, Etcd
from testkit.object_stores import ACCESS_KEY, BUCKET, SECRET
from testkit.record_batches import build_batch
from testkit.reserved_ports import reserve_port
from testkit.waiting import wait_until

EXTENT_BYTES = 16 << 20
SHORT_INTERVAL_MS = 5_000


def measure_latency(options):
    def without_bucket():
        with new_broker({}) as broker:
            return producer_p99_ms(broker, options.seconds)

    def with_bucket(is_cut_off):
        with new_bucket() as bucket, new_broker(bucket.backup(SHORT_INTERVAL_MS).settings) as broker:
            bucket.slow_down()
            if is_cut_off:
                bucket.cut_off()
            return producer_p99_ms(broker, options.seconds)

    sides = {
        "no bucket": without_bucket,
        "bucket": lambda: with_bucket(is_cut_off=False),
        "bucket cut off": lambda: with_bucket(is_cut_off=True),
    }
    compare(sides, options.repetitions, "ms")


def measure_freeze(options):
    """On three brokers. A round counts with the longest freeze of any of their shards."""
    with new_bucket() as bucket, new_folder() as folder:
        cluster = Cluster(folder, bucket.backup().settings)
        addresses = [f"127.0.0.1:{reserve_port()}" for _ in cluster.brokers]
        for broker, address in zip(cluster.brokers, addresses):
            broker.settings["martlet.http.listeners"] = address

        def freeze_ms():
            backups.checkpoint(cluster)
            return 1_000 * max(
                metric_values(f"http://{each}", "martlet_remote_freeze_seconds")[0] for each in addresses
            )

        with cluster, ThreadPoolExecutor(1) as pool:
            backups.checkpoint(cluster)
            bucket.slow_down()
            load = pool.submit(producer_p99_ms, cluster, options.seconds, partitions=options.partitions, replicas=3)
            wait_until(
                lambda: load.done() or metric_values(f"http://{addresses[0]}", "martlet_remote_pending_offsets")[0] > 0
            )
            freezes = [freeze_ms()]
            while not load.done():
                freezes.append(freeze_ms())
    ratio = statistics.median(freezes) / load.result()
    print(f"{len(freezes)} freezes of {summary(freezes)} ms: {ratio:.2f} times producers' p99 of {load.result()} ms")


def broker_upload_seconds(megabytes):
    with new_bucket() as bucket, new_broker(bucket.backup().settings) as broker:
        call(broker, "topic", "create", "events")
        call(broker, "bench", "produce", "--topic", "events", "--size", "1000", "--records", str(megabytes * 1_000))
        before = cpu_seconds(broker.pid)
        size = backups.checkpoint(broker)["size"]
        return (cpu_seconds(broker.pid) - before) / (size / 1e9)


def tools_upload_seconds(megabytes):
    def used_seconds():
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime

    with new_bucket() as bucket, new_folder() as folder:
        extents = [folder / f"extent-{index}" for index in range(megabytes * 1_000_000 // EXTENT_BYTES)]
        for extent in extents:
            extent.write_bytes(os.urandom(EXTENT_BYTES))
        upload = ["curl", "--fail", "--silent", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3"]
        upload += ["--user", f"{ACCESS_KEY}:{SECRET}", "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        for extent in extents:
            upload += ["--upload-file", extent, f"{bucket.proxy_endpoint}/{BUCKET}/{extent.name}"]
        before = used_seconds()
        # OpenSSL uses the processor's instructions for SHA-256, as the broker does.
        for command in (["openssl", "sha256", *extents], ["openssl", "md5", *extents], upload):
            subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        return (used_seconds() - before) / (len(extents) * EXTENT_BYTES / 1e9)


def measure_upload(options):
    sides = {
        "tools": lambda: tools_upload_seconds(options.megabytes),
        "broker": lambda: broker_upload_seconds(options.megabytes),
    }
    compare(sides, options.repetitions, "s of CPU for a GB")


def measure_rounds(options):
    """Each partition gets one small batch before each round."""
    with new_folder() as folder, Etcd(folder) as etcd, new_bucket() as bucket:
        wait_until(etcd.is_healthy)
        http = f"127.0.0.1:{reserve_port()}"
        settings = {"martlet.metadata.store": etcd.store, "martlet.http.listeners": http}
        with new_broker(settings | bucket.backup().settings) as broker:
            call(broker, "topic", "create", "wide", "--partitions", str(options.partitions), "--timeout", "200")
            batch = build_batch([(None, bytes(100))])
            write = producing.produce("wide", dict.fromkeys(range(options.partitions), batch), acks=-1)
            connection = producing.Connection(broker.port)

            def totals():
                requests = metric_values(f"http://{http}", r'martlet_remote_requests_total\{operation="(?:put|list)"\}')
                metadata = metric_values(etcd.url, "etcd_(?:debugging_)?mvcc_total_put_size_in_bytes")
                return sum(requests), sum(metadata)

            history = [totals()]
            for _ in range(options.rounds):
                connection.pour([write])
                backups.checkpoint(broker)
                history.append(totals())
    for name, column in zip(("uploads and listings", "bytes of metadata"), zip(*history)):
        each = [after - before for before, after in zip(column, column[1:])]
        print(f"{name} in a round: mean {statistics.mean(each):.0f}, median {summary(each)}")


MEASUREMENTS = {
    "latency": measure_latency,
    "freeze": measure_freeze,
    "upload": measure_upload,
    "rounds": measure_rounds,
}


def add_options(parser):
    parser.add_measurements(MEASUREMENTS)
    parser.add_size("--repetitions", 5, tiny=1)
    parser.add_size("--seconds", 60, tiny=1, help="of each load")
    parser.add_size("--megabytes", 1_000, tiny=20)
    parser.add_size("--partitions", 10_000, tiny=12)
    parser.add_size("--rounds", 128, tiny=2, help="of the backup")


def main(options):
    for name in options.measurements:
        MEASUREMENTS[name](options)
