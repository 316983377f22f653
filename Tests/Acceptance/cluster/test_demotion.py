"""One of three brokers is sick. The others demote it, writes go on meanwhile, and it is taken back afterwards."""

import contextlib
import json
import urllib.request

import pytest

from testkit import cli, gray_failures, networks, replicated_topic
from testkit.clients import Confluent, Writer
from testkit.clusters import Cluster
from testkit.reserved_ports import reserve_port
from testkit.transactions import call
from testkit.waiting import wait_for_value, wait_until

pytestmark = pytest.mark.martlet

# Only a demotion can take a broker out of the in-sync replicas within the time that these tests wait.
SETTINGS = {
    "replica.lag.time.max.ms": 600_000,
    "martlet.disk.timeout.ms": 600_000,
    "martlet.demotion.wait.ms": 2_000,
    "martlet.shards": 3,
}


def leader_and_in_sync(broker):
    partition = call(broker, "Metadata", 8, topics=[{"name": "t"}])["topics"][0]["partitions"][0]
    return partition["leaderId"], sorted(partition["isrNodes"])


def wait_for_partition(broker, leader, in_sync):
    wait_for_value(lambda: leader_and_in_sync(broker), lambda found: found == (leader, in_sync))


def wait_for_demotion(witness, node, symptom):
    def lines():
        return [line for line in witness.log_text().splitlines() if "a broker is demoted" in line]

    wait_for_value(
        lines, lambda found: any(f"broker={node}" in line and f"symptom={symptom}" in line for line in found)
    )


@contextlib.contextmanager
def running(cluster, request):
    """Starts the cluster, and a writer to a partition that broker 1 leads. All its records are checked in the end."""
    request.node.brokers = cluster.brokers
    with cluster:
        replicated_topic.create(cluster)
        writer = Writer(Confluent(), cluster, "t", 0)
        try:
            writer.goes_on()
            yield writer
        finally:
            writer.stopping.set()
        writer.check()


@pytest.mark.parametrize(
    ("state", "symptom"), [("hung", "stalled_disk"), pytest.param("slow", "slow_disk", marks=pytest.mark.nightly)]
)
def test_a_broker_with_a_sick_disk_is_demoted_until_it_has_recovered(tmp_path, request, state, symptom):
    cluster = Cluster(tmp_path, SETTINGS)
    sick, witness, _ = cluster.brokers
    disk = gray_failures.SickDisk(sick)
    http = sick.settings["martlet.http.listeners"] = f"127.0.0.1:{reserve_port()}"

    def problems():
        with urllib.request.urlopen(f"http://{http}/health/ready", timeout=30) as response:
            return " ".join(json.load(response)["problems"])

    with running(cluster, request) as writer:
        with disk.in_state(state):
            wait_for_demotion(witness, node=1, symptom=symptom)
            wait_for_partition(witness, leader=2, in_sync=[2, 3])
            writer.goes_on()
            wait_until(lambda: "the broker is demoted" in problems())
        wait_for_value(lambda: leader_and_in_sync(witness)[1], lambda in_sync: in_sync == [1, 2, 3])
        wait_until(lambda: problems() == "")


@pytest.mark.nightly
def test_a_demoted_broker_stands_in_for_one_that_dies(tmp_path, request):
    cluster = Cluster(tmp_path, SETTINGS)
    sick, survivor, victim = cluster.brokers
    disk = gray_failures.SickDisk(sick)
    with running(cluster, request) as writer, disk.slow():
        cluster.call("config", "set", "--broker", "default", "martlet.demotion.wait.ms=600000")
        wait_for_partition(survivor, leader=2, in_sync=[2, 3])
        victim.kill()
        wait_for_partition(survivor, leader=2, in_sync=[1, 2])
        writer.goes_on()
        victim.start()
        wait_for_partition(survivor, leader=2, in_sync=[2, 3])
        cluster.call("config", "set", "--broker", "default", "martlet.demotion.enable=false")
        # A follower joins when it has reached the high watermark. This one is always a slow sync behind the writer.
        writer.stopping.set()
        wait_for_partition(survivor, leader=2, in_sync=[1, 2, 3])


@pytest.mark.nightly
def test_a_broker_that_stutters_is_demoted(tmp_path, request):
    cluster = Cluster(tmp_path, SETTINGS | {"martlet.demotion.wait.ms": 30_000})
    sick, witness, _ = cluster.brokers
    with running(cluster, request) as writer, gray_failures.stuttering(sick):
        wait_for_demotion(witness, node=1, symptom="unresponsive")
        wait_for_partition(witness, leader=2, in_sync=[2, 3])
        writer.goes_on()


@pytest.mark.nightly
@pytest.mark.parametrize("unreachable", [[1, 2], [2]], ids=["both peers", "one peer"])
def test_the_brokers_that_remain_in_sync_reach_each_other(tmp_path, request, unreachable):
    with networks.Network() as network:
        cluster = Cluster(tmp_path, SETTINGS, network)
        witness = cluster.brokers[1]
        others = [cluster.machines[index] for index in unreachable]
        with running(cluster, request) as writer:
            with gray_failures.cut_from(cluster.machines[0], others):
                _, in_sync = wait_for_value(lambda: leader_and_in_sync(witness), lambda found: len(found[1]) == 2)
                assert in_sync in ([[2, 3]] if len(unreachable) == 2 else [[2, 3], [1, 2]])
                writer.goes_on()
            cluster.heal()


@pytest.mark.nightly
def test_the_backup_does_not_wait_for_a_demoted_broker(tmp_path, request):
    (tmp_path / "bucket/.martlet-store").mkdir(parents=True)
    with networks.Network() as network:
        cluster = Cluster(tmp_path, SETTINGS | {"martlet.remote.url": f"file://{tmp_path}/bucket"}, network)
        with running(cluster, request), gray_failures.cut_from(cluster.machines[0], cluster.machines[1:]):
            wait_for_partition(cluster.brokers[1], leader=2, in_sync=[2, 3])
            # The command fails unless its restore point is complete.
            cli.call(cluster.brokers[1], "remote", "checkpoint")
