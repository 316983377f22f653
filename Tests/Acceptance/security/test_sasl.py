"""Logins by SASL: real clients and tools, users and tokens in the metadata, and whoever must stay outside."""

import asyncio
import json
import re
import ssl
import struct
import time

import aiokafka
import confluent_kafka
import kafka
import kafka.net.sasl.oauth
import pytest

from testkit import brokers, certificates, wire
from testkit.clocks import AdjustableClock, start_with_environment
from testkit.clusters import Cluster
from testkit.sasl import (
    ANY_TOKEN,
    MECHANISMS,
    PASSWORD,
    SHA256,
    SHA512,
    Key,
    Peer,
    Provider,
    Refused,
    initial_credentials,
    jaas,
)
from testkit.secured import AUTHORIZER
from testkit.selection import need
from testkit.tools import Tools
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet

KEYS_URL = "sasl.oauthbearer.jwks.endpoint.url"
SETTINGS = {
    "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT",
    "martlet.shards": 2,
    "sasl.enabled.mechanisms": ",".join(MECHANISMS[:3]),
    "martlet.sasl.plain.without.tls": "true",
    "martlet.sasl.initial.credentials": initial_credentials("alice", "bob", "carol"),
    "delegation.token.secret.key": "key-of-tokens",
    "connection.failed.authentication.delay.ms": 1,
}
OAUTH = SETTINGS | {
    "sasl.enabled.mechanisms": ",".join(MECHANISMS),
    "sasl.oauthbearer.expected.audience": "martlet",
    "sasl.oauthbearer.expected.issuer": "provider",
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": 50,
}


@pytest.fixture(scope="module")
def keys():
    return [Key(name) for name in ("RS256", "PS384", "ES256", "ES384", "ES512", "EdDSA")]


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    return certificates.Identity(tmp_path_factory.mktemp("certificates"))


@pytest.fixture(scope="module")
def protocols(root, keys):
    """The settings of a broker with all mechanisms, by its protocol."""
    plain = OAUTH | {KEYS_URL: root.write(json.dumps({"keys": [key.public for key in keys]}).encode()).as_uri()}
    return {
        "SASL_PLAINTEXT": plain,
        "SASL_SSL": plain
        | root.broker_settings()
        | {"listener.security.protocol.map": "PLAINTEXT:SASL_SSL", "martlet.sasl.plain.without.tls": "false"},
    }


@pytest.fixture(scope="module")
def shared(tmp_path_factory, protocols):
    """Here alice may do everything, and the others nothing."""
    place = tmp_path_factory.mktemp("sasl")
    settings = protocols["SASL_PLAINTEXT"] | {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:alice",
        "martlet.audit.file": place / "audit",
        "martlet.sasl.oauthbearer.groups.claim": "realm.roles",
        "listener.name.plaintext.plain.sasl.jaas.config": jaas("Plain", user_dave=PASSWORD),
    }
    with brokers.Martlet(place, settings) as broker:
        yield broker
        assert broker.stop() == 0
    assert not re.search(f"{PASSWORD}|key-of-tokens|{ANY_TOKEN}", broker.log_text() + (place / "audit").read_text())


def refusal(login, *arguments, **options):
    """The error code and the message of a login by a method of `Peer`; None if it succeeds."""
    try:
        login(*arguments, **options)
    except Refused as refused:
        assert login.__self__.is_closed()
        return refused.args


def user(name):
    return {"principalType": "User", "principalName": name}


def allow(broker, principal, operation, resource_type, name):
    response = (
        Peer(broker)
        .scram("alice")
        .call(
            "CreateAcls",
            3,
            creations=[
                {
                    "resourceType": resource_type,
                    "resourceName": name,
                    "resourcePatternType": 3,
                    "principal": principal,
                    "host": "*",
                    "operation": operation,
                    "permissionType": 3,
                }
            ],
        )
    )
    assert response["results"][0]["errorCode"] == 0


# Real clients


