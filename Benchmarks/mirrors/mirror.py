"""A mirror beside MirrorMaker 2, from the same Apache Kafka: how fast a backlog is mirrored, at what cost, and how late
a record comes.

Targets: *martlet* in the page-cache class, *synced* as it is by default, and *mm2*, which writes to a second Apache
Kafka. All have their defaults otherwise. The CPU is that of the whole broker for Martlet; for mm2 it is told with and
without that of the second Kafka.

In each round all targets are stopped while 8 partitions are filled with records of 1 KiB, and then mirror them one
after the other. Then each gets 10 MB/s, timed from the source's acknowledgement to a reader of the mirrored topic. A
first round warms, and does not count.
"""

import collections
import contextlib
import os
import signal
import statistics
import subprocess
import threading
import time

from benchkit import producing
from benchkit.figures import in_turn, ratios_of, summary
from benchkit.options import require_variables
from benchkit.servers import KAFKA_HEAP, PAGE_CACHE, create_topics, new_folder
from benchkit.usage import cpu_seconds, peak_resident_bytes
from testkit import brokers, raw, record_batches, wire
from testkit.cli import call
from testkit.record_batches import build_batch

PARTITIONS, RECORDS = 8, 64


def end_of(connection, topic, partitions):
    """The sum of the end offsets; negative while a partition is missing."""
    response = connection.call("ListOffsets", 1, **wire.end_offsets_values(topic, range(partitions)))
    ends = [row["offset"] for row in response["topics"][0]["partitions"]]
    return -1 if -1 in ends else sum(ends)


class Mirror:
    def __init__(self, name, source, folder, stack):
        self.name, self.broker = (
            name,
            stack.enter_context(brokers.Martlet(folder / name, {} if name == "synced" else PAGE_CACHE)),
        )
        self.idle_bytes, self.pids = self.broker.resident_bytes(), [self.broker.pid]
        topics = ["bulk", f"live-{name}"]
        call(self.broker, "mirror", "create", "--name", "m", "--from", source.address, *topics, "--timeout", "60")

    def pause(self):
        call(self.broker, "mirror", "pause", "m", "--timeout", "60")

    def resume(self):
        call(self.broker, "mirror", "resume", "m", "--timeout", "60")


class MirrorMaker:
    def __init__(self, name, source, folder, stack):
        self.name, self.broker = name, stack.enter_context(brokers.Kafka(folder / name, prefix=KAFKA_HEAP))
        stores = [
            "config.storage",
            "offset.storage",
            "status.storage",
            "checkpoints.topic",
            "heartbeats.topic",
            "offset-syncs.topic",
        ]
        settings = {
            "clusters": "a, b",
            "a.bootstrap.servers": source.address,
            "b.bootstrap.servers": self.broker.address,
            "a->b.enabled": "true",
            "a->b.topics": f"bulk,live-{name}",
            "b->a.emit.heartbeats.enabled": "false",
            "tasks.max": 2,
            "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
            "replication.factor": 1,
            "b.session.timeout.ms": 600_000,
            "b.rebalance.timeout.ms": 600_000,
            **{f"{store}.replication.factor": 1 for store in stores},
        }
        (folder / "mm2.properties").write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        self.process = subprocess.Popen(
            [
                *KAFKA_HEAP,
                f"LOG_DIR={folder}",
                f"{brokers.KAFKA_HOME}/bin/connect-mirror-maker.sh",
                folder / "mm2.properties",
            ],
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        stack.callback(self.process.kill)
        self.pids = [self.process.pid, self.broker.pid]

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)


def catch_up(target, end, megabytes):
    connection, before, began = raw.Raw(target.broker), list(map(cpu_seconds, target.pids)), time.monotonic()
    target.resume()
    while end_of(connection, "bulk", PARTITIONS) < end:
        time.sleep(0.02)
    rate = megabytes / (time.monotonic() - began)
    # What Martlet has still to read back, and Kafka to write, counts too.
    time.sleep(1)
    costs = [(cpu_seconds(pid) - earlier) * 1000 / megabytes for pid, earlier in zip(target.pids, before)]
    return {"MB/s": rate, "CPU s/GB": costs[0], "CPU s/GB with the target": sum(costs)}


