"""Transactions beside Apache Kafka: how many a second, how long they take, and what reading only committed records
costs.

Brokers: *martlet* in the page-cache class, *synced* as it is by default, *kafka* with its defaults, which is the
page-cache class. Kafka lets a transaction wait for 20 ms if the markers of the one before are not written yet;
*kafka-tuned*, which has to be asked for, waits for 1 ms. All are warmed; each round runs every cell on all, in turn and
then in reverse.

Cells: in *rate-N*, N producers commit transactions of one record of 100 bytes, each on its own partition. In *paced-N*
they begin them at half the rate that the last of the brokers had in rate-N of that round, and times count from when
each was to begin. *read* fetches 1,600 transactions of 100 records, every tenth aborted, 1 MiB at a time, at both
isolation levels in turn.

Clients: *java* is Kafka's producer with its defaults, *lean* is transact.c. In the end Kafka's consumer counts the
committed records.
"""

import collections
import contextlib
import statistics
import struct
import subprocess
import sys
import time

from benchkit import producing
from benchkit.compiling import JavaClient, compile_c
from benchkit.figures import in_turn, summary
from benchkit.options import require_variables
from benchkit.servers import KAFKA_HEAP, PAGE_CACHE, create_topics, new_folder
from benchkit.usage import cpu_seconds
from testkit import brokers, wire

BROKERS = {
    "martlet": (brokers.Martlet, PAGE_CACHE),
    "synced": (brokers.Martlet, {}),
    "kafka": (brokers.Kafka, {}),
    "kafka-tuned": (brokers.Kafka, {"add.partitions.to.txn.retry.backoff.ms": 1}),
}
CELLS = ["rate-1", "rate-16", "paced-1", "paced-16", "read"]
PARTITIONS = 16


class Clients:
    def __init__(self, folder, stack):
        self.program = compile_c("transactions/transact.c", folder)
        self.java = JavaClient("transactions/Transact.java", folder, stack)

    def run(self, client, *words):
        if client == "java":
            return self.java.ask("run", *words)
        return subprocess.check_output([self.program, *map(str, words)], text=True, timeout=300)


class Server:
    def __init__(self, name, folder, clients, stack, options):
        kind, settings = BROKERS[name]
        self.name, self.clients = name, clients
        self.broker = stack.enter_context(kind(folder / name, settings, prefix=KAFKA_HEAP))
        create_topics(self.broker, "written", "read", partitions=PARTITIONS)
        self.connection, self.buffer = None, bytearray(2 << 20)
        self.committed = {
            "read": int(clients.java.ask("fill", self.broker.port, "read", PARTITIONS, options.transactions)),
            "written": 0,
        }

    def cpu_seconds(self):
        return cpu_seconds(self.broker.pid)

    def write(self, client, producers, seconds, rate=0):
        before = self.cpu_seconds()
        response = self.clients.run(client, self.broker.port, "written", producers, seconds, rate)
        commits, taken, whole, commit = map(float, response.split())
        self.committed["written"] += int(commits)
        if rate:
            return {"ms p99 from when due": whole * 1e3, "ms p99 of the commit": commit * 1e3, "commits": commits}
        return {"commits/s": commits / taken, "us of CPU each": (self.cpu_seconds() - before) / commits * 1e6}

    def fetch(self, offset, isolation):
        """Fetch v4: the offset after the last whole batch, and the last stable offset."""
        values = wire.fetch_values("read", {0: offset}, isolationLevel=isolation)
        self.connection.socket.sendall(wire.frame("Fetch", 4, values, client="load"))
        # The response is scanned in its buffer: the codec would copy a megabyte while the time is measured.
        size, got = int.from_bytes(self.connection.exactly(4), "big"), 0
        while got < size:
            got += self.connection.socket.recv_into(memoryview(self.buffer)[got:size]) or sys.exit(
                f"{self.name} hung up"
            )
        error, _, stable, aborted = struct.unpack_from(">hqqi", self.buffer, 26)
        assert error == 0, error
        at = 52 + 16 * max(0, aborted)
        while at + 27 <= size:
            base, length, last = struct.unpack_from(">qi11xi", self.buffer, at)
            at += 12 + length
            if at <= size:
                offset = base + last + 1
        return offset, stable

    def read(self, seconds):
        self.connection = producing.Connection(self.broker.port)
        cpu, fetches, deadline = [0, 0], [0, 0], time.monotonic() + seconds
        while time.monotonic() < deadline:
            for isolation in (0, 1, 1, 0):
                offset, end, before = 0, 1, self.cpu_seconds()
                while offset < end:
                    offset, end = self.fetch(offset, isolation)
                    fetches[isolation] += 1
                cpu[isolation] += self.cpu_seconds() - before
        return {
            "times the CPU of uncommitted": cpu[1] / cpu[0],
            "us of CPU a committed fetch": cpu[1] / fetches[1] * 1e6,
        }

    def warm(self, options):
        """Martlet needs no warming, but Java's client does."""
        seconds = options.warm if isinstance(self.broker, brokers.Kafka) else options.warm / 10
        self.read(seconds * 0.1)
        self.write("java", PARTITIONS, seconds * 0.4)
        self.write("lean", PARTITIONS, seconds * 0.5)

    def verify(self):
        for topic, committed in self.committed.items():
            found = int(self.clients.java.ask("count", self.broker.port, topic))
            if found != committed:
                sys.exit(f"{self.name}: {committed} records were committed to {topic}, {found} are there")
        print(f"{self.name}: all {sum(self.committed.values())} committed records are in the log, and no others")


