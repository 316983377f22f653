"""No partition of a fetch session, and no consumer of a shard, waits for ever behind others."""
import struct

import pytest

import clusters
import raw

pytestmark = pytest.mark.martlet


def request(offsets, replica=-1, wait_ms=0, maximum_bytes=1 << 20, session=(0, -1)):
    """Fetch version 7 for these partitions of the topic `t`."""
    rows = b"".join(struct.pack(">iqqi", partition, offset, -1, 1 << 20) for partition, offset in offsets.items())
    head = struct.pack(">iiiibiii", replica, wait_ms, 1, maximum_bytes, 0, *session, 1)
    return head + raw.string("t") + struct.pack(">i", len(offsets)) + rows + struct.pack(">i", 0)


def next_offsets(response):
    """The session's id, and where each partition with records goes on."""
    error, session, _, _, _, count = struct.unpack_from(">hiih1si", response, 4)
    assert error == 0
    at, offsets = 21, {}
    for _ in range(count):
        partition, error, _, _, _, _, size = struct.unpack_from(">ihqqqii", response, at)
        assert error == 0
        offsets.update({partition: last + 1 for _, last, _ in raw.batch_spans(response[at + 38:at + 38 + size])})
        at += 38 + size
    return session, offsets


def produce(connection, *partitions):
    for partition in partitions:
        connection.send_produce("t", [(None, b"a record")], partition)
        assert connection.receive_produce()[0] == 0


def test_a_quiet_partition_gets_its_turn_among_busy_ones(broker):
    clusters.call(broker, "topic", "create", "t", "--partitions", "3")
    connection = raw.Raw(broker)
    produce(connection, *[0, 1, 2] * 3)
    session, changed, served = 0, {0: 0, 1: 0, 2: 0}, []
    for epoch in range(9):
        connection.send(raw.Raw.FETCH, 7, request(changed, maximum_bytes=1, session=(session, epoch)))
        session, changed = next_offsets(connection.receive()[1])
        served += changed
        produce(connection, 0, 1)
    assert served.count(2) >= 2, served


def test_a_fetch_goes_on_behind_partitions_that_need_the_disk(broker):
    clusters.call(broker, "topic", "create", "t", "--partitions", "8")
    connection = raw.Raw(broker)
    for partition in range(8):
        connection.send_produce("t", [(None, bytes(100_000 if partition % 3 else 100))], partition)
        assert connection.receive_produce()[0] == 0
    for maximum_bytes, served in ((1 << 20, range(8)), (250_000, (0, 1, 2, 3, 6))):
        # After a start, checksums are compared on the pool.
        assert broker.stop() == 0
        connection = raw.Raw(broker.start())
        connection.send(raw.Raw.FETCH, 7, request(dict.fromkeys(range(8), 0), maximum_bytes=maximum_bytes))
        assert next_offsets(connection.receive()[1])[1] == dict.fromkeys(served, 1)


def test_consumers_that_do_not_fit_into_a_tick_are_served_in_later_ones(broker):
    clusters.call(broker, "topic", "create", "t", "--partitions", "200")
    consumers = [raw.Raw(broker) for _ in range(20)]
    for consumer in consumers:
        consumer.send(raw.Raw.FETCH, 7, request(dict.fromkeys(range(200), 0), wait_ms=600_000))
    produce(raw.Raw(broker), 0)
    assert [next_offsets(consumer.receive()[1])[1] for consumer in consumers] == [{0: 1}] * 20