@pytest.mark.parametrize("protocol", ["SASL_PLAINTEXT", "SASL_SSL"])
def test_python_clients_produce_by_each_mechanism(make_broker, protocols, protocol, root, keys):
    broker, token, offsets = make_broker(settings=protocols[protocol]).start(), keys[0].token(), []
    # Larger than a frame may be before the login.
    value = bytes(100_000)

    class Tokens(kafka.net.sasl.oauth.AbstractTokenProvider):
        def token(self):
            return token

    class AsyncTokens(aiokafka.abc.AbstractTokenProvider):
        async def token(self):
            return token

    async def by_aiokafka(settings):
        async with aiokafka.AIOKafkaProducer(**settings, sasl_oauth_token_provider=AsyncTokens()) as producer:
            return await producer.send_and_wait("python", value)

    for mechanism in MECHANISMS:
        settings = dict(
            bootstrap_servers=broker.address,
            security_protocol=protocol,
            ssl_context=root.client(),
            sasl_mechanism=mechanism,
            sasl_plain_username="alice",
            sasl_plain_password=PASSWORD,
        )
        offsets.append(asyncio.run(by_aiokafka(settings)).offset)

        producer = kafka.KafkaProducer(**settings, sasl_oauth_token_provider=Tokens())
        offsets.append(producer.send("python", value).get(30).offset)
        producer.close()

        login = (
            {"oauth_cb": lambda _: (token, time.time() + 3600)}
            if mechanism == "OAUTHBEARER"
            else {"sasl.username": "alice", "sasl.password": PASSWORD}
        )
        producer = confluent_kafka.Producer(
            login
            | {
                "bootstrap.servers": broker.address,
                "security.protocol": protocol,
                "sasl.mechanism": mechanism,
                "ssl.ca.location": str(root.chain_file),
            }
        )
        producer.produce("python", value, on_delivery=lambda error, message: offsets.append(error or message.offset()))
        producer.flush(30)
    assert offsets == list(range(12))


@pytest.mark.nightly
def test_java_logs_in_again_by_each_mechanism(make_broker, protocols, root, keys, java_classes):
    files, token = [], root.write(keys[0].token().encode())
    for protocol, settings in protocols.items():
        tools = Tools(
            need("KAFKA_HOME"), make_broker(protocol, settings=settings | {"connections.max.reauth.ms": 1000}).start()
        )
        for mechanism, module in zip(MECHANISMS, ["Plain", "Scram", "Scram", "OAuthBearer"]):
            handler = {
                "sasl.login.callback.handler.class": (
                    "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler"
                )
            }
            files.append(
                tools.properties(
                    mechanism,
                    (handler if module == "OAuthBearer" else {})
                    | {
                        "bootstrap.servers": tools.broker.address,
                        "security.protocol": protocol,
                        "sasl.mechanism": mechanism,
                        "sasl.jaas.config": jaas(module, username="alice", password=PASSWORD),
                        "linger.ms": 100,
                        "sasl.oauthbearer.token.endpoint.url": f"file:{token}",
                        "ssl.truststore.type": "PEM",
                        "ssl.truststore.location": root.chain_file,
                    },
                )
            )
    with tools.start_class(java_classes, "Logins", *files) as java:
        java.wait_for("logged in again 8 times")


@pytest.mark.nightly
def test_tools_of_kafka_manage_users_and_tokens(shared):
    tools = Tools(need("KAFKA_HOME"), shared)

    def run(tool, line, username="alice", password=PASSWORD, **options):
        return tools.call(
            tool,
            *line.split(),
            "--command-config",
            tools.properties(
                "tool",
                {
                    "security.protocol": "SASL_PLAINTEXT",
                    "sasl.mechanism": SHA512,
                    "sasl.jaas.config": jaas("Scram", username=username, password=password, **options),
                },
            ),
        )

    assert "Completed" in run(
        "kafka-configs", f"--alter --user erin --add-config {SHA512}=[iterations=8192,password={PASSWORD}]"
    )
    assert Peer(shared).scram("erin", mechanism=SHA512).is_served() and Peer(shared).plain("erin").is_served()
    assert refusal(Peer(shared).scram, "erin", mechanism=SHA256)
    created = run("kafka-delegation-tokens", "--create --max-life-time-period -1")
    name, hmac = re.search(r"(\S{22}) (\S{86}==) +User:alice", created).groups()
    assert f"'erin' are {SHA512}=iterations=8192" in run(
        "kafka-configs", "--describe --entity-type users", name, hmac, tokenauth="true"
    )
    assert name in run("kafka-delegation-tokens", "--describe --owner-principal User:alice")
    assert "Completed renew" in run("kafka-delegation-tokens", f"--renew --renew-time-period -1 --hmac {hmac}")
    assert "Completed expire" in run("kafka-delegation-tokens", f"--expire --expiry-time-period -1 --hmac {hmac}")
    assert refusal(Peer(shared).scram, name, hmac, extension=",tokenauth=true")


