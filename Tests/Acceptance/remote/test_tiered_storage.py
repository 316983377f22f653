"""Topics whose old records are only in the bucket: what readers get, what is deleted, and what bad days do."""

import contextlib
import fcntl
import itertools
import json
import os
import shutil
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import KafkaException

from testkit import backups, bucket_fixtures, queues, upgrades, wire
from testkit.backups import (
    QUICK_CLEANING,
    TIERED,
    TIERED_ARGUMENTS,
    Backup,
    await_recovery,
    checkpoint,
    numbers,
    produce,
    read,
    values,
)
from testkit.cli import call, describe_topic, report, run
from testkit.clients import Background, create_topic
from testkit.clusters import Cluster, Etcd
from testkit.compression import GZIP
from testkit.object_stores import ACCESS_KEY, BUCKET, SECRET
from testkit.pages import run_script_with_servers, shell_blocks
from testkit.raw import Raw, parse_fetch
from testkit.record_batches import build_batch
from testkit.reserved_ports import reserve_port
from testkit.selection import need
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet

LATEST, EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED, PENDING_UPLOAD = range(-1, -7, -1)
CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR = 2, 56
DAY_MS = 86_400_000


@pytest.fixture
def tiered_broker(make_broker, backup):
    """A broker with the tiered topic `events`."""
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "events", **TIERED)
    return broker


def list_offset(broker, timestamp, topic="events"):
    """The error code and the offset."""
    row = {"partitionIndex": 0, "currentLeaderEpoch": -1, "timestamp": timestamp}
    with contextlib.closing(Raw(broker)) as raw:
        response = raw.call("ListOffsets", 11, replicaId=-1, topics=[{"name": topic, "partitions": [row]}])
    (found,) = response["topics"][0]["partitions"]
    return found["errorCode"], found["offset"]


def offset(broker, timestamp, topic="events"):
    error, found = list_offset(broker, timestamp, topic)
    assert error == 0
    return found


def describe(servers, topic="events"):
    return describe_topic(servers, topic)


def offload(servers, topic="events"):
    """Uploads everything, and waits until it has left the leaders' disks."""
    checkpoint(servers)

    def is_empty():
        return all(row["localStartOffset"] == row["endOffset"] for row in describe(servers, topic)["partitions"])

    wait_until(is_empty, what=lambda: describe(servers, topic))


def write_batch(broker, records, partition=0, **fields):
    """The error code and the base offset. A record is a tuple of key, value and timestamp."""
    with contextlib.closing(Raw(broker)) as raw:
        raw.send("Produce", 8, **wire.produce_values("events", {partition: build_batch(records, **fields)}))
        return raw.receive_produce()[:2]


def fetch(broker, start, wait_ms=20_000, **fields):
    with contextlib.closing(Raw(broker, timeout=60)) as raw:
        return parse_fetch(raw.call("Fetch", 4, **wire.fetch_values("events", {0: start}, maxWaitMs=wait_ms, **fields)))


def let_a_second_pass(broker):
    """Gives the broker time for something that it must not do."""
    fetch(broker, offset(broker, LATEST), wait_ms=1_000)


def configure(servers, *settings, status=0):
    return run(servers, "config", "set", "--topic", "events", *settings, status=status)


def test_old_records_leave_the_disk_and_outlive_a_crash(tiered_broker):
    broker = tiered_broker
    assert [offset(broker, each) for each in (EARLIEST_LOCAL, LATEST_TIERED, PENDING_UPLOAD)] == [0, -1, 0]
    produce(broker, "events", numbers(0, 30))
    offload(broker)
    assert offset(broker, PENDING_UPLOAD) == -1
    produce(broker, "events", numbers(30, 35))
    # These are the values of Apache Kafka 4.3.1 for the same state.
    special = (EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, PENDING_UPLOAD, LATEST)
    assert [offset(broker, each) for each in special] == [0, 30, 29, 30, 35]

    broker.restart_after_kill()
    assert values(broker, "events") == numbers(0, 35)
    offload(broker)
    assert values(broker, "events") == numbers(0, 35)
    assert describe(broker)["size"] == 0 < describe(broker)["remoteSize"]
    assert json.loads(call(broker, "topic", "list", "--json"))["remoteSize"] == describe(broker)["remoteSize"]
    assert "in bucket" in call(broker, "topic", "list", "--long") and "in bucket" in call(broker, "top", "--once")
    assert "in the bucket; the newest complete restore point is" in call(broker, "topic", "describe", "events")


def test_records_still_leave_the_disk_after_a_cluster_has_shrunk(tiered_broker, tmp_path):
    broker = tiered_broker
    with Etcd(tmp_path) as etcd:
        call(broker, "cluster", "grow", "--store", etcd.store)
        assert "is alone now" in call(broker, "cluster", "shrink", "--to", "1")
    produce(broker, "events", numbers(0, 30))
    offload(broker)
    broker.restart_after_kill()
    produce(broker, "events", numbers(30, 35))
    offload(broker)
    assert values(broker, "events") == numbers(0, 35)


