"""What one sick broker costs its clients, beside Apache Kafka if KAFKA_HOME names one. It needs root.

Three brokers have default settings, three replicas and min.insync.replicas=2. Broker 3 is the sick one. It leads one
partition of each topic, follows two, and coordinates every group. Its data is on a loop device.

cut             it reaches clients and etcd, but no other broker
slow-disk       its syncs take 200 ms longer
stutter         it is paused for 2 s in every 3
frozen          its file system is frozen
hung-disk       its syncs do not return
paused          it is paused
broken-link     only its link to broker 1 is cut
none            no fault: here and in the next two, nothing may move
all-disks-slow  the syncs of all brokers take 200 ms longer
distant         it is 100 ms away, so a round trip takes 200 ms longer

Kafka does not sync by default. For the faults of syncs its topics therefore have flush.messages=1.

All clients run at once, with acks=all. Each library runs twice: with its default time-outs, and "tuned" as in
docs/operate/CLIENT-TIMEOUTS.md. The probe has no library, and sends each request to the current leader.

pause    the longest time in seconds for which a partition acknowledged nothing
healthy  the seconds after which no partition had three records in a row that took over 150 ms
p50      the median latency in ms of the records of the fault's last six seconds
commits  the longest time in seconds for which a group's consumer committed no new record of a partition

A ">" marks a time that had not ended when the fault was taken back. "Changes" counts the changes of leaders and in-sync
replicas among the three partitions of one topic.
"""

import contextlib
import os
import shutil
import statistics
import time
from itertools import pairwise
from pathlib import Path

import pytest

from benchkit.compiling import compile_java
from benchkit.options import skip
from benchkit.servers import new_folder
from cluster.clusters_compared import Compared
from gray.demotion import count_demotions
from gray.observers import LOOK_SECONDS, TopicWatcher, repeating
from gray.writers import PARTITIONS, PYTHON_CLIENT, LibraryWriter, MartletWriter, Probe
from testkit import gray_failures
from testkit.brokers import KAFKA_HOME
from testkit.networks import Network
from testkit.volumes import Volume
from testkit.waiting import wait_until

SICK_NODE = 3
HEALTHY_SECONDS = 0.15
# A time that ends so shortly before the fault may only seem to end: a stuttering broker repeats itself after 3 s.
LAST_SECONDS = 3
LISTED_CHANGES = 12
# Four JVMs of Kafka and two of clients would spend the first minutes of both cores in the optimizing compiler.
QUICK_JVM = "-XX:TieredStopAtLevel=1"
# Reading the configuration of log4j would take most of a client's start.
SIMPLE_LOGGING = "-Dlog4j2.loggerContextFactory=org.apache.logging.log4j.simple.SimpleLoggerContextFactory"
TUNED = {
    "java": {"request.timeout.ms": 3_000, "socket.connection.setup.timeout.ms": 3_000},
    "librdkafka": {"socket.timeout.ms": 3_000, "socket.connection.setup.timeout.ms": 3_000},
    "kafka-python": {"request_timeout_ms": 3_000, "socket_connection_setup_timeout_ms": 3_000},
}


class Testbed:
    """A running cluster that is prepared for every fault. It lasts until `stack` ends."""

    def __init__(self, system, network, stack):
        folder = stack.enter_context(new_folder())
        self.cluster = Compared(folder, system, {"min.insync.replicas": 2}, network)
        self.sick_broker = self.cluster.brokers[SICK_NODE - 1]
        *self.healthy_machines, self.sick_machine = self.cluster.machines
        self.disks = [gray_failures.SickDisk(broker) for broker in self.cluster.brokers]
        self.volume = stack.enter_context(Volume(folder / "volume"))
        # Kafka's directory exists already, since it has been formatted.
        self.sick_broker.data.mkdir(exist_ok=True)
        self.sick_broker.data.symlink_to(shutil.move(self.sick_broker.data, self.volume.path))
        stack.enter_context(self.cluster)


@contextlib.contextmanager
def all_slow(disks):
    with contextlib.ExitStack() as stack:
        for disk in disks:
            stack.enter_context(disk.slow())
        yield


