"""While workers and brokers get kill -9, each job ends accepted or dead, and none comes again after its accept was
acknowledged. With an order by key and with delays, none comes early or out of its key's order.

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

from testkit import http_api, queues
from testkit.clusters import Cluster
from testkit.paths import TESTS
from testkit.programs import Program
from testkit.selection import SEED
from testkit.waiting import wait_until

JOBS = int(os.environ.get("QUEUE_JOBS", 100_000))
KILLS = int(os.environ.get("QUEUE_KILLS", 50))
KEYS = 1_000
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


def kill_during_work(cluster, add, workers):
    chance = random.Random(SEED)
    for turn, (worker_count, broker_count) in zip(range(KILLS), itertools.cycle(VICTIMS)):
        jobs = range(JOBS * turn // KILLS, JOBS * (turn + 1) // KILLS)
        add(jobs)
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


def run_jobs(request, tmp_path, settings, add):
    """Has `add(queue, jobs)` write the jobs, and checks that each is finished. Returns the workers' times."""
    with Cluster(tmp_path, queues.REPLICATED | {"group.share.record.lock.duration.ms": 5000}) as cluster:
        request.node.brokers = cluster.brokers
        queue = queues.Queue(cluster, partitions=6, replicas=3)
        if settings:
            queue.set(*settings)
        with Workers(cluster) as workers:
            kill_during_work(cluster, lambda jobs: add(queue, jobs), workers)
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
    return workers.times, dead


def test_each_job_is_accepted_or_dead(request, tmp_path):
    run_jobs(request, tmp_path, [], queues.Queue.add)


def test_no_job_is_early_or_out_of_order(request, tmp_path):
    chance, by_key, delayed = random.Random(SEED), collections.defaultdict(list), []

    def add(queue, jobs):
        records = []
        for job in jobs:
            record = {"value": str(job)}
            if chance.random() < 0.8:
                record["key"] = f"key-{chance.randrange(KEYS)}"
                by_key[record["key"]].append(job)
            if chance.random() < 0.5:
                record["headers"] = [(queues.DELIVER_AT, str(queues.now_ms() + chance.randrange(4_000)))]
                delayed.append(job)
            records.append(record)
        http_api.send(queue.producer, "jobs", records)

    times, dead = run_jobs(request, tmp_path, [queues.ORDERED, "martlet.share.delay.max.ms=60000"], add)
    assert times["early"] == {}
    pairs = [
        pair for jobs in by_key.values() for pair in itertools.pairwise(job for job in jobs if job in times["received"])
    ]
    for earlier, later in pairs:
        begun = min(times["received"][later])
        assert earlier in dead or min(times["accepting"][earlier]) < begun, (
            f"{later} came before {earlier} was accepted"
        )
        assert max(times["delivered"][earlier]) < begun, f"{earlier} came again after {later}"
    assert len(pairs) > JOBS / 2
    print(f"{len(delayed)} delayed jobs, 0 early; {len(pairs)} jobs behind another of their key, 0 out of order")