def test_many_blocks_come_from_a_real_server(make_broker, server, monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", ACCESS_KEY)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", SECRET)
    backup = Backup(f"s3://{BUCKET}/{os.urandom(4).hex()}", server.endpoint, interval_ms=3_600_000)
    broker = make_broker(settings=backup.settings | {"martlet.shards": 3}).start()
    create_topic(broker, "events", 3, **TIERED)
    large = [number.ljust(2_000, ".") for number in numbers(0, 10_000)]
    produce(broker, "events", large)
    produce(broker, "events", numbers(0, 10), partition=1)
    offload(broker)
    assert values(broker, "events") == large
    assert values(broker, "events", 1) == numbers(0, 10)
    # The fetch responds with one block, although that has fewer bytes than it has asked for.
    error, records = fetch(broker, 5_000, wait_ms=600_000, minBytes=5 << 20)
    assert error == 0
    assert b"5000." in records


def test_aborted_records_stay_hidden_wherever_their_markers_are(tiered_broker):
    broker = tiered_broker
    client = backups.producer(broker, **{"transactional.id": "writer"})
    client.init_transactions(60)

    def begin(value):
        client.begin_transaction()
        client.produce("events", value)
        assert client.flush(60) == 0

    def upload_when_stable():
        wait_until(lambda: "Prepare" not in call(broker, "txn", "list"))
        offload(broker)

    begin("marker in the same extent")
    client.abort_transaction(60)
    begin("committed")
    client.commit_transaction(60)
    begin("marker in a later extent")
    upload_when_stable()
    produce(broker, "events", ["plain"])
    offload(broker)
    assert values(broker, "events") == ["committed"], "the open transaction holds back what follows it"
    client.abort_transaction(60)
    begin("marker on the disk")
    upload_when_stable()
    client.abort_transaction(60)
    produce(broker, "events", ["last"])
    wait_until(lambda: values(broker, "events")[-1] == "last")
    assert values(broker, "events") == ["committed", "plain", "last"]
    broker.restart_after_kill()
    assert values(broker, "events") == ["committed", "plain", "last"]


def test_a_search_by_time_covers_both_tiers(tiered_broker):
    broker = tiered_broker
    base = int(time.time() * 1_000) - DAY_MS
    for times in ([10, 90, 20], [30, 50], [40]):
        write_batch(broker, [(None, "value", base + each) for each in times], timestamp=base)
        offload(broker)
    write_batch(broker, [(None, "value", base + each) for each in (45, 60)], timestamp=base)

    def found():
        return [offset(broker, base + each) for each in (0, 25, 55, 91)] + [offset(broker, MAX_TIMESTAMP)]

    assert found() == [0, 1, 1, -1, 1]
    call(broker, "topic", "trim", "events", "--before-offset", "2", "--yes")
    assert found() == [2, 3, 7, -1, 7]
    offload(broker)
    assert found() == [2, 3, 7, -1, 7]


def test_deleted_records_stay_deleted_before_the_bucket_knows(tiered_broker):
    broker = tiered_broker
    produce(broker, "events", numbers(0, 30))
    offload(broker)
    call(broker, "topic", "trim", "events", "--before-offset", "10", "--yes")
    broker.restart_after_kill()
    assert values(broker, "events") == numbers(10, 30)


def test_retention_covers_both_tiers_but_spares_fresh_records_before_old_ones(tiered_broker):
    broker = tiered_broker
    now = int(time.time() * 1_000)
    for age_days in (5, 0, 9, 0):
        write_batch(broker, [(None, f"{age_days} days")], timestamp=now - age_days * DAY_MS)
        offload(broker)
    checkpoint(broker)
    assert values(broker, "events") == ["5 days", "0 days", "9 days", "0 days"]
    for setting, start in [(f"retention.ms={DAY_MS}", 1), ("retention.bytes=1", 3), ("retention.bytes=0", 4)]:
        configure(broker, setting)
        checkpoint(broker)
        wait_until(lambda start=start: offset(broker, EARLIEST) == start)
    produce(broker, "events", ["new"])
    assert read(broker, "events") == [(4, None, "new")]


@contextlib.contextmanager
def hanging_objects(backup):
    """Opening an existing object waits, by Linux's file leases. Yields a function that says whether somebody waits."""
    with contextlib.ExitStack() as stack:
        files = [stack.enter_context(path.open("rb")) for path in backup.folder.glob("*/data/*")]
        for file in files:
            # The default signal for a waiting reader would end this process.
            fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        yield lambda: any(fcntl.fcntl(file, fcntl.F_GETLEASE) != fcntl.F_WRLCK for file in files)


