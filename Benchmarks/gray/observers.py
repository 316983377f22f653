"""Looks at a cluster with single requests, so that no library's time-outs hide what the cluster does."""

import contextlib
import threading
import time
from typing import NamedTuple

from testkit.raw import Raw
from testkit.waiting import wait_until

LOOK_SECONDS = 0.1


@contextlib.contextmanager
def repeating(step, seconds):
    """Calls `step` on a thread of its own, at most once in so many seconds. The end does not wait for a step."""
    has_ended = threading.Event()

    def repeat():
        while not has_ended.is_set():
            due = time.monotonic() + seconds
            step()
            has_ended.wait(due - time.monotonic())

    threading.Thread(target=repeat, daemon=True).start()
    try:
        yield
    finally:
        has_ended.set()


class Caller:
    """A connection that is opened again after a failure."""

    def __init__(self, broker):
        self.broker = broker
        self.connection = None

    def call(self, api, version, **values):
        """Returns the response, or None if the connection has failed."""
        try:
            self.connection = self.connection or Raw(self.broker)
            return self.connection.call(api, version, **values)
        except OSError:
            self.connection = None
            return None


class Placement(NamedTuple):
    leader: int
    in_sync: list[int]


class Change(NamedTuple):
    at: float
    partition: int
    placement: Placement


class TopicWatcher:
    """The leaders and in-sync replicas of a topic, as one broker shows them. Call `look` regularly."""

    def __init__(self, broker, topic):
        self.caller = Caller(broker)
        self.topic = topic
        self.changes = []
        self.placements = wait_until(self.read)

    def read(self):
        response = self.caller.call("Metadata", 7, topics=[{"name": self.topic}], allowAutoTopicCreation=False)
        rows = response["topics"][0]["partitions"] if response else []
        return {row["partitionIndex"]: Placement(row["leaderId"], sorted(row["isrNodes"])) for row in rows}

    def look(self):
        for partition, placement in self.read().items():
            if placement != self.placements[partition]:
                self.placements[partition] = placement
                self.changes.append(Change(time.monotonic(), partition, placement))


@contextlib.contextmanager
def asking_leaders(cluster, watcher, ask, seconds):
    """Calls `ask(caller, partition)` regularly for each partition and its leader.

    Each pair of a broker and a partition has a thread. A request that waits at an old leader therefore delays no other.
    """

    def step_for(node, broker, partition):
        caller = Caller(broker)

        def step():
            if watcher.placements[partition].leader == node:
                ask(caller, partition)

        return step

    with contextlib.ExitStack() as stack:
        for node, broker in enumerate(cluster.brokers, 1):
            for partition in watcher.placements:
                stack.enter_context(repeating(step_for(node, broker, partition), seconds))
        yield
