"""Requests of one transaction that arrive during the next (KAFKA-17754), and writes that no coordinator would end."""

import signal

import pytest

from testkit import clients, clusters, transactions
from testkit import transaction_protocol as protocol
from testkit.hostile import Peer
from testkit.transaction_protocol import Producer, Request
from testkit.waiting import wait_until

LATE = {
    "produce": lambda producer: producer.produce("late"),
    "add": lambda producer: producer.add_partitions([1]),
    "add-offsets": lambda producer: producer.add_offsets(),
    "offsets": lambda producer: producer.offset_commit(7),
    "commit": lambda producer: producer.end_txn(True),
    "abort": lambda producer: producer.end_txn(False),
    "commit-marker": lambda producer: producer.marker(True),
    "abort-marker": lambda producer: producer.marker(False),
}


@pytest.fixture
def broker(make_broker):
    broker = make_broker(settings=transactions.SETTINGS | {"martlet.shards": 3}).start()
    clients.create_topic(broker, "t", 2)
    protocol.coordinator(Peer(broker), "g", kind=0)
    return broker


def delay(producer, broker, late):
    """Makes a request in one transaction, and begins the next on a new connection.

    The request, and the old connection.
    """
    producer.write("first")
    request, old = LATE[late](producer), producer.peer
    producer.peer = Peer(broker)
    producer.finish(commit=False)
    # A late batch has the next sequence number until the producer writes again.
    if late == "produce":
        producer.add_partitions().done(producer.peer)
    else:
        producer.write("second")
    return request, old


def state(broker):
    return transactions.described(broker, "shop"), [
        transactions.ends([broker], "t", 2, stable) for stable in (False, True)
    ]


@pytest.mark.parametrize("late", LATE)
def test_version_2_refuses_a_late_request_on_any_connection(broker, late):
    producer = Producer(broker, version=2)
    request, old = delay(producer, broker, late)
    before = state(broker)
    for peer in (old, producer.peer, Peer(broker)):
        assert request.errors(peer) in ({protocol.INVALID_EPOCH}, {protocol.FENCED})
    assert state(broker) == before


@pytest.mark.martlet
@pytest.mark.parametrize("late", LATE)
def test_version_1_refuses_a_late_request_on_an_older_connection(broker, late):
    producer = Producer(broker)
    request, old = delay(producer, broker, late)
    before = state(broker)
    assert request.errors(old) and old.read_response() is None
    assert state(broker) == before
    producer.write("third")
    producer.finish(commit=True)
    assert transactions.read_settled(broker, "t") == (["third"] if late == "produce" else ["second", "third"])


@pytest.mark.parametrize(
    "late, committed", [("produce", ["late", "third"]), ("abort", ["third"]), ("abort-marker", ["third"])]
)
def test_with_version_1_a_new_connection_still_acts_on_the_next_transaction(broker, late, committed):
    """docs/use/TRANSACTIONS.md names this: nothing tells such a request from one of the producer."""
    producer = Producer(broker)
    request, _ = delay(producer, broker, late)
    producer.peer = Peer(broker)
    assert not request.errors(producer.peer)
    producer.sequences[0] = 2
    producer.write("third")
    producer.finish(commit=True)
    assert transactions.read_settled(broker, "t") == committed


@pytest.mark.martlet
def test_a_client_that_resumes_a_transaction_on_an_older_connection_commits_at_its_second_try(broker):
    pooled = Peer(broker)
    producer = Producer(broker)
    producer.write("a")
    assert producer.end_txn(True).errors(pooled) & protocol.RETRIED and pooled.read_response() is None
    assert not producer.end_txn(True).errors(Peer(broker))
    assert transactions.read_settled(broker, "t") == ["a"]


@pytest.mark.martlet
def test_the_marker_of_another_broker_is_written_once_whatever_its_connection(broker):
    producer = Producer(broker)
    producer.write("first")
    assert producer.marker(False, {"leaderEpochs": [5]}, decisionOffset=3).errors(Peer(broker))
    marker = producer.marker(False, {"leaderEpochs": [0]}, decisionOffset=3)
    marker.done(Peer(broker))
    producer.write("second")
    marker.done(Peer(broker))
    producer.finish(commit=True)
    assert transactions.read_settled(broker, "t") == ["second"]


def test_a_producer_cannot_write_under_the_id_or_into_the_partitions_of_another(broker):
    owner, other = Producer(broker), Producer(broker, name="other")
    owner.write("own")
    assert other.produce("foreign").errors(other.peer) == {protocol.ABORTABLE}
    other.name = owner.name
    for request in (other.produce("foreign"), other.offset_commit(1), other.end_txn(False)):
        assert request.errors(other.peer) == {protocol.INVALID_MAPPING}
    owner.finish(commit=True)
    assert transactions.read_settled(broker, "t") == ["own"]


@pytest.mark.martlet
def test_a_marker_that_overtakes_a_verification_keeps_the_batch_out(tmp_path):
    with clusters.Cluster(tmp_path, {"transaction.state.log.num.partitions": 1, "martlet.shards": 1}) as cluster:
        others = list(cluster.brokers)
        coordinator = others.pop(protocol.coordinator(Peer(others[0]), "shop") - 1)
        leader = others[0]
        assignments = [{"brokerIds": [cluster.brokers.index(leader) + 1]}]
        topic = {"name": "t", "numPartitions": -1, "replicationFactor": -1, "assignments": assignments}
        Request("CreateTopics", 5, topics=[topic], timeoutMs=60_000).done(Peer(leader))
        producer, peer = Producer(coordinator), Peer(leader)
        wait_until(lambda: not producer.add_partitions().errors(producer.peer))
        batch = producer.produce("overtaken")
        coordinator.suspend()
        peer.send(batch.frame)
        assert transactions.ends([leader], "t") == [0]
        producer.marker(False).done(Peer(leader))
        coordinator.process.send_signal(signal.SIGCONT)
        assert protocol.errors(batch.read_response(peer)) == {protocol.NOT_ENOUGH_REPLICAS}
        assert transactions.ends([leader], "t") == [1]


def test_a_client_that_names_the_producer_id_of_another_does_not_fence_it(broker):
    owner, other = Producer(broker), Producer(broker, name="other")
    owner.write("own")
    other.id = owner.id
    assert other.end_txn(False).errors(other.peer) == {protocol.INVALID_MAPPING}
    assert not owner.end_txn(True).errors(owner.peer)


@pytest.mark.martlet
def test_a_partition_does_not_believe_a_coordinator_whose_successor_has_ended_the_transaction(broker):
    producer = Producer(broker)
    producer.write("first")
    producer.marker(False, coordinatorEpoch=7).done(producer.peer)
    assert producer.produce("late").errors(producer.peer) == {protocol.NOT_ENOUGH_REPLICAS}
