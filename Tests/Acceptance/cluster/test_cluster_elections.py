"""All brokers of a cluster have stopped, and the election compares their logs."""

import shutil
import signal

import pytest
from confluent_kafka import ElectionType, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from testkit.cli import run
from testkit.clusters import SHORT_DEMOTIONS, Cluster
from testkit.raw import delete_records
from testkit.replicated_topic import create, expect, write
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
SEGMENT = "t-0/00000000000000000000.log"
NOT_LEADER_OR_FOLLOWER = 6


@pytest.fixture
def cluster(tmp_path, request):
    """Its elections wait without a limit, and only the last broker that stops stays eligible."""
    settings = {"martlet.election.wait.ms": -1, "min.insync.replicas": 1, "martlet.shards": 3}
    settings["log.cleaner.backoff.ms"] = 100
    with Cluster(tmp_path, settings | SHORT_DEMOTIONS) as cluster:
        request.node.brokers = cluster.brokers
        create(cluster)
        write(cluster, range(100))
        yield cluster


def set_back(broker, snapshot):
    shutil.rmtree(broker.data)
    shutil.move(snapshot, broker.data)


def stop_and_set_back(cluster, undone):
    """Stops the first broker last, and gives it the directory that it had before `undone` was called."""
    first = cluster.brokers[0]
    first.process.send_signal(signal.SIGSTOP)
    shutil.copytree(first.data, cluster.directory / "snapshot", ignore=shutil.ignore_patterns("*.tmp"))
    first.process.send_signal(signal.SIGCONT)
    cluster.heal()
    undone()
    assert [broker.stop() for broker in reversed(cluster.brokers)] == [0, 0, 0]
    # Only the logs are to show it, as for a snapshot of the last seconds. A slow test would leave a newer mark in etcd.
    shutil.copy(first.data / "broker-incarnations", cluster.directory / "snapshot")
    set_back(first, snapshot=cluster.directory / "snapshot")


def stored_offsets(server):
    read = run(server, "consume", "t", "--from", "beginning", "--until-end", "--format", "{offset}")
    assert read.returncode == 0, read.stderr
    return [int(offset) for offset in read.stdout.split()]


def elect_uncleanly(broker):
    admin = AdminClient({"bootstrap.servers": broker.address})
    assert list(admin.elect_leaders(ElectionType.UNCLEAN, [TopicPartition("t", 0)]).result().values()) == [None]


def test_a_disk_that_was_set_back_waits_for_the_others(cluster):
    first, *others = cluster.brokers
    stop_and_set_back(cluster, lambda: write(cluster, range(100, 200)))
    first.start()
    wait_until(lambda: "elections wait for further replicas" in first.log_text())
    assert "absent replicas: t-0 (broker 2 and 3)" in run(first, "doctor").stdout
    assert "t-0 waits for broker 2 or 3" in run(first, "topic", "describe", "t").stdout
    cluster.start(others)
    cluster.heal()
    expect(cluster, range(200))


@pytest.mark.nightly
def test_a_broker_with_a_new_disk_and_an_election_do_not_wait_for_each_other(cluster):
    cluster.call("config", "set", "--topic", "t", "min.insync.replicas=2")
    assert [broker.stop() for broker in reversed(cluster.brokers)] == [0, 0, 0]
    shutil.rmtree(cluster.brokers[0].data)
    cluster.start(cluster.brokers)
    cluster.heal()
    expect(cluster, range(100))


@pytest.mark.nightly
def test_deleted_records_do_not_come_back(cluster):
    def delete_at_leader():
        """Returns False if no broker leads at the moment."""
        errors = {delete_records(broker, "t", before=98) for broker in cluster.brokers}
        assert errors <= {0, NOT_LEADER_OR_FOLLOWER}
        return 0 in errors

    stop_and_set_back(cluster, lambda: wait_until(delete_at_leader))
    cluster.start(cluster.brokers)
    cluster.heal()
    assert stored_offsets(cluster) == [98, 99]


