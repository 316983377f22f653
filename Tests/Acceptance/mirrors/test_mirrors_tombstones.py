"""A mirror halts where compaction at its source may have removed a tombstone, and at no other gap."""

import pytest
from confluent_kafka import Producer

from testkit import clients, mirrors, transactions
from testkit.cli import call, run
from testkit.mirrors import write
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
SETTINGS = mirrors.SETTINGS | {"log.cleaner.backoff.ms": 20, "log.initial.task.delay.ms": 100}
COMPACTED = {"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"}


@pytest.fixture
def source(make_broker):
    return make_broker("source", settings=SETTINGS).start()


@pytest.fixture
def target(make_broker):
    return make_broker("target", settings=SETTINGS).start()


def write_customer(source, value):
    producer = Producer({"bootstrap.servers": source.address})
    producer.produce("t", value, b"customer")
    assert producer.flush(60) == 0


def keys(broker):
    return call(broker, "consume", "t", "--from", "beginning", "--until-end", "--format", "{key}").split()


def delete_customer_and_its_tombstone(source):
    write_customer(source, None)
    wait_until(lambda: write(source, "t", "rolls") and "customer" not in keys(source), seconds=120)


def final_state(source, target):
    """The partition's state once it has halted or reached the end of the source."""
    end = transactions.settled_ends([source], "t")[0]
    status = mirrors.wait_for(target, lambda row: row["state"] == "halted" or row["verifiedOffset"] == end)
    return status["partitions"][0]["state"]


def test_a_tombstone_that_was_removed_during_an_outage_halts_until_a_recopy(source, target):
    clients.create_topic(source, "t", **COMPACTED, **{"delete.retention.ms": "1200"})
    write_customer(source, b"address")
    mirrors.create(source, target, "t", "--set", "delete.retention.ms=86400000")
    mirrors.wait_for_end([source], target)
    target.kill()
    delete_customer_and_its_tombstone(source)
    # This comes too late for the tombstone, but gives the second copy time.
    call(source, "config", "set", "--topic", "t", "delete.retention.ms=86400000")
    target.start()
    assert final_state(source, target) == "halted"
    for command in ("status", "promote"):
        done = run(target, "mirror", command, "m")
        assert done.returncode == 1 and "may have removed a tombstone" in done.stdout + done.stderr

    call(target, "mirror", "recopy", "m", "t")
    mirrors.wait_for_end([source], target)
    assert "customer" not in keys(target)


@pytest.mark.nightly
def test_so_does_one_that_a_slow_mirror_reaches_too_late(source, target):
    clients.create_topic(source, "t", **COMPACTED, **{"delete.retention.ms": "1200"})
    write_customer(source, bytes(150_000))
    mirrors.create(source, target, "t", "--throttle", "10K")
    mirrors.wait_for_end([source], target)
    delete_customer_and_its_tombstone(source)
    assert final_state(source, target) == "halted" or run(target, "mirror", "verify", "m").returncode == 0


def test_gaps_within_the_retention_are_mirrored_also_after_a_crash(source, target):
    def make_gap():
        replaced = write(source, "t", "replaced")
        wait_until(lambda: write(source, "t", "rolls") and replaced not in mirrors.batches([source], "t"), seconds=120)

    clients.create_topic(source, "t", **COMPACTED)
    write_customer(source, b"address")
    make_gap()
    mirrors.create(source, target, "t", "--set", "delete.retention.ms=0")
    assert final_state(source, target) == "copying"
    target.kill()
    make_gap()
    target.start()
    assert final_state(source, target) == "copying"
