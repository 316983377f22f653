"""No partition of a fetch session, and no consumer of a shard, waits for ever behind others."""

import pytest

from testkit import cli, raw, record_batches, wire

pytestmark = pytest.mark.martlet


def send_fetch(connection, offsets, **values):
    connection.send("Fetch", 7, **wire.fetch_values("t", offsets, **values))


def next_offsets(response):
    """The session's id, and where each partition with records goes on."""
    assert response["errorCode"] == 0
    offsets = {}
    for row in response["responses"][0]["partitions"]:
        assert row["errorCode"] == 0
        for _, last, _ in record_batches.batch_spans(row["records"]):
            offsets[row["partitionIndex"]] = last + 1
    return response["sessionId"], offsets


def produce(connection, *partitions):
    for partition in partitions:
        connection.send_produce("t", [(None, b"a record")], partition)
        assert connection.receive_produce()[0] == 0


def test_a_quiet_partition_gets_its_turn_among_busy_ones(broker):
    cli.call(broker, "topic", "create", "t", "--partitions", "3")
    connection = raw.Raw(broker)
    produce(connection, *[0, 1, 2] * 3)
    session, changed, served = 0, {0: 0, 1: 0, 2: 0}, []
    for epoch in range(9):
        send_fetch(connection, changed, maxBytes=1, sessionId=session, sessionEpoch=epoch)
        session, changed = next_offsets(connection.receive()[1])
        served += changed
        produce(connection, 0, 1)
    assert served.count(2) >= 2, served


def test_a_fetch_goes_on_behind_partitions_that_need_the_disk(broker):
    cli.call(broker, "topic", "create", "t", "--partitions", "8")
    connection = raw.Raw(broker)
    for partition in range(8):
        connection.send_produce("t", [(None, bytes(100_000 if partition % 3 else 100))], partition)
        assert connection.receive_produce()[0] == 0
    for maximum_bytes, served in ((1 << 20, range(8)), (250_000, (0, 1, 2, 3, 6))):
        # After a start, checksums are compared on the pool.
        assert broker.stop() == 0
        connection = raw.Raw(broker.start())
        send_fetch(connection, dict.fromkeys(range(8), 0), maxBytes=maximum_bytes)
        assert next_offsets(connection.receive()[1])[1] == dict.fromkeys(served, 1)


@pytest.mark.parametrize("partitions", [200, 400], ids=["narrow", "wide"])
def test_consumers_that_do_not_fit_into_a_tick_are_served_in_later_ones(broker, partitions):
    cli.call(broker, "topic", "create", "t", "--partitions", str(partitions))
    consumers = [raw.Raw(broker) for _ in range(20)]
    for consumer in consumers:
        send_fetch(consumer, dict.fromkeys(range(partitions), 0), maxWaitMs=600_000)
    consumers.pop(10).close()
    produce(raw.Raw(broker), 0)
    assert [next_offsets(consumer.receive()[1])[1] for consumer in consumers] == [{0: 1}] * 19
    for consumer in consumers:
        send_fetch(consumer, dict.fromkeys(range(partitions), 0))
    assert [next_offsets(consumer.receive()[1])[1] for consumer in consumers] == [{0: 1}] * 19
