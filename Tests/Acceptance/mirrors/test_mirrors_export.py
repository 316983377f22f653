"""The way back: `mirror run` from Martlet into Apache Kafka, where offsets cannot stay the same."""

import itertools
import json
import signal
import time

import pytest
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource

from testkit import brokers, clients, mirrors, raw, selection, transactions
from testkit.cli import call, run
from testkit.disks import back_up, restore
from testkit.paths import BINARY
from testkit.programs import Program
from testkit.raw import write
from testkit.transactional_clients import Confluent, begin_with
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    selection.need("KAFKA_HOME")
    with brokers.Kafka(tmp_path_factory.mktemp("kafka"), settings=mirrors.SETTINGS) as broker:
        yield broker


class Export:
    """A source with a topic `t`, and its mirror. The tests share Kafka, so each has a name and a prefix of its own."""

    numbers = itertools.count()

    def __init__(self, source, kafka):
        self.source, self.kafka, self.name = source, kafka, f"m{next(self.numbers)}"
        self.prefix = self.name + "-"
        self.copy = self.prefix + "t"
        self.journal = f"__martlet-mirror-{self.name}"
        self.command = ["mirror", "run", "--name", self.name, "--from", source.address, "--prefix", self.prefix, "t*"]
        clients.create_topic(source, "t")

    def run(self, *arguments):
        return run(self.kafka, *self.command, "--until-end", *arguments)

    def finish(self, *arguments):
        """What the command tells on its error stream."""
        done = self.run(*arguments)
        assert done.returncode == 0, done.stderr
        return done.stderr

    def refusal(self, *arguments):
        done = self.run(*arguments)
        assert done.returncode == 1, done.stderr
        return done.stderr

    def start(self, *arguments):
        return Program(BINARY, *self.command, *arguments, "-b", self.kafka.address)

    def values(self):
        return transactions.read_settled(self.kafka, self.copy)

    def verify(self):
        done = run(self.kafka, "mirror", "verify", self.name, "--from", self.source.address, "--json")
        assert done.stdout, done.stderr
        return done.returncode, [json.loads(line) for line in done.stdout.splitlines()]


@pytest.fixture
def export(make_broker, kafka):
    return Export(make_broker("source", settings=mirrors.QUICK_COMPACTION).start(), kafka)


def records(broker, topic, partitions=1):
    """The committed records of each partition: the offset, and all that is mirrored."""
    transactions.settled_ends([broker], topic, partitions)
    consumer = transactions.consumer(broker, **{"enable.partition.eof": True})
    consumer.assign([TopicPartition(topic, each, -2) for each in range(partitions)])
    found, ended = [[] for _ in range(partitions)], set()
    while len(ended) < partitions:
        for each in consumer.consume(1000, 0.05):
            if each.error():
                ended.add(each.partition())
            else:
                found[each.partition()].append(
                    (each.offset(), (each.key(), each.value(), each.headers(), each.timestamp()[1]))
                )
    consumer.close()
    return found


def contents(broker, topic, partitions=1):
    return [[content for _, content in each] for each in records(broker, topic, partitions)]


def settings(broker, topic):
    admin = AdminClient({"bootstrap.servers": broker.address})
    (described,) = admin.describe_configs([ConfigResource("topic", topic)]).values()
    return {key: entry.value for key, entry in described.result(60).items()}


def wait_for_end(export, end, topic="t"):
    wait_until(lambda: transactions.ends([export.kafka], export.prefix + topic, stable=True)[0] >= end, seconds=120)


