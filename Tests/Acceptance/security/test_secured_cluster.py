"""Security between brokers, and docs/operate/security/TURNING-ON.md."""

import contextlib
import json
import socket
import threading

import pytest
from confluent_kafka import Consumer, KafkaError, Producer

from testkit import brokers, clusters, registries, transactions
from testkit.certificates import Identity
from testkit.clients import Background
from testkit.hostile import Peer
from testkit.reserved_ports import reserve_ports
from testkit.sasl import initial_credentials, jaas
from testkit.secured import AUTHORIZER, BROKERS_LOG_IN, Secured, password_of
from testkit.transaction_protocol import Request
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet

SMALL = {
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
    "group.initial.rebalance.delay.ms": 0,
}
SCRAM = {"sasl.enabled.mechanisms": "SCRAM-SHA-512"}


@pytest.fixture
def cluster(request, tmp_path):
    """Three brokers that are not started yet."""
    with contextlib.ExitStack() as stack:
        etcd, authority, ports = stack.enter_context(clusters.Etcd(tmp_path)), Identity(tmp_path), reserve_ports(12)
        request.node.brokers = [
            stack.push(
                Secured(
                    tmp_path / f"broker-{node}",
                    SMALL | {"node.id": node, "martlet.metadata.store": etcd.store},
                    ["PLAINTEXT"],
                    authority,
                    ports[node - 1 :: 3],
                )
            )
            for node in (1, 2, 3)
        ]
        yield request.node.brokers


class Application:
    """Writes numbers and reads them in a group, until it is left.

    No error may reach it, and no number may be missing.
    """

    def __init__(self, cluster, protocol, topic, **overrides):
        self.topic, self.sent, self.read, self.errors, self.ending = topic, 0, set(), [], threading.Event()
        settings = cluster[0].client(protocol, "shop") | {
            "bootstrap.servers": ",".join(broker.address_of(protocol) for broker in cluster),
            "error_cb": self.note,
            "reconnect.backoff.max.ms": 200,
            "log_level": 0,
            **overrides,
        }
        self.producer = Producer(settings | {"enable.idempotence": True})
        self.consumer = Consumer(
            settings | {"group.id": topic, "auto.offset.reset": "earliest", "fetch.wait.max.ms": 200}
        )
        self.consumer.subscribe([topic])
        self.work = Background(self.run)

    def note(self, error):
        # librdkafka tells of each connection that a restart closes, and restores it by itself.
        if error and error.code() not in (KafkaError._TRANSPORT, KafkaError._ALL_BROKERS_DOWN):
            self.errors.append(error)

    def run(self):
        while not self.errors and not (self.ending.is_set() and len(self.read) == self.sent):
            if not self.ending.is_set():
                self.producer.produce(
                    self.topic,
                    str(self.sent),
                    partition=self.sent % 3,
                    on_delivery=lambda error, _: self.errors.extend(filter(None, [error])),
                )
                self.sent += 1
            self.producer.poll(0)
            for record in self.consumer.consume(100, 0.1):
                if record.error():
                    self.errors.append(record.error())
                else:
                    self.read.add(int(record.value()))

    def gets_on(self):
        wanted = set(range(self.sent + 3))
        wait_until(lambda: self.errors or wanted <= self.read)
        assert not self.errors

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.ending.set()
        self.work.finish(60)
        self.consumer.close()
        assert self.producer.flush(60) == 0 and not self.errors


