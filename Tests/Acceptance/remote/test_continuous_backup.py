"""The backup of one broker: what a restore brings back, what leaves the bucket, and what bad days do."""

import os
import re
import shutil
import subprocess

import pytest
from confluent_kafka import KafkaException

from testkit import backups, queues, registries
from testkit.backups import QUICK_CLEANING, Backup, await_recovery, checkpoint, numbers, produce, read, values
from testkit.brokers import StartFailed
from testkit.cli import call, martlet, run
from testkit.clients import create_topic
from testkit.object_stores import ACCESS_KEY, BUCKET, SECRET
from testkit.pages import run_script_with_servers, shell_blocks
from testkit.reserved_ports import reserve_port
from testkit.waiting import wait_for_value, wait_until

pytestmark = pytest.mark.martlet

PAGE = "docs/operate/CONTINUOUS-BACKUP.md"


@pytest.fixture
def busy_backup(tmp_path):
    return Backup.in_directory(tmp_path / "bucket", interval_ms=100, restore_window_ms=2_000)


@pytest.fixture
def restore(make_broker):
    """Restores a backup into a new broker, and returns that when it has all records."""
    names = iter(range(100))

    def start(backup, *arguments, settings=None):
        broker = make_broker(f"restored-{next(names)}", settings=backup.settings | (settings or {}))
        broker.store = backup.restore(broker, *arguments)
        await_recovery(broker.start())
        return broker

    return start


def assert_skipped(records, restored_end, value):
    """The records are one with this value, far behind the offsets that the lost broker may have used."""
    ((offset, _, found),) = records
    assert found == value and offset >= restored_end + backups.ASSUMED_GROWTH


def test_a_restore_brings_back_all_kinds_of_state(make_broker, backup, restore):
    original = make_broker(settings=backup.settings | registries.SETTINGS).start()
    create_topic(original, "orders", 2, **{"retention.ms": "123456789"})
    produce(original, "orders", numbers(0, 1_000), partition=1)
    produce(original, "orders", numbers(0, 10))
    backups.commit(original, "billing", "orders", 7)
    schema = registries.Registry(original).call("POST", "/subjects/orders-value/versions", registries.avro(id="long"))
    martlet("user", "create", "ann", broker=original, input="a password\n", status=0)
    queue = queues.Queue(original)
    queue.add(range(5))
    worker = queues.consumer(original.address)
    assert queues.work(worker, 5) == queues.first(range(5))
    worker.close()
    queue.add(range(5, 8))
    checkpoint(original)
    produce(original, "orders", ["too late"])
    original.kill()
    shutil.rmtree(original.data)

    restored = restore(backup, settings=registries.SETTINGS)

    assert values(restored, "orders", 0) == numbers(0, 10)
    assert values(restored, "orders", 1) == numbers(0, 1_000)
    assert "123456789" in call(restored, "config", "get", "--topic", "orders")
    assert backups.committed(restored, "billing", "orders") == [7]
    assert registries.Registry(restored).get("/subjects/orders-value/versions/1")["id"] == schema["id"]
    assert "ann" in call(restored, "user", "list")
    worker = queues.consumer(restored.address)
    assert queues.work(worker, 3) == queues.first(range(5, 8))
    worker.close()
    produce(restored, "orders", ["next"])
    assert_skipped(read(restored, "orders")[10:], 10, "next")


def test_a_bucket_keeps_large_and_small_partitions(make_broker, server, restore, monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", ACCESS_KEY)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", SECRET)
    backup = Backup(f"s3://{BUCKET}/large", server.endpoint, interval_ms=3_600_000)
    original = make_broker(settings=backup.settings).start()
    checkpoint(original)
    create_topic(original, "events", 20)
    large = [f"{number:08}" * 12_500 for number in range(400)]
    produce(original, "events", large)
    for partition in range(1, 20):
        produce(original, "events", [f"small {partition}"], partition)
    store = checkpoint(original)["store"]

    # 40 MB are three extents. All other partitions share one object, and all manifests another and its duplicate.
    assert len(server.keys(f"large/{store}/data/")) == 6
    assert backup.verify("--read")["damage"] == []
    restored = restore(backup)
    assert values(restored, "events") == large
    assert values(restored, "events", 19) == ["small 19"]


