"""etcd loses the metadata of a cluster, or one broker loses etcd."""

import re
import shutil
import signal

import pytest

from testkit import brokers
from testkit.cli import call, martlet, run
from testkit.clients import Confluent, Writer
from testkit.clusters import Cluster, Etcd, Relay, stopped_etcd
from testkit.raw import Raw, producer_id
from testkit.secured import AUTHORIZER
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
ALTER_MIRROR = 2
KAFKA_STORAGE_ERROR = 56


def await_line(broker, text):
    wait_until(lambda: text in broker.log_text())


def test_the_metadata_is_recovered_after_etcd_was_restored(tmp_path):
    with Cluster(tmp_path) as cluster:
        first, second, third = cluster.brokers
        with stopped_etcd(cluster) as data:
            shutil.copytree(data, tmp_path / "backup")
        cluster.call("topic", "create", "later")
        writer = Writer(Confluent(), cluster, "later", 0)
        writer.goes_on()
        assert "nothing to recover" in run(first, "cluster", "recover").stderr
        assert third.stop() == 0
        with stopped_etcd(cluster) as data:
            shutil.rmtree(data)
            shutil.move(tmp_path / "backup", data)
        with pytest.raises(brokers.StartFailed):
            third.start()
        for broker in cluster.brokers:
            await_line(broker, "martlet cluster recover")

        assert "would store" in call(first, "cluster", "recover", "--dry-run")
        assert "cannot be stored" in run(second, "topic", "create", "afterwards").stderr
        print(call(first, "cluster", "recover"))
        assert "nothing to recover" in run(first, "cluster", "recover").stderr
        writer.goes_on()
        third.start()
        call(second, "topic", "create", "afterwards")
        cluster.heal()
        writer.check()


def test_a_broker_that_is_ahead_of_the_recovered_metadata_stops(tmp_path):
    cluster = Cluster(tmp_path)
    first, second, third = cluster.brokers
    with Relay(cluster.etcd, first) as relay, cluster:
        assert third.stop() == 0
        relay.is_cut = True
        call(second, "config", "set", "--broker", "2", "log.retention.ms=86400000")
        with stopped_etcd(cluster) as data:
            shutil.rmtree(data)
        relay.is_cut = False
        wait_until(lambda: "broker 2 would store" in run(second, "cluster", "recover", "--dry-run").stdout)

        assert "the recovery stops it" in call(first, "cluster", "recover", "--from", "1")
        assert second.process.wait(60) != 0
        assert "has newer metadata" in second.log_text()
        with pytest.raises(brokers.StartFailed, match="has newer metadata"):
            second.start()
        (second.data / "metadata-entry-checkpoint").unlink()
        second.start()


@pytest.mark.nightly
def test_a_broker_that_alone_has_lost_etcd_sends_its_clients_away(tmp_path):
    cluster = Cluster(tmp_path)
    first, second, third = cluster.brokers
    with Relay(cluster.etcd, first) as relay, cluster:
        cluster.call("topic", "create", "orders")
        call(first, "cluster", "move", "orders", "--to", "1,2,3")
        writer = Writer(Confluent(), first, "orders", 0)
        writer.goes_on()
        client = Raw(first)
        client.api_versions()

        relay.is_cut = True
        with pytest.raises(ConnectionError):
            client.receive()
        with pytest.raises(ConnectionError):
            Raw(first).api_versions()
        writer.goes_on()
        relay.is_cut = False
        await_line(first, "takes connections again")
        cluster.heal()
        writer.check()

        # etcd goes away for all, just after a change that the first broker has missed.
        client = Raw(first)
        client.api_versions()
        relay.is_cut = True
        call(second, "config", "set", "--broker", "2", "log.retention.ms=86400000")
        cluster.etcd.__exit__()
        # A change waits for etcd for longer than a lease lasts.
        assert "etcd" in run(first, "topic", "create", "refused").stderr
        assert len({producer_id(broker) for broker in cluster.brokers}) == 3
        client.api_versions()
        assert [broker.log_text().count("closes its connections") for broker in (first, second, third)] == [1, 0, 0]