# The gate


def test_nothing_else_is_served_without_a_login(shared):
    stages = {
        "new": (lambda peer: None, {"ApiVersions", "SaslHandshake"}),
        "after the handshake": (lambda peer: peer.handshake("PLAIN"), {"SaslAuthenticate"}),
        "challenged": (lambda peer: peer.challenge("alice"), {"SaslAuthenticate"}),
    }
    for api, request in wire.CODEC.requests.items():
        for stage, (prepare, responded) in stages.items():
            prepare(peer := Peer(shared))
            peer.socket.sendall(wire.frame(api, request.versions[-1], {}))
            assert peer.is_closed() == (api not in responded), (api, stage)


@pytest.mark.parametrize("password", [PASSWORD, "wrong"])
def test_a_request_behind_a_password_waits_for_its_check(shared, password):
    peer = Peer(shared).handshake("PLAIN")
    peer.socket.sendall(
        wire.frame("SaslAuthenticate", 1, {"authBytes": f"\0alice\0{password}"}) + wire.frame("Metadata", 1, {})
    )
    peer.read_frame()
    assert peer.is_closed() == (password != PASSWORD)


def test_bare_messages_follow_version_0_of_the_handshake(shared, keys):
    assert Peer(shared, bare=True).plain("alice").is_served()
    assert Peer(shared, bare=True).scram("alice").is_served()
    assert Peer(shared, bare=True).bearer(keys[0].token()).is_served()
    with pytest.raises(ConnectionError):
        Peer(shared, bare=True).plain("alice", "wrong")


def test_a_client_that_asks_for_gssapi_gets_the_mechanisms(shared):
    assert refusal(Peer(shared).handshake, "GSSAPI") == (33, MECHANISMS)


def test_what_comes_before_a_login_is_bounded(make_broker, tmp_path):
    # In the shared broker, the failed logins of other tests may have used up this address's share of the audit.
    broker = make_broker("audited", settings=SETTINGS | {"martlet.audit.file": tmp_path / "audit"}).start()
    peer = Peer(broker).handshake("PLAIN")
    peer.socket.sendall(struct.pack(">i", 40_000))
    assert peer.is_closed()
    wait_until(lambda: "sasl.server.max.receive.size" in (tmp_path / "audit").read_text())
    wait_until(lambda: "raise sasl.server.max.receive.size" in broker.log_text())
    assert "socket.request.max.bytes" not in broker.log_text()
    Peer(broker).scram("alice").socket.sendall(struct.pack(">i", 200 << 20))
    wait_until(lambda: "raise socket.request.max.bytes" in broker.log_text())
    peer = Peer(broker)
    with pytest.raises(ConnectionError):
        for _ in range(5):
            peer.api_versions()
    broker = make_broker(settings=SETTINGS | {"martlet.connection.first.request.timeout.ms": 3000}).start()
    inside = Peer(broker).scram("alice")
    assert Peer(broker).handshake("PLAIN").is_closed()
    assert inside.is_served()


def test_a_flood_of_wrong_passwords_leaves_space_for_others(shared):
    flood = [Peer(shared).handshake("PLAIN") for _ in range(200)]
    for peer in flood:
        peer.socket.sendall(wire.frame("SaslAuthenticate", 1, {"authBytes": "\0alice\0wrong"}))
    assert Peer(shared).scram("alice").is_served()
    for peer in flood:
        with pytest.raises(ConnectionError):
            assert wire.parse("SaslAuthenticate", 1, peer.read_frame())["errorCode"] == 58
            peer.read_frame()
    assert Peer(shared).plain("alice").is_served()


