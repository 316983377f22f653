"""Restores and recoveries from a bucket that lacks something."""

import shutil
import subprocess

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

from testkit import aging, backups, transaction_protocol, transactions
from testkit.backups import TIERED, await_recovery, checkpoint, produce, values
from testkit.cli import call, run
from testkit.clients import create_topic
from testkit.clusters import Cluster
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet


def corrupt(path, text=b"doomed"):
    path.write_bytes(path.read_bytes().replace(text, text.upper()))


def begin(writer, **records):
    writer.begin_transaction()
    for topic, value in records.items():
        writer.produce(topic, value, value)
    assert writer.flush(60) == 0


def create_on(cluster, name, replicas, settings=None):
    admin = AdminClient({"bootstrap.servers": cluster.address, "log_level": 0})
    topic = NewTopic(name, 1, replica_assignment=[replicas], config=settings or {})
    admin.create_topics([topic])[name].result(30)


def transactional_producer(servers):
    writer = backups.producer(servers, **{"transactional.id": "writer"})
    writer.init_transactions(60)
    return writer


def back_up_three_extents(broker, backup, **settings):
    """Returns the object of the second, which has the offsets 2 and 3. One of them is an abort marker."""
    checkpoint(broker)
    create_topic(broker, "orders", **settings)
    writer = transactional_producer(broker)
    produce(broker, "orders", ["before"], key=str)
    begin(writer, orders="aborted")
    checkpoint(broker)
    writer.abort_transaction(60)
    produce(broker, "orders", ["doomed"], key=str)
    wait_until(lambda: "doomed" in values(broker, "orders"))
    checkpoint(broker)
    begin(writer, orders="after")
    writer.commit_transaction(60)
    wait_until(lambda: "after" in values(broker, "orders"))
    checkpoint(broker)
    broker.kill()
    (extent,) = backup.files_with(b"doomed")
    return extent


@pytest.mark.parametrize(
    ("settings", "is_missing"),
    [
        pytest.param(TIERED, True, id="tiered-missing"),
        pytest.param(TIERED, False, id="tiered-corrupt", marks=pytest.mark.nightly),
        pytest.param({}, False, id="plain-corrupt", marks=pytest.mark.nightly),
        pytest.param({"cleanup.policy": "compact"}, True, id="compacted-missing", marks=pytest.mark.nightly),
    ],
)
def test_a_restore_skips_what_its_plan_names(make_broker, backup, settings, is_missing):
    extent = back_up_three_extents(make_broker(settings=backup.settings).start(), backup, **settings)
    if is_missing:
        extent.unlink()
    else:
        corrupt(extent)
    restored = make_broker("restored", settings=backup.settings)

    plan = backup.command("restore", "--allow-damage", "--data", str(restored.data)).stdout

    assert "orders-0, offsets 2 to 3" in plan
    assert ("\n  orders\n" in plan.partition("tombstones")[2]) == ("cleanup.policy" in settings)
    await_recovery(restored.start())
    assert values(restored, "orders") == ["before", "after"]
    status = checkpoint(restored)
    wait_until(lambda: 2 * len(list(backup.folder.glob("*/data/*-duplicate"))) == len(backup.files_with(b"MRTM")))
    assert backup.verify("--read", "--store", status["store"], "--point", status["point"])["damage"] == []
    restored.restart_after_kill()
    assert values(restored, "orders") == ["before", "after"]


def test_corruption_that_the_download_finds_can_be_skipped(make_broker, backup):
    corrupt(back_up_three_extents(make_broker(settings=backup.settings).start(), backup))
    restored = make_broker("restored", settings=backup.settings)
    backup.restore(restored)
    restored.start()
    wait_until(lambda: "martlet remote skip-damage" in restored.log_text())

    assert "has not ended" in run(restored, "cluster", "verify", status=1).stdout
    call(restored, "remote", "skip-damage", "--yes")

    await_recovery(restored)
    assert values(restored, "orders") == ["before", "after"]
    assert "skipped records that are damaged" in restored.log_text()


def test_damaged_coordinators_are_skipped_only_by_a_new_restore(make_broker, backup):
    back_up_three_extents(make_broker(settings=backup.settings).start(), backup)
    corrupt(backup.files_with(b"writer")[0], b"writer")
    restored = make_broker("restored", settings=backup.settings)
    backup.restore(restored)
    restored.start()
    wait_until(lambda: backups.status(restored)["recoveringPartitions"] == 1)
    assert "--allow-damage" in run(restored, "remote", "skip-damage", "--yes", status=1).stderr

    second = make_broker("second", settings=backup.settings)
    backup.restore(second, "--allow-damage", "--store", backup.stores()[0]["store"])
    await_recovery(second.start())
    assert values(second, "orders") == ["before", "doomed", "after"]


def test_identities_points_and_pins_survive_a_loss_and_are_written_again(make_broker, backup):
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "orders")
    produce(broker, "orders", ["the only record"])
    status = checkpoint(broker)
    broker.kill()
    (backup.folder / "stores" / status["store"]).unlink()
    (backup.folder / status["store"] / "points" / status["point"]).write_bytes(b"")
    restored = make_broker("restored", settings=backup.settings)
    store = backup.restore(restored)
    assert values(restored.start(), "orders") == ["the only record"]

    point = backup.folder / store / "points" / checkpoint(restored)["point"]
    lost = [point, backup.folder / status["store"] / "pins" / store, *backup.folder.glob(f"stores/{store}*")]
    for path in lost:
        path.unlink()
    checkpoint(restored)
    assert [path for path in lost if not path.exists()] == []


