"""Logins by Kerberos (docs/operate/KERBEROS.md), against a real KDC."""

import asyncio
import os
import random
import subprocess
from pathlib import Path
from types import SimpleNamespace

import aiokafka
import gssapi
import kafka
import pytest

from testkit import brokers, clusters, kerberos, sasl
from testkit.cli import findings, martlet
from testkit.kerberos import KDC, REALM, SERVICE, Peer, cache_entry, client_file, initiator, keytab_entry
from testkit.programs import Program
from testkit.raw import Raw
from testkit.reserved_ports import reserve_port
from testkit.selection import SEED, need
from testkit.tools import Tools
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
REFUSAL = (58, "Authentication failed during authentication due to invalid credentials with SASL mechanism GSSAPI")
CREATE_MIRROR = 1
SPNEGO = gssapi.OID.from_int_seq("1.3.6.1.5.5.2")
RULES = rf"RULE:[2:$1@$0](web@{REALM})s/@.*/-service/,RULE:[1:$1/$1](nobody.*),DEFAULT"


@pytest.fixture(scope="module")
def realm(tmp_path_factory):
    """A KDC, the brokers' keytab, and Ann's keytab and ticket cache."""
    with KDC(tmp_path_factory.mktemp("realm")) as kdc:
        keytab = kdc.add(SERVICE)
        kdc.add("other/localhost", keytab=keytab)
        ann = kdc.add("ann")
        yield SimpleNamespace(kdc=kdc, keytab=keytab, ann_keytab=ann, ann=kdc.kinit("ann", ann))


def new_broker(directory, keytab, principal=SERVICE, **more):
    """In the names of `more`, `_` stands for a dot."""
    port = reserve_port()
    settings = kerberos.broker_settings(keytab, port, principal) | {
        "martlet.audit.file": directory / "audit",
        "connection.failed.authentication.delay.ms": 0,
        "group.initial.rebalance.delay.ms": 0,
    }
    broker = brokers.Martlet(directory, settings | {key.replace("_", "."): value for key, value in more.items()})
    broker.host, broker.port = "localhost", port
    return broker


@pytest.fixture(scope="module")
def shared(realm, tmp_path_factory):
    directory = tmp_path_factory.mktemp("shared")
    with new_broker(
        directory, realm.keytab, sasl_kerberos_principal_to_local_rules=RULES, delegation_token_secret_key="key"
    ) as broker:
        yield broker


def refusal(step, *arguments, **options):
    with pytest.raises(sasl.Refused) as caught:
        step(*arguments, **options)
    return caught.value.args


def user_of(peer):
    """The owner of a new delegation token is the user of the connection."""
    return peer.call("CreateDelegationToken", 2, renewers=[], maxLifetimeMs=-1)["principalName"]


def cache_of(realm, principal):
    return realm.kdc.kinit(principal, realm.kdc.add(principal))


def command(broker, entry, directory, *arguments, status=0, input="", **settings):
    file = client_file(directory / "client.properties", entry, **settings)
    return martlet(*arguments, "--command-config", file, broker=broker, status=status, input=input)


# The exchange


@pytest.mark.parametrize("bare", [False, True])
@pytest.mark.parametrize("mutual", [False, True])
def test_a_ticket_logs_in(realm, shared, mutual, bare):
    assert user_of(Peer(shared, bare).log_in(initiator(realm.ann, mutual=mutual))) == "ann"


def test_the_offer_is_kafkas(realm, shared):
    assert Peer(shared).present_ticket(initiator(realm.ann)) == b"\x01\x01\x00\x00"


@pytest.mark.parametrize(
    ("choice", "encrypts"),
    [(b"\x01\x01\x00\x00", False), (b"\x01\x01\x00\x00kafka@localhost", False), (kerberos.NO_LAYER + b"root", True)],
    ids=["the size is echoed", "the broker's name as authorization id", "encrypted, with another user's name"],
)
def test_what_kafka_tolerates_in_the_last_message(realm, shared, choice, encrypts):
    assert user_of(Peer(shared).log_in(initiator(realm.ann), choice, encrypts)) == "ann"


