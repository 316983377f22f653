"""Two sites that mirror each other, what happens to them in test_mixed.py, and the comparison afterwards."""

import contextlib
import itertools
import os
import shutil
import signal
import subprocess
import time

from testkit import brokers, cli, clusters, history, mirrors, raw, registries, transactions
from testkit.cli import martlet
from testkit.paths import BINARY
from testkit.programs import Program
from testkit.reserved_ports import reserve_port
from testkit.waiting import wait_until

SETTINGS = registries.SETTINGS | {
    **clusters.SHORT_DEMOTIONS,
    "auto.create.topics.enable": "false",
    "min.insync.replicas": 2,
    "replica.lag.time.max.ms": 3_000,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 2,
    "log.cleaner.backoff.ms": 20,
    "log.retention.check.interval.ms": 1_000,
    "log.initial.task.delay.ms": 1_000,
    "log.segment.delete.delay.ms": 1_000,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}


class Site:
    """A Kafka cluster of one broker or three, each with a small disk of its own."""

    def __init__(self, name, directory, disk, stack):
        self.name, self.directory, self.disk, self.stack = name, directory / name, disk, stack
        self.directory.mkdir()
        self.etcd = stack.enter_context(clusters.Etcd(self.directory))
        self.brokers, self.ids = [], itertools.count(1)
        self.state, self.events = f"{name}.state", f"{name}.events"
        # True for what must be there, False for what must not. A name whose request has failed is left out.
        self.rights, self.subjects = {}, {}
        self.deleted_before, self.may_start_at = 0, 0

    @property
    def address(self):
        return ",".join(broker.address for broker in self.brokers)

    @property
    def nodes(self):
        return [str(broker.settings["node.id"]) for broker in self.brokers]

    def add_broker(self, in_cluster):
        node = next(self.ids)
        store = {"martlet.metadata.store": self.etcd.store} if in_cluster else {}
        broker = brokers.Martlet(self.directory / f"broker-{node}", SETTINGS | store | {"node.id": node})
        broker.port, broker.data = reserve_port(), self.disk(256) / "data"
        self.brokers.append(self.stack.enter_context(broker))

    def create_topics(self):
        compaction = ["cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01", "delete.retention.ms=10000"]
        for topic, settings in ((self.state, compaction), (self.events, [])):
            options = [word for setting in ["segment.ms=500", *settings] for word in ("--config", setting)]
            cli.call(self, "topic", "create", topic, "--replication-factor", str(len(self.brokers)), *options)

    def attempt(self, *arguments):
        """Whether a command succeeds soon. It may have had its effect all the same."""
        try:
            return martlet(*arguments, broker=self, stdin=subprocess.DEVNULL, timeout=8).returncode == 0
        except subprocess.TimeoutExpired:
            return False

    def replicate_topics(self):
        """Gives each broker a replica of the site's own topics.

        A follower copies one segment with each fetch. On a busy machine that was 15 in a second, and there can be
        thousands. So the move may take any time, as long as the slowest replica makes progress.
        """
        command = [BINARY, "cluster", "move", self.state, self.events, "--to", ",".join(self.nodes)]
        with Program(*command, "--bootstrap", self.address) as move:
            while not move.ended:
                earlier = min(self.newest_segments())
                wait_until(
                    lambda: move.ended or min(self.newest_segments()) > earlier,
                    what=lambda: f"the newest segments of {self.events} stay at {self.newest_segments()}",
                    interval=1,
                )
            assert move.process.wait() == 0, move.lines

    def newest_segments(self):
        """For each broker, the base offset of its newest segment of `events`; -1 if it has none."""
        folders = [broker.data / f"{self.events}-0" for broker in self.brokers]
        return [max((int(file.stem) for file in folder.glob("*.log")), default=-1) for folder in folders]

    def grow_or_shrink(self):
        if len(self.brokers) == 1:
            cli.call(self, "cluster", "grow", "--store", self.etcd.store)
            self.add_broker(in_cluster=True)
            self.add_broker(in_cluster=True)
            self.replicate_topics()
            return
        cli.call(self, "cluster", "shrink", "--to", "1")
        while len(self.brokers) > 1:
            self.brokers.pop().stop()
        assert "broker 1 is alone now" in cli.call(self, "cluster", "shrink", "--to", "1")


