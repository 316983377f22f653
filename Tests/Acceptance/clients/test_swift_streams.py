"""MartletStreams beside Kafka Streams, and under kills. It needs `make build-tests`."""

import collections
import contextlib
import heapq
import os
import random
import shutil
import signal
import struct
import subprocess
import time

import confluent_kafka
import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from testkit import brokers, clusters
from testkit.paths import CLIENT_BUILD, JAVA_SOURCES
from testkit.programs import Program, wait_while_running
from testkit.selection import need

pytestmark = [pytest.mark.nightly, pytest.mark.martlet, pytest.mark.timeout(1800)]

EXERCISER = CLIENT_BUILD / "ClientExerciser"
SEED = int(os.environ.get("MARTLET_SEED", "1"))
SETTINGS = {
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 1000,
    "group.initial.rebalance.delay.ms": 0,
    "group.min.session.timeout.ms": 1000,
}
Input = collections.namedtuple("Input", "time topic key number")
WINDOWS = ["tumbling", "hopping", "session"]
TABLE_JOINS = ["table-inner", "table-left"]
JOINS = ["stream-inner", "stream-left", "stream-outer"]


def create(cluster, topics, partitions):
    admin = AdminClient({"bootstrap.servers": cluster.address})
    new = [NewTopic(topic, partitions, config={"retention.ms": "-1"}) for topic in topics]
    for created in admin.create_topics(new).values():
        created.result()


def properties(path, settings):
    path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    return path


def make_producer(cluster):
    settings = {"bootstrap.servers": cluster.address, "enable.idempotence": True, "partitioner": "murmur2_random"}
    return confluent_kafka.Producer(settings)


class Reader(contextlib.AbstractContextManager):
    """The committed records of a topic so far, as pairs of key and value."""

    def __init__(self, cluster, topic, partitions):
        self.records = []
        self.consumer = confluent_kafka.Consumer(
            {"bootstrap.servers": cluster.address, "group.id": "unused", "log_level": 0}
        )
        self.consumer.assign([confluent_kafka.TopicPartition(topic, index, 0) for index in range(partitions)])

    def read(self):
        messages = self.consumer.consume(100_000, 0.1)
        self.records += [(each.key().decode(), each.value()) for each in messages if not each.error()]
        return self.records

    def __exit__(self, *_):
        self.consumer.close()


@pytest.fixture(scope="session")
def kafka_streams(tmp_path_factory):
    home, classes = need("KAFKA_HOME"), tmp_path_factory.mktemp("streams")
    path = f"{classes}:{home}/libs/*"
    subprocess.run(
        ["javac", "-proc:none", "-cp", path, "-d", classes, JAVA_SOURCES / "streams/AllKinds.java"], check=True
    )
    logging = f"-Dlog4j2.configurationFile={home}/config/tools-log4j2.yaml"
    return ["java", "-XX:TieredStopAtLevel=1", logging, "-cp", path, "AllKinds"]


def write_random_inputs(cluster, generator):
    """Times mostly rise. A quarter of the records is out of order, and many of those are late.

    No two topics have the same time, since the order of such records is not defined. Returns the records by topic.
    """
    producer, written = make_producer(cluster), collections.defaultdict(list)
    for index, topic in enumerate(["left", "right", "table"]):
        now = 10_000
        for number in range(1_500):
            now += generator.randrange(4)
            delay = generator.choice([0, 0, 0, generator.randrange(90)])
            value = None if topic == "table" and number % 5 == 0 else struct.pack(">q", number)
            record = Input((now - delay) * 3 + index, topic, f"k{generator.randrange(8)}", number)
            producer.produce(f"t-{topic}", value, record.key, timestamp=record.time)
            written[topic].append(record)
    # The first of these closes all windows. The results of the second come after all others.
    for key, timestamp in [("closing", 1_000_000), ("last", 2_000_000)]:
        producer.produce("t-left", struct.pack(">q", 0), key, timestamp=timestamp)
    assert producer.flush(60) == 0
    return written