def test_a_login_ends_unless_it_is_repeated(make_broker):
    broker = make_broker(
        settings=SETTINGS
        | {
            "listener.name.plaintext.plain.connections.max.reauth.ms": 50,
            "listener.name.plaintext.scram-sha-256.connections.max.reauth.ms": 600_000,
        }
    ).start()
    peer = Peer(broker).plain("alice")
    assert peer.lifetime == 50
    wait_until(lambda: not peer.is_served())
    assert Peer(broker).scram("alice").scram("alice").is_served()
    assert not Peer(broker).scram("alice").handshake(SHA256).is_served()
    assert refusal(Peer(broker).scram("alice").scram, "bob")
    assert refusal(Peer(broker).scram("alice").plain, "alice")
    lasting = Peer(broker).scram("alice", mechanism=SHA512)
    assert lasting.lifetime == 0
    assert (
        lasting.call("SaslHandshake", 1, mechanism=SHA512)["errorCode"]
        == lasting.call("SaslAuthenticate", 1)["errorCode"]
        == 34
    )


def test_quotas_are_those_of_the_user(make_broker):
    broker = make_broker(settings=SETTINGS).start()
    alice, bob = Peer(broker).scram("alice"), Peer(broker)
    alice.call(
        "AlterClientQuotas",
        0,
        entries=[
            {
                "entity": [{"entityType": "user", "entityName": "bob"}],
                "ops": [{"key": "request_percentage", "value": 1e-9}],
            }
        ],
    )
    bob.call("ApiVersions", 0)
    assert bob.scram("bob").call("Metadata", 4)["throttleTimeMs"] > 0 == alice.call("Metadata", 4)["throttleTimeMs"]


# Passwords


def test_scram_takes_only_the_proof_for_this_exchange(shared):
    for final in ("c=biws,r=nonce", "c=biws,r=x{}", "c=biws,r={}x", "c=eSws,r={}"):
        assert refusal(Peer(shared).scram, "alice", final=final), final
    assert Peer(shared).scram("alice", final="c=biws,r=nonce{}").is_served(), "as older versions of librdkafka do"
    peer = Peer(shared)
    peer.challenge("alice")
    assert refusal(peer.say, Peer(shared).scram("alice").final)
    for first in (
        "",
        "p=tls-unique,,n=alice,r=x",
        "n,a=bob,n=alice,r=x",
        "n,,n=,r=x",
        "n,,m=x,n=alice,r=x",
        f"n,,n={'a' * 5000},r=x",
    ):
        assert refusal(Peer(shared).handshake(SHA256).say, first), first


def test_plain_takes_users_of_the_configuration_too(shared):
    assert Peer(shared).plain("dave").is_served()
    assert "user_NAME" in shared.log_text()
    for message in ("\0dave\0wrong", "\0dave\0", f"alice\0dave\0{PASSWORD}", f"\0alice\0{PASSWORD}\0"):
        assert refusal(Peer(shared).handshake("PLAIN").say, message), message


def test_an_unknown_user_looks_like_a_known_one(make_broker):
    settings = SETTINGS | {"martlet.sasl.initial.credentials": initial_credentials("alice", iterations=5000)}
    broker, other = (make_broker(name, settings=settings).start() for name in "ab")
    salt, iterations = Peer(broker).challenge("nobody")
    assert (len(salt), iterations) == (20, 5000)
    assert salt not in (
        *Peer(broker).challenge("else"),
        *Peer(broker).challenge("nobody", SHA512),
        *Peer(other).challenge("nobody"),
    )
    assert Peer(broker.restart_after_kill()).challenge("nobody")[0] == salt
    assert refusal(Peer(broker).scram, "nobody") == refusal(Peer(broker).scram, "alice", "wrong") is not None
    assert refusal(Peer(broker).plain, "nobody") == refusal(Peer(broker).plain, "alice", "wrong") is not None


def test_users_and_tokens_outlive_a_restart_and_first_users_stay_deleted(make_broker):
    broker = make_broker(settings=SETTINGS).start()
    peer = Peer(broker).scram("alice")
    token = peer.call("CreateDelegationToken", 3)
    assert peer.alter_user("a,b=ü") == peer.alter_user("bob", None) == 0
    broker.restart_after_kill()
    assert Peer(broker).scram("a=2Cb=3Dü").is_served() and Peer(broker).delegated(token).is_served()
    assert refusal(Peer(broker).scram, "bob")
    broker.settings["delegation.token.secret.key"] = "another"
    assert refusal(Peer(broker.restart_after_kill()).delegated, token)


