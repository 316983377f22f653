"""Brokers of a cluster are lost again and again, while clients of three families write and groups read.

Nothing acknowledged is lost, nothing is there twice or out of order, and committed offsets never go back.
CLUSTER_CYCLES is the number of losses of each kind.
"""

import os
import time

import pytest

from testkit import clients, groups, networks
from testkit.clients import Writer
from testkit.clusters import SHORT_DEMOTIONS, Cluster

CYCLES = int(os.environ.get("CLUSTER_CYCLES", 2))
WRITERS = [clients.AIOKafka(), clients.KafkaPython(), clients.Confluent()]
READERS = [groups.ClassicMember, groups.ConsumerProtocolMember, groups.KafkaPythonMember]
PARTITIONS = 3
SETTINGS = groups.SETTINGS | SHORT_DEMOTIONS | {"offsets.topic.replication.factor": 3}

# What happens to a cluster, which broker comes first, and what has to happen before the loss ends.
LOSSES = {
    "one": lambda cluster, first, meanwhile: cluster.kill([cluster.brokers[first]], meanwhile),
    "two": lambda cluster, first, _: cluster.kill([cluster.brokers[first], cluster.brokers[(first + 1) % 3]]),
    "all": lambda cluster, first, _: cluster.kill(cluster.brokers),
    # Clients wait for a broker that does not respond until their requests time out, which takes some of them minutes.
    "paused": lambda cluster, first, _: cluster.pause(cluster.brokers[first]),
}
NETWORK_LOSSES = {
    "cut": lambda cluster, first, _: cluster.cut(cluster.brokers[first]),
    "refused": lambda cluster, first, meanwhile: cluster.refuse(cluster.brokers[first], meanwhile),
}

pytestmark = pytest.mark.nightly


def with_shards(cluster, counts):
    for broker, count in zip(cluster.brokers, counts):
        broker.settings["martlet.shards"] = count
    return cluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with with_shards(Cluster(tmp_path_factory.mktemp("cluster"), SETTINGS), [8, 8, 3]) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def distant_cluster(tmp_path_factory):
    with networks.Network() as network:
        with with_shards(Cluster(tmp_path_factory.mktemp("distant"), SETTINGS, network), [1, 3, 8]) as cluster:
            yield cluster


@pytest.mark.martlet
@pytest.mark.timeout(600 + 60 * CYCLES)
@pytest.mark.parametrize("loss", LOSSES)
def test_nothing_is_lost_with_brokers(cluster, loss):
    lose_while_busy(cluster, loss, LOSSES[loss])


@pytest.mark.martlet
@pytest.mark.timeout(600 + 60 * CYCLES)
@pytest.mark.parametrize("loss", NETWORK_LOSSES)
def test_nothing_is_lost_with_connections(distant_cluster, loss):
    lose_while_busy(distant_cluster, loss, NETWORK_LOSSES[loss])


def lose_while_busy(cluster, name, lose):
    read, written = f"read-{name}", f"written-{name}"
    cluster.call("topic", "create", read, "--partitions", f"{PARTITIONS}")
    cluster.call("topic", "create", written, "--partitions", f"{len(WRITERS)}")
    readers = [groups.Group(cluster, f"{name}-{kind.name_of_client}", read, PARTITIONS, kind) for kind in READERS]
    producers = []
    try:
        for group in readers:
            # No member may be asking a leader where to begin when that leader is lost: see
            # findings/librdkafka-resets-its-position-after-a-late-answer.sh.
            groups.commit(cluster, group.name, dict.fromkeys(group.partitions, 0))
            group.grow(2)
        load = groups.Load(cluster, read, PARTITIONS, rate=200)
        writers = [Writer(client, cluster, written, partition) for partition, client in enumerate(WRITERS)]
        producers = [load, *writers]
        for group in readers:
            group.settle()
            group.progress()

        lose_repeatedly(cluster, name, lose, writers)

        for writer in writers:
            writer.check()
        sent = load.stop()
        for group in readers:
            group.journal.wait_until(lambda: len(group.journal.numbers) == sent, "every record is read")
            group.shrink(2)
            assert not group.journal.faults
    finally:
        end_clients(producers, [member for group in readers for member in group.members.values()])


def lose_repeatedly(cluster, name, lose, writers):
    def go_on():
        for writer in writers:
            writer.goes_on()

    go_on()
    for cycle in range(CYCLES):
        began = time.monotonic()
        # Every other broker comes back before its clients have found the new leaders.
        lose(cluster, cycle % 3, go_on if cycle % 2 == 0 else lambda: None)
        cluster.heal()
        go_on()
        print(f"{name} {cycle + 1}: {time.monotonic() - began:.1f} s", flush=True)


def end_clients(producers, members):
    """Ends the clients that a failure has left running. Their own errors are not raised: they would hide the first."""
    for producer in producers:
        producer.stopping.set()
    for member in members:
        member.leaving.set()
    deadline = time.monotonic() + groups.PATIENCE_SECONDS
    for client in producers + members:
        client.work.thread.join(max(0, deadline - time.monotonic()))
