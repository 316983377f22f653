"""Faults that leave a broker running, but sick. Each one lasts as long as its `with` block.

disk = SickDisk(cluster.brokers[2])
with cluster, disk.slow():
    ...
"""

import contextlib
import signal
import subprocess
import sys
import threading
from pathlib import Path

from testkit.programs import Program

KIT = Path(__file__).parent


def preload(broker, name, variable):
    """Has the broker start with the library of this name, and with a variable such as `NAME=VALUE`."""
    library = broker.directory / f"{name}.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, KIT / f"{name}.c"], check=True)
    broker.prefix = [*broker.prefix, "env", f"LD_PRELOAD={library}", variable]


def limit_disk(broker, bytes_per_second):
    """Gives the broker a healthy disk of this rate. Call it before the broker starts."""
    preload(broker, "limited_disk", f"LIMITED_DISK={bytes_per_second}")


def use_old_kernel(broker, failing_files=""):
    """Gives the broker the faults of older kernels. Call it before the broker starts.

    The writes of the files whose paths contain `failing_files` fail in the background.
    """
    broker.prefix = [*broker.prefix, "setarch", "--uname-2.6"]
    preload(broker, "old_kernel", f"FAILING_FILES={failing_files}")


class SickDisk:
    """Delays the syncs of a broker. Create it before the broker starts."""

    def __init__(self, broker):
        self.state = broker.directory / "disk-state"
        preload(broker, "sick_disk", f"SICK_DISK={self.state}")

    def slow(self):
        """Each sync takes 200 ms longer."""
        return self.in_state("slow")

    def hung(self):
        """No sync returns. Writes and reads still do."""
        return self.in_state("hung")

    @contextlib.contextmanager
    def in_state(self, state):
        self.state.symlink_to(state)
        try:
            yield
        finally:
            self.state.unlink()


@contextlib.contextmanager
def paused(broker):
    """The broker's process is stopped. The kernel still accepts its connections and their bytes."""
    broker.suspend()
    try:
        yield
    finally:
        broker.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def stuttering(broker, pause_seconds=2, run_seconds=1):
    """The broker is paused again and again. The default pauses are too short for its lease to end."""
    has_ended = threading.Event()

    def stutter():
        while not has_ended.is_set():
            with paused(broker):
                has_ended.wait(pause_seconds)
            has_ended.wait(run_seconds)

    thread = threading.Thread(target=stutter, daemon=True)
    thread.start()
    try:
        yield
    finally:
        has_ended.set()
        thread.join()


@contextlib.contextmanager
def cut_from(machine, others):
    """Packets between a machine of `networks` and the others are lost. Clients and etcd still reach all of them."""
    addresses = ", ".join(other.address for other in others)
    machine.filter(f"ip saddr {{ {addresses} }} drop", f"ip daddr {{ {addresses} }} drop")
    try:
        yield
    finally:
        machine.repair()


@contextlib.contextmanager
def distant(machine, round_trip_seconds):
    """Each round trip to a machine of `networks` takes so much longer, also on connections that are already open."""
    with Program(
        *machine.prefix, sys.executable, "-P", KIT / "delay_line.py", machine.address, round_trip_seconds
    ) as line:
        line.wait_for("delaying")
        yield
