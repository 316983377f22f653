"""A broker with more partitions than it may have open files, or than its disk has inodes."""

import os
import re
import subprocess
import urllib.request

import pytest
from confluent_kafka import Producer

from testkit import cli, raw, wire
from testkit.record_batches import build_batch
from testkit.reserved_ports import reserve_port
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet

PARTITIONS = 600
# So many records of a partition fit into its first block.
MOST_ROUNDS = 40


def write_rounds(broker, rounds):
    """Writes one record to each partition in each round, and waits for all of them before the next."""
    errors = []
    producer = Producer({"bootstrap.servers": broker.address, "enable.idempotence": True})
    for number in rounds:
        for partition in range(PARTITIONS):
            producer.produce(
                "t", f"<{partition}:{number}>", partition=partition, on_delivery=lambda e, _: errors.append(e)
            )
        assert producer.flush(60) == 0
    assert not any(errors)


def expect_rounds(broker, count):
    read = cli.call(broker, "consume", "t", "--from", "beginning", "--until-end").split()
    assert sorted(read) == sorted(
        f"<{partition}:{number}>" for partition in range(PARTITIONS) for number in range(count)
    )


def test_logs_without_an_open_file_use_the_write_ahead_log(make_broker):
    broker = make_broker(prefix=["prlimit", "--nofile=400:400"]).start()
    cli.call(broker, "topic", "create", "t", "--partitions", str(PARTITIONS))
    rounds = 0

    def is_a_whole_round_logged():
        nonlocal rounds
        write_rounds(broker, [rounds])
        logged = b"".join(path.read_bytes() for path in (broker.data / "write-ahead-log").glob("*.wal"))
        found = set(re.findall(rb"<\d+:%d>" % rounds, logged))
        rounds += 1
        return len(found) == PARTITIONS or rounds == MOST_ROUNDS

    wait_until(is_a_whole_round_logged, 120, interval=0.5)
    assert rounds < MOST_ROUNDS
    broker.restart_after_kill()
    expect_rounds(broker, rounds)

    write_rounds(broker, [rounds])
    assert broker.stop() == 0
    files = list((broker.data / "t-0").iterdir())
    assert sorted(file.name for file in files) == [
        "00000000000000000000.log",
        "leader-epoch-checkpoint",
        "partition.metadata",
    ]
    assert all(file.stat().st_blocks * 512 <= max(file.stat().st_blksize, 4096) for file in files)
    assert "no damage" in cli.martlet("log", "verify", broker.data).stdout
    broker.start()
    expect_rounds(broker, rounds + 1)


def test_writes_that_a_tick_had_no_time_for_give_their_memory_back(make_broker):
    """The first segments of so many partitions take several ticks, and their batches wait as copies."""
    http = f"127.0.0.1:{reserve_port()}"
    broker = make_broker(settings={"martlet.http.listeners": http, "martlet.shards": 1}).start()
    cli.call(broker, "topic", "create", "t", "--partitions", "2000")
    connection = raw.Raw(broker)
    response = connection.call(
        "Produce", 8, **wire.produce_values("t", dict.fromkeys(range(2_000), build_batch([(None, b"v")])))
    )
    assert not any(row["errorCode"] for row in response["responses"][0]["partitionResponses"])
    connection.close()

    def used_bytes():
        with urllib.request.urlopen(f"http://{http}/metrics") as metrics:
            return float(re.search(r"^martlet_memory_used_bytes (\S+)$", metrics.read().decode(), re.MULTILINE)[1])

    wait_until(lambda: used_bytes() == 0, 20, what="the memory to be free")


def test_one_request_can_reassign_all_partitions(make_broker):
    broker = make_broker().start()
    cli.call(broker, "topic", "create", "t", "--partitions", "2000")
    partitions = [{"partitionIndex": index, "replicas": [1]} for index in range(2_000)]
    connection = raw.Raw(broker)
    response = connection.call("AlterPartitionReassignments", 0, topics=[{"name": "t", "partitions": partitions}])
    connection.close()
    assert [row["errorCode"] for row in response["responses"][0]["partitions"]] == [0] * 2_000


@pytest.mark.nightly
@pytest.mark.parametrize("free_inodes", [0, 1])
def test_a_first_record_without_inodes_is_refused_or_kept(small_disk, make_broker, free_inodes):
    """One inode is enough for the segment, but not for the leader epochs."""
    disk = small_disk(64)
    subprocess.run(["mount", "-o", "remount,nr_inodes=200", disk], check=True)
    broker = make_broker()
    broker.data = disk / "data"
    broker.start()
    cli.call(broker, "topic", "create", "t", "--partitions", "1")
    fillers = [disk / f"filler-{number}" for number in range(os.statvfs(disk).f_favail - free_inodes)]
    for filler in fillers:
        filler.touch()
    connection = raw.Raw(broker)

    def produce(value):
        connection.send_produce("t", [(None, value)])
        return connection.receive_produce()[0] == 0

    is_kept = produce(b"first")
    assert is_kept == bool(free_inodes)
    for filler in fillers:
        filler.unlink()
    wait_until(lambda: produce(b"second"))
    broker.restart_after_kill()
    read = cli.call(broker, "consume", "t", "--from", "beginning", "--until-end").split()
    assert read == ["first"] * is_kept + ["second"]