def test_users_and_tokens_reach_all_brokers(tmp_path):
    between = {
        "inter.broker.listener.name": "PLAINTEXT",
        "sasl.mechanism.inter.broker.protocol": SHA256,
        "listener.name.plaintext.scram-sha-256.sasl.jaas.config": jaas("Scram", username="alice", password=PASSWORD),
    }
    with Cluster(tmp_path, SETTINGS | between) as cluster:
        peer = Peer(cluster.brokers[0]).scram("alice")
        token = peer.call("CreateDelegationToken", 3)
        assert peer.alter_user("erin") == 0
        for broker in cluster.brokers:
            wait_until(lambda: not refusal(Peer(broker).scram, "erin"))
            assert Peer(broker).delegated(token).is_served()
        assert len({Peer(broker).challenge("nobody") for broker in cluster.brokers}) == 1


def test_users_are_managed_with_rights_to_the_cluster(shared):
    bob = Peer(shared).scram("bob")
    assert bob.alter_user("alice", "mine") == bob.call("DescribeUserScramCredentials", 0)["errorCode"] == 31


# Delegation tokens


def test_who_may_do_what_with_a_token(shared):
    bob, carol, dave = (Peer(shared).plain(name) for name in ("bob", "carol", "dave"))
    token = bob.call("CreateDelegationToken", 3, renewers=[user("carol")], maxLifetimeMs=600_000)

    def sees(peer, owners=None):
        return token["hmac"] in [
            row["hmac"] for row in peer.call("DescribeDelegationToken", 3, owners=owners)["tokens"]
        ]

    def create_for_bob():
        return dave.call("CreateDelegationToken", 3, ownerPrincipalType="User", ownerPrincipalName="bob")["errorCode"]

    assert sees(bob) and sees(carol, [user("bob")]) and not sees(bob, [user("dave")]) and not sees(dave)
    assert create_for_bob() == 65
    for operation in (13, 14):
        allow(shared, "User:dave", operation, 7, "User:bob")
    assert sees(dave) and create_for_bob() == 0
    for api in ("RenewDelegationToken", "ExpireDelegationToken"):
        assert dave.call(api, 2, hmac=token["hmac"])["errorCode"] == 63
        assert bob.call(api, 2, hmac=b"other")["errorCode"] == 62
    longest = carol.call("ExpireDelegationToken", 2, hmac=token["hmac"], expiryTimePeriodMs=2**63 - 1)
    assert longest["expiryTimestampMs"] == token["issueTimestampMs"] + 600_000
    assert bob.call("CreateDelegationToken", 3, renewers=[user("x" * 3000)])["errorCode"] == 44

    delegate = Peer(shared).delegated(token)
    assert 0 < delegate.lifetime <= 600_000
    for verb in ("Create", "Renew", "Expire", "Describe"):
        assert delegate.call(f"{verb}DelegationToken", 2)["errorCode"] == 64
    assert refusal(Peer(shared).delegated, token | {"hmac": b"other"})
    bob.call("RenewDelegationToken", 2, hmac=token["hmac"], renewPeriodMs=1)
    wait_until(lambda: refusal(Peer(shared).delegated, token))
    assert bob.call("RenewDelegationToken", 2, hmac=token["hmac"])["errorCode"] == 66


def test_observed_rules_give_away_no_token(make_broker):
    broker = make_broker(settings=SETTINGS | AUTHORIZER | {"martlet.authorizer.mode": "observe"}).start()
    bob, carol = Peer(broker).plain("bob"), Peer(broker).plain("carol")
    assert bob.call("CreateDelegationToken", 3)["errorCode"] == 0
    assert carol.call("DescribeDelegationToken", 3, owners=None)["tokens"] == []
    assert (
        carol.call("CreateDelegationToken", 3, ownerPrincipalType="User", ownerPrincipalName="bob")["errorCode"] == 65
    )


@pytest.mark.nightly
def test_tokens_expire_in_time_after_the_clock_was_set_back(make_broker, tmp_path):
    clock = AdjustableClock(tmp_path / "clock")
    broker = make_broker(settings=SETTINGS)
    start_with_environment(broker, clock.environment)
    clock.shift("-30d")
    wait_until(lambda: "jumped back" in broker.log_text())
    bob = Peer(broker).plain("bob")
    short, renewed, expired = (bob.call("CreateDelegationToken", 3, maxLifetimeMs=ms) for ms in (1, -1, -1))
    assert bob.call("RenewDelegationToken", 2, hmac=renewed["hmac"], renewPeriodMs=1)["errorCode"] == 0
    assert bob.call("ExpireDelegationToken", 2, hmac=expired["hmac"], expiryTimePeriodMs=0)["errorCode"] == 0
    for token in (expired, renewed, short):
        wait_until(lambda: refusal(Peer(broker).delegated, token))


