"""Counts how often each periodic job has had an effect. The counts are lower bounds."""

import collections
import re
import time

from testkit.long_run.samples import read_metrics

# Nothing is old enough for retention and compaction before this.
WARM_UP_MINUTES = 6
# A run of 90 minutes needs each job 100 times.
JOBS_PER_MINUTE = 100 / (90 - WARM_UP_MINUTES)


class Expiries:
    """Watches names that nobody deletes. All that vanish between two observations count as one expiry."""

    def __init__(self):
        self.observations = 0
        self.last_seen = {}

    def observe(self, names):
        self.observations += 1
        self.last_seen |= dict.fromkeys(names, self.observations)

    @property
    def count(self):
        return len(set(self.last_seen.values()) - {self.observations})


class JobCounter:
    def __init__(self, cluster):
        self.cluster = cluster
        self.expiries = collections.defaultdict(Expiries)
        self.metadata_snapshots = set()
        self.producer_snapshots = set()
        self.scrubber_passes = 0
        self.last_scrape = time.monotonic()

    def observe(self):
        self.metadata_snapshots.update(key for key in self.cluster.etcd.keys() if re.search(r"snapshot/\d+$", key))
        self.producer_snapshots.update(self.cluster.survivor.data.glob("events-1-0/*.snapshot"))
        self._observe_scrubber()
        self.expiries["groups' offsets"].observe(self._groups_of_readers())
        self.expiries["transactional ids"].observe(self._transactional_ids())
        self.expiries["producer ids"].observe(self._producer_ids())

    def counts(self):
        own_log = self.cluster.survivor.log_text()
        all_logs = "".join(broker.log_text() for broker in self.cluster.brokers)
        return {
            "retention of one partition": count_seconds(own_log, "deleting segment topic=events-1 "),
            "compaction of one partition": count_seconds(own_log, "compacted topic=state-1 "),
            **{f"expiry of {name}": expiries.count for name, expiries in self.expiries.items()},
            "snapshot of the metadata": len(self.metadata_snapshots),
            "snapshot of one partition's producers": len(self.producer_snapshots),
            "whole pass of the scrubber": self.scrubber_passes,
            "collection in the bucket": count_seconds(all_logs, "deleted expired objects"),
        }

    def check(self, minutes):
        least = round((minutes - WARM_UP_MINUTES) * JOBS_PER_MINUTE)
        rare = {job: count for job, count in self.counts().items() if count < least}
        assert not rare, f"these jobs have happened fewer than {least} times: {rare}"

    def summary(self):
        rows = [f"| {job} | {count} |" for job, count in self.counts().items()]
        return "\n".join(["| Job | Times |", "|---|---|", *rows])

    def _observe_scrubber(self):
        elapsed = time.monotonic() - self.last_scrape
        [age] = read_metrics(self.cluster.survivor)["martlet_scrubber_pass_age_seconds"]
        self.last_scrape = time.monotonic()
        if age < elapsed:
            self.scrubber_passes += 1

    def _groups_of_readers(self):
        responses = self.cluster.ask_all("ListGroups", 0)
        names = [group["groupId"] for response in responses for group in response["groups"]]
        return [name for name in names if name.startswith("reader-")]

    def _transactional_ids(self):
        responses = self.cluster.ask_all("ListTransactions", 0)
        return [state["transactionalId"] for response in responses for state in response["transactionStates"]]

    def _producer_ids(self):
        responses = self.cluster.ask_all("DescribeProducers", 0, topics=[{"name": "state-1", "partitionIndexes": [0]}])
        partitions = [response["topics"][0]["partitions"][0] for response in responses]
        return [producer["producerId"] for partition in partitions for producer in partition["activeProducers"]]


def count_seconds(log, text):
    """The number of different seconds in which a line has the text. One run of a job may write several lines."""
    return len({line.split(".")[0] for line in log.splitlines() if text in line})
