"""Before Linux 5.8, syncfs reports no failed write, and a closed file can lose its error."""

import contextlib

import pytest

from testkit import backups, clients, wire
from testkit.gray_failures import use_old_kernel
from testkit.raw import Raw
from testkit.record_batches import build_batch
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
PARTITIONS = 20
MORE_PARTITIONS_THAN_FILES = 300


def start_with_few_files(make_broker, failing_files=""):
    broker = make_broker(settings={"martlet.shards": 1}, prefix=["prlimit", "--nofile=256:256"])
    use_old_kernel(broker, failing_files)
    broker.start()
    clients.create_topic(broker, "t", MORE_PARTITIONS_THAN_FILES)
    return broker


def acknowledged_partitions(broker):
    """Writes to all partitions in one request, so that files are closed before their sync."""
    batches = dict.fromkeys(range(MORE_PARTITIONS_THAN_FILES), build_batch([("key", "a record")]))
    with contextlib.closing(Raw(broker, timeout=120)) as raw:
        response = raw.call("Produce", 8, **wire.produce_values("t", batches))
    return {row["index"] for row in response["responses"][0]["partitionResponses"] if row["errorCode"] == 0}


def test_a_failed_write_of_a_closed_file_is_not_acknowledged(make_broker):
    broker = start_with_few_files(make_broker, failing_files="/t-7/00000000000000000000.log")

    def fails():
        # A broker ends when its only directory has failed.
        with contextlib.suppress(ConnectionError):
            assert 7 not in acknowledged_partitions(broker)
        return "t-7/00000000000000000000.log: Input/output error" in broker.log_text()

    wait_until(fails)


@pytest.mark.nightly
def test_more_partitions_than_files_are_written(make_broker):
    broker = start_with_few_files(make_broker)
    for _ in range(3):
        assert len(acknowledged_partitions(broker)) == MORE_PARTITIONS_THAN_FILES
    assert backups.values(broker, "t", 7) == ["a record"] * 3


@pytest.mark.nightly
def test_bytes_that_are_not_cached_are_not_the_end_of_a_file(make_broker):
    """A fetch copies the records of the files that it may not keep open."""
    broker = start_with_few_files(make_broker)
    wait_until(lambda: len(acknowledged_partitions(broker)) == MORE_PARTITIONS_THAN_FILES)
    offsets = dict.fromkeys(range(MORE_PARTITIONS_THAN_FILES), 0)
    with contextlib.closing(Raw(broker, timeout=120)) as raw:
        rows = raw.call("Fetch", 11, **wire.fetch_values("t", offsets))["responses"][0]["partitions"]
    assert [(row["errorCode"], b"a record" in row["records"]) for row in rows] == [(0, True)] * len(offsets)


@pytest.mark.nightly
def test_nothing_rests_on_a_sync_of_the_file_system(make_broker, tmp_path):
    trace = tmp_path / "syncs"
    tracer = ["strace", "-D", "-f", "--seccomp-bpf", "-e", "trace=fdatasync,syncfs", "-A", "-o", str(trace)]
    broker = make_broker(prefix=["setarch", "--uname-2.6", *tracer]).start()
    clients.create_topic(broker, "t", PARTITIONS)
    producer = backups.producer(broker)
    for partition in range(PARTITIONS):
        producer.produce("t", "a record", partition=partition)
    assert producer.flush(60) == 0
    broker.restart_after_kill()
    assert backups.values(broker, "t", PARTITIONS - 1) == ["a record"]
    assert broker.stop() == 0
    assert "fdatasync(" in trace.read_text() and "syncfs(" not in trace.read_text()
