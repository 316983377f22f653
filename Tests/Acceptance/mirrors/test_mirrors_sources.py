"""Mirrors of sources that are old, secured, or have had many leaders."""

import base64
import json
import socket
import struct
import threading
import urllib.request

import pytest
from kafka.record.legacy_records import LegacyRecordBatchBuilder

from testkit import brokers, clients, clusters, mirrors, secured, transactions
from testkit.cli import call, run
from testkit.codec import sized
from testkit.raw import write
from testkit.reserved_ports import reserve_ports
from testkit.selection import need
from testkit.waiting import wait_until
from testkit.wire import CODEC

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]

# The newest versions of Kafka 2.1, by the keys of the requests that a mirror sends.
KAFKA_2_1 = {1: 10, 2: 4, 3: 7, 9: 5, 10: 2, 16: 2, 18: 2, 29: 1, 32: 2}


@pytest.fixture
def broker(make_broker):
    return make_broker("target", settings=mirrors.SETTINGS).start()


class OldFace:
    """A proxy that makes a broker look like Kafka 2.1: it responds to ApiVersions itself, and passes no newer request
    on.
    """

    def __init__(self, port, broker_port):
        self.listener, self.broker_port = socket.create_server(("127.0.0.1", port)), broker_port
        self.address, self.too_new = f"127.0.0.1:{port}", []
        self.start(self.accept)

    def start(self, work, *arguments):
        def run_until_closed():
            try:
                work(*arguments)
            except (OSError, struct.error):
                pass

        threading.Thread(target=run_until_closed, daemon=True).start()

    def accept(self):
        while True:
            client, broker = self.listener.accept()[0], socket.create_connection(("127.0.0.1", self.broker_port))
            self.start(self.requests, client, broker)
            self.start(self.responses, client, broker)

    def requests(self, client, broker):
        reader = client.makefile("rb")
        while head := reader.read(4):
            frame = reader.read(int.from_bytes(head, "big"))
            key, version, correlation = struct.unpack_from(">hhi", frame)
            if key == 18:
                rows = [{"apiKey": each, "maxVersion": newest} for each, newest in KAFKA_2_1.items()]
                # UNSUPPORTED_VERSION is sent in version 0.
                values = {"errorCode": 35 if version > 2 else 0, "apiKeys": rows}
                client.sendall(
                    sized(CODEC.encode_response("ApiVersions", 0 if version > 2 else version, correlation, values))
                )
            elif version > KAFKA_2_1.get(key, -1):
                self.too_new.append((key, version))
            else:
                broker.sendall(head + frame)

    def responses(self, client, broker):
        while data := broker.recv(1 << 16):
            client.sendall(data)
        client.shutdown(socket.SHUT_RDWR)


def old_segment():
    """Messages of formats 0 and 1 in every codec, with gaps as compaction leaves them; and their offsets."""
    segment, offsets = b"", []
    for place, (magic, codec) in enumerate((magic, codec) for magic in (0, 1) for codec in range(4)):
        own = [place * 10 + step for step in (0, 1, 5, 9)]
        builder = LegacyRecordBatchBuilder(magic, codec, 1 << 20)
        for offset in own:
            is_relative = magic == 1 and codec
            builder.append(
                offset - own[0] * bool(is_relative),
                2_000_000_000_000 + offset,
                b"key",
                None if offset % 10 == 5 else b"v%d" % offset,
            )
        entry = builder.build()
        if codec:
            struct.pack_into(">q", entry, 0, own[-1])
        segment, offsets = segment + entry, offsets + own
    return segment, offsets


def records(broker, count):
    consumer = transactions.consumer(broker, **{"check.crcs": True})
    consumer.assign([transactions.TopicPartition("old", 0, 0)])
    found = consumer.consume(count, transactions.PATIENCE_SECONDS)
    consumer.close()
    return [(each.offset(), each.key(), each.value(), max(each.timestamp()[1], 0)) for each in found]


def test_kafka_2_1_with_messages_of_formats_0_and_1(broker, tmp_path):
    need("KAFKA_HOME")
    port, controller, behind, face = reserve_ports(4)
    source = brokers.Kafka(
        tmp_path / "kafka",
        mirrors.SETTINGS
        | {
            "listeners": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller},OLD://127.0.0.1:{behind}",
            "advertised.listeners": f"PLAINTEXT://127.0.0.1:{port},OLD://127.0.0.1:{face}",
            "log.retention.ms": -1,
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,OLD:PLAINTEXT",
        },
    )
    source.port, source.controller_port = port, controller
    source.write_configuration()
    segment, offsets = old_segment()
    with source:
        clients.create_topic(source, "old")
        transactions.settled_ends([source], "old")
        source.kill()
        (source.data / "old-0" / f"{0:020}.log").write_bytes(segment)
        source.start()
        old = OldFace(face, behind)
        mirrors.create(old, broker, "old")
        mirrors.wait_for_end([source], broker)
        assert write(source, "old", "new") == 80
        mirrors.commit(source, "g", "old", 41)
        mirrors.wait_for_end([source], broker.restart_after_kill())
        wait_until(lambda: mirrors.offsets(broker, "g") == {("old", 0): (41, 0, "")}, seconds=120)
        copied = records(broker, len(offsets) + 1)
        assert copied == records(source, len(offsets) + 1) and [each[0] for each in copied] == [*offsets, 80]
        assert {batch[12] for batch in mirrors.batches([broker], "old").values()} == {2}, "all have format 2"

        # Without the ids of topics, only the records tell that this is another topic.
        call(broker, "mirror", "pause", "m")
        call(source, "topic", "delete", "old")
        wait_until(lambda: run(source, "topic", "create", "old").returncode == 0, seconds=120)
        write(source, "old", *map(str, range(100)))
        call(broker, "mirror", "resume", "m")
        assert (
            "other records"
            in mirrors.wait_for(broker, lambda row: row["state"] == "halted")["partitions"][0]["problem"]
        )
    old.listener.close()
    assert old.too_new == []