def test_topics_settings_and_records_follow_the_source(export, kafka):
    source, wide = export.source, export.prefix + "t.wide"
    clients.create_topic(
        source,
        "t.wide",
        2,
        **{
            "retention.ms": "-1",
            "retention.bytes": "123456789",
            "martlet.value.subject.name.strategy": "io.confluent.kafka.serializers.subject.RecordNameStrategy",
            "message.timestamp.after.max.ms": "99999999999",
        },
    )
    clients.create_topic(source, "t.stamped", **{"message.timestamp.type": "LogAppendTime"})
    clients.create_topic(source, "t.not")
    write(source, "t.stamped", "stamped")
    producer = Producer({"bootstrap.servers": source.address, "compression.type": "zstd"})
    for number in range(600):
        producer.produce(
            "t.wide",
            [None, b"", b"value"][number % 3],
            [None, b"key"][number % 2],
            number % 2,
            timestamp=[1 + number, int(time.time() + 86_400) * 1000][number % 7 == 0],
            headers=[("a", b"1"), ("a", None)][: number % 3],
        )
    assert producer.flush(60) == 0
    with export.start("--exclude", "t.not", "--set", "segment.ms=999999") as running:
        running.wait_for("fetches 3 topics")
        running.wait_for("t.stamped has message.timestamp.type=CreateTime.* set it to LogAppendTime")
        running.wait_for("is without martlet.value.subject.name.strategy")
        assert settings(kafka, wide).items() >= {"retention.bytes": "123456789", "segment.ms": "999999"}.items()
        call(source, "topic", "alter", "t.wide", "--partitions", "3")
        call(source, "config", "unset", "--topic", "t.wide", "retention.bytes")
        write(source, "t.wide", "third", partition=2)
        clients.create_topic(source, "two")
        write(source, "two", "late")
        wait_for_end(export, 1, "two")
        wait_until(lambda: min(transactions.ends([kafka], wide, 3)) > 0, seconds=120)
        running.process.send_signal(signal.SIGINT)
        assert running.process.wait(60) == 130
    assert settings(kafka, wide)["retention.bytes"] == "-1" and export.prefix + "t.not" not in call(
        kafka, "topic", "list"
    )
    for topic, partitions in [("t.wide", 3), ("t.stamped", 1), ("two", 1)]:
        assert contents(kafka, export.prefix + topic, partitions) == contents(source, topic, partitions)


def test_groups_continue_at_the_same_record(export, kafka):
    source, writer = export.source, Confluent(export.source, "writer")
    for number in range(6):
        begin_with(writer, "t", f"{number} a", f"{number} b")
        writer.abort() if number % 3 == 1 else writer.commit()
        if number == 2:
            export.finish()
    (end,) = transactions.settled_ends([source], "t")
    for offset in range(end + 2):
        mirrors.commit(source, f"{export.name}-{offset}", "t", offset, epoch=50, metadata="mine")
    mirrors.commit(source, "other", "t", 1)
    export.finish("--group", export.name + "-*")

    (originals,), (copied,) = records(source, "t"), records(kafka, export.copy)
    assert len(copied) == 8 and [each for _, each in copied] == [each for _, each in originals]
    for offset in range(end + 2):
        done = sum(each < offset for each, _ in originals)
        expected = copied[done][0] if done < len(copied) else copied[-1][0] + 1
        assert mirrors.offsets(kafka, f"{export.name}-{offset}") == {(export.copy, 0): (expected, 0, "mine")}
    assert mirrors.offsets(kafka, "other") == {}

    group = export.name + "-7"
    member = transactions.consumer(kafka, group, **{"auto.offset.reset": "error"})
    member.subscribe([export.copy])
    assert member.poll(60).value() == b"2 b"
    before = mirrors.offsets(kafka, group)
    mirrors.commit(source, group, "t", end)
    assert f"group {group} are not mirrored: it has members at the target" in export.finish("--group", group)
    assert mirrors.offsets(kafka, group) == before
    member.close()


def test_a_compacted_topic_with_more_ranges_than_a_page(export, kafka):
    source, copy = export.source, export.prefix + "t.keys"
    clients.create_topic(
        source, "t.keys", **{"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0"}
    )
    producer = Producer({"bootstrap.servers": source.address})
    for number in range(800):
        producer.produce("t.keys", str(number), str(number) if number % 2 else "key")
    assert producer.flush(60) == 0
    wait_until(lambda: write(source, "t.keys", "rolls") and records(source, "t.keys")[0][0][0] == 1, seconds=120)
    export.finish()
    mirrors.commit(source, export.name, "t.keys", 300)
    export.finish()
    assert mirrors.offsets(kafka, export.name)[copy, 0][0] == 150 and dict(records(kafka, copy)[0])[150][1] == b"301"
    code, (_, row) = export.verify()
    assert (
        (code, row["different"]) == (0, 0)
        and row["equal"] > 400
        and settings(kafka, copy)["cleanup.policy"] == "compact"
    )


