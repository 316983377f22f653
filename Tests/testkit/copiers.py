"""Programs that copy the topic "input" to "output" in transactions, and that are killed and started again."""

import contextlib
import re
import signal
import sys
import time

from testkit.paths import TESTS
from testkit.programs import Program
from testkit.selection import need
from testkit.tools import Tools
from testkit.transactions import PATIENCE_SECONDS

# For copiers that do not fence who they were before, and so wait until its transaction has timed out.
SHORT_TIMEOUT_MILLISECONDS = 2000
TIMED_OUT = ("InvalidTxnStateException", "ProducerFencedException", "InvalidProducerEpochException")


class Copier:
    """Each tells how many records it has copied since it was started, in the words of Kafka's own copier."""

    partitions = 3
    transform = staticmethod(str.upper)
    # The errors of which it may die by itself.
    excuses = ()

    def __init__(self, servers, protocol, classes):
        self.servers, self.protocol, self.classes = servers, protocol, classes
        self.copied_before = 0
        self.deaths = 0
        self.program = self.launch()

    @property
    def tools(self):
        return Tools(need("KAFKA_HOME"), self.servers)

    @property
    def copied(self):
        """Over all its lives; each kill may make it wrong by a transaction."""
        told = (re.search(r'"totalProcessed":(\d+)', line) for line in reversed(self.program.lines))
        return self.copied_before + next((int(each[1]) for each in told if each), 0)

    def kill(self):
        self.program.__exit__()

    def start_again(self):
        self.copied_before = self.copied
        self.program = self.launch()

    def run_until(self, condition):
        deadline = time.monotonic() + PATIENCE_SECONDS
        while not condition():
            assert time.monotonic() < deadline, f"stuck after {self.copied} records:\n{self.last_words()}"
            if self.program.ended and not self.is_done():
                assert any(excuse in line for line in self.program.lines for excuse in self.excuses), self.last_words()
                self.deaths += 1
                self.start_again()
            with self.program.changed:
                self.program.changed.wait(0.05)

    def is_done(self):
        return False

    def advance(self):
        """Waits for the next transaction; the seconds that this took."""
        before, start = self.copied, time.monotonic()
        self.run_until(lambda: self.copied > before)
        return time.monotonic() - start

    def last_words(self):
        return "\n".join(self.program.lines[-60:])

    @contextlib.contextmanager
    def paused(self):
        """Keeps the copy from getting to its end while the test is busy."""
        self.program.process.send_signal(signal.SIGSTOP)
        yield
        self.program.process.send_signal(signal.SIGCONT)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()


class Confluent(Copier):
    def launch(self):
        return Program(sys.executable, "-m", "testkit.confluent_copier", self.servers.address, self.protocol, cwd=TESTS)


class Java(Copier):
    # In the consumer protocol, Java's background thread can take a partition away while `poll` collects its records.
    # KAFKA-16227 has closed that race in one place; 4.3.1 still has it in another.
    # `poll` has also thrown the second error after a change of the leader, which makes that thread validate a position.
    excuses = (
        "IllegalStateException: No current assignment for partition",
        "IllegalStateException: Cannot set a new position without a valid current position",
    )

    def launch(self):
        return self.tools.start_class(self.classes(), "Copier", self.servers.address, self.protocol)


class Streams(Copier):
    excuses = TIMED_OUT

    def launch(self):
        return self.tools.start_class(
            self.classes(),
            "StreamsCopier",
            self.servers.address,
            self.servers.directory / "state",
            SHORT_TIMEOUT_MILLISECONDS,
        )


class KafkaTool(Copier):
    partitions = 1
    transform = str
    excuses = TIMED_OUT

    def launch(self):
        return self.tools.start(
            "kafka-run-class",
            "org.apache.kafka.tools.TransactionalMessageCopier",
            "--broker-list",
            self.servers.address,
            "--input-topic",
            "input",
            "--input-partition",
            0,
            "--output-topic",
            "output",
            "--consumer-group",
            "copier",
            "--transactional-id",
            "copier",
            "--transaction-timeout",
            SHORT_TIMEOUT_MILLISECONDS,
        )

    def is_done(self):
        return self.program.process.wait() == 0
