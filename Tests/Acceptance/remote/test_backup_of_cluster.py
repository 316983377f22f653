"""Restore points of three brokers that are killed under a transactional load."""

import contextlib
import os
import random
import shutil
import threading

import pytest
from confluent_kafka import KafkaException, TopicPartition

from testkit import backups, brokers
from testkit.backups import Backup, await_recovery, checkpoint, values
from testkit.cli import call, run
from testkit.clients import Background, create_topic
from testkit.clusters import Cluster
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet

PARTITIONS = 3
# `RESTORES=100` checks more points.
RESTORES = int(os.environ.get("RESTORES", 6))


class Payments:
    """Writes orders without transactions, and books each in two ledgers in transactions, with its offset.

    Every fourth transaction is aborted. Each ledger is on another broker than the other one, or than the order.
    """

    def __init__(self, cluster):
        self.cluster = cluster
        for topic in ("orders", "debits", "credits"):
            create_topic(cluster, topic, PARTITIONS, 3)
        self.is_ending = threading.Event()
        self.commits = 0
        self.threads = [Background(self.order), *(Background(self.book, index) for index in range(PARTITIONS))]

    def order(self):
        client = backups.producer(self.cluster)
        number = 0
        while not self.is_ending.wait(0.005):
            client.produce("orders", str(number), partition=number % PARTITIONS)
            client.poll(0)
            number += 1
        client.flush(60)

    def book(self, partition):
        while not self.is_ending.is_set():
            # After any error, a new instance goes on from the committed offset.
            with contextlib.suppress(KafkaException):
                self.book_until_error(partition)

    def book_until_error(self, partition):
        writer = backups.producer(self.cluster, **{"transactional.id": f"books-{partition}", "linger.ms": 0})
        writer.init_transactions(30)
        with contextlib.closing(backups.consumer(self.cluster, "books")) as reader:
            (position,) = reader.committed([TopicPartition("orders", partition)], 30)
            reader.assign([TopicPartition("orders", partition, max(position.offset, 0))])
            while not self.is_ending.is_set():
                orders = [message for message in reader.consume(5, 0.05) if not message.error()]
                if orders and random.random() < 0.25:
                    self.write(writer, reader, orders, prefix="aborted ")
                    writer.abort_transaction(30)
                if orders:
                    self.write(writer, reader, orders)
                    writer.commit_transaction(30)
                    self.commits += 1

    @staticmethod
    def write(writer, reader, orders, prefix=""):
        partition = orders[0].partition()
        writer.begin_transaction()
        for order in orders:
            writer.produce("debits", prefix + order.value().decode(), partition=partition)
            writer.produce("credits", prefix + order.value().decode(), partition=(partition + 1) % PARTITIONS)
        writer.flush(30)
        position = TopicPartition("orders", partition, orders[-1].offset() + 1)
        writer.send_offsets_to_transaction([position], reader.consumer_group_metadata(), 30)

    def await_progress(self):
        wanted = self.commits + 10
        wait_until(lambda: self.commits >= wanted, 120)

    def end(self):
        self.is_ending.set()
        for thread in self.threads:
            thread.finish()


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
    backup.command("remove", "--store", new_store, "--force", "--yes")
    shutil.rmtree(folder)
    return booked


@pytest.mark.gate
@pytest.mark.timeout(300 + 20 * RESTORES)
def test_each_restore_point_shows_one_instant(tmp_path):
    backup = Backup.in_directory(tmp_path / "bucket", interval_ms=100)
    (tmp_path / "original").mkdir()
    with Cluster(tmp_path / "original", backup.settings) as cluster:
        payments = Payments(cluster)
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
        payments.end()
        points = complete_points()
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

    for name, arguments, expected in [("complete", [], ["before"]), ("partial", ["--allow-partial"], ["before", "after"])]:
        restored = make_broker(name, settings=backup.settings)
        backup.restore(restored, "--store", backup.stores()[0]["store"], *arguments)
        assert values(restored.start(), "orders") == expected