@pytest.mark.parametrize("retention", [1200, 86_400_000])
def test_a_gap_ends_the_command_only_if_it_may_hide_a_tombstone(export, retention):
    source = export.source
    clients.create_topic(source, "t.keys", **mirrors.COMPACTED, **{"delete.retention.ms": str(retention)})

    def values(broker, topic):
        return [value for key, value, *_ in contents(broker, topic)[0] if key == b"customer"]

    mirrors.write_keyed(source, "customer", b"address", topic="t.keys")
    export.finish()
    mirrors.write_keyed(source, "customer", b"replaced", topic="t.keys")
    mirrors.write_keyed(source, "customer", None, topic="t.keys")
    kept = [] if retention == 1200 else [None]
    wait_until(lambda: write(source, "t.keys", "rolls") and values(source, "t.keys") == kept, seconds=120)
    if kept:
        export.finish()
        assert values(export.kafka, export.prefix + "t.keys")[-1] is None
    else:
        for _ in range(2):
            assert "may have removed a tombstone at offset 1 " in export.refusal()


@pytest.mark.parametrize("first_leader", [1, 2])
def test_a_first_copy_ends_at_a_gap_if_it_has_read_two_replicas(export, tmp_path, first_leader):
    def copy_one_record(leader):
        mirrors.elect(source, leader)
        before = max(transactions.ends([export.kafka], export.copy)[0], 0)
        with export.start("--throttle", "1K"):
            wait_until(lambda: transactions.ends([export.kafka], export.copy, stable=True)[0] > before, seconds=120)

    with mirrors.unevenly_compacted(tmp_path / "cluster") as source:
        export.command[export.command.index("--from") + 1] = source.address
        copy_one_record(first_leader)
        copy_one_record(1)
        mirrors.elect(source, 2)
        assert "may have removed a tombstone at offset 2 " in export.refusal()


def test_markers_and_aborted_records_are_no_gap_after_the_retention(export):
    clients.create_topic(export.source, "t.keys", **{"cleanup.policy": "compact", "delete.retention.ms": "0"})
    write(export.source, "t.keys", "first")
    export.finish()
    guarantee_ends = time.time() + 1
    producer = Producer({"bootstrap.servers": export.source.address, "transactional.id": "writer"})
    producer.init_transactions(60)
    for end in (producer.commit_transaction, producer.abort_transaction, producer.commit_transaction):
        producer.begin_transaction()
        producer.produce("t.keys", b"value", b"customer")
        assert producer.flush(60) == 0
        end(60)
    written = contents(export.source, "t.keys")
    wait_until(lambda: time.time() > guarantee_ends)
    export.finish()
    assert contents(export.kafka, export.prefix + "t.keys") == written


def test_a_promoted_topic_goes_back(export, kafka):
    source, origin = export.source, "t." + export.name
    clients.create_topic(kafka, origin)
    write(kafka, origin, "old")
    mirrors.create(kafka, source, origin)
    mirrors.wait_for_end([kafka], source)
    assert f"topic {origin} is not mirrored: it has come from the target" in export.finish()
    assert export.prefix + origin not in call(kafka, "topic", "list")
    mirrors.promote(source, "--now")
    write(source, origin, "new")
    back = ["mirror", "run", "--name", export.name, "--from", source.address, origin, "--until-end"]
    refused = run(kafka, *back)
    assert (
        refused.returncode == 1
        and "has records that this mirror has not written" in refused.stderr
        and "--prefix" in refused.stderr
    )
    call(kafka, "topic", "delete", origin)
    wait_until(lambda: origin not in call(kafka, "topic", "list"), seconds=120)
    call(kafka, *back)
    assert transactions.read_settled(kafka, origin) == ["old", "new"]


def test_a_second_command_fences_the_first_and_a_foreign_record_stops_it(export, kafka):
    write(export.source, "t", "first")
    with export.start() as first:
        wait_for_end(export, 2)
        with export.start() as second:
            second.wait_for("fetches 1 topic")
            write(export.source, "t", "second")
            first.wait_for("another command has taken this mirror over")
            assert first.process.wait(60) == 1
            wait_for_end(export, 4)
            write(kafka, export.copy, "foreign")
            write(export.source, "t", "third")
            second.wait_for("has records that this mirror has not written, from offset 4 on")
            assert second.process.wait(60) == 1
    assert export.values() == ["first", "second", "foreign"]