@pytest.mark.nightly
def test_a_round_that_waits_for_the_bucket_keeps_records_whose_retention_was_raised(tiered_broker, backup):
    broker = tiered_broker
    written_ms = int(time.time() * 1_000)
    write_batch(broker, ["kept"], timestamp=written_ms)
    offload(broker)
    expiry_ms = int(time.time() * 1_000) + 20_000
    configure(broker, f"retention.ms={expiry_ms - written_ms}")
    # The first round after a start has to read the manifest.
    assert broker.stop() == 0
    with hanging_objects(backup) as is_read_waiting:
        broker.start()
        wait_until(is_read_waiting)
        configure(broker, "retention.ms=-1")
        wait_until(lambda: time.time() * 1_000 > expiry_ms)
    checkpoint(broker)
    let_a_second_pass(broker)
    assert values(broker, "events") == ["kept"]


def test_an_expired_record_does_not_take_earlier_ones_without_timestamps(make_broker, backup):
    broker = make_broker(settings=backup.settings | QUICK_CLEANING).start()
    create_topic(broker, "events", **TIERED)
    write_batch(broker, ["no timestamp"], timestamp=-1)
    offload(broker)
    write_batch(broker, ["expired"], timestamp=int(time.time() * 1_000) - 30 * DAY_MS)
    let_a_second_pass(broker)
    assert values(broker, "events") == ["no timestamp", "expired"]


def test_a_trim_by_time_keeps_new_records_without_timestamps(make_broker, backup):
    broker = make_broker(settings=backup.settings | QUICK_CLEANING).start()
    create_topic(broker, "events", **TIERED)
    old = int(time.time() * 1_000) - 3 * DAY_MS
    for value, timestamp in [("old", old), ("no timestamp", -1), ("old again", old)]:
        write_batch(broker, [value], timestamp=timestamp)
    offload(broker)
    call(broker, "topic", "trim", "events", "--before", "1d", "--yes")
    assert values(broker, "events") == ["no timestamp", "old again"]


def test_retention_in_the_bucket_keeps_an_unverified_record_without_a_timestamp(make_broker, backup):
    broker = make_broker(settings=backup.settings | {"martlet.produce.verify.compressed": "false"}).start()
    create_topic(broker, "events", **TIERED)
    old = int(time.time() * 1_000) - 3 * DAY_MS
    # The headers of both batches show only the old timestamp.
    for records in (["expired", "expired too"], ["old", (None, "no timestamp", -1)]):
        write_batch(broker, records, timestamp=old, codec=GZIP)
        offload(broker)
    configure(broker, f"retention.ms={DAY_MS}")
    checkpoint(broker)
    wait_until(lambda: offset(broker, EARLIEST) > 0)
    assert values(broker, "events") == ["old", "no timestamp"]


@pytest.mark.nightly
@pytest.mark.parametrize("deletion", ["retention at level 0", "retention", "trim"])
def test_the_ages_that_the_earlier_version_has_uploaded_are_not_believed(make_broker, backup, deletion):
    broker = make_broker(settings=backup.settings | QUICK_CLEANING)
    broker.binary = need("EARLIER_MARTLET")
    create_topic(broker.start(), "events", **TIERED)
    old = int(time.time() * 1_000) - 3 * DAY_MS
    for _ in range(2):
        write_batch(broker, ["expired", (None, "expired too", -1)], timestamp=old)
        offload(broker)
    for path in backup.folder.glob("*/data/*"):
        os.utime(path, (old / 1_000, old / 1_000))
    write_batch(broker, ["old", (None, "no timestamp", -1)], timestamp=old)
    offload(broker)
    # Without a checkpoint, the removed segments would count as lost, and would be downloaded again.
    wait_until((broker.data / "log-start-offset-checkpoint").exists)
    upgrades.use_present_version(broker, holds=True).restart_after_kill()
    write_batch(broker, ["old, on the disk"], timestamp=old)
    if deletion != "retention at level 0":
        call(broker, *upgrades.RAISE_FORMAT_LEVEL)

    if deletion == "trim":
        call(broker, "topic", "trim", "events", "--before", "1d", "--yes")
    else:
        configure(broker, f"retention.ms={DAY_MS}")
        let_a_second_pass(broker)

    def has_deleted():
        checkpoint(broker)
        return offset(broker, EARLIEST) > 0

    wait_until(has_deleted)
    assert values(broker, "events") == ["old", "no timestamp", "old, on the disk"]


