"""Clients whose requests are valid, but that hold the broker's memory."""

import contextlib
import re
from collections.abc import Iterator

from testkit import queues, wire
from testkit.brokers import Broker
from testkit.cli import call
from testkit.hostile import MIB, Peer
from testkit.raw import Raw
from testkit.record_batches import build_batch

# Records of less than 32 KiB in a partition are copied into the response, and not sent from their file.
RECORD_BYTES = 30_000


def fill_small_partitions(broker: Broker, topic: str, partitions: int) -> None:
    """Creates a topic with one record in each partition."""
    call(broker, "topic", "create", topic, "--partitions", str(partitions), "--timeout", "120")
    batch = build_batch([(None, bytes(RECORD_BYTES))])
    with contextlib.closing(Raw(broker, timeout=120)) as connection:
        for first in range(0, partitions, 100):
            batches = dict.fromkeys(range(first, min(first + 100, partitions)), batch)
            response = connection.call("Produce", 8, **wire.produce_values(topic, batches))
            assert not any(row["errorCode"] for row in response["responses"][0]["partitionResponses"])


def fetch_from_start(topic: str, partitions: int, minimum_bytes: int = 1) -> bytes:
    """The request of a consumer with Kafka's default limits."""
    offsets = dict.fromkeys(range(partitions), 0)
    values = wire.fetch_values(topic, offsets, minBytes=minimum_bytes, maxBytes=50 * MIB, maxWaitMs=500)
    return wire.frame("Fetch", 4, values)


def reclaimed_connections(broker: Broker) -> int:
    """How many connections the broker has closed for the memory that they held."""
    series = r'^martlet_refused_connections_total{limit="queued.max.request.bytes"} (\d+)$'
    (count,) = re.findall(series, queues.metrics(broker), re.MULTILINE)
    return int(count)


@contextlib.contextmanager
def stalled_peers(broker: Broker, content: bytes, count: int) -> Iterator[list[Peer]]:
    """So many connections, each of which sends what its socket takes of `content`, and reads nothing."""
    with contextlib.ExitStack() as stack:
        peers = [stack.enter_context(Peer(broker, receive_buffer=4_096)) for _ in range(count)]
        for peer in peers:
            peer.send_what_fits(content)
        yield peers