def test_the_last_message_may_have_another_sequence_number(realm, shared):
    """sarama and franz-go always send 0."""
    peer, context = Peer(shared), initiator(realm.ann)
    peer.present_ticket(context)
    context.wrap(b"takes the expected number", False)
    peer.exchange(context.wrap(kerberos.NO_LAYER, False).message)
    assert peer.is_served()


@pytest.mark.parametrize("choice", [b"\x02\x00\x10\x00", b"\x04\x00\x10\x00", b"\x01", b"\x00\x00\x00\x00"])
def test_a_security_layer_is_refused(realm, shared, choice):
    assert refusal(Peer(shared).log_in, initiator(realm.ann), choice) == REFUSAL


def test_spnego_and_another_principal_of_the_keytab_are_refused(realm, shared):
    assert refusal(Peer(shared).present_ticket, initiator(realm.ann, mechanism=SPNEGO)) == REFUSAL
    assert refusal(Peer(shared).present_ticket, initiator(realm.ann, f"other/localhost@{REALM}")) == REFUSAL


def test_a_ticket_alone_is_no_login(realm, shared):
    peer = Peer(shared)
    peer.present_ticket(initiator(realm.ann))
    assert not peer.is_served()
    peer = Peer(shared)
    own_offer = peer.handshake("GSSAPI").exchange(initiator(realm.ann).step())
    assert refusal(peer.exchange, own_offer) == REFUSAL


def test_a_recorded_login_cannot_be_repeated(realm, tmp_path):
    with new_broker(tmp_path, realm.keytab) as broker:
        token = initiator(realm.ann).step()
        Peer(broker).handshake("GSSAPI").exchange(token)
        # Each shard gets one. As at Kafka there is no error code, so a real client would try again.
        for _ in range(3):
            with pytest.raises(ConnectionError):
                Peer(broker).handshake("GSSAPI").exchange(token)
        wait_until(lambda: "replay" in (tmp_path / "audit").read_text())


def test_a_recorded_login_cannot_be_repeated_after_a_restart(realm, tmp_path):
    with new_broker(tmp_path, realm.keytab) as broker:
        token = initiator(realm.ann).step()
        Peer(broker).handshake("GSSAPI").exchange(token)
        # A login does not wait for a slow disk. The file begins with a seed of 16 bytes.
        cache = broker.data / "kerberos-replay-cache"
        wait_until(lambda: cache.exists() and cache.stat().st_size > 16)
        broker.restart_after_kill()
        with pytest.raises(ConnectionError):
            Peer(broker).handshake("GSSAPI").exchange(token)
        wait_until(lambda: "replay" in (tmp_path / "audit").read_text())
        assert Peer(broker).log_in(initiator(realm.ann)).is_served()


def test_a_replay_cache_that_cannot_be_written_keeps_nobody_out(realm, tmp_path):
    with new_broker(tmp_path, realm.keytab) as broker:
        (broker.data / "kerberos-replay-cache").mkdir()
        assert Peer(broker).log_in(initiator(realm.ann)).is_served()


def test_a_malformed_token_lets_nobody_in(realm, shared):
    generator = random.Random(SEED)
    for _ in range(60):
        token = bytearray(initiator(realm.ann).step())
        # The end of a token is the encrypted authenticator. Some earlier bytes, such as names, are not protected.
        changed = token.copy()
        changed[-generator.randint(1, 60)] ^= 1 << generator.randrange(8)
        for malformed in changed, token[: generator.randrange(len(token))]:
            assert refusal(Peer(shared).handshake("GSSAPI").exchange, bytes(malformed)) == REFUSAL
    assert Peer(shared).log_in(initiator(realm.ann)).is_served()


def test_a_flood_of_logins_holds_up_no_client(realm, shared):
    served = Peer(shared).log_in(initiator(realm.ann))
    peers = [Peer(shared).handshake("GSSAPI") for _ in range(300)]
    for peer in peers:
        peer.send("SaslAuthenticate", 2, authBytes=initiator(realm.ann).step())
    assert served.is_served()
    for peer in peers:
        peer.close()
    assert served.is_served()