def results_that_may_differ(inputs, within, grace):
    """The results without a match that only MartletStreams may have, and those that only Kafka Streams may have.

    Kafka Streams reports unmatched records some time after their window and grace, so a later match may or may not
    suppress such a result there: see findings/kafka-streams-delays-unmatched-join-results.sh. It reports a record that
    comes after its window at once, even if a match follows within the grace.
    """
    waiting, matched_too_late, reported_too_early, stream_time = [], set(), set(), 0
    for record in heapq.merge(inputs["left"], inputs["right"], key=lambda each: each.time):
        for other, arrival in list(waiting):
            if other.topic != record.topic and other.key == record.key and abs(other.time - record.time) <= within:
                waiting.remove((other, arrival))
                text = f"{other.number}+null" if other.topic == "left" else f"null+{other.number}"
                if other.time + within + grace < stream_time:
                    matched_too_late.add((other.key, text.encode()))
                elif other.time + within < arrival:
                    reported_too_early.add((other.key, text.encode()))
        stream_time = max(stream_time, record.time)
        waiting.append((record, stream_time))
    return matched_too_late, reported_too_early


def joined_with_table(inputs):
    """Each record with the table's value at its time. Kafka Streams misses the rows that are out of order."""
    rows = sorted(inputs["table"], key=lambda row: row.time)
    results = []
    for record in inputs["left"]:
        earlier = [row.number for row in rows if row.key == record.key and row.time <= record.time]
        value = earlier[-1] if earlier and earlier[-1] % 5 else "null"
        results.append((record.key, f"{record.number}+{value}".encode()))
    return sorted(results)


def final_results(records, kind):
    """For a join all its results, and for windows the last value of each."""
    own = [(key.removeprefix(f"{kind} "), value) for key, value in records if key.startswith(f"{kind} k")]
    if kind in TABLE_JOINS + JOINS:
        return sorted(own)
    return {key: value for key, value in dict(own).items() if value is not None}


@pytest.mark.parametrize("kind, grace", [("martlet", 0), ("martlet", 45), ("martlet", 150), ("kafka", 21)])
def test_results_are_those_of_kafka_streams(kind, grace, kafka_streams, tmp_path):
    generator = random.Random(SEED + grace)
    settings = {
        "grace": grace,
        "size": generator.randint(30, 90),
        "advance": generator.randint(7, 30),
        "cache.bytes": 200_000,
    }
    settings |= {"gap": generator.randint(10, 60), "within": generator.randint(5, 60)}
    with {"martlet": brokers.Martlet, "kafka": brokers.Kafka}[kind](tmp_path / "broker", SETTINGS) as broker:
        create(broker, [f"t-{name}" for name in ["left", "right", "table", "java", "swift"]], 1)
        inputs = write_random_inputs(broker, generator)
        settings |= {"bootstrap.servers": broker.address, "state.dir": tmp_path / "state"}
        file = properties(tmp_path / "client.properties", settings)
        results = {}
        for name, command in {"java": [*kafka_streams, file, "t"], "swift": [EXERCISER, file, "compare", "t"]}.items():
            with Program(*command) as program, Reader(broker, f"t-{name}", 1) as reader:
                wait_while_running([program], lambda: any(key == "table-left last" for key, _ in reader.read()))
                results[name] = reader.records
    joined = joined_with_table(inputs)
    assert final_results(results["swift"], "table-left") == joined
    assert final_results(results["swift"], "table-inner") == [each for each in joined if b"null" not in each[1]]
    for each in WINDOWS + JOINS:
        expected = final_results(results["java"], each)
        actual = final_results(results["swift"], each)
        if each in ("stream-left", "stream-outer"):
            matched_too_late, reported_too_early = results_that_may_differ(inputs, settings["within"], grace)
            expected = [result for result in expected if result not in reported_too_early]
            suppressed = matched_too_late - set(expected)
            print(
                f"{each}: {len(expected)} results, and {len(suppressed.intersection(actual))} that Kafka Streams lacks"
            )
            actual = [result for result in actual if result not in suppressed]
        assert len(expected) > 100 and actual == expected, (each, settings)
        if each in WINDOWS:
            assert final_results(results["swift"], f"final-{each}") == expected, (each, settings)
    counted = sum(map(int, final_results(results["java"], "tumbling").values()))
    assert counted < sum(range(1_500)), "no record was late"