# Each returns a context during which the fault lasts.
FAULTS = {
    "cut": lambda testbed: gray_failures.cut_from(testbed.sick_machine, testbed.healthy_machines),
    "slow-disk": lambda testbed: testbed.disks[SICK_NODE - 1].slow(),
    "stutter": lambda testbed: gray_failures.stuttering(testbed.sick_broker),
    "frozen": lambda testbed: testbed.volume.frozen(),
    "hung-disk": lambda testbed: testbed.disks[SICK_NODE - 1].hung(),
    "paused": lambda testbed: gray_failures.paused(testbed.sick_broker),
    "broken-link": lambda testbed: gray_failures.cut_from(testbed.sick_machine, testbed.healthy_machines[:1]),
    "none": lambda testbed: contextlib.nullcontext(),
    "all-disks-slow": lambda testbed: all_slow(testbed.disks),
    "distant": lambda testbed: gray_failures.distant(testbed.sick_machine, round_trip_seconds=0.2),
}
FAULTS_OF_SYNCS = {"slow-disk", "hung-disk", "all-disks-slow"}


class Period:
    """The time during which a fault lasted. It computes the figures, as the texts of cells."""

    def __init__(self, start, end):
        self.start = start
        self.end = end

    def longest_pause(self, times_by_partition):
        pauses = []
        for times in times_by_partition.values():
            during = sorted(at for at in times if self.start < at < self.end)
            pauses += [(later - earlier, later) for earlier, later in pairwise([self.start, *during, self.end])]
        if not pauses:
            return ""
        seconds, until = max(pauses)
        is_unfinished = until == self.end and seconds > LAST_SECONDS
        return f"{'>' if is_unfinished else ''}{seconds:.1f}"

    def latencies(self, writer, since):
        """The seconds that each record took, by its number. One without an acknowledgement counts until now."""
        sent = {number: at for number, at in writer.sent.items() if since <= at < self.end - HEALTHY_SECONDS}
        now = time.monotonic()
        return {
            number: writer.acknowledged.get(number, writer.failed.get(number, now)) - at for number, at in sent.items()
        }

    def healthy_after(self, writer):
        """A single slow record can be the work of a busy machine, so it takes three in a row."""
        slow = {number for number, seconds in self.latencies(writer, self.start).items() if seconds > HEALTHY_SECONDS}
        thirds = [number for number in slow if {number - PARTITIONS, number - 2 * PARTITIONS} <= slow]
        last = max((writer.acknowledged.get(number, self.end) for number in thirds), default=self.start)
        return f">{self.end - self.start:.1f}" if last > self.end - LAST_SECONDS else f"{last - self.start:.1f}"

    def final_median(self, writer):
        latencies = self.latencies(writer, max(self.start, self.end - 2 * LAST_SECONDS))
        return f"{statistics.median(latencies.values()) * 1000:.0f}"

    def describe(self, all_changes):
        changes = [change for change in all_changes if self.start < change.at < self.end]
        moves = [each for each in changes if each.partition == 2 and each.placement.leader not in (SICK_NODE, -1)]
        outcome = f"a new leader after {moves[0].at - self.start:.1f} s" if moves else "no new leader"
        lines = [f"{outcome}, {len(changes)} changes"]
        for at, partition, (leader, in_sync) in changes[:LISTED_CHANGES]:
            lines.append(f"  {at - self.start:5.1f} s: partition {partition}, leader {leader}, in sync {in_sync}")
        return "\n".join(lines)


def print_row(name, *cells):
    print(f"  {name:20}", *(f"{cell:>8}" for cell in cells))


def print_clients(writers, period):
    print_row("", "pause", "healthy", "p50", "commits", "sent", "failed", "lost", "twice")
    for writer in writers:
        stored = writer.count_stored()
        # The probe sends less while it waits, so its latencies do not compare with those of a steady load.
        latency = ["", ""] if isinstance(writer, Probe) else [period.healthy_after(writer), period.final_median(writer)]
        print_row(
            writer.name,
            period.longest_pause(writer.acknowledgement_times()),
            *latency,
            period.longest_pause(writer.committed),
            len(writer.sent),
            len(writer.sent.keys() - writer.acknowledged.keys()),
            len(writer.acknowledged.keys() - stored.keys()),
            sum(count > 1 for count in stored.values()),
        )


def make_writers(cluster, prefix, commands):
    """The probe is the first. Their topics begin with `prefix`."""
    probe = Probe(cluster, prefix)
    writers = [probe, MartletWriter(cluster, prefix)]
    for library, command in commands.items():
        for name, settings in (library, {}), (f"{library}-tuned", TUNED[library]):
            writers.append(LibraryWriter(cluster, prefix, name, command, settings, probe.topic, SICK_NODE))
    return writers


