"""What the commands, the HTTP API, the metrics and the log say of a demoted broker."""

import json
import urllib.request

import pytest

from testkit import networks
from testkit.cli import findings, run
from testkit.clients import Confluent, Writer, create_topic
from testkit.clusters import Cluster
from testkit.gray_failures import SickDisk
from testkit.paths import BINARY
from testkit.programs import Program
from testkit.reserved_ports import reserve_port
from testkit.secured import AUTHORIZER
from testkit.waiting import wait_for_value, wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]


@pytest.fixture
def make_cluster(tmp_path, request):
    def make(settings, network=None):
        cluster = Cluster(tmp_path, settings, network)
        request.node.brokers = cluster.brokers
        first = cluster.brokers[0]
        first.settings["martlet.http.listeners"] = f"{first.host}:{reserve_port()}"
        return cluster

    return make


def get(cluster, path):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://{cluster.brokers[0].settings['martlet.http.listeners']}{path}") as response:
        return response.read().decode()


def await_metric(cluster, start):
    """The value of the series of broker 1 that begins so."""
    text = wait_for_value(lambda: get(cluster, "/metrics"), lambda text: f"\n{start}" in text)
    return float(text.partition(f"\n{start}")[2].splitlines()[0].split()[-1])


def demotions(cluster):
    return [json.loads(line)["demotion"] for line in cluster.call("cluster", "brokers", "--json").splitlines()]


def test_an_operator_demotes_a_broker(make_cluster):
    settings = AUTHORIZER | {"allow.everyone.if.no.acl.found": "true", "martlet.demotion.enable": "false"}
    with make_cluster(settings) as cluster:
        for topic, replicas in {"three": "3,1,2", "two": "3,1", "one": "3", "moved": "1,2"}.items():
            create_topic(cluster, topic, 1, replicas=replicas.count(",") + 1)
            cluster.call("cluster", "move", f"{topic}:0", "--to", replicas)
        assert "there is no broker 4" in run(cluster, "cluster", "demote", "4", status=1).stderr

        said = cluster.call("cluster", "demote", "3")
        assert "left the in-sync replicas of 1 partition." in said
        assert "still leads one-0," in said and "still wait for it in two-0," in said
        assert "demoted by an operator" in " ".join(cluster.call("cluster", "brokers").split())
        assert [demotion and demotion["reason"] for demotion in demotions(cluster)] == [None, None, "by an operator"]
        found = findings(cluster.call("doctor"))
        assert "martlet cluster demote 3 --undo" in found["broker.demoted"] and "partitions.behind" not in found
        assert await_metric(cluster, 'martlet_broker_demoted{broker="3",symptom="operator"}') == 1
        wait_until(lambda: 'left="broker 3 in 1 partition"' in cluster.brokers[0].log_text())
        assert "broker 3 is demoted by an operator" in run(cluster, "cluster", "balance", "--dry-run").stderr

        with (
            Program(BINARY, "cluster", "brokers", "--wait", "-b", cluster.address) as waiting,
            Program(BINARY, "cluster", "move", "moved:0", "--to", "3,1,2", "-b", cluster.address) as moving,
        ):
            for program in (waiting, moving):
                program.wait_for("waiting: broker 3 is demoted by an operator")
            assert "ended the demotion of broker 3" in cluster.call("cluster", "demote", "3", "--undo")
            moving.wait_for("moved 1 partition")
        cluster.heal()
        assert "broker 3 is not demoted" in cluster.call("cluster", "demote", "3", "--undo")
        assert await_metric(cluster, 'martlet_broker_demoted{broker="3",symptom="none"}') == 0

        first = cluster.brokers[0]
        run(first, "acl", "grant", "ANONYMOUS", "all", "--cluster", status=0)
        run(first, "acl", "deny", "ANONYMOUS", "alter", "--cluster", status=0)
        wait_until(lambda: all("deny" in run(broker, "acl", "list").stdout.lower() for broker in cluster.brokers))
        refusal = run(cluster, "cluster", "demote", "3", status=1).stderr
        assert "demoting broker 3" in refusal and "ACLs do not allow" in refusal
        assert demotions(cluster) == [None, None, None]


def test_a_slow_disk_is_named_everywhere(make_cluster, request):
    cluster = make_cluster({})
    sick = cluster.brokers[2]
    disk = SickDisk(sick)
    with cluster:
        create_topic(cluster, "t", 1, replicas=3)
        writer = Writer(Confluent(), cluster, "t", 0)
        request.addfinalizer(writer.stopping.set)
        writer.goes_on()
        with disk.slow():
            shown = wait_until(lambda: json.loads(get(cluster, "/api/v1/cluster"))["brokers"][2]["demotion"])
            # Several slow syncs in one tick of a shard may be noticed first.
            assert shown["symptom"] in ("slow_disk", "stalled_shard") and shown["witnesses"] == [1, 2]
            series = f'martlet_broker_demotion_measurement_seconds{{broker="3",symptom="{shown["symptom"]}"}}'
            assert await_metric(cluster, series) == shown["measurementMs"] / 1000 >= 0.2
            assert await_metric(cluster, "martlet_disk_probe_seconds{") >= 0
            found = wait_for_value(
                lambda: findings(run(cluster, "doctor", status=1).stdout),
                lambda found: f"{sick.data} of broker 3 has" in found["broker.demoted"],
            )
            assert next(iter(found)) == "broker.demoted" and "partitions.behind" not in found
            assert f"broker 3 is demoted {shown['reason']}" in found["broker.demoted"]
        writer.stopping.set()
        writer.check()


def test_a_silent_broker_is_named_with_and_without_a_demotion(make_cluster):
    with networks.Network() as network, make_cluster({}, network) as cluster:
        create_topic(cluster, "t", 3, replicas=3)
        # The broker still reaches etcd, so it is not fenced as a paused one would be.
        cluster.machines[2].filter(f"tcp dport {networks.PORT} drop", "accept")
        await_metric(cluster, 'martlet_broker_demoted{broker="3",symptom="unresponsive"}')
        # The test would end first if doctor waited for the silent broker.
        found = findings(run(cluster, "doctor", "--timeout", "600", status=1).stdout)
        assert "broker 3 is demoted for a silence of" in found["broker.demoted"]
        assert "broker.unchecked" in found and "broker.unreachable" not in found

        first = cluster.brokers[0]
        run(first, "config", "set", "--broker", "default", "martlet.demotion.enable=false", status=0)
        await_metric(cluster, 'martlet_broker_demoted{broker="3",symptom="none"}')
        assert await_metric(cluster, 'martlet_broker_symptom_seconds{broker="3",symptom="unresponsive"}') >= 0.75
        found = findings(run(first, "doctor").stdout)
        assert "martlet.demotion.enable is false" in found["broker.sick"] and "broker.unreachable" not in found
