"""The disk of one broker of a cluster changes bytes, loses files, fills up, or comes back from a backup."""

import re
import shutil

import pytest
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from testkit import brokers
from testkit.cli import call
from testkit.clusters import Cluster
from testkit.replicated_topic import create, expect, write
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
SEGMENT = "t-0/00000000000000000000.log"


def stop_all(cluster):
    """The first broker stops last, so that it leads again after a start."""
    assert [broker.stop() for broker in reversed(cluster.brokers)] == [0, 0, 0]


def start_all(cluster):
    for broker in cluster.brokers:
        broker.start()
    cluster.heal()


def test_corrupt_records_of_a_leader_are_repaired_from_a_follower(cluster):
    stop_all(cluster)
    segment = cluster.brokers[0].data / SEGMENT
    right = segment.read_bytes()
    segment.write_bytes(right[:70] + bytes(byte ^ 1 for byte in right[70:75]) + right[75:])
    start_all(cluster)
    expect(cluster, range(1_000))
    wait_until(lambda: "corrupt records were replaced" in cluster.brokers[0].log_text())
    assert segment.read_bytes() == right
    write(cluster, range(1_000, 1_100))
    cluster.heal()


@pytest.mark.nightly
def test_a_quota_for_all_clients_does_not_hold_up_a_repair(cluster):
    cluster.call("quota", "set", "--default-client-id", "consumer_byte_rate=1")
    segment = cluster.brokers[1].data / SEGMENT
    with open(segment, "r+b") as file:
        file.seek(70)
        file.write(b"damage")
    assert "repaired: broker 2, t-0" in cluster.call("cluster", "verify")


@pytest.mark.nightly
def test_a_follower_that_lags_behind_compaction_repairs_its_leader(cluster):
    leader, follower, _ = cluster.brokers
    cluster.call("config", "set", "--broker", "default", "log.cleaner.backoff.ms=100")
    settings = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0, "segment.ms": 100}
    settings["min.insync.replicas"] = 1
    admin = AdminClient({"bootstrap.servers": cluster.address})
    admin.create_topics([NewTopic("state", 1, replica_assignment=[[1, 2]], config=settings)])["state"].result()
    producer = Producer({"bootstrap.servers": cluster.address, "linger.ms": 1000})
    segment = leader.data / "state-0/00000000000000000000.log"

    def put(**values):
        for key, value in values.items():
            producer.produce("state", key=key, value=value)
        assert producer.flush(30) == 0

    def compact():
        put(changed="newest")
        stored = segment.read_bytes()
        return b"later" in stored and b"older" not in stored

    put(kept="only once", changed="oldest")
    follower.stop()
    put(added="later", changed="older")
    wait_until(compact)
    leader.stop()
    segment.write_bytes(segment.read_bytes().replace(b"only once", b"corrupted"))
    cluster.start([leader, follower])
    cluster.heal()
    read = cluster.call("consume", "state", "--from", "beginning", "--until-end", "--format", "{key}={value}")
    latest = dict(line.split("=") for line in read.splitlines())
    assert latest == {"kept": "only once", "added": "later", "changed": "newest"}


def test_a_new_coordinator_does_not_believe_an_offset_that_has_changed_on_its_disk(cluster):
    cluster.call("consume", "t", "--group", "g", "--from", "beginning", "--until-end", "--format", "{offset}")
    call(cluster.brokers[0], "cluster", "move", "__consumer_offsets:3", "--to", "1,2,3")
    with open(cluster.brokers[1].data / "__consumer_offsets-3/00000000000000000000.log", "r+b") as segment:
        segment.seek(segment.read().rindex((1_000).to_bytes(8)))
        segment.write((488).to_bytes(8))
    call(cluster.brokers[0], "cluster", "move", "__consumer_offsets:3", "--to", "2,1,3")
    assert re.search(r"t +0 +1000 +1000 +0 ", call(cluster.brokers[1], "group", "describe", "g"))
    wait_until(lambda: "corrupt records were replaced" in cluster.brokers[1].log_text())


@pytest.mark.nightly
@pytest.mark.parametrize(
    "remove",
    [
        lambda data: shutil.rmtree(data / "t-0"),
        lambda data: (data / SEGMENT).unlink(),
        lambda data: (data / SEGMENT).write_bytes(b""),
    ],
    ids=["directory", "segments", "records"],
)
def test_a_broker_does_not_lead_a_partition_whose_files_are_gone(cluster, remove):
    stop_all(cluster)
    remove(cluster.brokers[0].data)
    start_all(cluster)
    expect(cluster, range(1_000))
    assert "the files of partitions are missing" in cluster.brokers[0].log_text()


def test_brokers_with_new_disks_do_not_erase_the_last_copy(cluster):
    stop_all(cluster)
    *replaced, last = cluster.brokers
    last.start()
    for broker in reversed(replaced):
        shutil.rmtree(broker.data)
        broker.settings["martlet.log.dirs.accept.lost"] = "true"
        broker.start()
    cluster.heal()
    expect(cluster, range(1_000))


@pytest.mark.nightly
def test_a_copy_of_a_running_brokers_directory_destroys_nothing(cluster, tmp_path):
    first = cluster.brokers[0]
    copy = brokers.Martlet(tmp_path / "copy", first.settings)
    for place in (copy.data, tmp_path / "backup"):
        shutil.copytree(first.data, place, ignore=shutil.ignore_patterns("*.tmp"))
    write(cluster, range(1_000, 1_100))
    with pytest.raises(brokers.StartFailed, match="it is running"), copy:
        pass
    stop_all(cluster)
    everything = (first.data / SEGMENT).read_bytes()
    shutil.rmtree(first.data)
    shutil.move(tmp_path / "backup", first.data)
    start_all(cluster)
    for broker in cluster.brokers:
        assert (broker.data / SEGMENT).read_bytes() == everything


def test_deleted_records_do_not_come_back_with_another_leader(cluster):
    admin = AdminClient({"bootstrap.servers": cluster.address})
    [deletion] = admin.delete_records([TopicPartition("t", 0, 990)]).values()
    assert deletion.result().low_watermark == 990
    cluster.brokers[0].kill()
    read = cluster.call("consume", "t", "--from", "beginning", "--until-end", "--format", "{offset}")
    assert list(map(int, read.split())) == list(range(990, 1_000))


@pytest.mark.nightly
def test_others_lead_while_the_leaders_disk_is_full(tmp_path, small_disk):
    disk, cluster = small_disk(4), Cluster(tmp_path)
    cluster.brokers[0].data = disk / "data"
    with cluster:
        create(cluster)
        with pytest.raises(OSError, match="No space"):
            (disk / "filler").write_bytes(bytes(4 << 20))
        write(cluster, range(1_000))
        assert "left to other brokers" in cluster.brokers[0].log_text()
        (disk / "filler").unlink()
        cluster.heal()
        assert (disk / "data" / SEGMENT).read_bytes() == (cluster.brokers[1].data / SEGMENT).read_bytes()


def test_a_partition_comes_back_that_was_moved_away_while_its_broker_was_down(cluster):
    first, _, last = cluster.brokers
    assert last.stop() == 0
    call(first, "cluster", "move", "t", "--to", "1,2")
    last.start()
    call(first, "cluster", "move", "t", "--to", "3")
    expect(cluster, range(1_000))
