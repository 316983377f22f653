"""How one broker carries many partitions and much data.

    partitions [--count 10000] [--rounds 5]   creating, stopping, starting, memory, /metrics
    recovery [--gib 10] [--partitions 200]    kill -9 while producing, then the start
    replay [--partitions 200] [--rounds 5]    the same with small batches and a full write-ahead log
    compaction [--keys 2000000] [--gib 1]     MB/s of one pass, and a producer's times meanwhile

Needs Python and, for compaction, cc; the data is removed at the end, unless --keep is given.
"""

import itertools
import os
import random
import shutil
import statistics
import tempfile
import threading
import time

from benchkit import producing
from benchkit.compiling import compile_crc32c
from benchkit.load import Generator, single_producer
from benchkit.servers import Broker, new_folder
from testkit.paths import ROOT
from testkit.record_batches import build_batch, use_crc32c_of


def partitions(options, data):
    topics = 10
    each = options.count // topics
    broker = Broker(options.binary, data)
    began = time.monotonic()
    before = broker.cpu()
    for number in range(topics):
        broker.create(f"topic-{number}", each)
    print(
        f"create {topics} × {each} partitions   {time.monotonic() - began:6.2f} s, {broker.cpu() - before:.2f} s of CPU"
    )
    small = build_batch([(b"key", b"x" * 100)])
    connection = producing.Connection(broker.port)
    began = time.monotonic()
    before = broker.cpu()
    connection.pour(
        [
            producing.produce(
                f"topic-{number}", {partition: small for partition in range(start, min(start + 500, each))}
            )
            for number in range(topics)
            for start in range(0, each, 500)
        ]
    )
    print(f"a record to each of them      {time.monotonic() - began:6.2f} s, {broker.cpu() - before:.2f} s of CPU")
    report_memory(broker)
    began = time.monotonic()
    before = broker.cpu()
    size = len(broker.metrics())
    print(
        f"/metrics, {size / 1e6:.2f} MB           {time.monotonic() - began:6.3f} s, "
        f"{broker.cpu() - before:.2f} s of CPU"
    )
    report_memory(broker)
    before = broker.cpu()
    print(f"clean stop                    {broker.stop():6.2f} s")
    seconds, cpu, stops = [], [], []
    for _ in range(options.rounds):
        broker = Broker(options.binary, data)
        seconds.append(broker.start_seconds)
        cpu.append(broker.start_cpu)
        time.sleep(0.5)
        memory = broker.memory()
        stops.append(broker.stop())
    print(
        f"start after it                {statistics.median(seconds):6.2f} s ({min(seconds):.2f}–{max(seconds):.2f}), "
        f"{statistics.median(cpu):.2f} s of CPU; {memory[0]:.0f} MB, at most {memory[1]:.0f} MB"
    )
    print(f"stop without any change       {statistics.median(stops):6.2f} s ({min(stops):.2f}–{max(stops):.2f})")


def report_memory(broker):
    print("memory                        {:.0f} MB, at most {:.0f} MB".format(*broker.memory()))


def recovery(options, data):
    settings = [f"log.flush.interval.messages={options.flush_messages}"] if options.flush_messages else []
    broker = Broker(options.binary, data, *settings)
    broker.create("t", options.partitions)
    large = build_batch([(None, os.urandom(1_000)) for _ in range(64)])
    group = 16
    requests = [
        producing.produce("t", {partition: large for partition in range(start, min(start + group, options.partitions))})
        for start in range(0, options.partitions, group)
    ]
    rounds = int((options.gib or 10) * (1 << 30) / len(large) / options.partitions)
    connection = producing.Connection(broker.port)
    began = time.monotonic()
    connection.pour(requests * rounds, in_flight=8)
    elapsed = time.monotonic() - began
    total = rounds * len(large) * options.partitions
    print(f"wrote {total / (1 << 30):.1f} GiB in {options.partitions} partitions at {total / elapsed / 1e6:.0f} MB/s")
    producer = threading.Thread(target=lambda: pour_until_killed(broker.port, requests))
    producer.start()
    time.sleep(options.kill_after)
    broker.kill()
    producer.join()
    broker = Broker(options.binary, data, *settings)
    checked = [line for line in broker.lines if "recovered" in line or "cut" in line]
    print(
        f"ready after kill -9           {broker.start_seconds:6.2f} s, {broker.start_cpu:.2f} s of CPU; "
        "{:.0f} MB, at most {:.0f} MB".format(*broker.memory())
    )
    print(f"lines of the log about it: {len(checked)}")
    broker.stop()


