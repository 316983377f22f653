"""The file system of one of three brokers is frozen, while clients with their default settings write."""

import contextlib
import urllib.request

import pytest

from testkit.clients import Confluent, Writer, create_topic
from testkit.clusters import Cluster
from testkit.raw import Raw
from testkit.reserved_ports import reserve_port
from testkit.volumes import Volume
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]
PARTITIONS = 6


@pytest.fixture
def volume(tmp_path):
    with Volume(tmp_path / "volume") as volume:
        yield volume


@contextlib.contextmanager
def writers_of(cluster):
    """One writer for each partition of a new topic. All their records are checked in the end."""
    create_topic(cluster, "t", PARTITIONS, replicas=3)
    writers = [Writer(Confluent(), cluster, "t", partition) for partition in range(PARTITIONS)]
    try:
        all_go_on(writers)
        yield writers
    finally:
        for writer in writers:
            writer.stopping.set()
    for writer in writers:
        writer.check()


def all_go_on(writers):
    """It waits for less than librdkafka's `socket.timeout.ms`, which would free a client in any case."""
    sent = [writer.progress.sent for writer in writers]
    wait_until(lambda: all(writer.progress.delivered > count for writer, count in zip(writers, sent)), seconds=25)


def is_turned_away(broker):
    try:
        with contextlib.closing(Raw(broker, timeout=20)) as connection:
            connection.api_versions()
    except ConnectionRefusedError:
        raise
    except ConnectionError:
        return True
    return False


def test_clients_leave_a_broker_whose_shards_hang(tmp_path, volume, request):
    cluster = Cluster(tmp_path)
    request.node.brokers = cluster.brokers
    sick = cluster.brokers[0]
    sick.data, sick.log = volume.path / "data", volume.path / "broker.log"
    http = sick.settings["martlet.http.listeners"] = f"127.0.0.1:{reserve_port()}"
    with cluster, writers_of(cluster) as writers:
        idle = Raw(sick)
        with volume.frozen():
            assert idle.socket.recv(1) == b""
            all_go_on(writers)
            assert is_turned_away(sick)
            with urllib.request.urlopen(f"http://{http}/metrics", timeout=30) as page:
                assert b"martlet_shard_stall_seconds" in page.read()
        wait_until(lambda: not is_turned_away(sick))
        all_go_on(writers)
        assert "others took this broker for dead" not in sick.log_text()


def test_a_broker_with_another_directory_keeps_its_connections(tmp_path, volume, request):
    cluster = Cluster(tmp_path)
    request.node.brokers = cluster.brokers
    sick = cluster.brokers[0]
    sick.settings["log.dirs"] = f"{volume.path / 'data'},{tmp_path / 'healthy'}"
    with cluster, writers_of(cluster) as writers:
        idle = Raw(sick)
        with volume.frozen():
            all_go_on(writers)
            wait_until(lambda: "a log directory does not respond" in sick.log_text())
            all_go_on(writers)
            assert idle.api_versions()[0] == 0
        all_go_on(writers)
