"""Offset commits that a client sends without waiting share syncs, and keep their order."""

import socket

import pytest

from testkit import cli, raw, record_batches
from testkit.codec import sized
from testkit.waiting import wait_until
from testkit.wire import CODEC

pytestmark = pytest.mark.martlet
UNKNOWN_TOPIC_OR_PARTITION = 3
# Their coordinators are on different shards.
GROUPS = [f"group-{number}" for number in range(6)]


def send_commit(connection, group, offset, topic="t", metadata=""):
    partition = {"partitionIndex": 0, "committedOffset": offset, "committedMetadata": metadata}
    return connection.send("OffsetCommit", 2, groupId=group, topics=[{"name": topic, "partitions": [partition]}])


def receive_commit(connection):
    """Correlation id and error."""
    correlation, response = connection.receive()
    return correlation, response["topics"][0]["partitions"][0]["errorCode"]


def send_offset_fetch(connection, group):
    return connection.send("OffsetFetch", 1, groupId=group, topics=[{"name": "t", "partitionIndexes": [0]}])


def receive_offset(connection):
    return connection.receive()[1]["topics"][0]["partitions"][0]["committedOffset"]


def committed_offset(connection, group):
    send_offset_fetch(connection, group)
    return receive_offset(connection)


def cork(connection, is_on):
    """Requests that are sent while it is on arrive together."""
    connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, is_on)


@pytest.fixture
def connection(broker):
    cli.call(broker, "topic", "create", "t")
    connection = raw.Raw(broker)
    connection.call("FindCoordinator", 0, key=GROUPS[0])
    for group in GROUPS:
        wait_until(lambda: (send_commit(connection, group, 0), 0) == receive_commit(connection), seconds=120)
    return connection


@pytest.mark.parametrize("has_quota", [False, True])
def test_responses_and_offsets_keep_their_order(broker, connection, has_quota):
    if has_quota:
        cli.call(broker, "quota", "set", "--default-client-id", "request_percentage=900")
    expected = []
    for offset in range(1, 41):
        for group in GROUPS:
            expected.append(
                (send_commit(connection, group, offset, metadata="m" * (4090 if offset % 7 == 0 else 0)), 0)
            )
        expected.append((send_commit(connection, GROUPS[0], offset, topic="missing"), UNKNOWN_TOPIC_OR_PARTITION))
    send_offset_fetch(connection, GROUPS[-1])
    assert [receive_commit(connection) for _ in expected] == expected
    assert receive_offset(connection) == 40
    broker.restart_after_kill()
    connection = raw.Raw(broker)
    for group in GROUPS:
        wait_until(lambda: committed_offset(connection, group) >= 0, seconds=120)
        assert committed_offset(connection, group) == 40


def test_commits_share_batches(broker, connection):
    cork(connection, True)
    expected = [(send_commit(connection, GROUPS[0], offset), 0) for offset in range(160)]
    cork(connection, False)
    assert [receive_commit(connection) for _ in expected] == expected
    assert broker.stop() == 0
    segments = broker.data.glob("__consumer_offsets-*/*.log")
    sizes = [last - first + 1 for path in segments for first, last, _ in record_batches.batch_spans(path.read_bytes())]
    assert 1 < max(sizes) <= 16


def test_commits_and_produces_wait_for_each_other(connection):
    cork(connection, True)
    first = connection.correlation + 1
    for offset in range(20):
        send_commit(connection, GROUPS[offset % len(GROUPS)], offset)
        connection.send_produce("t" if offset % 2 else "no such topic", [(None, b"a record")])
        send_commit(connection, GROUPS[0], offset, topic="missing")
    cork(connection, False)
    assert [connection.receive()[0] for _ in range(60)] == list(range(first, first + 60))


@pytest.mark.parametrize("end", ["malformed", "unknown version", "half closed"])
def test_a_connection_closes_only_after_the_responses_to_its_commits(connection, end):
    cork(connection, True)
    expected = [(send_commit(connection, group, 1), 0) for group in GROUPS]
    if end == "half closed":
        connection.socket.shutdown(socket.SHUT_WR)
    else:
        header = CODEC.request_header(
            "OffsetCommit", 2 if end == "malformed" else 99, connection.correlation + 1, "raw"
        )
        connection.socket.sendall(sized(header + b"\x7f"))
    cork(connection, False)
    assert [receive_commit(connection) for _ in expected] == expected
    with pytest.raises(ConnectionError):
        connection.receive()