def test_a_bucket_that_is_away_never_looks_like_an_empty_log(tiered_broker, backup):
    broker = tiered_broker
    produce(broker, "events", numbers(0, 10))
    offload(broker)
    broker.stop()
    away = backup.folder.rename(backup.folder.with_name("away"))
    # Another bucket has no object at all, which must not count as damage either.
    (backup.folder / ".martlet-store").mkdir(parents=True)
    broker.start()
    produce(broker, "events", ["local"])
    assert fetch(broker, 0, wait_ms=1_500) == (0, b"")
    assert b"local" in fetch(broker, 10)[1]
    assert offset(broker, EARLIEST) == 0
    assert list_offset(broker, 0)[0] == KAFKA_STORAGE_ERROR
    shutil.rmtree(backup.folder)
    away.rename(backup.folder)
    assert values(broker, "events") == [*numbers(0, 10), "local"]


@pytest.mark.gate
def test_a_long_outage_becomes_an_error_that_clients_retry(tiered_broker, backup):
    produce(tiered_broker, "events", numbers(0, 10))
    offload(tiered_broker)
    away = backup.folder.rename(backup.folder.with_name("away"))
    wait_until(lambda: fetch(tiered_broker, 0, wait_ms=1_000)[0] == KAFKA_STORAGE_ERROR, 90)
    away.rename(backup.folder)
    assert values(tiered_broker, "events") == numbers(0, 10)


@pytest.mark.gate
def test_a_disk_that_has_filled_during_an_outage_is_freed_afterwards(make_broker, backup, small_disk):
    broker = make_broker(settings=backup.settings)
    broker.data = small_disk(100) / "data"
    # The pointers of so many partitions do not fit into the last block of the metadata's file.
    partitions = 200
    create_topic(broker.start(), "events", partitions, **TIERED)
    checkpoint(broker)
    away = backup.folder.rename(backup.folder.with_name("away"))
    acknowledged = {partition: [] for partition in range(partitions)}
    for number in itertools.count():
        value = str(number).ljust(100_000, ".")
        error, _ = write_batch(broker, [(None, value)], partition=number % partitions)
        if error:
            break
        acknowledged[number % partitions].append(value)
    assert error == KAFKA_STORAGE_ERROR
    with contextlib.suppress(OSError), open(broker.data.parent / "ballast", "wb", buffering=0) as ballast:
        while True:
            ballast.write(bytes(4_096))

    away.rename(backup.folder)
    offload(broker)
    wait_until(lambda: write_batch(broker, [(None, value)])[0] == 0)
    for partition in (1, partitions - 1):
        assert values(broker, "events", partition) == acknowledged[partition]


def test_a_lost_object_is_an_error_and_nothing_is_skipped(tiered_broker, backup):
    broker = tiered_broker
    for value in ("first", "doomed", "third"):
        produce(broker, "events", [value])
        offload(broker)
    (doomed,) = backup.files_with(b"doomed")
    doomed.unlink()
    assert b"first" in fetch(broker, 0)[1]
    assert fetch(broker, 1) == (CORRUPT_MESSAGE, b"")
    assert b"third" in fetch(broker, 2)[1]
    # The first round after a start looks for missing objects. It must not give up the intact ones.
    broker.restart_after_kill()
    one_round = ("remote", "checkpoint", "--retry-for", "0")
    run(broker, *one_round, status=1)
    wait_until(lambda: "objects of the backup are missing" in broker.log_text())
    assert "is missing" in run(broker, *one_round, status=1).stderr
    assert b"first" in fetch(broker, 0)[1]
    wait_until(lambda: "events-0, offsets 1 to 1: lost" in report(broker, "remote", "status"))
    assert "backup.lost" in run(broker, "doctor").stdout
    call(broker, "topic", "trim", "events", "--before-offset", "2", "--yes")
    assert values(broker, "events") == ["third"]
    checkpoint(broker)
    assert backups.status(broker)["damage"] == []


def test_settings_that_would_lose_records_are_refused(tiered_broker):
    broker = tiered_broker
    produce(broker, "events", numbers(0, 10))
    offload(broker)
    for setting, reason in [
        ("cleanup.policy=compact", "cannot be compacted"),
        ("martlet.remote.backup.enable=false", "always a part of the backup"),
        ("local.retention.ms=-1", "must not keep more than retention.ms"),
        ("remote.log.copy.disable=true", "has to be -2"),
        ("remote.storage.enable=false", "remote.log.delete.on.disable=true"),
    ]:
        assert reason in configure(broker, setting, status=1).stderr
    assert "Tiered topics would lose" in run(broker, "remote", "disable", "--force", "--yes", status=1).stderr
    with pytest.raises(KafkaException, match="cannot be compacted"):
        create_topic(broker, "state", **TIERED, **{"cleanup.policy": "compact"})

    produce(broker, "events", ["local"])
    configure(broker, "remote.storage.enable=false", "remote.log.delete.on.disable=true")
    checkpoint(broker)
    assert values(broker, "events") == ["local"]
    configure(broker, "remote.storage.enable=true")
    assert values(broker, "events") == ["local"]


