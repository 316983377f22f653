"""Markers that compaction removes must not be missed afterwards."""

import itertools

import pytest

from testkit import clients, clusters, hostile, transactions
from testkit import transaction_protocol as protocol
from testkit.hostile import MIB, Peer
from testkit.transaction_protocol import Producer, Request
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
EAGER = {
    "cleanup.policy": "compact",
    "segment.bytes": str(MIB),
    "delete.retention.ms": "1",
    "min.cleanable.dirty.ratio": "0",
}
KEYS = itertools.count()


def write_plain(broker, size=700_000):
    Peer(broker).call(hostile.produce("t", hostile.batch(hostile.record(bytes(size), b"%d" % next(KEYS)))))


def write_doomed(broker, producer):
    write_plain(broker)
    producer.produce("aborted").done(Peer(broker))
    # Compaction would keep the aborted batch if it were the last one of its segment.
    write_plain(broker, size=1)
    write_plain(broker)


def abort_and_compact(broker, producer):
    producer.finish(commit=False)
    transactions.settled_ends([broker], "t")
    # The records and their marker go in separate passes.
    for _ in range(6):
        write_plain(broker)
        last = transactions.ends([broker], "t")[0] - 1
        wait_until(lambda: f"compacted topic=t partition=0 end={last} " in broker.log_text())


def test_a_restart_does_not_open_a_transaction_again_whose_marker_was_compacted(make_broker):
    broker = make_broker(settings={"log.cleaner.backoff.ms": 50}).start()
    clients.create_topic(broker, "t", **EAGER)
    producer = Producer(broker, version=2)
    write_doomed(broker, producer)
    abort_and_compact(broker, producer)
    broker.stop()
    # Recovery goes back in front of an index that it cannot read, where a snapshot has the transaction open.
    (broker.data / f"t-0/{3:020}.txnindex").write_bytes(bytes([255]) * 34)
    broker.start()
    assert transactions.ends([broker], "t", stable=True) == transactions.ends([broker], "t") != [-1]


def test_a_replica_that_was_away_for_longer_than_markers_are_kept_serves_no_aborted_record(tmp_path):
    settings = {"transaction.state.log.num.partitions": 1, "log.cleaner.backoff.ms": 50, "min.insync.replicas": 1}
    with clusters.Cluster(tmp_path, settings) as cluster:
        replicas = list(cluster.brokers)
        coordinator = replicas.pop(protocol.coordinator(Peer(replicas[0]), "shop") - 1)
        leader, follower = replicas
        Request(
            "CreateTopics",
            5,
            timeoutMs=60_000,
            topics=[
                {
                    "name": "t",
                    "numPartitions": -1,
                    "replicationFactor": -1,
                    "assignments": [{"brokerIds": [each.settings["node.id"] for each in replicas]}],
                    "configs": [{"name": name, "value": value} for name, value in EAGER.items()],
                }
            ],
        ).done(Peer(leader))
        producer = Producer(coordinator, version=2)
        write_doomed(leader, producer)
        follower.stop()
        abort_and_compact(leader, producer)
        follower.start()
        cluster.heal()
        producer.produce("committed", key=b"other").done(Peer(leader))
        producer.finish(commit=True)
        leader.stop()
        assert [value for value in transactions.read_settled(follower, "t") if value.isalpha()] == ["committed"]