def test_javas_consumer_goes_on_after_50_leader_epochs_of_the_source(broker, make_broker, kafka_tools):
    source = make_broker("source", settings=mirrors.SETTINGS).start()
    clients.create_topic(source, "t")
    for epoch in range(52):
        write(source.restart_after_kill(), "t", f"epoch {epoch}")

    def consume(cluster, count, reset):
        return kafka_tools.run(
            "kafka-console-consumer",
            "--bootstrap-server",
            cluster.address,
            "--topic",
            "t",
            "--group",
            "g",
            "--max-messages",
            count,
            "--command-property",
            f"auto.offset.reset={reset}",
            "--command-property",
            "max.poll.records=1",
        )

    consume(source, 51, "earliest")
    assert mirrors.offsets(source, "g")["t", 0][1] >= 50
    mirrors.create(source, broker, "t")
    mirrors.promote(broker)
    write(broker, "t", "own")
    assert [line for line in consume(broker, 2, "none").splitlines() if line.startswith(("epoch", "own"))] == [
        "epoch 51",
        "own",
    ]
    assert [
        client.consume(broker, "t", 0)[-1].value
        for client in (clients.KafkaPython(), clients.AIOKafka(), clients.Kcat())
    ] == [b"own"] * 3


def test_a_secured_source_into_a_secured_target(tmp_path):
    settings = (
        mirrors.SETTINGS
        | secured.AUTHORIZER
        | {
            "super.users": "User:admin;User:ANONYMOUS",
            "sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "ssl.client.auth": "required",
        }
    )
    audit = tmp_path / "audit"
    with (
        secured.Secured(tmp_path / "source", settings) as source,
        secured.Secured(tmp_path / "target", settings | {"martlet.audit.file": audit}) as target,
    ):
        source.add_users("admin", "copier")
        target.add_users("admin", "alice")
        source.call("topic", "create", "orders")
        source.call("produce", "orders", stdin="first\n")
        for user in ("copier", "CN=copier"):
            source.call("acl", "grant", user, "reader", "*", "--group", "*")
            source.call("acl", "grant", user, "describe-configs", "*")
        source.call("acl", "grant", "alice", "reader", "ord*")
        login = source.client(user="copier")

        def create(settings, **options):
            return target.run(
                "mirror",
                "create",
                "--name",
                "m",
                "--prefix",
                "x.",
                "--from-config",
                source.file(settings),
                "*",
                **options,
            )

        def status():
            done = target.run("mirror", "status", "--json")
            assert done.stdout, done.stderr
            return done.stdout

        assert "needs the permission" in create(login, client=target.client(user="alice")).stderr
        assert "no mirror was created" in create(login | {"sasl.password": "wrong"}).stderr
        assert "ACLs are not mirrored" in create(login).stderr
        wait_until(lambda: '"verifiedOffset":1' in status(), seconds=120)

        identity = source.authority.issue("CN=copier").file
        certificate = source.client("SSL") | {"ssl.key.location": identity, "ssl.certificate.location": identity}
        source.call("acl", "grant", "CN=copier", "describe", "--cluster")
        target.call("mirror", "alter", "m", "--from-config", source.file(certificate))
        identity.unlink()
        source.call("produce", "orders", stdin="second\n")
        target.restart_after_kill()
        wait_until(lambda: '"verifiedOffset":2' in status() and "alice" in target.call("acl", "list"), seconds=120)
        assert (
            target.call("consume", "x.orders", "--from", "beginning", "--until-end", client=target.client(user="alice"))
            == "first\nsecond\n"
        )
        assert "ord*" not in target.call("acl", "list")
        source.call("acl", "revoke", "alice", "reader", "ord*")
        wait_until(lambda: "alice" not in target.call("acl", "list"), seconds=120)
        told = status() + target.log_text() + audit.read_text()
        assert "create mirror m" in told and "s3cret" not in told and "PRIVATE" not in told


def test_a_dropped_password_leaves_etcd(tmp_path):
    def keys_with_password():
        url = cluster.etcd.store.replace("etcd://", "http://").replace("/tested", "/v3/kv/range")
        rows = json.load(urllib.request.urlopen(url, json.dumps({"key": "AA==", "range_end": "AA=="}).encode()))["kvs"]
        return [row["key"] for row in rows if b"s3cret" in base64.b64decode(row.get("value", ""))]

    settings = {
        "bootstrap.servers": "127.0.0.1:1",
        "topics": "t",
        "state": "paused",
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": "copier",
        "sasl.password": "s3cret",
    }
    with clusters.Cluster(tmp_path) as cluster:
        command = {
            "action": 1,
            "name": "m",
            "settings": [{"name": key, "valueBytes": value.encode()} for key, value in settings.items()],
        }
        assert transactions.call(cluster.brokers[0], "ManageMirrors", 0, **command)["errorCode"] == 0
        assert keys_with_password()
        assert cluster.brokers[2].stop() == 0
        mirrors.promote(cluster, "--now")
        wait_until(lambda: not keys_with_password(), seconds=120)
        assert "promoted" in call(cluster.brokers[2].start(), "mirror", "list")
        call(cluster, "topic", "create", "later")