def test_without_copying_the_bucket_stays_readable_and_points_stay_complete(tiered_broker):
    broker = tiered_broker
    produce(broker, "events", numbers(0, 10))
    offload(broker)
    configure(broker, "remote.log.copy.disable=true", "local.retention.bytes=-2")
    produce(broker, "events", numbers(10, 20))
    checkpoint(broker)
    assert offset(broker, LATEST_TIERED) == 9
    assert values(broker, "events") == numbers(0, 20)
    assert "keeps the new records of events out of the backup" in report(broker, "remote", "status")


def test_what_compaction_has_removed_does_not_come_back_from_the_bucket(make_broker, backup):
    broker = make_broker(settings=backup.settings | QUICK_CLEANING).start()
    compacted = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0"}
    create_topic(broker, "events", **compacted)
    write_batch(broker, [("ann", "an old address")])
    # Next to these, the removed record is too small to be worth a new copy.
    produce(broker, "events", numbers(0, 1_000), key=lambda value: value)

    def is_compacted():
        write_batch(broker, [("ann", "a new address")], timestamp=int(time.time() * 1_000))
        checkpoint(broker)
        return "an old address" not in values(broker, "events")

    wait_until(is_compacted)
    configure(broker, "cleanup.policy=delete", "retention.ms=-1")
    configure(broker, *TIERED_ARGUMENTS)
    wait_until(lambda: checkpoint(broker) and offset(broker, EARLIEST_LOCAL) == offset(broker, LATEST))
    assert values(broker, "events")[:1_000] == numbers(0, 1_000)


def test_a_topic_that_is_compacted_right_after_its_tiering_is_restored_without_deleted_keys(make_broker, tmp_path):
    backup = Backup.in_directory(tmp_path / "bucket", interval_ms=100)
    broker = make_broker(settings=backup.settings | QUICK_CLEANING).start()
    eager = {"segment.ms": "1", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "0"}
    create_topic(broker, "events", **eager, **{"remote.storage.enable": "true"})
    produce(broker, "events", numbers(0, 1_000), key=lambda value: value)
    write_batch(broker, [("ann", "an address")])
    checkpoint(broker)
    away = backup.folder.rename(backup.folder.with_name("away"))
    write_batch(broker, [("ann", None)])
    configure(broker, "remote.storage.enable=false", "remote.log.delete.on.disable=true", "cleanup.policy=compact")
    # After ten intervals, compaction normally waits for the bucket no longer.
    for number in numbers(1_000, 1_003):
        write_batch(broker, [(number, number)])
        let_a_second_pass(broker)
    away.rename(backup.folder)
    checkpoint(broker)
    broker.stop()
    restored = make_broker("restored", settings=backup.settings)
    backup.restore(restored)
    latest = {key: value for _, key, value in read(restored.start(), "events")}
    assert latest.get("ann") is None


def test_the_rate_limits_hold_back_uploads_and_downloads_until_they_are_lifted(tiered_broker, backup):
    broker = tiered_broker
    uploads, downloads = (f"remote.log.manager.{kind}.max.bytes.per.second" for kind in ("copy", "fetch"))
    large = [number.ljust(100_000, ".") for number in numbers(0, 200)]
    produce(broker, "events", large)
    call(broker, "config", "set", "--broker", "default", f"{uploads}=1000", f"{downloads}=1000")
    upload = Background(checkpoint, broker)
    wait_until(lambda: backup.files_with(b"0...."))
    let_a_second_pass(broker)
    assert offset(broker, LATEST_TIERED) == -1
    call(broker, "config", "unset", "--broker", "default", uploads)
    upload.finish()
    offload(broker)

    # The first download uses up the allowance.
    assert b"0.." in fetch(broker, 0)[1]
    assert fetch(broker, 199, wait_ms=1_000) == (0, b"")
    call(broker, "config", "unset", "--broker", "default", downloads)
    assert values(broker, "events") == large


def test_workers_get_jobs_and_retries_from_the_bucket(make_broker, backup):
    broker = make_broker(settings=backup.settings | queues.SETTINGS).start()
    queue = queues.Queue(broker)
    queue.set(*TIERED_ARGUMENTS, topic="jobs")
    queue.add(range(6))
    offload(broker, "jobs")
    jobs = queues.take(broker, 6)
    assert queues.numbers(jobs) == list(range(6))
    queues.acknowledge(broker, accept=jobs[:4], release=jobs[4:])
    broker.restart_after_kill()
    queues.reject(queue, 2)
    assert [letter["value"] for letter in queue.letters()] == [b"4", b"5"]


