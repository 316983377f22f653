"""All features at once with real processes. The two tests run side by side, each for MIXED_MINUTES."""

import contextlib
import os
import random
import time

import pytest

from testkit import cli, history, mirrors
from testkit.long_run import growth
from testkit.long_run.activities import Activities
from testkit.long_run.cluster import SecuredCluster
from testkit.long_run.faults import Faults
from testkit.long_run.jobs import JobCounter
from testkit.long_run.samples import Sampler
from testkit.long_run.steady_load import SteadyLoad
from testkit.long_run.tenant_clients import JavaClients, LibrdkafkaClients, SwiftClients
from testkit.long_run.tenants import Tenants
from testkit.mirrored_sites import Site, compare, disturb
from testkit.paths import ROOT
from testkit.selection import SEED

MINUTES = float(os.environ.get("MIXED_MINUTES") or 2)
RESULTS = ROOT / ".build/test-results/long-run"
pytestmark = [pytest.mark.martlet, pytest.mark.nightly, pytest.mark.timeout(MINUTES * 60 + 900)]


def test_nothing_is_lost_and_nothing_comes_back(tmp_path, small_disk):
    """What the model `combined` of the simulator does on one thread.

    `east` is a cluster, `west` a broker that grows and shrinks, and each has a mirror of the other. In each round
    writers run while an operator acts and machines fail. Then all faults end, and records, rights and schemas are
    compared with what was acknowledged.
    """
    chance, written = random.Random(SEED), history.History()
    with contextlib.ExitStack() as stack:
        east, west = sites = [Site(name, tmp_path, small_disk, stack) for name in ("east", "west")]
        for site, size in ((east, 3), (west, 1)):
            for _ in range(size):
                site.add_broker(in_cluster=size > 1)
            site.create_topics()
        for source, target in (sites, sites[::-1]):
            mirrors.create(
                source, target, "*", "--acls", "all", "--schema-context", f".{source.name}", name=source.name
            )
        end = time.monotonic() + MINUTES * 60
        while time.monotonic() < end:
            with contextlib.ExitStack() as writers:
                for site in sites:
                    writers.enter_context(
                        history.Writers(written, site.address, [site.state, site.events], chance.random())
                    )
                if chance.random() < 0.3:
                    west.grow_or_shrink()
                disturb(sites, chance)
            for source, target in (sites, sites[::-1]):
                assert all(broker.process.poll() is None for broker in source.brokers), "a broker has ended by itself"
                cli.call(source, "cluster", "brokers", "--wait")
                cli.call(source, "mirror", "alter", target.name, "--unset", "bytes.per.second")
            for source, target in (sites, sites[::-1]):
                compare(written, source, target)
    assert any(record.transaction.is_committed for record in written.records.values())


def test_nothing_keeps_growing(tmp_path, java_classes):
    """The long run, which Tests/testkit/long_run/README.md describes."""
    RESULTS.mkdir(parents=True, exist_ok=True)
    (RESULTS / "summary.md").unlink(missing_ok=True)
    with SecuredCluster(tmp_path) as cluster, JavaClients(cluster, java_classes) as java:
        load = SteadyLoad(cluster, random.Random(SEED))
        faults = Faults(cluster, random.Random(SEED))
        tenants = [Tenants(cluster, clients) for clients in (java, LibrdkafkaClients(), SwiftClients(cluster))]
        jobs = JobCounter(cluster)
        sampler = Sampler(cluster, load.history, RESULTS)

        activities = Activities(MINUTES * 60, RESULTS / "events.log")
        activities.repeat(load.write)
        activities.repeat(load.read, period=30)
        for each in tenants:
            activities.repeat(each.serve_one, period=37)
        activities.repeat(faults.inject_one, period=100)
        activities.repeat(cluster.change_login_of_mirror, period=25)
        activities.repeat(jobs.observe, period=13)
        activities.repeat(sampler.sample, period=11)
        activities.repeat(sampler.plot, period=300)
        activities.join()

        sampler.plot()
        summary = [growth.table(sampler.samples), *(part.summary() for part in (jobs, load, *tenants, faults))]
        (RESULTS / "summary.md").write_text("\n\n".join(summary) + "\n")
        cluster.heal()
        load.check()
    assert not activities.failures, "\n".join(activities.failures)
    jobs.check(MINUTES)
    growth.check(sampler.samples, MINUTES)
