"""`martlet remote restore --topic` on a single broker."""

import contextlib
import json
import shutil
import time

import pytest
from confluent_kafka import TopicPartition

from testkit import backups, mirrors, queues, raw
from testkit.backups import TIERED, Backup, checkpoint, committed, numbers, produce, read, values
from testkit.cli import Terminal, call, run
from testkit.clients import create_topic
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet

SETTINGS = {"martlet.shards": 2, "group.initial.rebalance.delay.ms": 0} | backups.QUICK_CLEANING
RESTORE = ("remote", "restore", "--topic", "orders")


@pytest.fixture
def broker(make_broker, backup):
    return make_broker(settings=backup.settings | SETTINGS).start()


def restore(broker, *options, topic="orders"):
    return json.loads(call(broker, "remote", "restore", "--topic", topic, "--json", *options))


def refusal(broker, *options):
    return run(broker, *RESTORE, *options, status=1).stderr


def back_up_and_delete(broker):
    point = checkpoint(broker)["point"]
    call(broker, "topic", "delete", "orders")
    checkpoint(broker)
    return point


def lose_two_partitions(broker):
    create_topic(broker, "orders", 2)
    produce(broker, "orders", numbers(0, 10))
    produce(broker, "orders", ["<intact>"], partition=1)
    backups.commit(broker, "billing", "orders", 4)
    return back_up_and_delete(broker)


@contextlib.contextmanager
def stalled_restore(broker, backup):
    """A restore whose partition 1 is corrupt in the bucket."""
    backup.overwrite(b"<intact>", b"<broken>")
    with Terminal(*RESTORE, "--bootstrap", broker.address) as terminal:
        terminal.read_until("orders-1 cannot recover from the bucket")
        yield terminal


def test_records_settings_and_positions_come_back(broker):
    create_topic(broker, "orders", 3, **{"max.message.bytes": "54321"})
    create_topic(broker, "other")
    produce(broker, "orders", numbers(0, 100))
    produce(broker, "orders", numbers(0, 5), partition=1)
    assert raw.delete_records(broker, "orders", before=20) == 0
    backups.commit(broker, "billing", "orders", 40)
    backups.commit(broker, "billing", "other", 1)
    before = [read(broker, "orders", partition) for partition in range(3)]
    point = back_up_and_delete(broker)
    backups.commit(broker, "billing", "other", 2)

    plan = restore(broker, "--dry-run")
    assert (plan["point"], plan["consumerGroups"], plan["warnings"]) == (point, ["billing"], [])
    assert plan["settings"] == [{"name": "max.message.bytes", "value": "54321"}]
    assert "orders" not in call(broker, "topic", "list")
    topic_id = restore(broker)["topicId"]
    assert [read(broker, "orders", partition) for partition in range(3)] == before
    assert "54321" in call(broker, "config", "get", "--topic", "orders")
    assert committed(broker, "billing", "orders") + committed(broker, "billing", "other") == [40, 2]

    produce(broker, "orders", ["later"])
    backups.commit(broker, "billing", "orders", 70)
    repeated = restore(broker)
    assert (repeated["result"], repeated["topicId"]) == ("unchanged", topic_id)
    assert committed(broker, "billing", "orders") == [70]
    checkpoint(broker)
    restore(broker, "--as", "copy")
    assert values(broker, "copy") == [*numbers(20, 100), "later"]
    assert committed(broker, "billing", "copy") == [70]


@pytest.mark.nightly
def test_a_topic_that_was_created_again_is_not_overwritten(broker, backup):
    point = lose_two_partitions(broker)
    produce(broker, "orders", ["new"])
    newer = checkpoint(broker)["point"]
    assert f"--point {point} --as NEWNAME" in refusal(broker)
    rows = backup.command("points", "--topic", "orders", "--json").stdout.splitlines()
    assert [json.loads(row)["points"][-1] for row in rows] == [point, newer]
    restore(broker, "--point", point, "--as", "old")
    assert (values(broker, "old"), values(broker, "orders")) == (numbers(0, 10), ["new"])
    call(broker, "topic", "delete", "orders")
    assert f"add --point {point}" in call(broker, *RESTORE, "--dry-run")
    assert "no complete restore point" in refusal(broker, "--at", "1h")


