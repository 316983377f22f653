"""TLS beside Apache Kafka: the broker's CPU for a produce of 64 KiB and for a fetch of 1 MiB, and the rate of full
handshakes.

Both brokers are in the page-cache class, and have TLS 1.3 with the same cipher suite and certificates on P-256. Both
are warmed; each round runs every cell on both, in turn and then in reverse. A handshake counts when ApiVersions gets a
response over its connection. The clients share the machine, so the broker's CPU says more than the rate. It needs 5 GB
of disk.
"""

import collections
import contextlib
import os
import ssl
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from benchkit import producing
from benchkit.figures import in_turn, ratios_of, summary
from benchkit.options import require_variables
from benchkit.servers import KAFKA_HEAP, PAGE_CACHE, new_folder
from benchkit.usage import cpu_seconds
from testkit import brokers, wire
from testkit.certificates import Identity
from testkit.record_batches import build_batch

# How many of each make one measurement.
CELLS = {"produce": 3_000, "fetch": 500, "handshake": 1_000}
IN_FLIGHT = 4


class Server:
    def __init__(self, kind, folder, suite, stack):
        self.name, root = kind.__name__.lower(), Identity(folder)
        settings = (
            root.broker_settings() | {"ssl.cipher.suites": suite} | (PAGE_CACHE if kind is brokers.Martlet else {})
        )
        self.broker = stack.enter_context(kind(folder / self.name, settings, prefix=KAFKA_HEAP))
        subprocess.run(
            [
                "kcat",
                "-P",
                "-b",
                self.broker.address,
                "-t",
                "tls",
                "-X",
                "security.protocol=SSL",
                "-X",
                f"ssl.ca.location={root.chain_file}",
            ],
            input=b"makes the topic",
            check=True,
        )
        # To verify would only slow the clients down.
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.context.check_hostname, self.context.verify_mode = False, ssl.CERT_NONE
        self.connection = self.connect()
        self.large = producing.produce("tls", {0: build_batch([(None, os.urandom(1_014)) for _ in range(64)])})

    def connect(self):
        connection = producing.Connection(self.broker.port)
        connection.socket = self.context.wrap_socket(connection.socket)
        assert connection.socket.version() == "TLSv1.3" and not connection.socket.session_reused
        # Martlet closes a connection that makes no request in its first 30 s, and Kafka can take longer to start.
        connection.socket.sendall(wire.frame("ApiVersions", 0, {}, client="load"))
        connection.read_frame()
        return connection

    def produce(self, count, frame=None):
        for number in range(count + IN_FLIGHT):
            if number >= IN_FLIGHT:
                producing.check_produced(self.connection.read_frame())
            if number < count:
                self.connection.socket.sendall(frame or self.large)

    def fetch(self, count):
        """Reads the first 100 MiB again and again."""
        requests = [
            wire.frame("Fetch", 4, wire.fetch_values("tls", {0: 1 + number * 16 * 64}), client="load")
            for number in range(100)
        ]
        space = bytearray(16 << 10)
        for number in range(count):
            self.connection.socket.sendall(requests[number % 100])
            left = int.from_bytes(self.connection.exactly(4), "big")
            assert left > 1_040_000, left
            while left:
                left -= self.connection.socket.recv_into(space) or sys.exit(f"{self.name} hung up")

    def handshake(self, count):
        def one(_):
            self.connect().socket.close()

        with ThreadPoolExecutor(IN_FLIGHT) as pool:
            list(pool.map(one, range(count)))

    def warm(self, seconds):
        self.produce(1_600)
        small, end = producing.produce("tls", {0: build_batch([(None, bytes(1_000))])}), time.monotonic() + seconds
        while time.monotonic() < end:
            self.produce(300)
            self.produce(1_500, small)
            self.fetch(150)
            self.handshake(200)

    def measure(self, cell, count):
        cpu, start = cpu_seconds(self.broker.pid), time.monotonic()
        getattr(self, cell)(count)
        return {
            "us of CPU each": (cpu_seconds(self.broker.pid) - cpu) / count * 1e6,
            "a second": count / (time.monotonic() - start),
        }


def add_options(parser):
    parser.add_size("--rounds", 5, tiny=1)
    parser.add_size("--scale", 1.0, tiny=0.02, help="of the work in each measurement")
    parser.add_size("--warm", 120.0, tiny=0, help="seconds of load for Kafka before the first round")
    parser.add_argument("--suite", default="TLS_AES_256_GCM_SHA384", help="by default the one that Kafka prefers")


def main(options):
    require_variables("KAFKA_HOME")
    # A machine's configuration may prefer another key exchange than X25519, which Java and OpenSSL have by default.
    if os.environ.get("OPENSSL_CONF") != os.devnull:
        os.execve(sys.executable, sys.orig_argv, os.environ | {"OPENSSL_CONF": os.devnull})
    found = collections.defaultdict(lambda: {"martlet": [], "kafka": []})
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(new_folder())
        servers = [Server(kind, folder, options.suite, stack) for kind in (brokers.Martlet, brokers.Kafka)]
        for server, share in zip(servers, (0.1, 1)):
            server.warm(options.warm * share)
        for number in range(options.rounds):
            os.sync()
            for cell, count in CELLS.items():
                for server in in_turn(servers, number):
                    for unit, value in server.measure(cell, int(count * options.scale)).items():
                        found[cell, unit][server.name].append(value)
    for (cell, unit), values in found.items():
        ratios = ratios_of(values["martlet"], values["kafka"])
        print(
            f"{cell:9} {unit:14} martlet {summary(values['martlet'])}, kafka {summary(values['kafka'])}: "
            f"kafka times {summary(ratios)}"
        )