class Operator:
    """Each public method is one thing that happens to a site. `repairs` ends the faults."""

    def __init__(self, site, source, chance, repairs):
        self.site, self.source, self.chance, self.repairs = site, source, chance, repairs
        self.broker = chance.choice(site.brokers)

    def kill(self):
        self.broker.kill()
        self.repairs.callback(self.broker.start)

    def restart(self):
        self.broker.stop()
        self.broker.start()

    def pause(self):
        self.broker.suspend()
        self.repairs.callback(self.broker.process.send_signal, signal.SIGCONT)

    def fill_disk(self):
        filler = self.broker.data.parent / "filler"
        with open(filler, "wb") as file, contextlib.suppress(OSError):
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(filler.parent).free)
        self.repairs.callback(filler.unlink)

    def slow_down_writes(self):
        self._inject("delay_enter=20ms")

    def fail_some_writes(self):
        # A call that strace holds when it detaches ends with ENOSYS, after which the broker distrusts its disk until a
        # restart.
        self.repairs.callback(self.broker.start)
        self.repairs.callback(self.broker.kill)
        self._inject("error=ENOSPC:delay_enter=20ms:when=5+7")

    def _inject(self, effect):
        calls = "pwrite64,pwritev"
        strace = subprocess.Popen(
            [
                "strace",
                "-f",
                "-qq",
                "-o",
                os.devnull,
                "-e",
                f"trace={calls}",
                "-e",
                f"inject={calls}:{effect}",
                "-p",
                str(self.broker.pid),
            ]
        )
        self.repairs.callback(strace.wait, 30)
        self.repairs.callback(strace.terminate)

    def move(self):
        nodes = self.chance.sample(self.site.nodes, self.chance.randint(1, len(self.site.nodes)))
        topic = self.chance.choice([self.site.state, self.site.events, self.source.state])
        self.site.attempt("cluster", "move", topic, "--to", ",".join(nodes))

    def delete_records(self):
        with contextlib.suppress(OSError):
            [end] = transactions.ends([self.broker], self.site.events)
            if end > 0:
                offset = self.chance.randint(0, end)
                self.site.may_start_at = max(self.site.may_start_at, offset)
                if raw.delete_records(self.broker, self.site.events, before=offset) == 0:
                    self.site.deleted_before = max(self.site.deleted_before, offset)

    def change_setting(self):
        setting = self.chance.choice(
            ["min.insync.replicas=1", "min.insync.replicas=2", "segment.ms=100", "retention.bytes=1000000"]
        )
        if setting.startswith("retention"):
            self.site.may_start_at = float("inf")
        self.site.attempt("config", "set", setting, "--topic", self.site.events)

    def throttle_mirror(self):
        self.site.attempt("mirror", "alter", self.source.name, "--throttle", "2K")

    def grant_or_revoke(self):
        self._toggle(
            self.site.rights,
            lambda name, adds: self.site.attempt("acl", "grant" if adds else "revoke", name, "read", self.site.state),
        )

    def register_or_delete(self):
        def change(name, adds):
            with contextlib.suppress(OSError, registries.Refused):
                registry = registries.Registry(self.broker)
                return bool(
                    registry.register(name, registries.avro(name))
                    if adds
                    else registry.call("DELETE", f"/subjects/{name}")
                )

        self._toggle(self.site.subjects, change)

    def _toggle(self, known, change):
        present = [name for name, is_there in known.items() if is_there]
        adds = not present or self.chance.random() < 0.6
        name = f"{self.site.name}{self.chance.getrandbits(48)}" if adds else present[0]
        known.pop(name, None)
        if change(name, adds):
            known[name] = adds


FAULTS = [
    Operator.kill,
    Operator.restart,
    Operator.pause,
    Operator.fill_disk,
    Operator.slow_down_writes,
    Operator.fail_some_writes,
]
CHANGES = [
    Operator.move,
    Operator.delete_records,
    Operator.change_setting,
    Operator.throttle_mirror,
    Operator.grant_or_revoke,
    Operator.register_or_delete,
]


def disturb(sites, chance):
    """At most one fault for each broker, among changes."""
    with contextlib.ExitStack() as repairs:
        struck = []
        for _ in range(chance.randint(3, 10)):
            operator = Operator(*chance.sample(sites, 2), chance, repairs)
            if operator.broker in struck:
                continue
            action = chance.choice(FAULTS if chance.random() < 0.35 else CHANGES)
            if action in FAULTS:
                struck.append(operator.broker)
            print(f"{operator.site.name}, broker {operator.broker.settings['node.id']}: {action.__name__}")
            action(operator)
            # The load, not a wait for an event.
            time.sleep(chance.random() * 3)


def compare(written, site, target):
    for topic in (site.state, site.events):
        start, read = history.read_committed(site, topic)
        if topic == site.events:
            assert site.deleted_before <= start <= site.may_start_at
        written.check(topic, read, start, is_compacted=topic == site.state, has_all_tombstones=True)
        await_copy(site, target, topic)
        copy_start, read = history.read_committed(target, topic)
        written.check(topic, read, max(start, copy_start), is_compacted=topic == site.state, has_all_tombstones=False)
    for holder, context in ((site, ""), (target, f":.{site.name}:")):

        def agrees():
            rules, subjects = (
                cli.call(holder, "acl", "list"),
                registries.Registry(holder.brokers[0]).get("/subjects?subjectPrefix=:*:"),
            )
            return all((name in rules) == is_there for name, is_there in site.rights.items()) and all(
                (context + name in subjects) == is_there for name, is_there in site.subjects.items()
            )

        wait_until(agrees, seconds=120)


def await_copy(site, target, topic):
    """A copy that has halted, as it may behind a compaction of its source, is made anew."""

    def is_copied():
        rows = [row for row in mirrors.status(target, site.name)["partitions"] if row["sourceTopic"] == topic]
        if any(row["state"] == "halted" for row in rows):
            assert target.attempt("mirror", "recopy", site.name, topic)
        return [row["verifiedOffset"] for row in rows if row["state"] == "copying"] == transactions.ends(
            site.brokers, topic
        )

    wait_until(is_copied, seconds=120)