def measure(servers, options):
    """By cell, client and broker, the figures of each round."""
    found = collections.defaultdict(lambda: {server.name: [] for server in servers})

    def figures(server, cell, client):
        if cell == "read":
            return server.read(options.seconds)
        kind, producers = cell.split("-")
        rate = found[f"rate-{producers}", client][servers[-1].name][-1]["commits/s"] / 2 if kind == "paced" else 0
        return server.write(client, producers, options.seconds, rate)

    cells = [cell for cell in CELLS if cell in options.cells or cell.replace("rate", "paced") in options.cells]
    for number in range(options.rounds):
        for cell in cells:
            for client in ["lean"] if cell == "read" else options.clients:
                for server in in_turn(servers, number):
                    found[cell, client][server.name].append(figures(server, cell, client))
        print(f"round {number + 1} of {options.rounds}", file=sys.stderr, flush=True)
    return found


def report(found, base):
    """Medians and ranges. The first figure is also compared with that of the base, round by round."""
    for (cell, client), by_broker in found.items():
        for name, rounds in by_broker.items():
            first, *others = rounds[0]
            parts = [f"{summary([each[first] for each in rounds])} {first}"]
            if name != base and cell != "read":
                parts.append(
                    f"{base} times "
                    f"{summary([one[first] / other[first] for one, other in zip(rounds, by_broker[base])])}"
                )
            parts += [f"{statistics.median(each[unit] for each in rounds):.5g} {unit}" for unit in others]
            print(f"{cell:8} {client:4} {name:11} {', '.join(parts)}")


def add_options(parser):
    parser.add_size("--rounds", 5, tiny=1)
    parser.add_size("--seconds", 1.75, tiny=0.3, help="of each measurement")
    parser.add_size("--warm", 80.0, tiny=3, help="seconds of load for Kafka before the first round")
    parser.add_size("--transactions", 1_600, tiny=160, help="that the cell read fetches")
    parser.add_selection("--cells", CELLS)
    parser.add_selection("--clients", ["java", "lean"])
    parser.add_selection("--brokers", BROKERS, default=["martlet", "synced", "kafka"], help="compared with the last")
    parser.tiny_defaults["brokers"] = ["martlet", "synced"]


def main(options):
    require_variables("KAFKA_HOME")
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(new_folder())
        clients = Clients(folder, stack)
        servers = [Server(name, folder, clients, stack, options) for name in options.brokers]
        for server in servers:
            server.warm(options)
        report(measure(servers, options), servers[-1].name)
        for server in servers:
            server.verify()
        # Before the brokers, whose end it would complain about.
        clients.java.process.kill()