def lateness(source, target, batch, seconds):
    """Milliseconds from each acknowledgement until a reader of the mirrored topic has the batch."""
    topic, pace = f"live-{target.name}", len(batch) / 10e6
    reader, writer, count = raw.Raw(target.broker), producing.Connection(source.port), int(seconds / pace)
    first, acknowledged, seen = end_of(reader, topic, 1), [], []

    def read():
        offset = first
        while len(seen) < count:
            reader.send("Fetch", 4, **wire.fetch_values(topic, {0: offset}, maxWaitMs=500))
            offset = max(
                [
                    offset,
                    *(last + 1 for _, last, _ in record_batches.batch_spans(raw.parse_fetch(reader.receive()[1])[1])),
                ]
            )
            seen.extend([time.monotonic()] * ((offset - first) // RECORDS - len(seen)))

    reading = threading.Thread(target=read)
    reading.start()
    request, began = producing.produce(topic, {0: batch}, acks=-1), time.monotonic()
    for number in range(count):
        time.sleep(max(began + number * pace - time.monotonic(), 0))
        writer.socket.sendall(request)
        producing.check_produced(writer.read_frame())
        acknowledged.append(time.monotonic())
    reading.join()
    cuts = statistics.quantiles([max(late - early, 0) * 1000 for early, late in zip(acknowledged, seen)], n=100)
    return {"p50 ms": cuts[49], "p99 ms": cuts[98]}


def add_options(parser):
    parser.add_size("--rounds", 5, tiny=1)
    parser.add_size("--megabytes", 500, tiny=2)
    parser.add_size("--seconds", 5.0, tiny=0.1)


def main(options):
    require_variables("KAFKA_HOME")
    batch = build_batch([(None, os.urandom(1_014)) for _ in range(RECORDS)])
    requests = [producing.produce("bulk", dict.fromkeys(range(PARTITIONS), batch))] * (
        options.megabytes * 10**6 // len(batch) // PARTITIONS
    )
    kinds, found = (
        {"martlet": Mirror, "synced": Mirror, "mm2": MirrorMaker},
        collections.defaultdict(lambda: collections.defaultdict(list)),
    )
    with new_folder() as folder, contextlib.ExitStack() as stack:
        source = stack.enter_context(brokers.Kafka(folder / "source", prefix=KAFKA_HEAP))
        create_topics(source, "bulk", partitions=PARTITIONS)
        create_topics(source, *(f"live-{name}" for name in kinds))
        targets = [kind(name, source, folder, stack) for name, kind in kinds.items()]
        while any(end_of(raw.Raw(target.broker), f"live-{target.name}", 1) < 0 for target in targets):
            time.sleep(0.2)
        for number in range(options.rounds + 1):
            for target in targets:
                target.pause()
            producing.Connection(source.port).pour(requests)
            for target in in_turn(targets, number + 1):
                os.sync()
                figures = catch_up(target, (number + 1) * len(requests) * PARTITIONS * RECORDS, options.megabytes)
                os.sync()
                for figure, value in (figures | lateness(source, target, batch, options.seconds)).items():
                    found[figure][target.name] += [value] * bool(number)
        for figure, by_target in found.items():
            for name, values in by_target.items():
                ratios = ratios_of(values, by_target["mm2"])
                print(f"{figure:26}{name:9}{summary(values):26}" + f"{summary(ratios)} x mm2" * (name != "mm2"))
        for target in targets[:2]:
            peak = peak_resident_bytes(target.broker.pid)
            print(f"{'most MB above idle':26}{target.name:9}{(peak - target.idle_bytes) / 1e6:.0f}")