def test_an_earlier_time_is_restored_beside_the_original(make_broker, backup, restore):
    original = make_broker(settings=backup.settings).start()
    create_topic(original, "orders")
    produce(original, "orders", numbers(0, 5))
    first = checkpoint(original)
    call(original, "topic", "delete", "orders", "--yes")
    checkpoint(original)
    instant = re.search(rf"(\S+Z) +complete +{first['point']}", backup.command("points", "--all").stdout)[1]

    restored = restore(backup, "--at", instant)

    assert values(restored, "orders") == numbers(0, 5)
    assert checkpoint(restored)["store"] == restored.store != first["store"]
    assert checkpoint(original)["problems"] == []
    assert "choose one with --store" in backup.command("verify", status=2).stderr


def test_a_dry_run_changes_nothing_and_names_what_is_lost(make_broker, backup, restore, tmp_path):
    original = make_broker(settings=backup.settings).start()
    create_topic(original, "cache", **{"martlet.remote.backup.enable": "false"})
    create_topic(original, "fleeting", **{"retention.ms": "1"})
    produce(original, "fleeting", ["expired"])
    produce(original, "cache", ["not for the bucket"] * 4)
    backups.commit(original, "warmer", "cache", 4)
    checkpoint(original)
    before = sorted(backup.folder.glob("*/*/*"))

    plan = backup.command("restore", "--dry-run", "--data", str(tmp_path / "new")).stdout

    assert "\ntopics    cache, fleeting" in plan
    assert "come back empty:\n  cache\n" in plan
    assert "--keep-expired:\n  fleeting: all " in plan
    assert not (tmp_path / "new").exists()
    assert sorted(backup.folder.glob("*/*/*")) == before
    assert backup.files_with(b"not for the bucket") == []
    # New records must not get offsets that the group has passed.
    restored = restore(backup)
    produce(restored, "cache", ["new"])
    assert_skipped(read(restored, "cache"), 4, "new")


def test_a_restore_replaces_nothing(make_broker, backup):
    original = make_broker(settings=backup.settings).start()
    checkpoint(original)
    original.stop()
    assert "is not empty" in backup.command("restore", "--data", str(original.data), status=1).stderr
    assert len(backup.stores()) == 1


def test_a_surviving_producer_cannot_commit_half_a_transaction(make_broker, backup):
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "orders")
    survivor = backups.producer(broker, **{"transactional.id": "shop"})
    survivor.init_transactions(30)
    survivor.begin_transaction()
    survivor.produce("orders", "first half", partition=0)
    survivor.flush(30)
    checkpoint(broker)
    survivor.produce("orders", "second half", partition=0)
    survivor.flush(30)
    broker.kill()
    shutil.rmtree(broker.data)
    backup.restore(broker)
    await_recovery(broker.start())

    with pytest.raises(KafkaException):
        survivor.commit_transaction(30)
    successor = backups.producer(broker, **{"transactional.id": "shop"})
    successor.init_transactions(30)
    successor.begin_transaction()
    successor.produce("orders", "whole", partition=0)
    successor.commit_transaction(30)
    assert wait_until(lambda: values(broker, "orders")) == ["whole"]


def test_a_deleted_topic_leaves_the_bucket_and_its_neighbour_stays(make_broker, busy_backup, restore):
    broker = make_broker(settings=busy_backup.settings | {"martlet.remote.interval.ms": 3_600_000}).start()
    checkpoint(broker)
    for topic in ("secret", "kept"):
        create_topic(broker, topic)
        produce(broker, topic, [f"a record of {topic}"])
    checkpoint(broker)
    assert busy_backup.files_with(b"a record of secret") == busy_backup.files_with(b"a record of kept") != []
    call(broker, "topic", "delete", "secret", "--yes")
    broker.stop()
    broker.settings = busy_backup.settings
    broker.start()

    wait_until(lambda: not busy_backup.files_with(b"a record of secret"))

    broker.stop()
    assert busy_backup.verify("--read")["damage"] == []
    assert values(restore(busy_backup), "kept") == ["a record of kept"]