class Workers(contextlib.AbstractContextManager):
    """Two instances of the application `count`, with a cache that is far smaller than their state."""

    def __init__(self, cluster, directory):
        self.cluster = cluster
        self.directory = directory
        self.programs = [self.start(index) for index in range(2)]

    def state(self, index):
        return self.directory / f"state-{index}"

    def start(self, index):
        settings = {
            "bootstrap.servers": self.cluster.address,
            "state.dir": self.state(index),
            "cache.bytes": 100_000,
            "session.timeout.ms": 2000,
            "heartbeat.interval.ms": 300,
            "transaction.timeout.ms": 4000,
            "request.timeout.ms": 5000,
        }
        return Program(EXERCISER, properties(self.directory / f"{index}.properties", settings), "count", "t")

    def kill(self, index, state):
        """`state` says what the next process finds: the directory as it is, none, or the one of an earlier kill."""
        self.programs[index].__exit__()
        own, earlier = self.state(index), self.directory / f"earlier-{index}"
        if state == "stale" and earlier.exists():
            shutil.rmtree(own, ignore_errors=True)
            earlier.rename(own)
        elif state == "lost":
            shutil.rmtree(own, ignore_errors=True)
        elif own.exists() and not earlier.exists():
            shutil.copytree(own, earlier)
        self.programs[index] = self.start(index)

    def __exit__(self, *_):
        for program in self.programs:
            program.__exit__()


def test_results_are_exact_over_fifty_kills(tmp_path):
    generator = random.Random(SEED)
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(clusters.Cluster(tmp_path / "cluster", SETTINGS))
        create(cluster, ["t-numbers", "t-counts", "t-sums"], 4)
        workers = stack.enter_context(Workers(cluster, tmp_path))
        counts, sums = (stack.enter_context(Reader(cluster, topic, 4)) for topic in ("t-counts", "t-sums"))
        producer = make_producer(cluster)
        written, expected_sums, faults = 0, collections.Counter(), collections.Counter()

        def write(count):
            """Each number is its record's time too, so no record is late."""
            nonlocal written
            for number in range(written + 1, written + count + 1):
                producer.produce("t-numbers", struct.pack(">q", number), f"k{number % 97}", timestamp=number)
                expected_sums[f"k{number % 97} {number // 1000 * 1000}"] += number
            written += count
            # Delivered records count against the producer's queue until it is polled.
            producer.poll(0)

        def write_until_progress():
            """It returns while the workers are busy, at a random point of their commit interval."""
            target = len(counts.read()) + 100

            def has_progressed():
                write(100)
                return len(counts.read()) >= target

            wait_while_running(workers.programs, has_progressed)
            write(500)
            time.sleep(generator.uniform(0, 0.2))

        while faults.total() - faults["paused"] < 50:
            write_until_progress()
            index = generator.randrange(2)
            fault = generator.choice(["kept", "kept", "lost", "stale", "broker", "broker", "paused"])
            faults[fault] += 1
            if fault == "broker":
                cluster.kill([generator.choice(cluster.brokers)], meanwhile=write_until_progress)
                cluster.heal()
            elif fault == "paused":
                # All records come only once the other worker has taken over the partitions.
                workers.programs[index].process.send_signal(signal.SIGSTOP)
                write(100)
                wait_while_running(workers.programs, lambda: len(counts.read()) >= written)
                workers.programs[index].process.send_signal(signal.SIGCONT)
            else:
                workers.kill(index, state=fault)

        for partition in range(4):
            producer.produce("t-numbers", struct.pack(">q", 0), "closing", partition, timestamp=10**9)
        assert producer.flush(120) == 0
        wait_while_running(
            workers.programs, lambda: len(counts.read()) >= written + 4 and len(sums.read()) >= len(expected_sums)
        )

    expected_counts = collections.Counter(str(number % 500) for number in [0, 0, 0, 0, *range(1, written + 1)])
    sequences = collections.defaultdict(list)
    for key, value in counts.records:
        sequences[key] += struct.unpack(">q", value)
    assert sequences == {key: list(range(1, count + 1)) for key, count in expected_counts.items()}
    assert sorted((key, *struct.unpack(">q", value)) for key, value in sums.records) == sorted(expected_sums.items())
    print(f"{written} records, {len(expected_sums)} windows, faults: {dict(faults)}")
