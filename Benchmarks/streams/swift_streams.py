"""MartletStreams beside Kafka Streams, in turns against one broker: a count in windows, and a join, over 100,000 keys.

Both are exactly-once with their defaults: one processing thread, and a commit every 100 ms. They work off a backlog on
4 partitions, in which a window of one minute has a million records. Both have to reach the same results.

The first third of the count is not measured, so that the JVM is warm. The join repartitions the events, and looks each
up in a versioned table. It is measured from the start, since MartletStreams sorts a backlog before it joins it.
"""

import argparse
import collections
import os
import random
import statistics
import struct
import time

import confluent_kafka

from benchkit.compiling import compile_java, compile_swift
from benchkit.figures import in_turn, summary
from benchkit.options import require_variables
from benchkit.servers import new_folder
from benchkit.usage import cpu_seconds, peak_resident_bytes
from testkit import brokers, cli
from testkit.programs import Program

KEYS = 100_000
PARTITIONS = 4
RECORDS_IN_WINDOW = 1_000_000
WINDOW_MS = 60_000
Figures = collections.namedtuple("Figures", "rate cpu memory")


def write_events(broker, count):
    """Returns the expected counts of a thousand keys, by the key of the output."""
    cli.call(broker, "topic", "create", "events", "--partitions", str(PARTITIONS))
    producer = confluent_kafka.Producer({"bootstrap.servers": broker.address, "linger.ms": 50})
    generator, value, expected = random.Random(1), bytes(100), collections.Counter()
    start = (int(time.time()) * 1000 - 3_600_000) // WINDOW_MS * WINDOW_MS
    for number in range(count):
        key, timestamp = generator.randrange(KEYS), start + number * WINDOW_MS // RECORDS_IN_WINDOW
        producer.produce("events", value, f"user-{key}", key % PARTITIONS, timestamp=timestamp)
        if key < 1_000:
            expected[f"user-{key}@{timestamp // WINDOW_MS * WINDOW_MS}".encode()] += 1
        if number % 50_000 == 0:
            producer.flush()
    producer.flush()
    return expected


def write_plans(broker: brokers.Martlet) -> None:
    """A user's plan is its number. The rows are older than all events."""
    cli.call(broker, "topic", "create", "plans", "--partitions", str(PARTITIONS))
    producer = confluent_kafka.Producer({"bootstrap.servers": broker.address, "partitioner": "murmur2_random"})
    timestamp = int(time.time()) * 1000 - 3_600_000 - 2 * WINDOW_MS
    for key in range(KEYS):
        producer.produce("plans", struct.pack(">q", key), f"user-{key}", timestamp=timestamp)
        if key % 50_000 == 0:
            producer.flush()
    producer.flush()


def run_join(broker: brokers.Martlet, command: list, name: str, options: argparse.Namespace) -> Figures:
    cli.call(broker, "topic", "create", name, "--partitions", str(PARTITIONS))
    reader = confluent_kafka.Consumer({"bootstrap.servers": broker.address, "group.id": "unused"})
    outputs = [confluent_kafka.TopicPartition(name, index, 0) for index in range(PARTITIONS)]
    start = time.monotonic()
    with Program(*command, broker.address, name, broker.directory / name) as program:
        # The ends also count the markers of transactions, which are about a thousandth of the records.
        while sum(reader.get_watermark_offsets(each)[1] for each in outputs) < options.records:
            assert not program.ended, program.lines
            time.sleep(0.05)
        figures = Figures(
            options.records / (time.monotonic() - start),
            cpu_seconds(program.process.pid) / options.records,
            peak_resident_bytes(program.process.pid),
        )
        reader.assign(outputs)
        count = 0
        while count < options.records:
            assert not program.ended, program.lines
            for each in reader.consume(100_000, 0.2):
                assert each.key() == b"user-%d" % struct.unpack(">q", each.value()), f"{name} has a wrong plan"
                count += 1
    reader.close()
    return figures


def run_count(broker, command, name, options):
    total = options.records
    cli.call(broker, "topic", "create", name, "--partitions", str(PARTITIONS))
    settings = {"bootstrap.servers": broker.address, "group.id": name, "isolation.level": "read_uncommitted"}
    observer = confluent_kafka.Consumer(settings)
    inputs = [confluent_kafka.TopicPartition("events", index) for index in range(PARTITIONS)]
    with Program(*command, broker.address, name, broker.directory / name) as program:

        def reach(count):
            while (done := sum(max(each.offset, 0) for each in observer.committed(inputs))) < count:
                assert not program.ended, program.lines
                time.sleep(0.05)
            return done, time.monotonic(), cpu_seconds(program.process.pid)

        before = reach(int(total * options.warm_up)) if options.warm_up else (0, time.monotonic(), 0)
        records, seconds, cpu = (after - earlier for after, earlier in zip(reach(total), before))
        peak = peak_resident_bytes(program.process.pid)
    observer.close()
    return Figures(records / seconds, cpu / records, peak)


def check(broker, topic, expected):
    """Compares the last counts of a thousand keys."""
    consumer = confluent_kafka.Consumer(
        {"bootstrap.servers": broker.address, "group.id": "unused", "fetch.queue.backoff.ms": 5}
    )
    consumer.assign([confluent_kafka.TopicPartition(topic, index, 0) for index in range(PARTITIONS)])
    found = {}
    while messages := consumer.consume(100_000, 2):
        found |= {each.key(): struct.unpack(">q", each.value())[0] for each in messages if each.key() in expected}
    consumer.close()
    assert found == expected, f"{topic} has other counts"


def add_options(parser):
    parser.add_size("--rounds", 3, tiny=1)
    parser.add_size("--records", 6_000_000, tiny=5_000)
    parser.add_size("--warm-up", 1 / 3, tiny=0, help="the share of the count that is not measured")
    parser.add_argument("--only", choices=["count", "join"], help="measures only this topology")


def print_table(topology: str, results: dict[str, list[Figures]]) -> None:
    print(f"| {topology} | records a second | µs of CPU a record | peak resident memory, MB |\n|---|--:|--:|--:|")
    for title, rounds in results.items():
        rate, cpu, memory = map(statistics.median, zip(*rounds))
        print(f"| {title} | {rate:,.0f} | {cpu * 1e6:.2f} | {memory / 1e6:.0f} |")
    pairs = list(zip(results["MartletStreams"], results["Kafka Streams"]))
    ratios = [[own[index] / other[index] for own, other in pairs] for index in range(3)]
    print(f"| ratio | {' | '.join(map(summary, ratios))} |")


def main(options):
    require_variables("KAFKA_HOME")
    settings = {"martlet.shards": 3, "group.initial.rebalance.delay.ms": 0}
    with new_folder() as folder, brokers.Martlet(folder, settings) as broker:
        program = compile_swift("streams", product="count", is_tiny=options.tiny)
        expected = write_events(broker, options.records)
        write_plans(broker)
        for topology, run in {"count": run_count, "join": run_join}.items():
            if options.only not in (None, topology):
                continue
            commands = {
                "MartletStreams": [program, topology],
                "Kafka Streams": compile_java(f"streams/{topology.title()}.java", folder),
            }
            results = collections.defaultdict(list)
            for number in range(options.rounds):
                for title in in_turn(sorted(commands), number):
                    name = f"{title.replace(' ', '')}-{topology}-{number}"
                    os.sync()
                    results[title].append(run(broker, commands[title], name, options))
                    print(title, results[title][-1])
                    if topology == "count" and number == 0:
                        check(broker, name, expected)
            print_table(topology, results)