@pytest.mark.nightly
def test_a_value_does_not_come_back_after_its_tombstone_was_removed(cluster):
    first = cluster.brokers[0]
    settings = ["cleanup.policy=compact", "min.cleanable.dirty.ratio=0", "delete.retention.ms=1", "segment.ms=100"]
    cluster.call("topic", "create", "state", *[f"--config={setting}" for setting in settings])
    producer = Producer({"bootstrap.servers": cluster.address})

    def put(key, value):
        producer.produce("state", key=key, value=value, partition=0)
        assert producer.flush(30) == 0

    def is_stored(key, broker):
        try:
            return any(key in path.read_bytes() for path in broker.data.glob("state-0/*.log"))
        except FileNotFoundError:
            return is_stored(key, broker)

    def compact():
        put(b"another key", b"value")
        return not any(is_stored(b"deleted key", broker) for broker in cluster.brokers)

    def delete():
        put(b"deleted key", None)
        wait_until(compact)

    put(b"kept key", b"value")
    put(b"deleted key", b"value")
    stop_and_set_back(cluster, delete)
    cluster.start(cluster.brokers)
    cluster.heal()
    assert first.stop() == 0
    assert is_stored(b"kept key", first)
    assert not is_stored(b"deleted key", first)


@pytest.mark.nightly
def test_after_the_wait_the_doubt_is_reported_and_followers_keep_their_records(cluster):
    first, *others = cluster.brokers
    stop_and_set_back(cluster, lambda: write(cluster, range(100, 200)))
    everything = (others[0].data / SEGMENT).read_bytes()
    first.settings["martlet.election.wait.ms"] = 100
    first.start()
    wait_until(lambda: "whose logs no other replica confirms" in first.log_text())
    wait_until(lambda: "some replicas: t-0 (broker 2 and 3)" in run(first, "doctor").stdout)
    cluster.start(others)
    cluster.heal()
    for follower in others:
        [aside] = follower.data.glob("t-0/*.cut")
        assert (follower.data / SEGMENT).read_bytes() + aside.read_bytes() == everything
    wait_until(lambda: "some replicas" not in run(first, "doctor").stdout)


@pytest.mark.nightly
def test_an_unclean_election_takes_the_longest_log(cluster):
    first, second, third = cluster.brokers
    assert second.stop() == 0
    write(cluster, range(100, 200))
    assert [third.stop(), first.stop()] == [0, 0]
    third.start()
    second.start()
    elect_uncleanly(second)
    expect(third, range(200))


@pytest.mark.nightly
@pytest.mark.parametrize("leader_start", [0, 120])
def test_a_follower_returns_whose_deleted_records_the_unclean_leader_never_had(cluster, leader_start):
    first, second, third = cluster.brokers
    assert [third.stop(), second.stop()] == [0, 0]
    write(first, range(100, 120))
    write(first, range(120, 200))
    assert delete_records(first, "t", before=leader_start) == 0
    assert first.stop() == 0
    second.start()
    elect_uncleanly(second)
    write(second, range(1100, 1120))
    write(second, range(1120, 1150))
    assert delete_records(second, "t", before=120) == 0
    assert second.stop() == 0
    first.start()
    elect_uncleanly(first)
    cluster.start([second, third])
    cluster.heal()
    assert [third.stop(), first.stop()] == [0, 0]
    assert stored_offsets(second) == list(range(leader_start, 200))


@pytest.mark.nightly
@pytest.mark.parametrize("is_set_back", [False, True])
def test_a_former_leader_does_not_spread_its_log_start_after_an_unclean_election(cluster, is_set_back):
    first, second, third = cluster.brokers
    assert [third.stop(), second.stop()] == [0, 0]
    write(first, range(1100, 1150))
    assert delete_records(first, "t", before=150) == 0
    assert first.stop() == 0
    shutil.copytree(first.data, cluster.directory / "snapshot")
    second.start()
    elect_uncleanly(second)
    write(second, range(100, 150))
    write(second, range(150, 200))
    cluster.start([first, third])
    cluster.heal()
    if is_set_back:
        assert first.stop() == 0
        set_back(first, snapshot=cluster.directory / "snapshot")
        first.start()
        cluster.heal()
    assert [third.stop(), second.stop()] == [0, 0]
    assert stored_offsets(first) == list(range(200))


@pytest.mark.nightly
def test_followers_do_not_wait_for_damaged_records_that_were_never_committed(cluster):
    first, *others = cluster.brokers
    cluster.call("config", "set", "--topic", "t", "min.insync.replicas=2")
    assert [broker.stop() for broker in others] == [0, 0]
    producer = Producer({"bootstrap.servers": first.address, "acks": 1})
    producer.produce("t", b"uncommitted")
    assert producer.flush(60) == 0
    assert first.stop() == 0
    segment = first.data / SEGMENT
    segment.write_bytes(segment.read_bytes()[:-5])
    first.settings["martlet.election.wait.ms"] = 0
    first.start()
    wait_until(lambda: "truncates damaged records at its end" in first.log_text())
    cluster.start(others)
    cluster.heal()
    write(cluster, range(100, 200))
    expect(cluster, range(200))