def test_a_source_that_changes_its_past(export, kafka):
    source = export.source
    write(source, "t", "kept")
    export.finish()
    write(source, "t", "lost", "too", "behind")
    assert raw.delete_records(source, "t", before=3) == 0
    assert "t-0: the source deleted offsets 1 to 2 before they were mirrored" in export.finish()
    assert export.values() == ["kept", "behind"]
    code, (row,) = export.verify()
    assert (code, row["equal"], row["retention"]) == (0, 1, 1)

    with export.start() as running:
        running.wait_for("fetches 1 topic")
        source.stop()
        for segment in source.data.glob("t-0/*"):
            if segment.name != "partition.metadata":
                segment.unlink()
        source.start()
        running.wait_for("t-0 was mirrored up to offset 4, and has become shorter")
    assert "has become shorter" in export.refusal()
    call(source, "topic", "delete", "t")
    clients.create_topic(source, "t")
    write(source, "t", *"abcde")
    assert "made anew" in export.refusal()
    call(kafka, "topic", "delete", export.copy)
    wait_until(lambda: export.copy not in call(kafka, "topic", "list"), seconds=120)
    export.finish()
    assert export.values() == list("abcde")


def test_what_is_refused(export, kafka):
    assert "--follow-deletions works only into Martlet" in export.refusal("--follow-deletions")
    assert "--acls works only into Martlet" in export.refusal("--acls", "covering")
    assert "is the target itself" in run(kafka, "mirror", "run", "--from", kafka.address, "t").stderr
    assert "no mirror named none" in run(kafka, "mirror", "verify", "none").stderr


@pytest.mark.parametrize("blocked", ["journal", "copy"])
def test_a_transaction_that_stays_open_at_the_target_is_named(export, kafka, blocked):
    write(export.source, "t", "first")
    export.finish()
    topic = getattr(export, blocked)
    foreign = begin_with(Confluent(kafka, f"foreign-{export.name}", timeout=600_000), topic, "open", key="foreign")
    with export.start("--until-end") as running:
        running.wait_for(f"{topic}-0 has an open transaction")
        foreign.abort()
        assert running.process.wait(120) == 0, running.lines
    assert export.values() == ["first"]


def test_nothing_is_lost_or_doubled_over_kills(export, kafka):
    source, values = export.source, [f"{number:0500}" for number in range(4000)]
    for start in range(0, len(values), 20):
        write(source, "t", *values[start : start + 20])

    def copy_end():
        return transactions.ends([kafka], export.copy)[0]

    def growth():
        """A condition that holds when records have arrived, and so mostly before their commit."""
        goal = min(max(copy_end(), 0) + 2, len(values))
        return lambda: copy_end() >= goal

    def is_blocked(running):
        return any("has an open transaction" in line for line in running.lines)

    def wait_for_growth(running):
        wait_until(growth(), seconds=120)
        assert not is_blocked(running), running.lines

    def wait_with_repair(running, condition):
        """After a kill, Kafka 4.3.1 was seen to leave a committed transaction open. The same process has to go on
        when that is repaired."""
        wait_until(lambda: condition() or is_blocked(running), seconds=120)
        if not condition():
            for topic in (export.copy, export.journal):
                transactions.commit_open_transactions(kafka, topic)
            wait_until(condition, seconds=120)

    for _ in range(4):
        with export.start("--throttle", "100K") as running:
            wait_for_growth(running)
    with export.start("--throttle", "100K") as running:
        for victim in (source, kafka):
            wait_for_growth(running)
            victim.restart_after_kill()
        wait_with_repair(running, growth())
        assert running.process.poll() is None, running.lines
    mirrors.commit(source, export.name, "t", 3999)
    with export.start("--until-end") as running:
        wait_with_repair(running, lambda: running.ended)
        assert running.process.wait(30) == 0, running.lines
    transactions.check_exactly_once([export.values()], [values])
    assert mirrors.offsets(kafka, export.name)[export.copy, 0][0] == records(kafka, export.copy)[0][-1][0]
    code, (row,) = export.verify()
    assert (code, row["equal"]) == (0, len(values))


def test_a_source_that_was_truncated_and_has_grown_again_is_refused(export):
    write(export.source, "t", "kept")
    back_up(export.source)
    write(export.source, "t", "lost")
    export.finish()
    restore(export.source)
    # This start begins an epoch after that of the lost record, as an unclean election does.
    export.source.restart_after_kill()
    write(export.source, "t", "new", "newer")
    assert "the source has lost records" in export.refusal()
