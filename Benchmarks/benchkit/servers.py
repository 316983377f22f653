"""Brokers, their folders and their topics. Comparisons with Apache Kafka use the brokers of the test kit."""

import contextlib
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from pathlib import Path

from benchkit.usage import cpu_seconds, status_kibibytes
from testkit.brokers import Martlet
from testkit.cli import call
from testkit.paths import ROOT
from testkit.waiting import wait_until

# With these settings Martlet does not sync before it responds, like Kafka by default.
PAGE_CACHE = {"log.flush.interval.messages": (1 << 63) - 1}
# The prefix for Kafka's command.
KAFKA_HEAP = ["env", "KAFKA_HEAP_OPTS=-Xmx1G -Xms1G"]


@contextlib.contextmanager
def new_folder(parent=None):
    """A temporary folder, by default in .build, since /tmp may be in memory."""
    with tempfile.TemporaryDirectory(prefix="benchmark-", dir=parent or ROOT / ".build") as folder:
        yield Path(folder)


def create_topics(broker, *topics, partitions=1, settings=()):
    """Each of `settings` has the form `KEY=VALUE`."""
    options = [word for setting in settings for word in ("--config", setting)]
    call(broker, "topic", "create", *topics, "--partitions", str(partitions), "--timeout", "120", *options)


class Broker:
    """A Martlet process whose start and stop are timed. It is ready to serve when the initializer returns.

    Each of `settings` has the form `KEY=VALUE`. `prefix` is the command of a tool that runs the broker.
    """

    def __init__(self, binary, data, *settings, prefix=(), serves_http=True):
        self.binary = binary
        self.data = data
        settings = [*(f"{key}={value}" for key, value in Martlet.base_settings.items()), *settings]
        if serves_http:
            settings = ["martlet.http.listeners=127.0.0.1:0", *settings]
        command = [*prefix, binary, "server", "--listen", "127.0.0.1:0", "--data", data]
        command += [word for setting in settings for word in ("--set", setting)]
        began = time.monotonic()
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.pid = self.process.pid
        self.lines = []
        reader = threading.Thread(target=self.read_log, daemon=True)
        reader.start()
        line = self.process.stdout.readline()
        self.start_seconds = time.monotonic() - began
        if not line:
            reader.join()
            sys.exit("the broker did not start:\n" + "".join(self.lines))
        self.start_cpu = self.cpu()
        self.port = int(line.rsplit(":", 1)[1])
        self.address = f"127.0.0.1:{self.port}"

    def read_log(self):
        for line in self.process.stderr:
            self.lines.append(line)

    def logged(self, text):
        """Waits for a line of the log with this text, and returns it."""
        return wait_until(lambda: next((line for line in self.lines if text in line), None), interval=0.001)

    def cpu(self):
        return cpu_seconds(self.pid)

    def memory(self):
        """MB resident now, and at most so far."""
        return tuple(status_kibibytes(self.pid, field) / 1000 for field in ("VmRSS", "VmHWM"))

    def create(self, topic, partitions, *settings):
        create_topics(self, topic, partitions=partitions, settings=settings)

    @property
    def http(self):
        return self.logged("metrics and health").rsplit("address=", 1)[1].split()[0]

    def metrics(self):
        with urllib.request.urlopen(f"{self.http}/metrics", timeout=60) as response:
            return response.read()

    def stop(self):
        """Returns the seconds that the stop has taken."""
        # strace does not hand the signal on to its child.
        children = Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text().split()
        began = time.monotonic()
        os.kill(int(children[0]) if children else self.pid, signal.SIGTERM)
        if self.process.wait() != 0:
            sys.exit("the broker did not stop in order:\n" + "".join(self.lines[-20:]))
        return time.monotonic() - began

    def kill(self):
        self.process.kill()
        self.process.wait()