def test_expired_tokens_are_removed(make_broker):
    peer = Peer(make_broker(settings=SETTINGS | {"delegation.token.expiry.check.interval.ms": 20}).start()).scram(
        "alice"
    )
    _, kept = (peer.call("CreateDelegationToken", 1, maxLifetimeMs=lifetime)["tokenId"] for lifetime in (1, -1))
    wait_until(
        lambda: [row["tokenId"] for row in peer.call("DescribeDelegationToken", 1, owners=None)["tokens"]] == [kept]
    )


# OAuth


def test_each_algorithm_checks_its_signature(shared, keys):
    for key in keys:
        assert 0 < Peer(shared).bearer(key.token(aud=["other", "martlet"])).lifetime <= 3_600_000
        forged = key.token().rpartition(".")[0] + "." + key.token(sub="bob").rpartition(".")[2]
        assert refusal(Peer(shared).bearer, forged) == (58, '{"status":"invalid_token"}')


def test_tokens_that_are_refused(shared, keys):
    key, now, stranger = keys[0], time.time(), Key("ES256")
    for change in (
        {"iss": "other"},
        {"iss": None},
        {"aud": "other"},
        {"aud": None},
        {"exp": now - 60},
        {"exp": None},
        {"exp": 1e300},
        {"nbf": now + 600},
        {"sub": None},
        {"sub": ""},
        {"realm": {"roles": [1]}},
        {"header": {"alg": "HS256"}},
        {"header": {"kid": "ES256"}},
        {"header": {"kid": "unknown"}},
        {"header": {"crit": ["x"]}},
    ):
        assert refusal(Peer(shared).bearer, key.token(**change)), change
    for token in (
        key.token({"alg": "none"}).rpartition(".")[0] + ".",
        stranger.token({"jwk": stranger.public}),
        "a.b.c",
    ):
        assert refusal(Peer(shared).bearer, token), token
    assert Peer(shared).bearer(key.token(nbf=now + 20)).is_served(), "within the clock skew"


def test_groups_of_a_token_have_rights(shared, keys):
    allow(shared, "Group:staff", 8, 4, "kafka-cluster")
    for roles, error in ((["guests"], 31), (["guests", "staff"], 0)):
        peer = Peer(shared).bearer(keys[0].token(sub="frank", realm={"roles": roles}))
        assert peer.call("DescribeUserScramCredentials", 0)["errorCode"] == error
        assert peer.call("CreateDelegationToken", 2)["errorCode"] == 64, "a token would shed the groups"