def test_what_compaction_removes_leaves_the_bucket(make_broker, busy_backup, restore):
    broker = make_broker(settings=busy_backup.settings | QUICK_CLEANING).start()
    settings = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0.01"}
    create_topic(broker, "users", **settings)
    produce(broker, "users", ["an old address"], key=lambda _: "ann")
    wait_until(lambda: busy_backup.files_with(b"an old address"))

    def has_left():
        produce(broker, "users", ["a new address"], key=lambda _: "ann")
        return not busy_backup.files_with(b"an old address")

    wait_until(has_left, interval=0.2)

    checkpoint(broker)
    broker.stop()
    assert set(values(restore(busy_backup), "users")) == {"a new address"}


def test_a_restored_cluster_becomes_independent(make_broker, busy_backup, restore):
    original = make_broker(settings=busy_backup.settings).start()
    create_topic(original, "orders")
    produce(original, "orders", numbers(0, 100))
    old_store = checkpoint(original)["store"]
    original.stop()
    restored = make_broker("restored", settings=busy_backup.settings)
    new_store = busy_backup.restore(restored)
    delete = ("delete", "--store", old_store, "--yes", "--force")
    assert "still needs its objects" in busy_backup.command(*delete, status=1).stderr
    assert [store["pinnedBy"] for store in busy_backup.stores()] == [[new_store], []]

    restored.start()
    wait_until(lambda: busy_backup.command(*delete, status=None).returncode == 0, interval=0.3)

    restored.stop()
    assert [store["store"] for store in busy_backup.stores()] == [new_store]
    assert values(restore(busy_backup), "orders") == numbers(0, 100)


def test_verify_names_missing_corrupt_and_orphaned_objects(make_broker, backup, restore):
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "orders")
    for value in ("first", "second"):
        produce(broker, "orders", [f"the {value} record"])
        store = checkpoint(broker)["store"]
    broker.stop()
    (first,), (second,) = backup.files_with(b"the first record"), backup.files_with(b"the second record")
    (first.parent / "1-00000000000000ab").write_bytes(b"left by a crash")
    assert backup.verify("--read")["orphans"] == [f"{store}/data/1-00000000000000ab"]

    second.write_bytes(second.read_bytes().replace(b"second", b"SECOND"))
    assert backup.verify()["damage"] == []
    (damage,) = backup.verify("--read", status=1)["damage"]
    assert (damage["partition"], damage["startOffset"], damage["endOffset"]) == ("orders-0", 1, 2)
    assert damage["problem"].endswith("is corrupt")

    second.unlink()
    assert backup.verify(status=1)["damage"][0]["problem"].endswith("is missing")
    assert values(restore(backup), "orders") == ["the first record"]


def test_a_partition_whose_objects_are_corrupt_does_not_look_empty(make_broker, backup):
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "orders")
    produce(broker, "orders", ["the only record"])
    checkpoint(broker)
    broker.stop()
    (extent,) = backup.files_with(b"the only record")
    extent.write_bytes(extent.read_bytes().replace(b"only", b"ONLY"))
    restored = make_broker("restored", settings=backup.settings)
    backup.restore(restored)
    restored.start()

    wait_until(lambda: "cannot recover from the bucket" in restored.log_text())
    assert "is corrupt" in run(restored, "remote", "checkpoint", "--retry-for", "0", status=1).stderr
    assert "would lose their records" in run(restored, "remote", "disable", "--yes", status=1).stderr
    client = backups.consumer(restored)
    with pytest.raises(KafkaException):
        client.get_watermark_offsets(backups.TopicPartition("orders", 0), 1)
    client.close()

    call(restored, "config", "set", "--topic", "orders", "martlet.remote.backup.enable=false")
    await_recovery(restored)
    produce(restored, "orders", ["new"])
    assert_skipped(read(restored, "orders"), 1, "new")