def write_beyond_a_point(broker, **settings):
    """The point has the offsets below 10, and the topic those below 20. No producer is idempotent."""
    create_topic(broker, "orders", **settings, **{"retention.ms": "-1"})
    raw.write(broker, "orders", *["restored"] * 10)
    backups.commit(broker, "billing", "orders", 4)
    point = checkpoint(broker)["point"]
    raw.write(broker, "orders", *["lost"] * 9, "last")
    return point


def poll_until(consumer, last):
    """The values up to `last`."""
    found = []

    def poll():
        found.extend(record.value().decode() for record in consumer.consume(100, 0.1) if not record.error())
        return last in found

    wait_until(poll)
    return found


@pytest.mark.parametrize("settings", [{}, TIERED], ids=["local", "tiered"])
def test_no_offset_is_given_to_a_second_record(broker, settings):
    point = write_beyond_a_point(broker, **settings)
    restored = read(broker, "orders")[:10]
    for end in (20, 21):
        call(broker, "topic", "delete", "orders")
        checkpoint(broker)
        broker.restart_after_kill()
        plan = restore(broker, "--point", point)
        checkpoint(broker)
        assert read(broker, "orders") == restored
        assert call(broker, "consume", "orders", "--until-end").count("restored") == 10
        produce(broker, "orders", ["new"])
        assert read(broker, "orders") == [*restored, (end, None, "new")]
        assert f"skip up to {end - 10} offsets" in plan["warnings"][-1]


@pytest.mark.nightly
@pytest.mark.parametrize("protocol", ["classic", "consumer"])
@pytest.mark.parametrize("subscription", ["orders", "^ord.*", None])
def test_a_consumer_that_is_busy_during_the_restore_skips_nothing(broker, protocol, subscription):
    point = write_beyond_a_point(broker)
    settings = {
        "group.protocol": protocol,
        "enable.auto.commit": True,
        "auto.offset.reset": "latest",
        "topic.metadata.refresh.interval.ms": 300,
    }
    with contextlib.closing(backups.consumer(broker, "billing", **settings)) as consumer:
        if subscription:
            consumer.subscribe([subscription])
        else:
            consumer.assign([TopicPartition("orders", 0)])
        poll_until(consumer, "last")
        call(broker, "topic", "delete", "orders")
        assert "orders" not in consumer.list_topics(timeout=60).topics
        restore(broker, "--point", point)
        produce(broker, "orders", numbers(0, 30))
        assert set(poll_until(consumer, "29")) >= set(numbers(0, 30))


def test_a_partition_that_is_newer_than_the_point_goes_on_at_its_old_end(broker):
    def append(value):
        writer = backups.producer(broker, **{"enable.idempotence": False})
        offsets = []
        writer.produce("orders", value, partition=1, on_delivery=lambda _, record: offsets.append(record.offset()))
        writer.flush(60)
        return offsets

    point = write_beyond_a_point(broker)
    call(broker, "topic", "alter", "orders", "--partitions", "2")
    assert append("lost") == [0]
    call(broker, "topic", "delete", "orders")
    checkpoint(broker)
    assert "got 1 partition after the point" in restore(broker, "--point", point)["warnings"][0]
    assert append("new") == [1]
    checkpoint(broker)


def test_a_position_of_the_deleted_topic_may_be_committed_after_the_restore(broker):
    point = write_beyond_a_point(broker)
    call(broker, "topic", "delete", "orders")
    restore(broker, "--point", point)
    backups.commit(broker, "billing", "orders", 20)
    produce(broker, "orders", numbers(0, 30))
    with contextlib.closing(backups.consumer(broker, "billing")) as member:
        member.subscribe(["orders"])
        assert poll_until(member, "29") == numbers(0, 30)


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_consumers_of_another_topic_with_the_name_have_to_stop_first(broker, protocol):
    point = lose_two_partitions(broker)
    produce(broker, "orders", numbers(0, 8))
    settings = {"group.protocol": protocol, "auto.offset.reset": "earliest"}
    with contextlib.closing(backups.consumer(broker, "billing", **settings)) as member:
        member.subscribe(["orders"])
        poll_until(member, "7")
        call(broker, "topic", "delete", "orders")
        assert "consumers of billing are still subscribed" in refusal(broker, "--point", point)
    assert "Another topic has had the name" in restore(broker, "--point", point)["warnings"][0]
    assert committed(broker, "billing", "orders") == [4]