# Users, keys and re-authentication


def test_rules_name_the_user(realm, shared):
    assert user_of(Peer(shared).log_in(initiator(cache_of(realm, "web/one")))) == "web-service"
    assert user_of(Peer(shared).log_in(initiator(cache_of(realm, "batch/one")))) == "batch"
    for principal in "nobody", "a/b/c":
        assert refusal(Peer(shared).log_in, initiator(cache_of(realm, principal))) == REFUSAL


def test_each_listener_has_its_own_principal_and_rules(realm, tmp_path):
    other_service = f"other/localhost@{REALM}"
    other = SimpleNamespace(host="localhost", port=reserve_port())
    broker = new_broker(tmp_path, realm.keytab, delegation_token_secret_key="key")
    broker.settings["listeners"] += f",OTHER://{other.host}:{other.port}"
    broker.settings |= {
        "listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT,OTHER:SASL_PLAINTEXT",
        "listener.name.other.gssapi.sasl.jaas.config": keytab_entry(other_service, realm.keytab),
        "listener.name.other.sasl.kerberos.service.name": "other",
        "listener.name.other.sasl.kerberos.principal.to.local.rules": "RULE:[1:guest-$1]",
    }
    with broker:
        assert user_of(Peer(broker).log_in(initiator(realm.ann))) == "ann"
        assert user_of(Peer(other).log_in(initiator(realm.ann, other_service))) == "guest-ann"
        assert refusal(Peer(broker).present_ticket, initiator(realm.ann, other_service)) == REFUSAL
        assert refusal(Peer(other).present_ticket, initiator(realm.ann)) == REFUSAL


def test_a_client_logs_in_again_as_the_same_user(realm, tmp_path):
    with new_broker(tmp_path, realm.keytab, connections_max_reauth_ms=600_000) as broker:
        peer = Peer(broker).log_in(initiator(realm.ann))
        assert peer.lifetime == 600_000
        assert peer.log_in(initiator(realm.ann, mutual=True)).is_served()
        assert refusal(peer.log_in, initiator(cache_of(realm, "bob")))[0] == 58


def test_a_login_lasts_for_as_long_as_its_ticket_is_accepted(realm, shared):
    keytab = realm.kdc.add("hourly")
    peer = Peer(shared).log_in(initiator(realm.kdc.kinit("hourly", keytab, "-l", "1h")))
    # Kerberos tolerates five minutes between clocks.
    assert 3_000_000 < peer.lifetime <= 3_900_000
    peer.log_in(initiator(realm.kdc.kinit("hourly", keytab, "-l", "2h")))
    assert peer.lifetime > 3_900_000 and peer.is_served()


def test_a_new_key_needs_no_restart(realm, tmp_path):
    service = f"rotated/localhost@{REALM}"
    keytab = realm.kdc.add(service, "-e", "aes256-cts-hmac-sha384-192:normal")
    with new_broker(tmp_path, keytab, service) as broker:
        assert Peer(broker).log_in(initiator(realm.ann, service)).is_served()
        realm.kdc.change_key(service, keytab)
        for cache in realm.ann, cache_of(realm, "newcomer"):
            assert Peer(broker).log_in(initiator(cache, service)).is_served()


@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        ({kerberos.JAAS_KEY: keytab_entry(SERVICE, "/no/such/keytab")}, "/no/such/keytab"),
        ({kerberos.JAAS_KEY: cache_entry("/tmp/cache")}, "a broker needs useKeyTab=true"),
        ({kerberos.JAAS_KEY: ""}, "GSSAPI needs Krb5LoginModule"),
        ({"sasl.kerberos.principal.to.local.rules": "DEFAULT,RULE:[1"}, "rule 2 is neither"),
    ],
)
def test_wrong_settings_refuse_the_start(realm, tmp_path, settings, reason):
    broker = new_broker(tmp_path, realm.keytab)
    broker.settings |= settings
    with pytest.raises(brokers.StartFailed, match=reason), broker:
        pass