@pytest.mark.parametrize(
    "way_out",
    [
        ("config", "set", "--topic", "orders", "martlet.remote.backup.enable=false"),
        ("remote", "disable", "--force", "--yes"),
    ],
    ids=["topic", "cluster"],
)
def test_giving_up_records_ends_transactions_and_keeps_offsets(make_broker, backup, way_out):
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "orders")
    create_topic(broker, "payments")
    writer = backups.producer(broker, **{"transactional.id": "writer"})
    writer.init_transactions(60)
    writer.begin_transaction()
    writer.produce("orders", "its marker is lost")
    writer.flush(60)
    checkpoint(broker)
    writer.commit_transaction(60)
    produce(broker, "orders", ["doomed"] * 10)
    checkpoint(broker)
    produce(broker, "payments", ["intact"])
    checkpoint(broker)
    broker.stop()
    (extent,) = backup.files_with(b"doomed")
    extent.write_bytes(extent.read_bytes().replace(b"doomed", b"DOOMED"))
    restored = make_broker("restored", settings=backup.settings)
    backup.restore(restored)
    restored.start()
    wait_until(lambda: backups.status(restored)["recoveringPartitions"] == 1)
    wait_until(lambda: "cannot recover from the bucket" in restored.log_text())

    call(restored, *way_out)

    await_recovery(restored)
    produce(restored, "orders", ["new"])
    assert_skipped(read(restored, "orders"), 12, "new")
    assert values(restored, "payments") == ["intact"]


def test_a_missing_object_does_not_block_the_other_topics(make_broker, backup):
    broker = make_broker(settings=backup.settings).start()
    for topic in ("orders", "payments"):
        create_topic(broker, topic)
        produce(broker, topic, [f"a record of {topic}"])
        status = checkpoint(broker)
    broker.stop()
    (extent,) = backup.files_with(b"a record of orders")
    extent.unlink()
    (backup.folder / "stores" / "00000000000000ab").write_bytes(b"")
    restored = make_broker("restored", settings=backup.settings)
    arguments = ["--store", status["store"], "--point", status["point"], "--data", str(restored.data)]
    assert "--allow-damage" in backup.command("restore", *arguments, status=1).stderr

    plan = backup.command("restore", *arguments, "--allow-damage").stdout

    assert "orders-0, offsets 0 to 0" in plan
    assert values(restored.start(), "payments") == ["a record of payments"]
    assert "unknown" in backup.command("points").stdout
    backup.command("delete", "--store", "00000000000000ab", "--yes")


def test_a_missing_object_is_uploaded_again(make_broker, backup, restore):
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "orders")
    produce(broker, "orders", ["the only record"])
    checkpoint(broker)
    broker.stop()
    (extent,) = backup.files_with(b"the only record")
    extent.unlink()

    # The first round after a start is followed by a garbage collection.
    broker.start()
    wait_until(lambda: checkpoint(broker) and backup.files_with(b"the only record"))

    assert "objects of the backup are missing" in broker.log_text()
    assert values(restore(backup), "orders") == ["the only record"]


def test_the_bucket_keeps_what_the_disk_has_lost(make_broker, backup, restore):
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "orders", **{"segment.ms": "1"})
    orders = [f"order {number}" for number in range(4)]
    for value in orders:
        produce(broker, "orders", [value])
    checkpoint(broker)
    broker.stop()
    (pack,) = backup.files_with(b"order 1")
    for path in (broker.data / "orders-0").glob(f"{1:020}.*"):
        path.unlink()

    # With this window, the records are merged at once, and their first object is deleted.
    broker.settings = broker.settings | {"martlet.remote.interval.ms": 100, "martlet.remote.restore.window.ms": 1_000}
    broker.start()
    wait_until(lambda: not pack.exists())
    checkpoint(broker)
    broker.stop()

    assert values(restore(backup), "orders") == orders


def test_a_lost_partition_is_recovered_from_the_bucket(make_broker, backup):
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "orders")
    produce(broker, "orders", numbers(0, 50))
    checkpoint(broker)
    broker.stop()
    shutil.rmtree(broker.data / "orders-0")

    assert values(broker.start(), "orders") == numbers(0, 50)


