"""One replica of a compacted topic is damaged, or was away."""

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]
SEGMENT = "state-0/00000000000000000000.log"


@pytest.fixture
def put(cluster):
    """Creates the topic `state`, and returns a function that writes a batch of one record to it."""
    cluster.call("config", "set", "--broker", "default", "log.cleaner.backoff.ms=100")
    settings = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0, "segment.ms": 100}
    admin = AdminClient({"bootstrap.servers": cluster.address})
    admin.create_topics([NewTopic("state", 1, replica_assignment=[[1, 2, 3]], config=settings)])["state"].result()
    producer = Producer({"bootstrap.servers": cluster.address})

    def write(key, value):
        producer.produce("state", key=key, value=value)
        assert producer.flush(30) == 0

    return write


def test_an_offset_that_has_moved_into_a_gap_is_repaired(cluster, put):
    segment = cluster.brokers[0].data / SEGMENT

    def compact():
        put("frequent", "value")
        stored = segment.read_bytes()
        return stored[:8] == (5).to_bytes(8) and b"rare" in stored and len(stored) > 100

    for key in ["frequent"] * 5 + ["rare"]:
        put(key, "value")
    wait_until(compact)
    assert [broker.stop() for broker in reversed(cluster.brokers)] == [0, 0, 0]
    segment.write_bytes((4).to_bytes(8) + segment.read_bytes()[8:])
    cluster.start(cluster.brokers)
    cluster.heal()
    read = cluster.call("consume", "state", "--from", "beginning", "--until-end", "--format", "{offset} {key}")
    assert read.startswith("5 rare\n")
    wait_until(lambda: "corrupt records were replaced" in cluster.brokers[0].log_text())
