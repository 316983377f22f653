"""Offset commits that a client sends without waiting share syncs, and keep their order."""
import socket
import struct

import pytest

import clusters
import raw
from transactions import wait_until

pytestmark = pytest.mark.martlet
OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR = 8, 9, 10
UNKNOWN_TOPIC_OR_PARTITION = 3
# Their coordinators are on different shards.
GROUPS = [f"group-{number}" for number in range(6)]


def send_commit(connection, group, offset, topic="t", metadata=""):
    head = raw.string(group) + struct.pack(">i", -1) + raw.string("") + struct.pack(">qi", -1, 1)
    return connection.send(OFFSET_COMMIT, 2, head + raw.string(topic) + struct.pack(">iiq", 1, 0, offset) + raw.string(metadata))


def receive_commit(connection):
    """Correlation id and error."""
    correlation, response = connection.receive()
    return correlation, struct.unpack(">h", response[-2:])[0]


def send_offset_fetch(connection, group):
    return connection.send(OFFSET_FETCH, 1, raw.string(group) + struct.pack(">i", 1) + raw.string("t") + struct.pack(">ii", 1, 0))


def receive_offset(connection):
    return struct.unpack_from(">q", connection.receive()[1], 15)[0]


def committed_offset(connection, group):
    send_offset_fetch(connection, group)
    return receive_offset(connection)


def cork(connection, is_on):
    """Requests that are sent while it is on arrive together."""
    connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, is_on)


@pytest.fixture
def connection(broker):
    clusters.call(broker, "topic", "create", "t")
    connection = raw.Raw(broker)
    connection.send(FIND_COORDINATOR, 0, raw.string(GROUPS[0]))
    connection.receive()
    for group in GROUPS:
        wait_until(lambda: (send_commit(connection, group, 0), 0) == receive_commit(connection))
    return connection


@pytest.mark.parametrize("has_quota", [False, True])
def test_responses_and_offsets_keep_their_order(broker, connection, has_quota):
    if has_quota:
        clusters.call(broker, "quota", "set", "--default-client-id", "request_percentage=900")
    expected = []
    for offset in range(1, 41):
        for group in GROUPS:
            expected.append((send_commit(connection, group, offset, metadata="m" * (4090 if offset % 7 == 0 else 0)), 0))
        expected.append((send_commit(connection, GROUPS[0], offset, topic="missing"), UNKNOWN_TOPIC_OR_PARTITION))
    send_offset_fetch(connection, GROUPS[-1])
    assert [receive_commit(connection) for _ in expected] == expected
    assert receive_offset(connection) == 40
    broker.restart_after_kill()
    connection = raw.Raw(broker)
    for group in GROUPS:
        wait_until(lambda: committed_offset(connection, group) >= 0)
        assert committed_offset(connection, group) == 40


def test_commits_share_batches(broker, connection):
    cork(connection, True)
    expected = [(send_commit(connection, GROUPS[0], offset), 0) for offset in range(160)]
    cork(connection, False)
    assert [receive_commit(connection) for _ in expected] == expected
    assert broker.stop() == 0
    segments = broker.data.glob("__consumer_offsets-*/*.log")
    sizes = [last - first + 1 for path in segments for first, last, _ in raw.batch_spans(path.read_bytes())]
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
        connection.send(OFFSET_COMMIT, 2 if end == "malformed" else 99, b"\x7f")
    cork(connection, False)
    assert [receive_commit(connection) for _ in expected] == expected
    with pytest.raises(ConnectionError):
        connection.receive()
