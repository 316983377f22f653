"""Restore points of three brokers that are killed under a transactional load."""

import operator
import os
import select
import shutil
import subprocess
import sys
import threading

import pytest

from testkit import backups, bookkeeper, brokers
from testkit.backups import TIERED, Backup, await_recovery, checkpoint, values
from testkit.cli import call, describe_topic, run
from testkit.clients import Background, create_topic
from testkit.clusters import Cluster
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet

PARTITIONS = 3
# `RESTORES=100` checks more points.
RESTORES = int(os.environ.get("RESTORES", 6))


class Payments:
    """Writes orders without transactions, and has bookkeepers enter each in two ledgers, in transactions.

    The orders and one of the ledgers are tiered.
    """

    def __init__(self, cluster):
        self.cluster = cluster
        for topic in ("orders", "debits"):
            create_topic(cluster, topic, PARTITIONS, 3, **TIERED, **{"segment.ms": "500"})
        create_topic(cluster, "credits", PARTITIONS, 3)
        self.is_ending = threading.Event()
        self.commits = [0] * PARTITIONS

    def __enter__(self):
        self.threads = [Background(self.order), *(Background(self.keep_books, index) for index in range(PARTITIONS))]
        return self

    def __exit__(self, *_):
        self.is_ending.set()
        for thread in self.threads:
            thread.finish()

    def order(self):
        client = backups.producer(self.cluster)
        number = 0
        while not self.is_ending.wait(0.005):
            client.produce("orders", str(number), partition=number % PARTITIONS)
            client.poll(0)
            number += 1
        client.flush(60)

    def keep_books(self, partition):
        """Starts a bookkeeper, and another one whenever that has ended."""
        command = [sys.executable, bookkeeper.__file__, self.cluster.address, str(partition), str(PARTITIONS)]
        while not self.is_ending.is_set():
            with subprocess.Popen(command, stdout=subprocess.PIPE, bufsize=0) as process:
                while not self.is_ending.is_set() and process.poll() is None:
                    if select.select([process.stdout], [], [], 0.1)[0] and process.stdout.readline():
                        self.commits[partition] += 1
                process.kill()

    def await_progress(self):
        wanted = [count + 3 for count in self.commits]
        wait_until(lambda: all(map(operator.ge, self.commits, wanted)), 120, what=lambda: self.commits)


def check_books(restored):
    """Both ledgers have exactly the orders before the group's offset. Returns their number."""
    await_recovery(restored)

    def have_transactions_ended():
        listed = call(restored, "txn", "list")
        return "Ongoing" not in listed and "Prepare" not in listed

    wait_until(have_transactions_ended, what=lambda: call(restored, "txn", "list"))
    offsets = backups.committed(restored, "books", "orders", PARTITIONS)
    for partition, offset in enumerate(offsets):
        orders = values(restored, "orders", partition)
        assert offset <= len(orders), "the group is ahead of its topic"
        assert values(restored, "debits", partition) == orders[:offset]
        assert values(restored, "credits", (partition + 1) % PARTITIONS) == orders[:offset]
    return sum(offsets)


def check_restore(backup, store, point, folder, as_cluster):
    folder.mkdir()
    arguments = ("--store", store, "--point", point)
    if as_cluster:
        restored = Cluster(folder, backup.settings)
        with restored.etcd:
            wait_until(restored.etcd.is_healthy)
            new_store = backup.restore(restored, *arguments)
    else:
        restored = brokers.Martlet(folder, backup.settings)
        new_store = backup.restore(restored, *arguments)
    with restored:
        booked = check_books(restored)
    backup.command("delete", "--store", new_store, "--force", "--yes")
    shutil.rmtree(folder)
    return booked


@pytest.mark.gate
@pytest.mark.timeout(300 + 20 * RESTORES)
def test_each_restore_point_shows_one_instant(tmp_path):
    backup = Backup.in_directory(tmp_path / "bucket", interval_ms=100)
    (tmp_path / "original").mkdir()
    with Cluster(tmp_path / "original", backup.settings) as cluster, Payments(cluster) as payments:
        payments.await_progress()
        first = checkpoint(cluster)

        def complete_points():
            (store,) = backup.stores()
            names = [point["name"] for point in store["points"] if point["isComplete"]]
            return names[names.index(first["point"]) :]

        kills = 0
        while kills < 3 or len(complete_points()) < RESTORES:
            cluster.kill([cluster.brokers[kills % 3]], meanwhile=payments.await_progress)
            cluster.heal()
            kills += 1
        points = complete_points()
        debits = describe_topic(cluster, "debits")["partitions"]
        assert all(row["localStartOffset"] > 0 for row in debits), "some records are only in the bucket"
    assert backup.verify("--read")["damage"] == []

    chosen = [points[index * (len(points) - 1) // (RESTORES - 1)] for index in range(RESTORES)]
    booked = [
        check_restore(backup, first["store"], point, tmp_path / "restored", as_cluster=index % 5 == 1)
        for index, point in enumerate(chosen)
    ]
    print(f"{len(booked)} of {len(points)} complete points over {kills} kills; {booked[0]} to {booked[-1]} orders")
    assert booked == sorted(booked)
    assert booked[0] < booked[-1]


@pytest.mark.gate
def test_a_partition_without_a_leader_makes_points_partial(tmp_path, make_broker):
    backup = Backup.in_directory(tmp_path / "bucket", interval_ms=3_600_000)
    with Cluster(tmp_path, backup.settings) as cluster:
        create_topic(cluster, "single", 3, 1, **{"min.insync.replicas": "1"})
        create_topic(cluster, "orders", 1, 3)
        backups.produce(cluster, "orders", ["before"])
        checkpoint(cluster)
        cluster.brokers[2].stop()
        backups.produce(cluster, "orders", ["after"])
        refusal = run(cluster.brokers[0], "remote", "checkpoint", "--retry-for", "0", status=1).stderr
        assert "no leader has reported single-" in refusal

    for name, arguments, expected in [
        ("complete", [], ["before"]),
        ("partial", ["--allow-partial"], ["before", "after"]),
    ]:
        restored = make_broker(name, settings=backup.settings)
        backup.restore(restored, "--store", backup.stores()[0]["store"], *arguments)
        assert values(restored.start(), "orders") == expected
