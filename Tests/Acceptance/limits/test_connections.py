"""The limits of connections leave room for other brokers, and tell the operator whom they keep out."""

import base64
import contextlib
import json
import re
import struct

import pytest

from testkit import queues, wire
from testkit.cli import call, run
from testkit.clusters import Cluster
from testkit.hostile import MIB
from testkit.sasl import PASSWORD, Peer, initial_credentials, jaas
from testkit.secured import AUTHORIZER
from testkit.stalled_clients import RECORD_BYTES, fetch_from_start, fill_small_partitions
from testkit.waiting import wait_for_value, wait_until

pytestmark = pytest.mark.martlet


def is_admitted(broker):
    with contextlib.closing(Peer(broker)) as peer:
        return peer.is_served()


def proof_for(broker):
    """What the other brokers know from the metadata: the id of this run, which its log directory has too."""
    ids = re.findall(r"^[\w-]{22}$", (broker.data / "broker-incarnations").read_text(), re.MULTILINE)
    high, low = struct.unpack(">QQ", base64.urlsafe_b64decode(ids[-1] + "=="))
    return f"{high:x}.{low:x}"


def is_greeted(peer, client_id, proof):
    """Whether the first request of a broker gets a response."""
    peer.client_id = client_id
    try:
        peer.call("ApiVersions", 3, clientSoftwareName="martlet", clientSoftwareVersion=f"1-{proof}" if proof else "1")
        return True
    except ConnectionError:
        return False


def test_a_refused_connection_is_shown_everywhere(make_broker):
    broker = make_broker(settings={"max.connections": 20, "martlet.http.listeners": "127.0.0.1:0"}).start()
    with contextlib.ExitStack() as stack:
        for _ in range(20):
            assert stack.enter_context(contextlib.closing(Peer(broker))).is_served()
        assert not is_admitted(broker)
        metrics = wait_for_value(lambda: queues.metrics(broker), lambda text: "refused_connection_age_seconds{" in text)
        findings = json.loads(run(broker, "doctor", "--json").stdout)["findings"]
        connections = [json.loads(line) for line in call(broker, "cluster", "clients", "--json").splitlines()]
        assert not is_admitted(broker)
    (refusal,) = [finding["what"] for finding in findings if finding["code"] == "connections.refused"]
    assert "from 127.0.0.1 at the limit max.connections" in refusal
    assert sum(connection["clientId"] != "martlet-admin" for connection in connections) == 20
    assert 'martlet_refused_connections_total{limit="max.connections"} 1\n' in metrics
    assert 'martlet_refused_connection_age_seconds{address="127.0.0.1",limit="max.connections"}' in metrics
    wait_until(lambda: "refused a connection address=127.0.0.1 limit=max.connections" in broker.log_text())
    wait_until(lambda: is_admitted(broker), what="the broker to notice the closed connections")


def test_a_broker_rejoins_while_clients_have_no_room(tmp_path):
    settings = {"default.replication.factor": 2, "min.insync.replicas": 1, "martlet.demotion.enable": "false"}
    with Cluster(tmp_path, settings, size=2) as cluster, contextlib.closing(Peer(cluster.brokers[0])) as watcher:
        full, restarted = cluster.brokers

        def await_in_sync(count):
            def counts():
                topics = watcher.call("Metadata", 4, topics=[{"name": "orders"}])["topics"]
                return {len(row["isrNodes"]) for row in topics[0]["partitions"]}

            wait_for_value(counts, lambda found: found == {count})

        cluster.call("topic", "create", "orders", "--partitions", "3")
        await_in_sync(2)
        restarted.stop()
        await_in_sync(1)
        call(full, "config", "set", "--broker", "default", "max.connections=0")
        wait_until(lambda: not is_admitted(full))
        restarted.start()
        await_in_sync(2)


def test_only_a_broker_gets_the_room_of_brokers(tmp_path):
    settings = AUTHORIZER | {
        "max.connections": 0,
        "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "SCRAM-SHA-256",
        "martlet.sasl.initial.credentials": initial_credentials("broker", "alice"),
        "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256",
        "listener.name.plaintext.scram-sha-256.sasl.jaas.config": jaas("Scram", username="broker", password=PASSWORD),
    }
    with Cluster(tmp_path, settings, size=1) as cluster, contextlib.ExitStack() as stack:

        def connect():
            return stack.enter_context(contextlib.closing(Peer(cluster.brokers[0])))

        def is_served(user, client_id):
            peer = connect()
            peer.client_id = "martlet"
            peer.scram(user)
            return is_greeted(peer, client_id, proof_for(cluster.brokers[0]))

        silent = [connect() for _ in range(100)]
        assert is_served("broker", "broker-2-fetcher")
        assert not is_served("alice", "broker-2-fetcher")
        assert not is_served("broker", "tool")
        assert is_served("broker", "martlet-admin")
        assert not is_served("alice", "martlet-admin")
        assert silent[0].is_closed()


def test_a_client_cannot_pose_as_a_broker_without_acls(tmp_path):
    with Cluster(tmp_path, {"max.connections": 0}, size=1) as cluster, contextlib.ExitStack() as stack:
        (broker,) = cluster.brokers

        def is_served(proof):
            return is_greeted(stack.enter_context(contextlib.closing(Peer(broker))), "broker-2-fetcher", proof)

        assert not is_served(None)
        assert not is_served("0.0")
        assert is_served(proof_for(broker))
        shown = call(broker, "cluster", "clients", "--internal", "--json")
        assert "broker-2-fetcher" in shown
        assert proof_for(broker) not in shown


def test_a_response_is_no_larger_than_the_memory_for_it(make_broker):
    broker = make_broker(settings={"queued.max.request.bytes": 2 * MIB}).start()
    fill_small_partitions(broker, "events", 60)
    with contextlib.closing(Peer(broker)) as consumer:
        consumer.socket.sendall(fetch_from_start("events", 60))
        rows = wire.parse("Fetch", 4, consumer.read_frame())["responses"][0]["partitions"]
    assert [row["errorCode"] for row in rows] == [0] * 60
    assert RECORD_BYTES < sum(len(row["records"] or b"") for row in rows) <= MIB // 2
