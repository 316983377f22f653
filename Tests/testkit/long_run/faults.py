"""What the two brokers beside the survivor suffer, one fault at a time."""

import collections
import itertools
import time

from testkit import gray_failures, stored_files
from testkit.long_run.cluster import PATIENCE_SECONDS
from testkit.waiting import wait_until

DAMAGED_FILES = [kind for kind in stored_files.PARTITION_FILES if kind.segment]
DAMAGES = ["missing", "emptied", "truncated", "flipped"]


class Faults:
    def __init__(self, cluster, chance):
        self.cluster = cluster
        self.chance = chance
        self.counts = collections.Counter()
        # A fixed order gives each third of the run the same faults.
        self.faults = itertools.cycle(
            [self.kill, self.damaged_segment, self.slow_disk, self.pause, self.damaged_index, self.hung_disk]
        )

    def inject_one(self):
        fault = next(self.faults)
        broker = self.chance.choice(list(self.cluster.sick_disks))
        details = fault(broker)
        self.cluster.heal()
        name = fault.__name__.replace("_", " ")
        self.counts[name] += 1
        return f"broker {broker.settings['node.id']} has recovered: {details or name}"

    def summary(self):
        return "Faults: " + ", ".join(f"{count} × {name}" for name, count in self.counts.items()) + "."

    def kill(self, broker):
        broker.kill()
        self._let_fault_last()
        broker.start()

    def pause(self, broker):
        with gray_failures.paused(broker):
            self._let_fault_last()

    def slow_disk(self, broker):
        with self.cluster.sick_disks[broker].slow():
            self._let_fault_last()

    def hung_disk(self, broker):
        with self.cluster.sick_disks[broker].hung():
            self._let_fault_last()

    def damaged_segment(self, broker):
        return self._damage(broker, "*.log")

    def damaged_index(self, broker):
        return self._damage(broker, self.chance.choice(["*.index", "*.timeindex", "*.txnindex"]))

    def _damage(self, broker, pattern):
        topic = f"{self.chance.choice(['events', 'state'])}-{self.chance.randint(1, 3)}"
        folder = broker.data / f"{topic}-0"
        wait_until(lambda: len(list(folder.glob("*.log"))) > 3, PATIENCE_SECONDS, interval=1)
        targets = [
            stored_files.Target(folder, kind, damage)
            for kind in DAMAGED_FILES
            for damage in DAMAGES
            if kind.pattern == pattern
        ]
        self.chance.shuffle(targets)
        broker.kill()
        try:
            # Not every damage applies, for example to an empty file.
            details = next(filter(None, (target.apply(self.chance) for target in targets)))
        finally:
            broker.start()
        self.cluster.heal()
        self.cluster.call("cluster", "verify", topic)
        return f"in {topic}, {details}"

    def _let_fault_last(self):
        time.sleep(self.chance.uniform(2, 15))