def test_producers_go_on_without_the_bucket_and_the_backup_catches_up(make_broker, busy_backup, restore):
    broker = make_broker(settings=busy_backup.settings).start()
    create_topic(broker, "orders")
    checkpoint(broker)
    marker = busy_backup.folder / ".martlet-store"
    marker.rename(busy_backup.folder / "unmounted")

    produce(broker, "orders", numbers(0, 100))
    found = wait_for_value(lambda: run(broker, "doctor").stdout, lambda text: "backup.stale" in text)
    assert "the bucket does not exist" in " ".join(found.split())

    (busy_backup.folder / "unmounted").rename(marker)
    checkpoint(broker)
    broker.stop()
    assert values(restore(busy_backup), "orders") == numbers(0, 100)


def test_a_wrong_store_is_named_at_the_start(make_broker, tmp_path):
    broker = make_broker(settings={"martlet.remote.url": f"file://{tmp_path}/misspelt"}).start()
    wait_until(lambda: "the object store cannot be used" in broker.log_text())
    assert "cannot find the bucket" in backups.status(broker)["problems"][0]
    assert not (tmp_path / "misspelt").exists()

    with pytest.raises(StartFailed, match="martlet.remote.url: it has to be s3://"):
        make_broker("other", settings={"martlet.remote.url": "https://backups"}).start()


def test_another_bucket_is_not_written_to(make_broker, backup, tmp_path):
    broker = make_broker(settings=backup.settings).start()
    checkpoint(broker)
    broker.stop()
    other = Backup.in_directory(tmp_path / "other")
    broker.settings = other.settings
    assert "it is another bucket" in run(broker.start(), "remote", "checkpoint", status=1).stderr
    assert list(other.folder.glob("*/points/*")) == []


def test_a_clone_stops_until_it_has_a_store_of_its_own(make_broker, backup):
    original = make_broker(settings=backup.settings).start()
    store = checkpoint(original)["store"]
    original.stop()
    clone = make_broker("clone", settings=backup.settings)
    subprocess.run(["cp", "-a", original.data, clone.data], check=True)
    checkpoint(original.start())

    assert "is not this cluster's" in run(clone.start(), "remote", "checkpoint", status=1).stderr
    call(clone, "remote", "disable", "--yes")
    call(clone, "remote", "enable")
    assert checkpoint(clone)["store"] != store
    assert checkpoint(original)["store"] == store


def test_the_setting_can_be_removed_only_after_the_backup_is_disabled(make_broker, backup):
    broker = make_broker(settings=backup.settings).start()
    checkpoint(broker)
    broker.stop()
    broker.settings = {}
    with pytest.raises(StartFailed, match="this cluster keeps a backup"):
        broker.start()

    broker.settings = backup.settings
    call(broker.start(), "remote", "disable", "--yes")
    broker.stop()
    broker.settings = {}
    assert backups.status(broker.start())["state"] == "not configured"


def test_a_secured_cluster_does_not_come_back_open(make_broker, backup):
    authorizer = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    original = make_broker(settings=backup.settings | authorizer | {"super.users": "User:ANONYMOUS"}).start()
    checkpoint(original)
    restored = make_broker("restored", settings=backup.settings)
    backup.restore(restored)
    with pytest.raises(StartFailed, match="was secured"):
        restored.start()


def test_the_commands_need_permissions(make_broker, backup):
    authorizer = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    broker = make_broker(settings=backup.settings | authorizer | {"super.users": "User:admin"}).start()
    for command in (["status"], ["checkpoint"], ["enable"], ["disable", "--yes"]):
        assert "Authorization failed" in run(broker, "remote", *command, status=1).stderr


def test_the_page_leads_to_a_tested_restore(tmp_path):
    script = "\n".join(shell_blocks(PAGE, "## Try it"))
    script = script.replace("9092", str(reserve_port())).replace("9093", str(reserve_port()))
    printed = run_script_with_servers(script, tmp_path)
    assert printed.count("order 1\norder 2\n") == 1
    assert len({name[:16] for name in os.listdir(tmp_path / "backups/stores")}) == 1