def test_a_restored_cluster_needs_no_download_and_becomes_independent(make_broker, tmp_path):
    backup = Backup.in_directory(tmp_path / "bucket", interval_ms=100, restore_window_ms=2_000)
    original = make_broker(settings=backup.settings).start()
    create_topic(original, "events", **TIERED)
    for first in range(0, 50, 10):
        produce(original, "events", numbers(first, first + 10))
        offload(original)
    # Whatever the restored broker downloads or writes then stays on its disk.
    call(original, "config", "set", "--topic", "events", "local.retention.bytes=-2")
    store = checkpoint(original)["store"]
    original.stop()

    restored = make_broker("restored", settings=backup.settings)
    backup.restore(restored)
    await_recovery(restored.start())
    assert "the log goes on where the bucket ends topic=events partition=0 start=0 end=50" in restored.log_text()
    assert offset(restored, EARLIEST_LOCAL) == 50
    produce(restored, "events", numbers(50, 60))
    assert values(restored, "events") == numbers(0, 60)
    wait_until(lambda: not list((backup.folder / store).glob("pins/*")))
    backup.command("delete", "--store", store, "--force", "--yes")
    restored.restart_after_kill()
    assert values(restored, "events") == numbers(0, 60)


@pytest.mark.parametrize("fixture", sorted(bucket_fixtures.FOLDER.glob("*.tar.gz")), ids=lambda path: path.name)
def test_a_backup_of_an_earlier_version_is_restored_and_can_be_tiered(make_broker, tmp_path, fixture):
    backup = Backup.in_directory(tmp_path / "bucket", interval_ms=100)
    shutil.unpack_archive(fixture, backup.folder)
    assert backup.verify("--read")["damage"] == []
    broker = make_broker(settings=backup.settings)
    backup.restore(broker)
    await_recovery(broker.start())
    assert values(broker, "events") == bucket_fixtures.COMMITTED
    configure(broker, *TIERED_ARGUMENTS)
    offload(broker)
    broker.restart_after_kill()
    assert values(broker, "events") == bucket_fixtures.COMMITTED


def test_a_clone_keeps_its_tiered_records_when_it_claims_a_store(make_broker, tiered_broker, backup):
    original = tiered_broker
    produce(original, "events", numbers(0, 10))
    offload(original)
    original.stop()
    clone = make_broker("clone", settings=backup.settings)
    subprocess.run(["cp", "-a", original.data, clone.data], check=True)
    store = checkpoint(original.start())["store"]

    assert "martlet remote claim" in run(clone.start(), "remote", "checkpoint", status=1).stderr
    call(clone, "remote", "claim")
    produce(clone, "events", ["of the clone"])
    offload(clone)
    assert checkpoint(clone)["store"] != store
    assert [len(listed["pinnedBy"]) for listed in backup.stores()] == [1, 0]
    assert values(clone, "events") == [*numbers(0, 10), "of the clone"]
    assert checkpoint(original)["store"] == store


@pytest.mark.parametrize("is_tiered_at_first", ["true", pytest.param("false", marks=pytest.mark.nightly)])
def test_a_new_replica_copies_only_the_tail_and_knows_the_producers(tmp_path, is_tiered_at_first):
    backup = Backup.in_directory(tmp_path / "bucket", interval_ms=3_600_000)
    with Cluster(tmp_path, backup.settings) as cluster:
        create_topic(
            cluster, "events", 1, 1, **{"remote.storage.enable": is_tiered_at_first, "min.insync.replicas": "1"}
        )
        old = cluster.brokers[describe(cluster)["partitions"][0]["leader"] - 1]
        new = next(broker for broker in cluster.brokers if broker is not old)
        produce(cluster, "events", numbers(0, 10))
        # By this timestamp the producer has expired already.
        once = {
            "producer_id": 77,
            "producer_epoch": 0,
            "sequence": 0,
            "timestamp": int(time.time() * 1_000) - 2 * DAY_MS,
        }
        assert write_batch(old, [(None, "once")], **once) == (0, 10)
        checkpoint(cluster)
        configure(cluster, "remote.storage.enable=true")
        checkpoint(cluster)
        produce(cluster, "events", ["tail"])

        cluster.call("cluster", "move", "events", "--to", str(new.settings["node.id"]))
        wait_until(lambda: list_offset(new, EARLIEST_LOCAL) == (0, 11), what=lambda: list_offset(new, EARLIEST_LOCAL))
        new.restart_after_kill()
        wait_until(lambda: list_offset(new, LATEST) == (0, 12))
        assert write_batch(new, [(None, "once")], **once) == (0, 10), "the retry is recognized"
        assert values(cluster, "events") == [*numbers(0, 10), "once", "tail"]


def test_segments_stay_until_the_disk_has_their_pointer(tmp_path):
    backup = Backup.in_directory(tmp_path / "bucket", interval_ms=3_600_000)
    with Cluster(tmp_path, backup.settings) as cluster:
        create_topic(cluster, "events", 1, 3, **TIERED)
        leader = cluster.brokers[describe(cluster)["partitions"][0]["leader"] - 1]
        copy = leader.data / "metadata-copy"

        def block_copy():
            copy.unlink(missing_ok=True)
            with contextlib.suppress(FileExistsError):
                copy.mkdir()
            return copy.is_dir()

        wait_until(block_copy)
        produce(cluster, "events", numbers(0, 10))
        checkpoint(cluster)
        wait_until(lambda: offset(leader, LATEST_TIERED) == 9)
        let_a_second_pass(leader)
        assert offset(leader, EARLIEST_LOCAL) == 0
        copy.rmdir()
        wait_until(lambda: offset(leader, EARLIEST_LOCAL) == 10)


