"""While workers and brokers get kill -9, each job ends accepted or dead, and none comes again after its accept was
acknowledged.

QUEUE_JOBS is the number of jobs, and QUEUE_KILLS that of the kills.
"""

import collections
import contextlib
import itertools
import json
import math
import os
import random
import sys
import time

import pytest

from testkit import queues
from testkit.clusters import Cluster
from testkit.paths import TESTS
from testkit.programs import Program
from testkit.selection import SEED
from testkit.waiting import wait_until

JOBS = int(os.environ.get("QUEUE_JOBS", 100_000))
KILLS = int(os.environ.get("QUEUE_KILLS", 50))
# How many workers and how many brokers a kill takes.
VICTIMS = [(1, 0), (0, 1), (1, 1), (2, 0), (0, 1), (0, 3)]

pytestmark = [pytest.mark.timeout(900), pytest.mark.nightly, pytest.mark.martlet]


class Workers(contextlib.ExitStack):
    """`times` has what they have reported, by event and job."""

    def __init__(self, cluster):
        super().__init__()
        self.cluster, self.times = cluster, collections.defaultdict(lambda: collections.defaultdict(list))
        self.running = [self.start() for _ in range(6)]

    def start(self):
        return self.enter_context(
            Program(sys.executable, "-m", "testkit.queue_worker", self.cluster.address, cwd=TESTS)
        )

    def read(self, worker):
        with worker.changed:
            lines, worker.lines = worker.lines, []
        for line in lines:
            if not line.endswith("]]"):
                print(line)
                continue
            event, moment, jobs = json.loads(line)
            for job in jobs:
                self.times[event][job].append(moment)

    def delivered(self):
        for worker in self.running:
            self.read(worker)
            assert not worker.ended, "a worker has ended by itself"
        return len(self.times["delivered"])

    def kill(self, victims):
        for worker in victims:
            worker.process.kill()
            wait_until(lambda: worker.ended)
            self.read(worker)
        self.running = [worker for worker in self.running if worker not in victims]


def kill_during_work(cluster, queue, workers):
    chance = random.Random(SEED)
    for turn, (worker_count, broker_count) in zip(range(KILLS), itertools.cycle(VICTIMS)):
        jobs = range(JOBS * turn // KILLS, JOBS * (turn + 1) // KILLS)
        queue.add(jobs)
        mark = chance.choice(jobs[: len(jobs) // 2])
        wait_until(lambda: workers.delivered() > mark, 120)
        print(
            f"{time.strftime('%X')} after {workers.delivered()} jobs: "
            f"kill -9 of {worker_count} workers and {broker_count} brokers"
        )
        workers.kill(chance.sample(workers.running, worker_count))
        workers.running += [workers.start() for _ in range(worker_count)]
        # A single broker stays away until the other two have delivered its jobs.
        cluster.kill(
            chance.sample(cluster.brokers, broker_count),
            lambda: wait_until(lambda: broker_count != 1 or workers.delivered() == jobs.stop, 120),
        )
        cluster.heal()


def test_each_job_is_accepted_or_dead(request, tmp_path):
    with Cluster(tmp_path, queues.REPLICATED | {"group.share.record.lock.duration.ms": 5000}) as cluster:
        request.node.brokers = cluster.brokers
        queue = queues.Queue(cluster, partitions=6, replicas=3)
        with Workers(cluster) as workers:
            kill_during_work(cluster, queue, workers)
            queue.await_end(120)
            workers.kill(workers.running)
        letters = queue.letters()
    delivered, accepting, acknowledged, refused = (
        workers.times[event] for event in ("delivered", "accepting", "acknowledged", "refused")
    )
    # A kill can take the response to an accept that was stored.
    accepted = {job for job in accepting if len(accepting[job]) > len(refused[job])}
    dead = {int(letter["value"]) for letter in letters}
    assert set(range(JOBS)) - accepted - dead == set(), "lost"
    assert [job for job in delivered if max(delivered[job]) > min(acknowledged.get(job, [math.inf]))] == [], (
        "delivered after the accept"
    )
    assert dead & acknowledged.keys() == set(), "both accepted and dead"
    assert len(acknowledged) > JOBS / 2
    print(
        f"{JOBS} jobs, {KILLS} kills, {sum(map(len, delivered.values()))} deliveries: {len(accepted - dead)} accepted"
        f" ({len(acknowledged)} with a response), {len(dead)} dead in {len(letters)} letters, 0 lost, "
        f"0 delivered after their accept"
    )