def test_the_library_is_loaded_only_for_kerberos(shared, broker):
    def is_loaded(server):
        return "libgssapi_krb5" in Path(f"/proc/{server.pid}/maps").read_text()

    assert is_loaded(shared)
    assert not is_loaded(broker)


def test_a_container_takes_the_files_in_kafka_opts(realm, tmp_path):
    (tmp_path / "jaas.conf").write_text(f"KafkaServer {{ {keytab_entry('kafka/localhost', realm.keytab)} }};")
    port = reserve_port()
    variables = {
        "KAFKA_LISTENERS": f"SASL_PLAINTEXT://localhost:{port}",
        "KAFKA_LOG_DIRS": str(tmp_path / "data"),
        "KAFKA_OPTS": f"-Djava.security.auth.login.config={tmp_path}/jaas.conf"
        f" -Djava.security.krb5.conf={realm.kdc.configuration}",
    }
    no_http = ["--set", "martlet.http.listeners=", "--set", "martlet.registry.listeners="]
    with Program(brokers.Martlet.binary, "server", "--kafka-env", *no_http, env=variables) as server:
        server.wait_for("martlet ready")
        assert Peer(SimpleNamespace(host="localhost", port=port)).log_in(initiator(realm.ann)).is_served()


# Real clients


def test_kcat(realm, shared):
    assert kerberos.kcat(shared.address, realm.ann, "-P", "-t", "kcat", input="one\n").returncode == 0
    assert kerberos.kcat(shared.address, realm.ann, "-C", "-t", "kcat", "-e").stdout == "one\n"