def verify_bucket(servers, *arguments):
    """The offsets and the state of each range of the bucket that `martlet cluster verify` reports."""
    result = run(servers, "cluster", "verify", "--json", *arguments)
    rows = json.loads(result.stdout)["bucket"]
    assert result.returncode == any(row["state"] != "repaired" for row in rows), result.stdout
    return [(row["startOffset"], row["endOffset"], row["state"]) for row in rows]


DAMAGES = {
    "missing": lambda path: path.unlink(),
    "truncated": lambda path: path.write_bytes(path.read_bytes()[:-1]),
    "corrupt": lambda path: path.write_bytes(bytes(byte ^ 1 for byte in path.read_bytes())),
}


@pytest.mark.parametrize("damage", DAMAGES)
def test_a_damaged_object_is_uploaded_again_before_its_segment_leaves(make_broker, backup, damage):
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "events", **{"remote.storage.enable": "true"})
    produce(broker, "events", ["intact"])
    checkpoint(broker)
    client = backups.producer(broker, **{"transactional.id": "writer"})
    client.init_transactions(60)
    client.begin_transaction()
    client.produce("events", "aborted")
    assert client.flush(60) == 0
    client.abort_transaction(60)
    produce(broker, "events", ["doomed"])
    wait_until(lambda: values(broker, "events") == ["intact", "doomed"])
    checkpoint(broker)
    DAMAGES[damage](*backup.files_with(b"doomed"))

    configure(broker, "local.retention.bytes=0")
    offload(broker)

    assert values(broker, "events") == ["intact", "doomed"]
    assert len(backup.files_with(b"intact")) == 1


def test_a_verification_repairs_the_bucket_of_a_plain_topic(make_broker, backup, tmp_path):
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "events")
    produce(broker, "events", ["doomed"])
    checkpoint(broker)
    DAMAGES["corrupt"](*backup.files_with(b"doomed"))

    report = call(broker, "cluster", "verify", "events", "--read-bucket")

    assert "repaired: bucket, events-0, offsets 0 to 0" in report
    assert "all replicas and the bucket are intact" in report
    assert backup.verify("--read", "--point", checkpoint(broker)["point"])["damage"] == []
    backup.folder.rename(tmp_path / "away")
    assert "the bucket could not be checked" in run(broker, "cluster", "verify", status=1).stdout


@pytest.mark.nightly
def test_a_move_keeps_the_last_good_copy(tmp_path):
    backup = Backup.in_directory(tmp_path / "bucket", interval_ms=3_600_000)
    with Cluster(tmp_path, backup.settings | {"martlet.shards": 3}) as cluster:
        create_topic(cluster, "events", 1, 1, **{"remote.storage.enable": "true", "min.insync.replicas": "1"})
        target = describe(cluster)["partitions"][0]["leader"] % 3 + 1
        produce(cluster, "events", ["doomed"])
        checkpoint(cluster)
        DAMAGES["corrupt"](*backup.files_with(b"doomed"))

        with ThreadPoolExecutor() as pool:
            move = pool.submit(cluster.call, "cluster", "move", "events", "--to", str(target))
            # The move waits for the round that repairs the object.
            wait_until(lambda: checkpoint(cluster) and move.done())
            move.result()

        assert backup.files_with(b"doomed")
        assert values(cluster, "events") == ["doomed"]


@pytest.mark.nightly
def test_a_follower_that_begins_anew_keeps_the_last_good_copy(tmp_path):
    backup = Backup.in_directory(tmp_path / "bucket", interval_ms=3_600_000)
    with Cluster(tmp_path, backup.settings) as cluster:
        create_topic(cluster, "events", 1, 3, **{"remote.storage.enable": "true"})
        running, _, follower = cluster.brokers
        produce(cluster, "events", ["doomed"])
        checkpoint(cluster)
        follower.kill()
        produce(running, "events", ["later"])
        configure(running, "local.retention.bytes=0")
        checkpoint(running)
        wait_until(lambda: sum((broker.data / "events-0" / f"{0:020}.log").exists() for broker in cluster.brokers) == 1)
        DAMAGES["corrupt"](*backup.files_with(b"doomed"))

        follower.start()

        wait_until(lambda: checkpoint(cluster) and backup.files_with(b"doomed"))
        cluster.heal()
        assert values(cluster, "events") == ["doomed", "later"]