@pytest.mark.parametrize("collected", ["records", "points"])
def test_a_claim_is_refused_if_tiered_records_are_gone(make_broker, backup, collected):
    """A collection that has deleted only the points may still be running."""
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "orders", **TIERED)
    produce(broker, "orders", ["doomed"])
    checkpoint(broker)
    wait_until(lambda: not (broker.data / "orders-0" / f"{0:020}.log").exists())
    for path in backup.files_with(b"doomed") if collected == "records" else list(backup.folder.glob("*/points/*")):
        path.unlink()
    assert "martlet remote restore" in run(broker, "remote", "claim", status=1).stderr
    assert [store["pinnedBy"] for store in backup.stores()] == [[]]


@pytest.mark.nightly
@pytest.mark.parametrize("policy", ["delete", "compact"])
def test_records_that_differ_from_the_bucket_stay_in_cut_files(make_broker, backup, tmp_path, policy):
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "orders", **{"cleanup.policy": policy})
    produce(broker, "orders", ["common"], key=str)
    checkpoint(broker)
    broker.stop()
    clone = make_broker("clone", settings=backup.settings | {"martlet.remote.url": f"file://{tmp_path}/nowhere"})
    subprocess.run(["cp", "-a", broker.data, clone.data], check=True)
    produce(clone.start(), "orders", ["only on the disk"] * 3, key=str)
    clone.stop()
    broker.start().stop()
    produce(broker.start(), "orders", ["in the bucket"], key=str)
    checkpoint(broker)
    broker.kill()
    shutil.rmtree(broker.data / "orders-0")
    shutil.rmtree(broker.data / "write-ahead-log")
    shutil.copytree(clone.data / "orders-0", broker.data / "orders-0")

    assert values(broker.start(), "orders") == ["common", "in the bucket"]
    assert any(b"only on the disk" in path.read_bytes() for path in broker.data.glob("orders-0/*.cut"))


@pytest.mark.nightly
@pytest.mark.parametrize("commits_first", [True, False])
def test_an_unclean_election_tears_no_transaction(backup, tmp_path, commits_first):
    with Cluster(tmp_path, backup.settings | {"min.insync.replicas": 1, "transaction.state.log.min.isr": 1}) as cluster:
        leader, follower, other = cluster.brokers
        for name, replicas in {"debits": [1, 2], "credits": [3]}.items():
            create_on(cluster, name, replicas, {"unclean.leader.election.enable": "true"})
        writer = transactional_producer(cluster)
        begin(writer, debits="debit", credits="credit")
        checkpoint(cluster)
        follower.stop()
        leader.stop()
        if commits_first:
            writer.commit_transaction(60)
        follower.start()
        wait_until(lambda: "recovered a partition" in follower.log_text())
        if not commits_first:
            with pytest.raises(KafkaException):
                writer.commit_transaction(60)
        expected = ["debit", "credit"] if commits_first else []
        wait_until(lambda: values(other, "debits") + values(other, "credits") == expected)


@pytest.mark.nightly
def test_a_lost_commit_marker_is_written_again_after_the_producer_has_got_a_new_id(make_broker, backup):
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "t", 2)
    aging.use_epochs(broker, "shop", next_epoch=aging.LAST_EPOCH)
    writer = transaction_protocol.Producer(broker, version=2, name="shop")
    writer.write("paid", partitions=(0, 1))
    checkpoint(broker)
    writer.finish(commit=True)
    assert writer.epoch == 0
    transactions.wait_for_state(broker, "shop", "CompleteCommit")
    broker.kill()
    shutil.rmtree(broker.data / "t-0")

    await_recovery(broker.start())
    assert [values(broker, "t", partition) for partition in (0, 1)] == [["paid"], ["paid"]]


@pytest.mark.nightly
def test_an_operator_ends_the_wait_for_lost_coordinators(backup, tmp_path):
    with Cluster(tmp_path, backup.settings) as cluster:
        leader, follower, other = cluster.brokers
        settings = {"unclean.leader.election.enable": "true", "min.insync.replicas": "1"}
        create_on(cluster, "debits", [1, 2], settings)
        produce(cluster, "debits", ["before"])
        writer = transactional_producer(cluster)
        begin(writer, debits="open")
        checkpoint(cluster)
        follower.stop()
        cluster.await_fence(follower)
        leader.kill()
        other.kill()
        follower.start()
        wait_until(lambda: "waits for the coordinators" in follower.log_text())
        call(follower, "remote", "skip-damage", "--yes")
        produce(follower, "debits", ["after"])
        assert values(follower, "debits") == ["before", "after"]


@pytest.mark.nightly
@pytest.mark.parametrize("position", [7, 11, 14, 70], ids=["offset", "length", "leader epoch", "records"])
def test_a_batch_that_goes_bad_before_its_upload_is_repaired_first(backup, tmp_path, position):
    with Cluster(tmp_path, backup.settings) as cluster:
        leader, follower, _ = cluster.brokers
        create_on(cluster, "orders", [1, 2, 3])
        checkpoint(cluster)
        produce(cluster, "orders", ["uploaded"])
        (segment,) = leader.data.glob("orders-0/*.log")
        wait_until(lambda: b"uploaded" in segment.read_bytes())
        with segment.open("r+b") as file:
            changed = file.read()[position] ^ 4
            file.seek(position)
            file.write(bytes([changed]))
        wait_until(lambda: run(cluster, "remote", "checkpoint").returncode == 0)
        produce(cluster, "orders", ["only on the disks"])
        leader.stop()
        assert values(follower, "orders") == ["uploaded", "only on the disks"]
