"""The load generator in load.c, its standard loads, and the broker that takes them."""

import contextlib
import subprocess
from typing import NamedTuple

from benchkit.compiling import compile_c
from benchkit.servers import PAGE_CACHE, Broker, new_folder
from testkit.cli import call

TOPIC = "t"
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}


class Cell(NamedTuple):
    """A kind of request, and how it is sent. `kind` is produce (acks=1), replicate (acks=all) or fetch."""

    kind: str
    batch_bytes: int
    records: int
    connections: int
    in_flight: int
    # So many make one measurement.
    requests: int


CELLS = {
    "produce-64k": Cell("produce", batch_bytes=65_000, records=64, connections=4, in_flight=5, requests=20_000),
    "produce-16k": Cell("produce", batch_bytes=16_000, records=16, connections=4, in_flight=5, requests=60_000),
    "produce-1k": Cell("produce", batch_bytes=1_100, records=1, connections=4, in_flight=5, requests=200_000),
    "fetch-64k": Cell("fetch", batch_bytes=65_000, records=64, connections=4, in_flight=1, requests=40_000),
}


class Generator:
    def __init__(self, folder):
        self.program = compile_c("benchkit/load.c", folder)

    def send(self, port, cell, requests):
        """Sends as fast as the server responds. Returns the seconds that it has taken."""
        return float(self.run(port, TOPIC, cell._replace(requests=requests))[0])

    def prepare(self, port, cell):
        """Writes the batches that the cell fetches, if it does."""
        if cell.kind == "fetch":
            self.send(port, cell._replace(kind="produce"), requests=512)

    def latencies_ms(self, port, cell, rate, topic=TOPIC):
        """Begins `rate` requests a second. Returns their p50, p99, p99.9 and longest time, by these names."""
        microseconds = self.run(port, topic, cell, rate)[4:]
        return {name: int(value) / 1000 for name, value in zip(("p50", "p99", "p99.9", "longest"), microseconds)}

    def run(self, port, topic, cell, *rate):
        words = [
            port,
            cell.kind,
            topic,
            cell.batch_bytes,
            cell.records,
            cell.connections,
            cell.in_flight,
            cell.requests,
        ]
        return subprocess.check_output([self.program, *map(str, [*words, *rate])], text=True).split()


def single_producer(requests):
    """Produces of 1 KiB on one connection, which hardly ever wait for each other."""
    return Cell("produce", batch_bytes=1_100, records=1, connections=1, in_flight=1_000, requests=requests)


@contextlib.contextmanager
def unsynced_broker(binary, prefix=(), acls=0):
    """A broker in the page-cache class, with the generator's topic. With `acls` it has an authorizer."""
    settings = [f"{key}={value}" for key, value in (PAGE_CACHE | (AUTHORIZER if acls else {})).items()]
    with new_folder() as data:
        broker = Broker(binary, data, *settings, prefix=prefix, serves_http=False)
        try:
            broker.create(TOPIC, partitions=1)
            if acls:
                patterns = [TOPIC, *(f"{TOPIC}{number}" + "*" * (number % 2) for number in range(1, acls))]
                call(broker, "acl", "grant", "ANONYMOUS", "admin", *patterns, "--timeout", "60")
            yield broker
        finally:
            # A tool writes its report when the broker has stopped. Without a tool, the data need not be synced.
            if prefix:
                broker.stop()
            else:
                broker.kill()