def test_kafka_python_and_aiokafka(realm, shared, monkeypatch):
    monkeypatch.setenv("KRB5CCNAME", f"FILE:{realm.ann}")
    settings = {"bootstrap_servers": shared.address, "security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "GSSAPI"}
    producer = kafka.KafkaProducer(**settings)
    producer.send("python", b"one").get(60)
    producer.close()

    async def read():
        async with aiokafka.AIOKafkaConsumer("python", auto_offset_reset="earliest", **settings) as consumer:
            return (await asyncio.wait_for(consumer.getone(), 60)).value

    assert asyncio.run(read()) == b"one"


@pytest.mark.nightly
def test_java_logs_in_again_and_again(realm, tmp_path, java_classes):
    entries = {"keytab": keytab_entry("ann", realm.ann_keytab), "cache": cache_entry(realm.ann)}
    with new_broker(tmp_path, realm.keytab, connections_max_reauth_ms=2_000) as broker:
        files = [
            client_file(tmp_path / name, entry, bootstrap_servers=broker.address) for name, entry in entries.items()
        ]
        with Tools(need("KAFKA_HOME"), broker).start_class(java_classes, "Logins", *files) as java:
            java.wait_for("logged in again 2 times")


@pytest.mark.nightly
def test_java_renews_a_login_that_ends_with_its_ticket(realm, tmp_path, java_classes, monkeypatch):
    keytab = realm.kdc.add("short", "-maxlife", "15s")
    (tmp_path / "skew.conf").write_text("[libdefaults]\nclockskew = 15\n")
    monkeypatch.setenv("KRB5_CONFIG", f"{tmp_path / 'skew.conf'}:{realm.kdc.configuration}")
    with new_broker(tmp_path, realm.keytab) as broker:
        lazy = Peer(broker).log_in(initiator(realm.kdc.kinit("short", keytab)))
        settings = {"bootstrap_servers": broker.address, "sasl_kerberos_min_time_before_relogin": 0}
        file = client_file(tmp_path / "short", keytab_entry("short", keytab), **settings)
        with Tools(need("KAFKA_HOME"), broker).start_class(java_classes, "Logins", file) as java:
            java.wait_for("logged in again 1 times")
        wait_until(lambda: not lazy.is_served(), interval=0.5)
        wait_until(lambda: "the login has expired" in (tmp_path / "audit").read_text())


# Martlet as a client


def test_commands_log_in_with_a_keytab_or_a_ticket_cache(realm, shared, tmp_path):
    command(shared, keytab_entry("ann", realm.ann_keytab), tmp_path, "produce", "commands", input="one\n")
    read = command(
        shared, cache_entry(realm.ann), tmp_path, "consume", "commands", "--from", "beginning", "--until-end"
    )
    assert read.stdout == "one\n"
    (tmp_path / "kcat.properties").write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\n")
    variables = os.environ | {"KRB5CCNAME": str(realm.ann)}
    martlet("topic", "list", "--command-config", tmp_path / "kcat.properties", broker=shared, env=variables, status=0)


def test_commands_say_why_a_login_fails(realm, shared, tmp_path):
    def failure(entry, **settings):
        return command(shared, entry, tmp_path, "topic", "list", status=1, **settings).stderr

    outdated = realm.kdc.add("outdated")
    realm.kdc.change_key("outdated", tmp_path / "new.keytab")
    assert "the keytab lacks the principal's current key" in failure(keytab_entry("outdated", outdated))
    assert "get a new ticket with kinit" in failure(cache_entry(tmp_path / "no-cache"))
    assert "sasl.kerberos.service.name" in failure(cache_entry(realm.ann), sasl_kerberos_service_name="wrong")
    assert "issued a ticket for other/localhost" in failure(cache_entry(realm.ann), sasl_kerberos_service_name="other")


@pytest.mark.nightly
@pytest.mark.parametrize("source", ["keytab", "cache"])
def test_a_command_outlives_its_ticket(realm, tmp_path, source):
    """With a keytab the command logs in every second. With a cache it logs in once, and a timer renews the ticket."""
    user = f"brief-{source}"
    keytab = realm.kdc.add(user, "-maxlife", "10s", "-maxrenewlife", "1d")
    cache = realm.kdc.kinit(user, keytab, "-r", "1h")
    entry = keytab_entry(user, keytab) if source == "keytab" else cache_entry(cache)
    file = client_file(
        tmp_path / "brief", entry, sasl_kerberos_min_time_before_relogin=0, sasl_kerberos_ticket_renew_window_factor=0.3
    )
    with new_broker(tmp_path, realm.keytab, connections_max_reauth_ms=1_000 * (source == "keytab")) as broker:
        command(broker, cache_entry(realm.ann), tmp_path, "topic", "create", "later")
        consume = ["consume", "later", "--from", "beginning", "--bootstrap", broker.address, "--command-config", file]
        with Program(brokers.Martlet.binary, *consume) as consumer:
            wait_until(lambda: f"{user}@{REALM} for {SERVICE}" in realm.kdc.log_text())
            # When a ticket that is younger than the command's first has ended, so has that.
            younger = tmp_path / "younger.cache"
            realm.kdc.run("kinit", "-k", "-t", keytab, "-c", younger, user)
            wait_until(lambda: subprocess.run(["klist", "-s", younger]).returncode != 0, interval=0.5)
            command(broker, cache_entry(realm.ann), tmp_path, "produce", "later", input="still here\n")
            consumer.wait_for("still here")
            if source == "cache":
                realm.kdc.run("klist", "-s", cache)


def mirror_arguments(source, file):
    return ["import", "--from", source.address, "--from-config", file]


def test_a_mirror_logs_in_with_the_keys_of_a_keytab(realm, shared, broker, tmp_path):
    keytab = realm.kdc.add("mirror")
    file = client_file(tmp_path / "source", keytab_entry("mirror", keytab))
    command(shared, cache_entry(realm.ann), tmp_path, "produce", "mirrored", input="one\n")
    martlet(*mirror_arguments(shared, file), broker=broker, status=0)
    keytab.unlink()
    broker.restart_after_kill()
    command(shared, cache_entry(realm.ann), tmp_path, "produce", "mirrored", input="two\n")
    consume = ["consume", "mirrored", "--from", "beginning", "--until-end"]
    wait_until(lambda: martlet(*consume, broker=broker).stdout == "one\ntwo\n")


def test_a_mirror_takes_no_ticket_cache(realm, shared, broker, tmp_path):
    done = martlet(*mirror_arguments(shared, client_file(tmp_path / "source", cache_entry(realm.ann))), broker=broker)
    assert done.returncode != 0
    assert "a mirror needs a keytab" in done.stderr


def test_a_mirror_cannot_borrow_the_brokers_identity(realm, broker):
    def error_code(**login):
        settings = {"bootstrap.servers": "localhost:1", "topics": "t", "security.protocol": "SASL_PLAINTEXT"}
        settings |= {"sasl.mechanism": "GSSAPI"} | {key.replace("_", "."): value for key, value in login.items()}
        rows = [{"name": key, "valueBytes": str(value).encode()} for key, value in settings.items()]
        response = Raw(broker).call("ManageMirrors", 0, action=CREATE_MIRROR, name="m", settings=rows)
        return response["errorCode"]

    assert error_code() == 40
    assert error_code(sasl_jaas_config=keytab_entry(SERVICE, realm.keytab)) == 40
    assert error_code(sasl_kerberos_principal=SERVICE, sasl_kerberos_keytab=realm.keytab) == 40
    assert error_code(sasl_kerberos_principal="ann", sasl_kerberos_keys="1:18:AAAA") == 0


@pytest.mark.nightly
def test_a_paused_kdc_holds_up_neither_a_cluster_nor_its_clients(realm, tmp_path):
    """The brokers log in at each other every second, and begin to replace their tickets while the KDC is paused."""
    cluster = clusters.Cluster(tmp_path)
    for broker in cluster.brokers:
        broker.host = "localhost"
        broker.settings |= kerberos.broker_settings(realm.keytab, broker.port) | {
            "connections.max.reauth.ms": 1_000,
            "sasl.kerberos.ticket.renew.window.factor": 0,
            "sasl.kerberos.ticket.renew.jitter": 0,
            "sasl.kerberos.min.time.before.relogin": 0,
            "min.insync.replicas": 3,
        }

    def produce(value):
        def attempt():
            return kerberos.kcat(cluster.address, realm.ann, "-P", "-t", "t", "-Xacks=all", input=value).returncode == 0

        wait_until(attempt)

    with cluster:
        produce("before\n")
        with realm.kdc.paused():
            # A client without a ticket waits in vain. Meanwhile the brokers' logins at each other end several times.
            command(cluster, keytab_entry("ann", realm.ann_keytab), tmp_path, "topic", "list", "--timeout=8", status=1)
            produce("during\n")
        read = command(cluster, cache_entry(realm.ann), tmp_path, "consume", "t", "--from", "beginning", "--until-end")
        assert list(dict.fromkeys(read.stdout.split())) == ["before", "during"]


# doctor


def doctor(broker):
    """The findings about Kerberos, by their codes."""
    settings = [f"--set={key}={value}" for key, value in broker.settings.items()]
    found = findings(martlet("doctor", "--data", broker.data, *settings).stdout)
    return {code: " ".join(text.split()) for code, text in found.items() if code.startswith("kerberos.")}


def test_doctor_explains_a_wrong_keytab_or_service_name(realm, tmp_path):
    assert doctor(new_broker(tmp_path, realm.keytab)) == {}
    assert f"it has keys for ann@{REALM}" in doctor(new_broker(tmp_path, realm.ann_keytab))["kerberos.keytab"]
    assert "cannot be read" in doctor(new_broker(tmp_path, tmp_path / "missing"))["kerberos.keytab"]
    found = doctor(new_broker(tmp_path, realm.keytab, f"other/localhost@{REALM}"))
    assert "sasl.kerberos.service.name=other" in found["kerberos.service"]
    moved = f"kafka/elsewhere@{REALM}"
    keytab = realm.kdc.add(moved)
    assert list(doctor(new_broker(tmp_path, keytab, moved))) == ["kerberos.host"]
    realm.kdc.change_key(moved, tmp_path / "new.keytab")
    assert "export it from the KDC again" in doctor(new_broker(tmp_path, keytab, moved))["kerberos.keytab"]


def test_doctor_explains_a_wrong_clock(tmp_path):
    with KDC(tmp_path / "realm", clock="+10m") as kdc:
        found = doctor(new_broker(tmp_path, kdc.add(SERVICE)))
    assert list(found) == ["kerberos.clock"]
    assert "s behind the KDC's" in found["kerberos.clock"]