def test_a_copy_does_not_join_the_queue_of_its_original(broker):
    call(broker, "queue", "create", "jobs", "--group", "workers", "--partitions", "1")
    produce(broker, "jobs", numbers(0, 5))
    checkpoint(broker)
    plan = restore(broker, "--as", "copy", topic="jobs")
    described = json.loads(call(broker, "group", "describe", "workers", "--json"))
    assert [row["topic"] for row in described["partitions"]] == ["jobs"]
    assert plan["shareGroups"] == []
    assert "workers gets no position" in plan["warnings"][-1]


def test_an_open_transaction_is_aborted_in_the_copy_alone(broker):
    create_topic(broker, "orders")
    writer = backups.producer(broker, **{"transactional.id": "writer"})
    writer.init_transactions(60)
    group = backups.consumer(broker, "billing").consumer_group_metadata()
    for offset, value in enumerate(["committed", "open"], 1):
        writer.begin_transaction()
        writer.produce("orders", value)
        writer.send_offsets_to_transaction([TopicPartition("orders", 0, offset)], group, 60)
        writer.flush(60)
        if value == "committed":
            writer.commit_transaction(60)
    checkpoint(broker)
    assert "are aborted" in restore(broker, "--as", "copy")["warnings"][-1]
    writer.produce("copy", "later")
    writer.commit_transaction(60)
    wait_until(lambda: values(broker, "orders") == ["committed", "open"])
    wait_until(lambda: values(broker, "copy") == ["committed", "later"])
    assert committed(broker, "billing", "copy") == [1]


def test_a_running_producer_is_not_taken_for_a_duplicate(broker):
    create_topic(broker, "orders")
    writer = backups.producer(broker)
    writer.produce("orders", "first")
    writer.flush(60)
    checkpoint(broker)
    restore(broker, "--as", "copy")
    writer.produce("copy", "second")
    writer.flush(60)
    assert values(broker, "copy") == ["first", "second"]


@pytest.mark.nightly
def test_a_deleted_queue_gets_its_unfinished_jobs_and_dead_letters_back(broker):
    call(broker, "queue", "create", "jobs", "--group", "workers", "--partitions", "1")
    settings = call(broker, "config", "get", "--group", "workers")
    produce(broker, "jobs", numbers(0, 5))
    worker = queues.consumer(broker.address)
    queues.work(worker, 5, lambda job: queues.REJECT if job == 2 else queues.ACCEPT)
    worker.close()
    wait_until(lambda: values(broker, "dlq.jobs") == ["2"])
    produce(broker, "jobs", numbers(5, 8))
    checkpoint(broker)
    wait_until(lambda: run(broker, "queue", "delete", "jobs", "--group", "workers").returncode == 0)
    assert "dlq.jobs of workers does not exist" in restore(broker, "--dry-run", topic="jobs")["warnings"][-1]
    restore(broker, topic="dlq.jobs")
    assert restore(broker, topic="jobs")["shareGroups"] == ["workers"]
    assert call(broker, "config", "get", "--group", "workers") == settings
    worker = queues.consumer(broker.address)
    assert queues.work(worker, 3) == [(5, 1), (6, 1), (7, 1)]
    call(broker, "group", "redrive", "workers", "--execute")
    assert queues.work(worker, 1) == [(2, 1)]
    worker.close()


@pytest.mark.nightly
def test_what_cannot_be_restored_is_said_beforehand(broker, backup):
    create_topic(broker, "scratch", **{"martlet.remote.backup.enable": "false"})
    create_topic(broker, "orders", 2)
    produce(broker, "orders", ["<lost>"])
    checkpoint(broker)
    produce(broker, "orders", ["kept"])
    backups.commit(broker, "billing", "orders", 1)
    back_up_and_delete(broker)
    assert "not backed up" in refusal(broker, "--topic", "scratch", "--as", "copy")
    assert "whole cluster" in refusal(broker, "--as", "_schemas")
    call(broker, "config", "set", "--broker", "default", "martlet.topic.policy.name.pattern=orders|.*billing")
    assert "pattern" in refusal(broker, "--as", "copy", "--dry-run")
    call(broker, "group", "delete", "billing")
    call(broker, "queue", "create", "billing")
    for path in backup.files_with(b"<lost>"):
        path.unlink()
    assert "--allow-damage" in refusal(broker)
    skipped, group = restore(broker, "--allow-damage")["warnings"]
    assert "offsets 0 to 0 of partition 0 are skipped" in skipped
    assert "billing has another type" in group
    assert read(broker, "orders") == [(1, None, "kept")]
    backup.verify("--read", "--point", checkpoint(broker)["point"])


