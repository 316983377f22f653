"""A copy of 100,000 records in transactions loses and doubles none, while the copier and the brokers get kill -9.

TRANSACTION_KILLS is the number of kills.
Apache Kafka 4.3.1 can fail here: if a transaction times out while its only broker starts again, it may write no marker.
"""

import itertools
import os
import random
import time

import pytest
from confluent_kafka import Producer

from testkit import clients, copiers, groups, transactions
from testkit.clusters import Cluster
from testkit.selection import SEED

RECORDS = 100_000
KILLS = int(os.environ.get("TRANSACTION_KILLS", 20))
# In the consumer protocol nobody takes a killed member's place before its session has ended.
SETTINGS = transactions.SETTINGS | {
    "group.consumer.min.session.timeout.ms": 1500,
    "group.consumer.session.timeout.ms": 1500,
}
REPLICATED = {
    "offsets.topic.replication.factor": 3,
    "transaction.state.log.replication.factor": 3,
    "transaction.state.log.min.isr": 2,
}

pytestmark = [pytest.mark.timeout(900), pytest.mark.nightly]


class OneBroker:
    victims = [("copier",), ("broker",), ("copier", "broker"), ("broker",)]

    def __init__(self, broker):
        self.servers, self.brokers = broker, [broker]

    def kill(self, victims):
        if "broker" in victims:
            self.servers.restart_after_kill()

    def repair(self):
        pass


class ThreeBrokers:
    """A single broker stays away until `repair`: the copy has to go on with the other two."""

    victims = [("broker",), ("copier", "broker"), ("broker",), ("copier",), ("all brokers",)]

    def __init__(self, cluster):
        self.servers, self.brokers = cluster, cluster.brokers
        self.turns = itertools.cycle(self.brokers)
        self.away = []

    def kill(self, victims):
        if "all brokers" in victims:
            self.servers.kill(self.brokers)
        elif "broker" in victims:
            self.away = [next(self.turns)]
            self.away[0].kill()

    def repair(self):
        self.servers.start(self.away)
        self.away = []
        self.servers.heal()


def fill(site, partitions):
    """Makes both topics; the values of the input. Its batches are small, so that a transaction spans partitions."""
    for topic in ("input", "output"):
        clients.create_topic(site.servers, topic, partitions, replicas=len(site.brokers))
        transactions.settled_ends(site.brokers, topic, partitions)
    values = [[f"record {number}" for number in range(first, RECORDS, partitions)] for first in range(partitions)]
    producer = Producer(
        {"bootstrap.servers": site.servers.address, "enable.idempotence": True, "batch.num.messages": 125}
    )
    producer.list_topics("input")
    for partition in range(partitions):
        for value in values[partition]:
            producer.produce("input", value, str(partition), partition)
    assert producer.flush(transactions.PATIENCE_SECONDS) == 0
    # Without offsets librdkafka may start twice: findings/librdkafka-resets-its-position-after-a-late-answer.sh.
    groups.commit(site.servers, "copier", {("input", partition): 0 for partition in range(partitions)})
    return values


def strike(site, copier, victims, chance):
    """Kills at some moment of a transaction, and waits until the copy goes on."""
    time.sleep(chance.uniform(0, min(0.05, copier.advance(), copier.advance())))
    if "copier" in victims:
        copier.kill()
    site.kill(victims)
    if "copier" in victims:
        copier.start_again()
    # The first of them may have been committed before the kill.
    copier.advance()
    copier.advance()
    with copier.paused():
        site.repair()


def written_again(site, copier):
    """How many records a reader of everything finds once too often, without those that were aborted on purpose."""
    with copier.paused():
        found = transactions.read(site.servers, "output", copier.partitions, "read_uncommitted")
    return transactions.doubled([value for value in values if value != "aborted"] for values in found)


def kill_during_copy(site, copier, kills):
    chance = random.Random(SEED)
    plan = list(itertools.islice(itertools.cycle(site.victims), kills))
    chance.shuffle(plan)
    for mark, victims in zip(sorted(chance.sample(range(RECORDS * 6 // 10), kills)), plan):
        copier.run_until(lambda: copier.copied >= mark)
        print(f"{time.strftime('%X')} after {copier.copied} records: kill -9 of {' and '.join(victims)}")
        strike(site, copier, victims, chance)
    # By bad luck all kills may have fallen between two transactions.
    while not written_again(site, copier):
        strike(site, copier, ("copier",), chance)


def check_copy(request, site, kind, protocol, kills):
    expected = [list(map(kind.transform, values)) for values in fill(site, kind.partitions)]
    output = ("output", kind.partitions)
    with (
        transactions.Reader(site.servers, *output) as follower,
        kind(site.servers, protocol, lambda: request.getfixturevalue("java_classes")) as copier,
    ):
        kill_during_copy(site, copier, kills)
        copier.run_until(lambda: all(wanted[-1] in found[-1000:] for found, wanted in zip(follower.values, expected)))
        transactions.check_exactly_once(follower.up_to(transactions.settled_ends(site.brokers, *output)), expected)
        transactions.check_exactly_once(transactions.read(site.servers, *output), expected)
        aborted = written_again(site, copier)
    assert aborted > 0
    consumed = {("input", partition): len(values) for partition, values in enumerate(expected)}
    assert groups.committed(site.servers, "copier", consumed) == consumed
    print(f"{RECORDS} records, {kills} kills, {copier.deaths} deaths by timeout: 0 lost, 0 doubled, {aborted} aborted")


@pytest.mark.parametrize(
    "kind, protocol, kills",
    [
        (copiers.Confluent, "consumer", KILLS),
        (copiers.KafkaTool, None, KILLS),
        (copiers.Java, "classic", KILLS),
        (copiers.Streams, None, 3),
    ],
)
def test_a_copy_on_one_broker_is_exact(request, make_broker, kind, protocol, kills):
    broker = make_broker(settings=SETTINGS | {"martlet.shards": 2}).start()
    check_copy(request, OneBroker(broker), kind, protocol, kills)


@pytest.mark.martlet
@pytest.mark.parametrize(
    "kind, protocol, kills",
    [(copiers.Confluent, "classic", KILLS), (copiers.KafkaTool, None, KILLS), (copiers.Java, "consumer", KILLS)],
)
def test_a_copy_on_three_brokers_is_exact(request, tmp_path, kind, protocol, kills):
    with Cluster(tmp_path, SETTINGS | REPLICATED) as cluster:
        request.node.brokers = cluster.brokers
        check_copy(request, ThreeBrokers(cluster), kind, protocol, kills)