def apply(fault, writers, options):
    """Lets the fault last until all clients make progress beside it, within the limits of the options."""

    def all_progress():
        moment = time.monotonic() - 1.5
        return all(writer.has_progressed_since(moment) for writer in writers)

    wait_until(all_progress, 300, what="the first records and commits of every client", interval=0.5)
    time.sleep(options.warm_up)
    with fault:
        start = time.monotonic()
        time.sleep(options.seconds)
        while time.monotonic() < start + options.longest:
            if all_progress():
                time.sleep(min(options.seconds, LAST_SECONDS + 1))
                break
            time.sleep(0.5)
        return Period(start, time.monotonic())


def keep_logs(cluster, writers, folder):
    folder.mkdir(parents=True, exist_ok=True)
    for node, broker in enumerate(cluster.brokers, 1):
        shutil.copy(broker.log, folder / f"broker-{node}.log")
    for writer in writers:
        if writer.program:
            (folder / f"{writer.name}.log").write_text("\n".join(writer.program.lines))


def measure(testbed, name, commands, options):
    cluster = testbed.cluster
    system = cluster.name
    writers = make_writers(cluster, name, commands)
    with contextlib.ExitStack() as stack:
        if options.logs:
            stack.callback(keep_logs, cluster, writers, options.logs / system / name)
        topic_settings = {"flush.messages": 1} if system == "Kafka" and name in FAULTS_OF_SYNCS else {}
        for writer in writers:
            cluster.create(writer.topic, PARTITIONS, topic_settings)
        # Broker 2 has no part in any fault but all-disks-slow.
        watcher = TopicWatcher(cluster.brokers[1], writers[0].topic)
        stack.enter_context(repeating(watcher.look, LOOK_SECONDS))
        with contextlib.ExitStack() as writing:
            for writer in writers:
                writing.enter_context(writer.start(watcher, stack))
            period = apply(FAULTS[name](testbed), writers, options)
        began = time.strftime("%T", time.gmtime(time.time() - time.monotonic() + period.start))
        print(
            f"\n{system}, {name}, from {began} UTC for {period.end - period.start:.0f} s, load {os.getloadavg()[0]:.1f}"
        )
        print(f"{count_demotions(cluster)} demotions, {period.describe(watcher.changes)}")
        for writer in writers:
            writer.finish()
        print_clients(writers, period)


def measure_martlet(network, commands, options):
    """A cluster remembers that it has demoted a broker, so each fault gets a new one."""
    for name in options.measurements:
        with contextlib.ExitStack() as stack:
            measure(Testbed("Martlet", network, stack), name, commands, options)


def measure_kafka(network, commands, options):
    """Kafka takes long to start, so one cluster suffers all faults."""
    with contextlib.ExitStack() as stack:
        testbed = Testbed("Kafka", network, stack)
        for name in options.measurements:
            measure(testbed, name, commands, options)
            testbed.cluster.settle("__consumer_offsets")


def add_options(parser):
    parser.add_measurements(FAULTS)
    # One for each way of causing a fault.
    parser.tiny_defaults["measurements"] = ["cut", "slow-disk", "stutter", "frozen", "distant"]
    parser.add_optional_kafka()
    parser.add_argument("--without-martlet", action="store_true", help="measure only Kafka's brokers")
    parser.add_selection("--libraries", TUNED, help="java needs KAFKA_HOME")
    parser.add_size("--warm-up", 6, tiny=0, help="seconds of load before the fault")
    parser.add_size("--seconds", 20, tiny=1, help="for which a fault lasts at least")
    parser.add_size("--longest", 75, tiny=1, help="seconds for which it lasts while a client makes no progress")
    parser.add_argument("--logs", type=Path, help="a folder in which to keep the logs of brokers and clients")


def main(options):
    if os.geteuid() != 0:
        skip("only root can make networks and freeze file systems")
    os.environ["KAFKA_OPTS"] = QUICK_JVM
    with new_folder() as folder:
        commands = {library: [*PYTHON_CLIENT, library] for library in options.libraries if library != "java"}
        if "java" in options.libraries and KAFKA_HOME:
            commands["java"] = compile_java(
                "gray/JavaClient.java", folder, QUICK_JVM, SIMPLE_LOGGING, "-XX:+UseSerialGC"
            )
        try:
            with Network() as network:
                if not options.without_martlet:
                    measure_martlet(network, commands, options)
                if not options.without_kafka:
                    measure_kafka(network, commands, options)
        except pytest.skip.Exception as reason:
            skip(reason)