def test_the_old_retention_applies_and_expired_records_can_be_kept(make_broker, backup):
    broker = make_broker(settings=backup.settings | {"log.initial.task.delay.ms": 3_600_000}).start()
    call(broker, "config", "set", "--broker", "default", "log.retention.ms=60000")
    writer = backups.producer(broker)
    writer.produce("orders", "old", timestamp=int(time.time() - 3_600) * 1_000)
    writer.flush(60)
    back_up_and_delete(broker)
    call(broker, "config", "set", "--broker", "default", "log.retention.ms=1000")
    plan = restore(broker, "--dry-run")
    assert plan["settings"] == [{"name": "retention.ms", "value": "60000"}]
    assert "unless you add --keep-expired" in plan["warnings"][0]
    assert {"name": "retention.ms", "value": "-1"} in restore(broker, "--keep-expired")["settings"]


def test_a_restore_can_be_declined_or_cancelled(broker, backup):
    lose_two_partitions(broker)
    with Terminal(*RESTORE, "--bootstrap", broker.address, reads=True) as terminal:
        terminal.read_until("Restore it?")
        terminal.process.terminate()
        terminal.process.wait(30)
    assert "orders" not in call(broker, "topic", "list")
    with stalled_restore(broker, backup) as terminal:
        assert "is being restored" in run(broker, "remote", "disable", "--force", "--yes", status=1).stderr
        call(broker, "topic", "delete", "orders")
        terminal.read_until("has been deleted")
        assert terminal.process.wait(30) == 1
    backup.overwrite(b"<broken>", b"<intact>")
    with stalled_restore(broker, backup) as terminal:
        call(broker, "remote", "skip-damage", "--yes")
        terminal.read_until("restored orders")
    assert [values(broker, "orders", partition) for partition in range(2)] == [numbers(0, 10), []]


@pytest.mark.nightly
def test_a_restore_outlives_its_point_and_is_in_the_points_meanwhile(make_broker, tmp_path):
    backup = Backup.in_directory(tmp_path / "bucket", interval_ms=200, restore_window_ms=8_000)
    broker = make_broker(settings=backup.settings | SETTINGS).start()
    create_topic(broker, "tiered", **TIERED, **{"segment.ms": "100"})
    produce(broker, "tiered", ["<tiered>"])
    lose_two_partitions(broker)
    call(broker, "topic", "delete", "tiered")
    checkpoint(broker)
    restore(broker, topic="tiered")
    with stalled_restore(broker, backup):
        point = checkpoint(broker)["point"]
        wait_until(lambda: not list(backup.folder.glob(f"*/points/{point}")))
        store = checkpoint(broker)["store"]
    broker.kill()
    backup.overwrite(b"<broken>", b"<intact>")
    successor = make_broker("successor", settings=backup.settings | SETTINGS)
    successor_store = backup.restore(successor)
    for each in (successor.start(), broker.start()):
        restore(each)
        assert [values(each, "orders", partition) for partition in range(2)] == [numbers(0, 10), ["<intact>"]]
        assert committed(each, "billing", "orders") == [4]
    successor.kill()
    backup.command("delete", "--store", successor_store, "--force", "--yes")
    wait_until(lambda: not list(backup.folder.glob("*/topic-pins/*")))
    backup.verify("--read", "--store", store)
    assert values(broker, "tiered") == ["<tiered>"]
    call(broker, "topic", "delete", "orders", "tiered")
    wait_until(lambda: not backup.files_with(b"<intact>") + backup.files_with(b"<tiered>"))


@pytest.mark.nightly
def test_an_older_archive_gets_a_higher_leader_epoch_than_the_restored_topic(broker, tmp_path):
    create_topic(broker, "orders")
    produce(broker, "orders", ["first"])
    assert broker.stop() == 0
    shutil.copytree(broker.data, tmp_path / "archive")
    checkpoint(broker.start())
    call(broker, "topic", "delete", "orders")
    restore(broker)
    restored = mirrors.leader_epoch(broker, "orders")
    assert broker.stop() == 0
    shutil.rmtree(broker.data)
    shutil.move(tmp_path / "archive", broker.data)
    # The clock gives an epoch for each half second. A restore right after a start takes that of the next one.
    time.sleep(0.5)
    assert mirrors.leader_epoch(broker.start(), "orders") > restored