@pytest.mark.nightly
def test_security_is_turned_on_while_clients_run(cluster):
    def roll(application, protocols, settings):
        for broker in cluster:
            assert broker.stop() == 0
            broker.protocols, broker.settings = protocols, broker.settings | settings
            broker.start().call("cluster", "brokers", "--wait", client=broker.client(protocols[0]))
            application.gets_on()

    first = [broker.start() for broker in cluster][0]
    anybody = first.client("PLAINTEXT")
    for topic in ("before", "after"):
        first.call(
            "topic",
            "create",
            topic,
            "-p",
            "3",
            "--replication-factor",
            "3",
            "--config",
            "min.insync.replicas=2",
            client=anybody,
        )
    with Application(cluster, "PLAINTEXT", "before") as old:
        old.gets_on()
        first.add_users("admin", "broker", "shop", "stranger")
        first.call("config", "set", "--broker", "default", "martlet.authorizer.mode=observe", client=anybody)
        roll(old, ["PLAINTEXT", "SASL_SSL"], SCRAM | AUTHORIZER)
        roll(old, ["PLAINTEXT", "SASL_SSL"], BROKERS_LOG_IN)
    with Application(cluster, "SASL_SSL", "after") as new:
        new.gets_on()
        first.call("acl", "suggest", "--execute")
        first.call("config", "set", "--broker", "default", "martlet.authorizer.mode=enforce")
        for client in (anybody, first.client(user="stranger")):
            wait_until(lambda: "AUTHORIZATION_FAILED" in first.run("topic", "describe", "after", client=client).stderr)
        new.gets_on()
        roll(new, ["SASL_SSL"], {})
    assert "ANONYMOUS" not in first.call("acl", "list")


@pytest.mark.nightly
def test_passwords_are_rotated_while_clients_run(cluster):
    """The steps of docs/operate/security/ROTATION.md, for the brokers' user and then for an application's."""
    users = initial_credentials("admin", "broker", "shop", password_of=password_of)
    for broker in cluster:
        broker.protocols = ["SASL_SSL"]
        broker.settings |= SCRAM | AUTHORIZER | BROKERS_LOG_IN | {"martlet.sasl.initial.credentials": users}
    first = [broker.start() for broker in cluster][0]
    for topic in ("old", "new"):
        first.call(
            "topic", "create", topic, "-p", "3", "--replication-factor", "3", "--config", "min.insync.replicas=2"
        )
    first.call("acl", "grant", "shop", "admin", "*", "--group", "*")
    wait_until(lambda: all("User:shop" in broker.call("acl", "list") for broker in cluster))

    with Application(cluster, "SASL_SSL", "old") as old:
        old.gets_on()
        assert "martlet user rotate" in first.run("user", "create", "broker", stdin="new-secret\n").stderr
        for user in ("broker", "shop"):
            first.call("user", "rotate", user, stdin="new-secret\n")
        login = jaas("Scram", username="broker", password="new-secret")
        for broker in cluster:
            assert first.run("user", "retire", "broker").returncode == 1
            assert broker.stop() == 0
            broker.settings["listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config"] = login
            broker.start().call("cluster", "brokers", "--wait")
            old.gets_on()
        first.call("user", "retire", "broker")
        old.gets_on()
        assert "with the previous password of shop" in first.run("user", "retire", "shop").stderr
        new = Application(cluster, "SASL_SSL", "new", **{"sasl.password": "new-secret"})
    with new:
        # The producer's connections close when it is released.
        old.producer = None
        wait_until(lambda: first.run("user", "retire", "shop").returncode == 0)
        new.gets_on()
    for broker in cluster:
        assert "no secure connection" not in broker.log_text() and "login ended" not in broker.log_text()
        for user in ("broker", "shop"):
            assert "Authentication failed" in broker.run("topic", "list", client=broker.client(user=user)).stderr