def test_keys_follow_the_provider(make_broker, root):
    old, new, tls = Key("ES256", "old"), Key("ES256", "new"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(root.issue("CN=provider").file)
    with Provider([old], tls) as provider:
        broker = make_broker(settings=OAUTH | {KEYS_URL: provider.url}).start()
        # The provider is not trusted, so there are no keys. No error code makes the client give up.
        with pytest.raises(ConnectionError):
            Peer(broker).bearer(old.token())
        broker.settings["martlet.sasl.oauthbearer.jwks.ca.file"] = root.chain_file
        assert Peer(broker.restart_after_kill()).bearer(old.token()).is_served()
        provider.keys = [new]
        assert Peer(broker).bearer(new.token()).is_served()
        provider.keys = None
        assert refusal(Peer(broker).bearer, old.token())
        assert Peer(broker).bearer(new.token()).is_served()
        provider.keys = []
        wait_until(lambda: refusal(Peer(broker).bearer, new.token()))


def test_a_large_token_needs_only_the_advised_setting(make_broker, protocols, keys):
    broker = make_broker(settings=protocols["SASL_PLAINTEXT"] | {"sasl.server.max.receive.size": 200_000}).start()
    assert Peer(broker).bearer(keys[0].token(groups=[f"group-{number}" for number in range(6000)])).is_served()


def test_redirects_of_the_keys_keep_tls_and_take_no_credentials_along(make_broker, root):
    key, tls = Key("ES256"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(root.issue("CN=provider").file)
    with Provider(None, tls) as first, Provider([key], tls) as second, Provider([key]) as plain:
        settings = OAUTH | {
            KEYS_URL: first.url.replace("//", "//ann:secret@"),
            "martlet.sasl.oauthbearer.jwks.ca.file": root.chain_file,
        }
        for name, location, reason in [
            ("plain", plain.url, "only followed to https://"),
            ("circle", "/keys", "too many redirects"),
        ]:
            first.redirects = {"/keys": location}
            broker = make_broker(name, settings=settings).start()
            wait_until(lambda: reason in broker.log_text())
        first.redirects = {"/keys": "/moved", "/moved": second.url.removeprefix("https:")}
        wait_until(lambda: "read the keys" in broker.log_text())
        assert Peer(broker).bearer(key.token()).is_served()
        assert all(first.authorizations) and not any(second.authorizations) and not plain.authorizations


# Settings


def test_passwords_come_from_providers(make_broker, tmp_path, monkeypatch):
    secrets, classes = tmp_path / "secrets", "org.apache.kafka.common.config.provider"
    secrets.mkdir()
    monkeypatch.setenv("APP_DAVE", PASSWORD)
    (secrets / "all").write_text(f"erin={PASSWORD}\n")
    (secrets / "fred").write_text(PASSWORD)
    users = {
        "user_dave": "${env:APP_DAVE}",
        "user_erin": f"${{file:{secrets}/all:erin}}",
        "user_fred": f"${{dir:{secrets}:fred}}",
    }
    broker = make_broker(
        settings=SETTINGS
        | {
            "config.providers": "env,file,dir",
            "config.providers.env.class": f"{classes}.EnvVarConfigProvider",
            "config.providers.file.class": f"{classes}.FileConfigProvider",
            "config.providers.dir.class": f"{classes}.DirectoryConfigProvider",
            "config.providers.env.param.allowlist.pattern": "APP_.*",
            "config.providers.dir.param.allowed.paths": secrets,
            "listener.name.plaintext.plain.sasl.jaas.config": jaas("Plain", **users),
        }
    ).start()
    for name in ("dave", "erin", "fred"):
        assert Peer(broker).plain(name).is_served()
    assert refusal(Peer(broker).plain, "dave", users["user_dave"])
    (secrets / "fred").symlink_to((secrets / "fred").rename(tmp_path / "fred"))
    with pytest.raises(brokers.StartFailed, match="is outside config.providers.dir.param.allowed.paths"):
        broker.restart_after_kill()


@pytest.mark.parametrize(
    "key, value, advice",
    [
        ("sasl.enabled.mechanisms", "GSSAPI", "write sasl.enabled.mechanisms=SCRAM-SHA-512"),
        ("sasl.enabled.mechanisms", "OAUTHBEARER", KEYS_URL),
        ("martlet.sasl.plain.without.tls", "false", "martlet.sasl.plain.without.tls=true"),
        ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT", "needs a listener with SASL"),
        ("sasl.jaas.config", f'com.example.Module required password="{PASSWORD}";', "only Kafka's own"),
        ("sasl.jaas.config", jaas("Plain", user_a=PASSWORD)[:-1], "semicolon"),
        ("sasl.server.callback.handler.class", "com.example.Handler", "is not asked"),
        ("martlet.sasl.initial.credentials", f"alice={PASSWORD}", "entry 1"),
        (KEYS_URL, "ldap://localhost", "must begin with https://"),
    ],
)
def test_the_start_is_refused(make_broker, key, value, advice):
    with pytest.raises(brokers.StartFailed) as failed:
        make_broker(settings=SETTINGS | {key: value}).start()
    assert advice in failed.value.log and PASSWORD not in failed.value.log


def test_no_request_changes_who_may_log_in(shared):
    response = (
        Peer(shared)
        .scram("alice")
        .call(
            "IncrementalAlterConfigs",
            1,
            resources=[
                {
                    "resourceType": 4,
                    "resourceName": "1",
                    "configs": [{"name": f"listener.name.plaintext.{KEYS_URL}", "value": "file:/keys"}],
                }
            ],
        )
    )
    assert "Cannot update these configs dynamically" in response["responses"][0]["errorMessage"]
