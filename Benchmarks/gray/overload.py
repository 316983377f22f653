"""Three healthy brokers under twice the load that their disks can take, with three replicas and min.insync.replicas=2.

Each broker has a modelled disk with a fixed rate and one queue, and every disk stores every record. A producer of
librdkafka offers twice that rate. While its buffer is full, it skips records.

rate     the acknowledged bytes, divided by the time until all replicas have them, and as a share of the disks' rate
leaders  how often a partition got another leader
in sync  the fewest in-sync replicas that a partition had
lost     acknowledged records that cannot be read afterwards

It fails if a leader changes or a record is lost.
"""

import argparse
import contextlib
import sys
import time
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

from benchkit.options import Parser
from benchkit.servers import new_folder
from cluster.clusters_compared import QUIET, Compared
from gray.demotion import count_demotions
from gray.observers import LOOK_SECONDS, TopicWatcher, repeating
from testkit import gray_failures
from testkit.waiting import wait_until

TOPIC = "load"
RECORD_BYTES = 10_000
OVERLOAD = 2
# The producer's buffer holds what the disks store in so many seconds.
BUFFERED_SECONDS = 8
PATIENCE_SECONDS = 300


def offer(cluster: Compared, acks: str, bytes_per_second: int, options: argparse.Namespace) -> set[int]:
    """Offers the load, and waits for all responses. Returns the numbers of the acknowledged records."""
    settings = {
        "acks": acks,
        "linger.ms": 100,
        "queue.buffering.max.kbytes": bytes_per_second * BUFFERED_SECONDS // 1024,
    }
    producer = Producer({"bootstrap.servers": cluster.address, **settings, **QUIET})
    producer.list_topics(TOPIC)
    acknowledged: set[int] = set()
    records_per_second = OVERLOAD * bytes_per_second / RECORD_BYTES
    offered = 0
    began = time.monotonic()
    while (elapsed := time.monotonic() - began) < options.seconds:
        # All records that are due go at once, so that a busy machine does not lower the load.
        due = round(elapsed * records_per_second)
        for number in range(offered, due):
            with contextlib.suppress(BufferError):
                producer.produce(
                    TOPIC,
                    str(number).encode().ljust(RECORD_BYTES),
                    partition=number % options.partitions,
                    on_delivery=lambda error, _, number=number: error or acknowledged.add(number),
                )
        offered = due
        producer.poll(0)
        time.sleep(0.01)
    producer.flush(PATIENCE_SECONDS)
    return acknowledged


def is_replicated(cluster: Compared) -> bool:
    sizes = [sum(path.stat().st_size for path in broker.data.glob(f"{TOPIC}-*/*.log")) for broker in cluster.brokers]
    return len(set(sizes)) == 1


def find_missing(cluster: Compared, numbers: set[int], partitions: int) -> set[int]:
    """Reads the topic. It ends when it has found all numbers, or when nothing has come for ten seconds."""
    settings = {"group.id": "unused", "enable.auto.commit": False, **QUIET}
    consumer = Consumer({"bootstrap.servers": cluster.address, **settings})
    consumer.assign([TopicPartition(TOPIC, partition, OFFSET_BEGINNING) for partition in range(partitions)])
    missing = set(numbers)
    while missing and (message := consumer.poll(10)) is not None:
        if not message.error():
            missing.discard(int(message.value()))
    consumer.close()
    return missing


def count_new_leaders(watcher: TopicWatcher, first_leaders: dict[int, int]) -> int:
    leaders = dict(first_leaders)
    count = 0
    for change in watcher.changes:
        count += change.placement.leader != leaders[change.partition]
        leaders[change.partition] = change.placement.leader
    return count


def measure(folder: Path, acks: str, options: argparse.Namespace) -> None:
    bytes_per_second = options.disk_megabytes * 1_000_000
    cluster = Compared(folder, "Martlet")
    for broker in cluster.brokers:
        gray_failures.limit_disk(broker, bytes_per_second)
    with cluster:
        cluster.create(TOPIC, options.partitions)
        watcher = TopicWatcher(cluster.brokers[0], TOPIC)
        first_leaders = {partition: placement.leader for partition, placement in watcher.placements.items()}
        with repeating(watcher.look, LOOK_SECONDS):
            began = time.monotonic()
            acknowledged = offer(cluster, acks, bytes_per_second, options)
            wait_until(lambda: is_replicated(cluster), PATIENCE_SECONDS, what="the followers")
            rate = len(acknowledged) * RECORD_BYTES / (time.monotonic() - began)
        lost = len(find_missing(cluster, acknowledged, options.partitions))
        new_leaders = count_new_leaders(watcher, first_leaders)
        fewest = min((len(change.placement.in_sync) for change in watcher.changes), default=len(cluster.brokers))
        print(
            f"acks={acks}: rate {rate / 1e6:.1f} MB/s, {rate / bytes_per_second:.2f} of the disks'; "
            f"leaders {new_leaders}, demotions {count_demotions(cluster)}, in sync {fewest}; "
            f"lost {lost} of {len(acknowledged):,}"
        )
        if new_leaders or lost:
            sys.exit("\n".join(f"{broker.address}:\n{broker.log_tail(100)}" for broker in cluster.brokers))


def add_options(parser: Parser) -> None:
    parser.add_selection("--acks", ["1", "all"], help="each has a cluster of its own")
    parser.add_size("--seconds", 60.0, tiny=1.0, help="of the load")
    parser.add_size("--disk-megabytes", 20, tiny=5, help="that each disk stores in a second")
    parser.add_size("--partitions", 6, tiny=3)


def main(options: argparse.Namespace) -> None:
    for acks in options.acks:
        with new_folder() as folder:
            measure(folder, acks, options)