@pytest.mark.parametrize("copy", [0, 1])
@pytest.mark.parametrize("damage", ["missing", "corrupt"])
def test_a_manifest_survives_the_loss_of_either_copy(tiered_broker, backup, damage, copy):
    produce(tiered_broker, "events", numbers(0, 10))
    offload(tiered_broker)
    assert verify_bucket(tiered_broker) == []
    DAMAGES[damage](sorted(backup.files_with(b"MRTM"))[copy])
    assert backup.verify("--read")["damage"] == []
    assert values(tiered_broker, "events") == numbers(0, 10)
    assert verify_bucket(tiered_broker) == [(0, 10, "repaired")]
    assert verify_bucket(tiered_broker) == []


@pytest.mark.parametrize("restarts", [False, True])
def test_a_bucket_that_is_set_back_gets_what_the_disk_still_has(tiered_broker, backup, tmp_path, restarts):
    broker = tiered_broker
    produce(broker, "events", ["old"])
    offload(broker)
    shutil.copytree(backup.folder, tmp_path / "earlier")
    produce(broker, "events", ["gone"])
    offload(broker)
    configure(broker, "local.retention.bytes=-2")
    produce(broker, "events", ["on the disk"])
    checkpoint(broker)
    shutil.rmtree(backup.folder)
    (tmp_path / "earlier").rename(backup.folder)
    if restarts:
        broker.restart_after_kill()

    one_round = ("remote", "checkpoint", "--retry-for", "0")
    wait_until(lambda: "trim their topics" in run(broker, *one_round, status=1).stderr)

    assert backup.files_with(b"on the disk")
    assert verify_bucket(broker) == [(1, 2, "lost")]
    create_topic(broker, "other")
    assert verify_bucket(broker, "other") == []
    configure(broker, "local.retention.bytes=0")
    produce(broker, "events", ["new"])
    run(broker, *one_round, status=1)
    wait_until(lambda: offset(broker, EARLIEST_LOCAL) == 4)
    assert b"old" in fetch(broker, 0)[1]
    assert fetch(broker, 1) == (CORRUPT_MESSAGE, b"")
    assert b"on the disk" in fetch(broker, 2)[1]


@pytest.fixture
def short_leader(tmp_path):
    """A cluster, its backup, and a broker that follows. Only that one has the record `early` on its disk."""
    backup = Backup.in_directory(tmp_path / "bucket", interval_ms=3_600_000)
    with Cluster(tmp_path, backup.settings | {"martlet.shards": 3}) as cluster:
        create_topic(cluster, "events", 1, 1, **{"remote.storage.enable": "true", "min.insync.replicas": "1"})
        old = cluster.brokers[describe(cluster)["partitions"][0]["leader"] - 1]
        new = next(broker for broker in cluster.brokers if broker is not old)
        produce(cluster, "events", ["early"])
        checkpoint(cluster)
        cluster.call("cluster", "move", "events", "--to", f"{new.settings['node.id']},{old.settings['node.id']}")
        old.stop()
        wait_until(lambda: list_offset(new, EARLIEST_LOCAL) == (0, 1))
        old.start()
        cluster.heal()
        yield cluster, backup, old


@pytest.mark.nightly
def test_a_lost_object_comes_from_the_disk_of_a_follower(short_leader):
    cluster, backup, _ = short_leader
    DAMAGES["missing"](*backup.files_with(b"early"))
    configure(cluster, "local.retention.bytes=0")
    wait_until(lambda: checkpoint(cluster) and backup.files_with(b"early"))
    checkpoint(cluster)
    assert values(cluster, "events") == ["early"]


@pytest.mark.nightly
def test_tiering_lasts_until_no_replica_needs_the_bucket(short_leader):
    cluster, _, complete = short_leader
    leader = cluster.brokers[describe(cluster)["partitions"][0]["leader"] - 1]
    configure(cluster, "remote.storage.enable=false", "remote.log.delete.on.disable=true")
    checkpoint(cluster)
    assert values(cluster, "events") == ["early"]
    assert "tiering is turned off for events" in report(cluster, "remote", "status")
    assert "still need the bucket" in configure(cluster, "martlet.remote.backup.enable=false", status=1).stderr
    assert "still need the bucket" in run(cluster, "remote", "disable", "--yes", status=1).stderr

    # A replica that is added now copies the whole log.
    leader.stop()
    shutil.rmtree(leader.data)
    leader.start()
    cluster.heal()
    wait_until(lambda: checkpoint(cluster) and "turned off" not in report(cluster, "remote", "status"))
    complete.stop()
    assert values(leader, "events") == ["early"]


def test_the_page_leads_to_records_from_the_bucket(tmp_path):
    script = "\n".join(shell_blocks("docs/operate/TIERED-STORAGE.md", "## Try it")).replace("9092", str(reserve_port()))
    printed = run_script_with_servers(script, tmp_path)
    assert "local start" in printed
    assert printed.count("click 1\nclick 2\n") == 1