def test_a_new_broker_with_a_wrong_name_or_without_an_id_is_told_so(tmp_path):
    with Etcd(tmp_path) as etcd, brokers.Martlet(tmp_path / "first", {"martlet.metadata.store": etcd.store}) as first:
        assert "founded a new cluster" in first.log_text() and "etcd has others" not in first.log_text()

        with brokers.Martlet(
            tmp_path / "misspelt", {"node.id": 2, "martlet.metadata.store": etcd.store + "t"}
        ) as misspelt:
            assert re.search(r"WARN.*founds a new cluster.*others=tested$", misspelt.log_text(), re.MULTILINE)
            assert "joined" not in misspelt.log_text()

        second = brokers.Martlet(tmp_path / "second", {"martlet.metadata.store": etcd.store})
        with pytest.raises(brokers.StartFailed, match="node.id is not set.*such as node.id=2") as failure:
            second.start()
        assert "accept.lost" not in failure.value.log
        second.settings["node.id"] = 1
        with pytest.raises(brokers.StartFailed, match="it is running.*such as node.id=2"):
            second.start()
        second.settings["node.id"] = 2
        with second:
            assert "joined the cluster" in second.log_text()
        second.settings["martlet.metadata.store"] = etcd.store + "x"
        with pytest.raises(brokers.StartFailed, match="etcd has no cluster 'testedx', only tested, testedt"):
            second.start()
        # The refused start has left nothing under that name.
        with brokers.Martlet(tmp_path / "third", {"node.id": 3, "martlet.metadata.store": etcd.store + "x"}) as third:
            assert "founds a new cluster" in third.log_text()
        second.settings["martlet.metadata.store"] = etcd.store
        del second.settings["node.id"]
        with pytest.raises(brokers.StartFailed, match="belongs to node 2, not to 1: set node.id=2"):
            second.start()


def set_mirror_state(client, state):
    settings = [{"name": "state", "valueBytes": state.encode()}]
    return client.call("ManageMirrors", 0, action=ALTER_MIRROR, name="m", settings=settings)["errorCode"]


@pytest.mark.nightly
def test_a_change_is_not_confirmed_from_stale_metadata(tmp_path, broker):
    """The stale broker has missed two changes, so the requests that undo them seem to have nothing to do."""
    cluster = Cluster(tmp_path, AUTHORIZER | {"super.users": "User:ANONYMOUS", "broker.session.timeout.ms": 60_000})
    stale, other, _ = cluster.brokers
    with Relay(cluster.etcd, stale) as relay, cluster:
        call(stale, "mirror", "create", "--name", "m", "--from", broker.address, "orders*")
        client = Raw(stale, timeout=120)
        assert set_mirror_state(client, "paused") == 0
        relay.is_cut = True
        grant = {"resourceType": 2, "resourceName": "orders", "resourcePatternType": 3}
        grant |= {"principal": "User:eve", "host": "*", "operation": 3, "permissionType": 3}
        assert Raw(other).call("CreateAcls", 2, creations=[grant])["results"][0]["errorCode"] == 0
        assert set_mirror_state(Raw(other), "running") == 0
        # Without etcd, the other brokers cannot fence the stale one.
        cluster.etcd.process.kill()

        all_rules = {"resourceTypeFilter": 1, "patternTypeFilter": 1, "operation": 1, "permissionType": 1}
        all_rules |= {"resourceNameFilter": None, "principalFilter": None, "hostFilter": None}
        revoked = client.call("DeleteAcls", 2, filters=[all_rules])
        assert revoked["filterResults"][0]["errorCode"] == KAFKA_STORAGE_ERROR
        assert set_mirror_state(client, "paused") == KAFKA_STORAGE_ERROR


@pytest.mark.nightly
def test_apply_does_not_say_that_a_change_has_failed_which_etcd_may_still_store(tmp_path):
    with Cluster(tmp_path) as cluster:
        cluster.call("topic", "create", "orders")
        cluster.etcd.process.send_signal(signal.SIGSTOP)
        try:
            options = ["--allow", "deletion", "--timeout", "60"]
            text = "topics: [{name: orders, state: absent}]\n"
            printed = martlet("apply", "-", *options, broker=cluster, input=text, status=1, timeout=120).stdout
        finally:
            cluster.etcd.process.send_signal(signal.SIGCONT)
        assert "unknown: delete topic orders" in printed
