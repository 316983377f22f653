"""Stores that ignore encryption, keep versions, run full, or are copies of another one."""

import contextlib
import http.client
import json
import shutil

import pytest

from testkit import backups
from testkit.backups import QUICK_CLEANING, TIERED, Backup, await_recovery, checkpoint, produce, values
from testkit.brokers import StartFailed
from testkit.cli import call, run
from testkit.clients import create_topic
from testkit.object_stores import ACCESS_KEY, BUCKET, SECRET, ScriptedServer
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet

SHORT_WINDOW = {"martlet.remote.interval.ms": 100, "martlet.remote.restore.window.ms": 1_000}


@pytest.fixture(autouse=True)
def credentials(monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", ACCESS_KEY)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", SECRET)


def copy_files(source, target):
    """Like `rclone copy`, it deletes nothing and leaves out empty folders."""
    for path in source.rglob("*"):
        if path.is_file():
            copy = target / path.relative_to(source)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(path, copy)


@pytest.mark.gate
def test_a_server_that_ignores_encryption_gets_nothing(make_broker, server_named):
    server = server_named("versity")
    backup = Backup(f"s3://{BUCKET}/plain", server.endpoint, encryption="AES256")
    assert "does not confirm" in backup.command("check", "--encryption", "AES256", status=1).stdout
    assert server.keys("plain/") == []

    broker = make_broker(settings=backup.settings).start()
    assert "does not confirm" in run(broker, "remote", "checkpoint", status=1).stderr
    assert [key for key in server.keys("plain/") if "/probes/" not in key] == []


@pytest.mark.nightly
def test_a_server_that_encrypts_gets_the_backup(make_broker, server_named):
    server = server_named("seaweedfs")
    backup = Backup(f"s3://{BUCKET}/encrypted", server.endpoint, encryption="AES256")
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "orders")
    produce(broker, "orders", ["order 1"])
    checkpoint(broker)
    assert backup.verify("--read")["damage"] == []
    backup.restore(make_broker("restored"), "--encryption", "AES256")
    wait_until(lambda: server.keys("encrypted/probes/") == [])


@pytest.mark.nightly
def test_an_archive_tier_of_intelligent_tiering_fails_the_verification(make_broker, server_named):
    server = server_named("versity")
    backup = Backup(f"s3://{BUCKET}/tiers", server.endpoint)
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "orders")
    produce(broker, "orders", ["order 1"])
    checkpoint(broker)
    broker.kill()
    tier = {}

    def respond(request):
        with contextlib.closing(http.client.HTTPConnection(server.host, server.port)) as connection:
            connection.request(request.method, request.path, headers=request.headers)
            response = connection.getresponse()
            body = response.read().replace(b">STANDARD<", b">INTELLIGENT_TIERING<")
        headers = {name: response.headers[name] for name in ("ETag", "Content-Range") if name in response.headers}
        return response.status, body, headers | (tier if request.method == "HEAD" else {})

    with ScriptedServer(respond) as front:
        tiered = Backup(backup.url, front.url)
        assert "Intelligent-Tiering" in tiered.command("verify").stderr
        tier["x-amz-archive-status"] = "ARCHIVE_ACCESS"
        assert "is archived" in json.dumps(tiered.verify(status=1)["damage"])


def test_a_directory_does_not_pretend_to_encrypt(make_broker, backup):
    with pytest.raises(StartFailed, match="martlet.remote.encryption needs s3://"):
        make_broker(settings=backup.settings | {"martlet.remote.encryption": "AES256"}).start()


@pytest.mark.nightly
def test_versioning_is_named(make_broker, server_named):
    server = server_named("seaweedfs")
    server.client.create_bucket(Bucket="versioned")
    backup = Backup("s3://versioned", server.endpoint)
    assert "warning" not in backup.command("check").stdout
    server.client.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Enabled"})

    report = backup.command("check").stdout
    assert "noncurrent versions" in report
    assert "out of its listings" in report
    broker = make_broker(settings=backup.settings).start()
    store = checkpoint(broker)["store"]
    wait_until(lambda: "noncurrent versions" in " ".join(backups.status(broker)["problems"]))
    broker.stop()
    assert "noncurrent versions" in backup.command("delete", "--store", store, "--force", "--yes").stderr


@pytest.mark.nightly
def test_a_full_store_frees_all_but_what_is_pinned(small_disk, make_broker):
    backup = Backup.in_directory(small_disk(4), interval_ms=3_600_000)
    broker = make_broker(settings=backup.settings).start()
    restored = make_broker("restored", settings=backup.settings)
    create_topic(broker, "pinned")
    produce(broker, "pinned", ["a pinned record"])
    store = checkpoint(broker)["store"]
    backup.restore(restored)
    create_topic(broker, "large")
    produce(broker, "large", ["an expired record" * 10_000] * 10)
    checkpoint(broker)
    for topic in ("pinned", "large"):
        call(broker, "topic", "delete", topic, "--yes")
    create_topic(broker, "orders")
    checkpoint(broker)
    with contextlib.suppress(OSError):
        (backup.folder / "filler").write_bytes(bytes(4 << 20))
    # The space of the expired points alone is too small for this backlog.
    produce(broker, "orders", ["a waiting record" * 10_000])
    assert "No space left" in run(broker, "remote", "checkpoint", status=1).stderr
    broker.stop()

    broker.settings = backup.settings | SHORT_WINDOW
    broker.start()
    wait_until(lambda: not backup.files_with(b"an expired record"))

    wait_until(lambda: run(broker, "remote", "checkpoint").returncode == 0)
    broker.stop()
    assert backup.verify("--store", store, "--read")["damage"] == []
    await_recovery(restored.start())
    assert values(restored, "pinned") == ["a pinned record"]


def test_a_checkpoint_fails_until_a_lost_object_is_back(make_broker, backup, tmp_path):
    broker = make_broker(settings=backup.settings | QUICK_CLEANING).start()
    create_topic(broker, "clicks", **TIERED)
    produce(broker, "clicks", ["the only click"])
    checkpoint(broker)
    wait_until(lambda: not (broker.data / "clicks-0" / f"{0:020}.log").exists())
    (extent,) = backup.files_with(b"the only click")

    extent.rename(tmp_path / "lost")
    refusal = run(broker, "remote", "checkpoint", "--retry-for", "0", status=1).stderr
    assert "clicks-0, offsets 0 to 0" in refusal

    (tmp_path / "lost").rename(extent)
    checkpoint(broker)


def test_a_copy_restores_a_point_that_has_expired(make_broker, backup, tmp_path):
    broker = make_broker(settings=backup.settings).start()
    create_topic(broker, "orders")
    produce(broker, "orders", ["order 1"])
    point = checkpoint(broker)["point"]
    broker.stop()
    copy_files(backup.folder, tmp_path / "copy")
    broker.settings = backup.settings | SHORT_WINDOW
    call(broker.start(), "topic", "delete", "orders", "--yes")
    wait_until(lambda: not backup.files_with(b"order 1"))
    broker.stop()
    copy_files(backup.folder, tmp_path / "copy")
    copy = Backup(f"file://{tmp_path}/copy")
    restored = make_broker("restored", settings=copy.settings)

    assert point in [expired["name"] for expired in copy.stores()[0]["expiredPoints"]]
    assert copy.verify("--point", point, "--read")["damage"] == []
    assert "--no-pin" in copy.command("restore", "--point", point, "--data", str(restored.data), status=1).stderr
    copy.restore(restored, "--point", point, "--no-pin")
    await_recovery(restored.start())
    assert values(restored, "orders") == ["order 1"]