def test_a_broker_grows_to_a_cluster_by_certificates_which_are_renewed(cluster, tmp_path):
    first, *others = cluster
    store = first.settings.pop("martlet.metadata.store")
    for broker in cluster:
        broker.protocols = ["SSL"]
        broker.settings |= (
            AUTHORIZER | registries.SETTINGS | {"security.inter.broker.protocol": "SSL", "ssl.client.auth": "requested"}
        )
    admin = first.client("SSL") | {"ssl.keystore.location": first.authority.issue("CN=broker").file}

    def call(*arguments, **options):
        return first.call(*arguments, client=admin, **options)

    first.start()
    call("cluster", "grow", "--store", store)
    key_store = others[0].settings["ssl.keystore.location"] = Identity(tmp_path, "CN=foreign").issue("CN=broker").file
    for broker in others:
        broker.start()
    wait_until(lambda: "no secure connection to another broker" in others[0].log_text())
    first.authority.issue("CN=broker").file.rename(key_store)
    wait_until(lambda: "TLS is renewed" in others[0].log_text())

    call("acl", "grant", "ANONYMOUS", "writer", "--subject", "*")
    call("topic", "create", "all", "-p", "3", "--replication-factor", "3", "--config", "min.insync.replicas=3")
    for partition in "012":
        call("produce", "all", "--partition", partition, "--transactional-id", "one", stdin=partition)
    assert sorted(
        call("consume", "all", "--from", "beginning", "--count", "3", "--isolation", "read_committed").split()
    ) == list("012")
    for number, broker in enumerate(cluster, 1):
        assert registries.Registry(broker).register(f"s{number}", registries.avro(f"R{number}")) == number


def test_an_open_broker_joins_no_secured_cluster(cluster):
    cluster[0].settings |= AUTHORIZER
    cluster[0].start()
    with pytest.raises(brokers.StartFailed, match="this cluster is secured at broker 1"):
        cluster[1].start()
    cluster[1].settings |= AUTHORIZER
    cluster[1].start()


def test_each_listener_is_advertised_with_its_own_address(tmp_path):
    broker = Secured(tmp_path, SCRAM, ["SASL_SSL", "SSL", "PLAINTEXT"])
    broker.settings["advertised.listeners"] = "PLAINTEXT://:1,SSL://other.test:2"
    with broker:
        broker.port = broker.ports["PLAINTEXT"]
        (told,) = Request("Metadata", 12, topics=[]).done(Peer(broker))["brokers"]
        assert (told["host"], told["port"]) == (socket.gethostname(), 1)
    broker.protocols, broker.settings["advertised.listeners"] = ["SASL_SSL", "PLAINTEXT"], "SASL_SSL://other.test:2"
    with broker:
        broker.port = broker.ports["PLAINTEXT"]
        assert Request("Metadata", 12, topics=[]).done(Peer(broker))["brokers"] == []


def test_a_broker_without_a_login_stays_alone(tmp_path):
    store = "etcd://127.0.0.1:1/none"
    with Secured(tmp_path, SCRAM, ["SASL_SSL", "PLAINTEXT"]) as broker:
        refusal = broker.run("cluster", "grow", "--store", store, client=broker.client("PLAINTEXT"))
        assert "sasl.mechanism.inter.broker.protocol must be" in refusal.stderr
    broker.settings["martlet.metadata.store"] = store
    with pytest.raises(brokers.StartFailed, match="sasl.mechanism.inter.broker.protocol must be"):
        broker.start()


def test_the_audit_of_all_brokers_follows_the_leader_of_its_topic(cluster):
    for broker in cluster:
        broker.protocols = ["SSL", "PLAINTEXT"]
        broker.settings |= {"martlet.audit.topic": "audit", "default.replication.factor": 3}
        broker.start().port = broker.ports["PLAINTEXT"]
    expected = set()
    for restarted in cluster:
        for node, broker in enumerate(cluster, 1):
            name = f"t{len(expected)}"
            topic = {"name": name, "numPartitions": 1, "replicationFactor": 1}
            Request("CreateTopics", 5, topics=[topic], timeoutMs=60_000).done(Peer(broker))
            expected.add((node, f"create topic {name}"))
        transactions.settled_ends(cluster, "audit")
        with transactions.Reader(restarted, "audit") as reader:
            wait_until(
                lambda: {(line["broker"], line["change"]) for line in map(json.loads, reader.values[0])} == expected
            )
        assert restarted.stop() == 0
        restarted.start().port = restarted.ports["PLAINTEXT"]
        restarted.call("cluster", "brokers", "--wait", client=restarted.client("SSL"))
