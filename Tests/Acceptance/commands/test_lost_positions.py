"""Martlet's own readers, when a topic is replaced, grows, or is restored under them."""

import contextlib
import signal

import pytest
from confluent_kafka import Consumer, TopicPartition

from testkit import http_api
from testkit.cli import Commands
from testkit.disks import back_up, restore
from testkit.paths import BINARY
from testkit.programs import Program

SETTINGS = {"group.initial.rebalance.delay.ms": 0, "log.retention.ms": -1}
alone_and_in_a_group = pytest.mark.parametrize("options", ["", "--group readers"])


@pytest.fixture
def commands(make_broker):
    made = Commands(make_broker(settings=SETTINGS | {"offsets.topic.num.partitions": 1}).start())
    made.run("topic create t")
    return made


def write(commands, word, count, partition=0):
    commands.write("t", *({"value": f"{word}{n}", "partition": partition} for n in range(count)))


def follow(commands, options):
    return Program(BINARY, *f"consume t --from beginning -b {commands.broker.address} {options}".split())


@contextlib.contextmanager
def suspended(reader):
    reader.process.send_signal(signal.SIGSTOP)
    yield
    reader.process.send_signal(signal.SIGCONT)


def member(broker):
    return contextlib.closing(Consumer({"bootstrap.servers": broker.address, "group.id": "readers"}))


@alone_and_in_a_group
def test_a_replaced_topic_and_an_added_partition_are_read_from_their_start(commands, options):
    commands.run("topic alter t --partitions 2")
    write(commands, "old", 3)
    with follow(commands, options) as reader:
        reader.wait_for("old2")
        with suspended(reader):
            commands.run("topic delete t")
            commands.run("topic create t")
            write(commands, "new", 5)
        reader.wait_for("new4")
        assert "new0" in reader.lines
        reader.wait_for("deleted and created again")
        commands.run("topic alter t --partitions 2")
        write(commands, "added", 1, partition=1)
        reader.wait_for("added0")


@pytest.mark.martlet
@alone_and_in_a_group
@pytest.mark.parametrize("restarts", [0, pytest.param(2, marks=pytest.mark.nightly)])
def test_nothing_is_skipped_after_a_restore(commands, options, restarts):
    """The restored broker usually has a later epoch than the reader knows, because it takes that from the clock.

    After very quick restarts it can have the same one, or an earlier one.
    """
    write(commands, "kept", 1)
    back_up(commands.broker)
    for _ in range(restarts):
        commands.broker.restart_after_kill()
    write(commands, "lost", 3)
    with follow(commands, options) as reader:
        reader.wait_for("lost2")
        with suspended(reader):
            restore(commands.broker)
            write(commands, "new", 5)
        reader.wait_for("new4")
        assert "new0" in reader.lines
        assert options or reader.wait_for("t-0 was truncated")


def test_committed_offsets_have_epochs_and_are_validated_by_them(commands):
    read = "consume t --group readers --from beginning --until-end"
    write(commands, "old", 2)
    commands.run(read)
    with member(commands.broker) as other:
        epoch = other.committed([TopicPartition("t", 0)], 60)[0].leader_epoch
    assert epoch == 0
    commands.broker.stop()
    commands.broker.start()
    write(commands, "new", 3)
    with member(commands.broker) as other:
        # As if the first leader had had two more records.
        other.commit(offsets=[TopicPartition("t", 0, 4, leader_epoch=epoch)], asynchronous=False)
    done = commands.run(read)
    assert done.stdout.split() == ["new0", "new1", "new2"] and "truncated to offset 2" in done.stderr


@pytest.mark.martlet
def test_a_stream_does_not_resume_in_a_truncated_log(make_broker):
    broker = make_broker(settings=http_api.SETTINGS).start()
    http_api.Api(broker).create("t")
    back_up(broker)
    api = http_api.Api(broker)
    api.produce("t", "a", "b")
    with api.follow("t", offset=0) as stream:
        stream.take(2)
    restore(broker)
    broker.restart_after_kill()
    api = http_api.Api(broker)
    api.produce("t", "x", "y", "z")
    with api.follow("t", after=stream.id) as resumed:
        assert http_api.refusal(resumed.take, 1) == 410


def test_the_offset_of_a_group_that_begins_at_the_end_gets_an_epoch(commands):
    write(commands, "old", 2)
    commands.run("consume t --group readers --from end --until-end")
    with member(commands.broker) as other:
        (committed,) = other.committed([TopicPartition("t", 0)], 60)
    assert (committed.offset, committed.leader_epoch) == (2, 0)


def test_a_reset_stores_the_epoch_of_its_record_so_that_librdkafka_goes_on_committing(commands):
    write(commands, "old", 3)
    commands.broker.stop()
    commands.broker.start()
    commands.run("group reset-offsets readers --topic t --to-offset 1 --execute")
    with member(commands.broker) as reader:
        (committed,) = reader.committed([TopicPartition("t", 0)], 60)
        assert (committed.offset, committed.leader_epoch) == (1, 0)
        reader.assign([TopicPartition("t", 0)])
        assert reader.poll(60).offset() == 1
        assert reader.commit(asynchronous=False)[0].offset == 2
