"""One of a broker's two log directories is on a file system that is frozen."""

import os
import re
import urllib.request

import pytest

from testkit import wire
from testkit.clients import create_topic
from testkit.raw import Raw
from testkit.record_batches import build_batch, split_batches
from testkit.reserved_ports import reserve_port
from testkit.volumes import Volume
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
REQUEST_TIMED_OUT, KAFKA_STORAGE_ERROR = 7, 56
PARTITIONS = 24


@pytest.fixture
def volume(tmp_path):
    with Volume(tmp_path / "volume") as volume:
        yield volume


@pytest.fixture
def start(volume, tmp_path, make_broker):
    """Starts a broker whose log file is on the volume too."""

    def start(settings=None):
        own = {
            "log.dirs": f"{tmp_path / 'healthy'},{volume.path / 'data'}",
            "martlet.disk.timeout.ms": 500,
            "martlet.http.listeners": f"127.0.0.1:{reserve_port()}",
            "martlet.shards": 2,
        }
        broker = make_broker(settings=own | (settings or {}))
        broker.log = volume.path / "broker.log"
        return broker.start()

    return start


def partitions_in(directory, topic="t"):
    return sorted(int(path.name.split("-")[1]) for path in directory.glob(f"{topic}-*"))


def batches_for(partitions, size):
    return {partition: build_batch([(None, b"v" * size)]) for partition in partitions}


def produce(connection, partitions, size=100, topic="t"):
    """Sends one request with a record for each partition. Returns the error codes by partition."""
    response = connection.call("Produce", 8, **wire.produce_values(topic, batches_for(partitions, size)))
    return {row["index"]: row["errorCode"] for row in response["responses"][0]["partitionResponses"]}


def metric(broker, name):
    with urllib.request.urlopen(f"http://{broker.settings['martlet.http.listeners']}/metrics", timeout=30) as page:
        return float(re.search(rf"^{name} (.*)$", page.read().decode(), re.MULTILINE)[1])


def test_the_other_directory_is_served_over_the_same_connection(start, volume, tmp_path):
    broker = start()
    create_topic(broker, "t", PARTITIONS)
    healthy, frozen = partitions_in(tmp_path / "healthy"), partitions_in(volume.path / "data")
    assert healthy and frozen
    connection = Raw(broker)
    # The other frozen partitions have no segment yet.
    assert set(produce(connection, healthy + frozen[::2]).values()) == {0}
    with volume.frozen():
        errors = produce(connection, healthy + frozen)
        assert errors == dict.fromkeys(healthy, 0) | dict.fromkeys(frozen, REQUEST_TIMED_OUT)
        errors = produce(connection, healthy + frozen)
        assert errors == dict.fromkeys(healthy, 0) | dict.fromkeys(frozen, KAFKA_STORAGE_ERROR)
        for partition in healthy:
            error, records = connection.fetch("t", partition, 0)
            assert error == 0 and len(list(split_batches(records))) == 3
        create_topic(broker, "new", 4)
        assert produce(connection, range(4), topic="new") == dict.fromkeys(range(4), 0)
        assert metric(broker, "martlet_disk_writes_total") > 0
    wait_until(lambda: set(produce(connection, frozen).values()) == {0})
    assert broker.stop() == 0
    assert "a log directory does not respond" in broker.log_text()


@pytest.mark.nightly
def test_files_that_have_to_be_opened_or_closed_hold_up_no_shard(start, volume, tmp_path):
    """After a restart no file is open. Segments roll, and a response is still being sent from one that was deleted."""
    broker = start()
    create_topic(broker, "t", PARTITIONS, **{"segment.bytes": 1 << 20, "file.delete.delay.ms": 0})
    healthy, frozen = partitions_in(tmp_path / "healthy"), partitions_in(volume.path / "data")
    for _ in range(3):
        assert set(produce(Raw(broker), healthy + frozen, size=900_000).values()) == {0}
    assert broker.stop() == 0
    broker.start()
    slow_reader = Raw(broker)
    for _ in range(10):
        slow_reader.send_fetch("t", frozen[0], 0)
    wait_until(lambda: holds(broker, f"t-{frozen[0]}/{0:020}.log"))
    deletion = {"name": "t", "partitions": [{"partitionIndex": frozen[0], "offset": 2}]}
    Raw(broker).call("DeleteRecords", 1, topics=[deletion], timeoutMs=30_000)
    wait_until(lambda: holds(broker, "(deleted)"))
    connection = Raw(broker)
    volume.forget_names()
    with volume.frozen():
        slow_reader.close()
        for partition in frozen[1:]:
            assert connection.fetch("t", partition, 1)[0] == 0
        batches = batches_for(frozen[::2], 100) | batches_for(frozen[1::2], 900_000)
        connection.call("Produce", 8, **wire.produce_values("t", batches))
        for partition in frozen:
            assert connection.fetch("t", partition, 2)[0] in (0, KAFKA_STORAGE_ERROR)
        assert produce(connection, healthy, size=900_000) == dict.fromkeys(healthy, 0)
    assert broker.stop() == 0


def holds(broker, ending):
    """Whether the broker has a file open whose path has this ending."""
    folder = f"/proc/{broker.pid}/fd"
    return any(os.path.realpath(f"{folder}/{name}").endswith(ending) for name in os.listdir(folder))


@pytest.mark.nightly
def test_batches_for_the_frozen_directory_do_not_use_up_the_memory(start, volume, tmp_path):
    broker = start({"queued.max.request.bytes": 16 << 20})
    create_topic(broker, "t", PARTITIONS)
    healthy, frozen = partitions_in(tmp_path / "healthy"), partitions_in(volume.path / "data")
    connection = Raw(broker)
    with volume.frozen():
        for _ in range(10):
            connection.send("Produce", 8, **wire.produce_values("t", batches_for(frozen, 900_000)))
        for _ in range(10):
            connection.receive()
        assert produce(connection, healthy, size=900_000) == dict.fromkeys(healthy, 0)
        wait_until(lambda: metric(broker, "martlet_memory_used_bytes") < 1 << 20, seconds=20)