def replay(options, data):
    """The write-ahead log is fullest shortly before a checkpoint ends."""
    small = build_batch([(None, os.urandom(950))])
    requests = [
        producing.produce("t", {partition: small for partition in range(start, min(start + 16, options.partitions))})
        for start in range(0, options.partitions, 16)
    ]
    broker = Broker(options.binary, data)
    broker.create("t", options.partitions)
    for number in range(options.rounds):
        megabytes = options.megabytes + 25 * number
        producing.Connection(broker.port).pour(
            requests * (megabytes * 1_000_000 // len(small) // options.partitions), in_flight=20
        )
        memory = broker.memory()[1]
        broker.kill()
        broker = Broker(options.binary, data)
        replayed = int(broker.logged("replayed the write-ahead log").rsplit("bytes=", 1)[1].split()[0])
        print(
            f"{megabytes} MB written with at most {memory:.0f} MB of memory, {replayed / 1e6:.0f} MB replayed: "
            f"ready in {broker.start_seconds:.2f} s, {broker.start_cpu:.2f} s of CPU, "
            f"at most {broker.memory()[1]:.0f} MB"
        )
        broker.stop()
        broker = Broker(options.binary, data)
    broker.stop()


def compaction(options, data):
    with new_folder() as folder:
        use_crc32c_of(compile_crc32c(folder))
        compact(options, data, Generator(folder))


def compact(options, data, generator):
    """Every key several times over, loaded while nothing is compacted; then two starts, one with and one without a
    cleaner.
    """
    settings = [f"log.flush.interval.messages={1 << 62}", "log.cleaner.backoff.ms=2000"]
    broker = Broker(options.binary, data, "log.cleaner.enable=false", *settings)
    broker.create(
        "c", 1, "cleanup.policy=compact", f"segment.bytes={options.segment_bytes}", "min.cleanable.dirty.ratio=0.01"
    )
    broker.create("t", 1)
    each = 64
    keys = iter(random.Random(1).sample(range(options.keys), options.keys))
    batches = []
    while group := list(itertools.islice(keys, each)):
        batches.append(build_batch([(b"key-%012d" % key, b"%08d" % key * 10) for key in group]))
    requests = [producing.produce("c", {0: b}) for b in batches]
    rounds = max(int((options.gib or 1) * (1 << 30) / sum(map(len, batches))), 2)
    producing.Connection(broker.port).pour(requests * rounds, in_flight=64)
    total = sum(map(len, batches)) * rounds
    print(
        f"{options.keys} keys, each {rounds} times, {total / 1e6:.0f} MB in batches of {each} records of about 110 "
        f"bytes"
    )
    broker.stop()
    for cleaner in ("false", "true"):
        broker = Broker(options.binary, data, f"log.cleaner.enable={cleaner}", *settings)
        before = broker.cpu()
        began = time.monotonic()
        times = generator.latencies_ms(broker.port, single_producer(options.rate * options.seconds), options.rate)
        print(
            f"cleaner {cleaner}: 1 KiB at {options.rate}/s for {options.seconds} s: "
            + ", ".join(f"{name} {value * 1000:.0f} µs" for name, value in times.items())
        )
        if cleaner == "true":
            while (
                not (found := [line for line in broker.lines if "compacted" in line]) and time.monotonic() - began < 600
            ):
                time.sleep(0.2)
            print(f"CPU of the broker meanwhile   {broker.cpu() - before:.1f} s")
            for line in found:
                fields = dict(word.split("=", 1) for word in line.split() if "=" in word)
                print(
                    f"compacted {int(fields['before']) / 1e6:.0f} MB to {int(fields['after']) / 1e6:.0f} MB, "
                    f"{fields['keys']} keys, in {fields['ms']} ms: "
                    f"{int(fields['before']) / 1e3 / max(int(fields['ms']), 1):.0f} MB/s"
                )
        broker.stop()


def pour_until_killed(port, requests):
    try:
        connection = producing.Connection(port)
        while True:
            connection.pour(requests, in_flight=8)
    except OSError:
        return


MEASUREMENTS = {"partitions": partitions, "recovery": recovery, "replay": replay, "compaction": compaction}


def add_options(parser):
    parser.add_measurements(MEASUREMENTS)
    parser.add_size("--rounds", 5, tiny=1)
    parser.add_size("--count", 10_000, tiny=50, help="of the partitions in the measurement partitions")
    parser.add_size("--partitions", 200, tiny=16, help="in recovery and replay")
    parser.add_argument("--gib", type=float, help="of data (default: 10 in recovery, 1 in compaction)")
    parser.tiny_defaults["gib"] = 0.01
    parser.add_size("--kill-after", 3.0, tiny=0.1, help="seconds of further writing in recovery")
    parser.add_size("--megabytes", 140, tiny=2, help="in the first round of replay")
    parser.add_size("--keys", 2_000_000, tiny=5_000)
    parser.add_size("--segment-bytes", 256 << 20, tiny=2 << 20, help="of the compacted log")
    parser.add_size("--seconds", 20, tiny=1, help="of the load while a log is compacted")
    parser.add_argument("--rate", type=int, default=1_000, help="requests a second while a log is compacted")
    parser.add_argument(
        "--flush-messages", type=int, help="log.flush.interval.messages; by default every batch is synced"
    )
    parser.add_argument("--directory", default=ROOT / ".build", help="in which the folder for the data is made")
    parser.add_argument("--keep", action="store_true", help="leave the data where it is")


def main(options):
    for name in options.measurements:
        data = tempfile.mkdtemp(prefix="benchmark-", dir=options.directory)
        try:
            MEASUREMENTS[name](options, data)
        finally:
            if options.keep:
                print(f"The data is in {data}.")
            else:
                shutil.rmtree(data, ignore_errors=True)
