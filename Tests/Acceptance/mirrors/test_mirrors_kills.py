"""A mirror under load while source and target are killed: the mirrored topic has the same batches, each once."""

import contextlib
import itertools
import os
import random
import subprocess
import threading

import pytest
from confluent_kafka import Producer

from testkit import clients, clusters, mirrors, raw, transactions
from testkit.cli import martlet
from testkit.paths import BINARY
from testkit.selection import SEED
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]
PARTITIONS = 3


@contextlib.contextmanager
def writing(source):
    """Writes numbers to all partitions of `t` until the block ends; then the list has what each partition was sent."""
    sent, stopped = [[] for _ in range(PARTITIONS)], threading.Event()
    producer = Producer(
        transactions.QUICK_RETRIES | {"bootstrap.servers": source.address, "enable.idempotence": True, "log_level": 0}
    )

    def write():
        numbers = itertools.count()
        while not stopped.wait(0.005):
            for partition in list(range(PARTITIONS)) * 5:
                sent[partition].append(f"{next(numbers):0200}")
                producer.produce("t", sent[partition][-1], partition=partition)
            assert producer.flush(transactions.PATIENCE_SECONDS) == 0

    work = clients.Background(write)
    try:
        yield sent
    finally:
        stopped.set()
        work.finish()


def check(source, target, targets, kills, strike):
    clients.create_topic(source, "t", PARTITIONS, **{"segment.bytes": str(1 << 20)})
    mirrors.create(source, target, "t")
    chance = random.Random(SEED)
    with writing(source) as sent:
        for _ in range(kills):
            before = transactions.ends(targets, "t", PARTITIONS)
            wait_until(
                lambda: all(
                    now > max(earlier, 0) for now, earlier in zip(transactions.ends(targets, "t", PARTITIONS), before)
                ),
                seconds=120,
            )
            if chance.random() < 0.35:
                source.restart_after_kill()
            else:
                strike(chance)
    assert all(not row["gaps"] for row in mirrors.wait_for_end([source], target)["partitions"])
    for partition in range(PARTITIONS):
        assert mirrors.batches(targets, "t", partition) == mirrors.batches([source], "t", partition)
    return sent


def test_50_kills_with_one_broker(make_broker):
    source, target = (make_broker(name, settings=mirrors.SETTINGS).start() for name in ("source", "target"))
    sent = check(source, target, [target], 50, lambda _: target.restart_after_kill())
    transactions.check_exactly_once(transactions.read(target, "t", PARTITIONS), sent)


def test_kills_with_three_brokers_and_during_the_promotion(make_broker, tmp_path):
    source = make_broker("source", settings=mirrors.SETTINGS).start()
    clients.create_topic(source, "tail")
    raw.write(source, "tail", "deleted")
    raw.write(source, "tail", "copied", producer=(7, 0, 0))
    assert raw.delete_records(source, "tail", before=1) == 0
    mirrors.commit(source, "g", "tail", 2)
    with clusters.Cluster(tmp_path, {"offsets.topic.num.partitions": 3}) as cluster:

        def strike(chance):
            cluster.kill([chance.choice(cluster.brokers)])
            cluster.heal()

        mirrors.create(source, cluster.brokers[2], "tail", name="tail")
        sent = check(source, cluster, cluster.brokers, int(os.environ.get("MIRROR_KILLS", 12)), strike)
        mirrors.promote(cluster, name="tail")
        with subprocess.Popen([BINARY, "mirror", "promote", "m", "--now", "-b", cluster.address]) as promotion:
            wait_until(lambda: mirrors.status(cluster)["state"] == "promoted", seconds=120)
            cluster.kill(cluster.brokers)
            promotion.kill()
        mirrors.wait_for(cluster, lambda row: row["state"] == "promoted")
        cluster.heal()
        for partition, values in enumerate(sent):
            values.append("own")
            martlet(
                "produce", "t", "--partition", str(partition), broker=cluster, input="own\n", status=0, timeout=None
            )
        with transactions.Reader(cluster, "t", PARTITIONS) as reader:
            transactions.check_exactly_once(reader.up_to([len(values) + 1 for values in sent]), sent)

        def write_to_leader(value):
            """The same producer, epoch and sequence as the mirrored batch, at whoever leads now; the offset."""
            rows = []
            running = [each for each in cluster.brokers if each.process.poll() is None]
            wait_until(
                lambda: (
                    rows.extend(raw.produce(each, "tail", value, producer=(7, 0, 0)) for each in running)
                    or any(row["errorCode"] == 0 for row in rows)
                ),
                seconds=120,
            )
            return next(row["baseOffset"] for row in rows if row["errorCode"] == 0)

        [leader] = [each for each in cluster.brokers if transactions.ends([each], "tail") == [3]]
        cluster.kill([leader], lambda: sent.append(write_to_leader("own")))
        assert sent[-1] == 3
        assert "tail" in cluster.call("group", "describe", "g")
