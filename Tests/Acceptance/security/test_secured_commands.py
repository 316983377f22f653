"""Martlet's commands as clients of secured listeners."""

import json
import os
import subprocess
from types import SimpleNamespace

import pytest

from testkit import sasl
from testkit.certificates import Identity
from testkit.cli import martlet
from testkit.paths import BINARY
from testkit.programs import Program
from testkit.secured import AUTHORIZER, Secured, output, password_of, trusting
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet

KEY = sasl.Key("ES256")


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    place = tmp_path_factory.mktemp("secured")
    settings = (
        AUTHORIZER
        | trusting(KEY, place)
        | {
            "sasl.enabled.mechanisms": ",".join(sasl.MECHANISMS),
            "listener.name.sasl_plaintext.sasl.enabled.mechanisms": sasl.SHA512,
            "ssl.client.auth": "required",
            "delegation.token.secret.key": "key",
            "martlet.audit.file": place / "audit",
            "listener.name.sasl_ssl.scram-sha-256.connections.max.reauth.ms": 2000,
        }
    )
    with Secured(place, settings) as broker:
        broker.certified = broker.client("SSL") | {"ssl.keystore.location": broker.authority.issue("CN=broker").file}
        broker.add_users("admin", "nobody", client=broker.certified)
        broker.call("topic", "create", "orders")
        yield broker


@pytest.fixture(scope="module")
def oauth(broker):
    with sasl.token_endpoint(KEY) as url:
        yield broker.client() | {
            "sasl.mechanism": "OAUTHBEARER",
            "sasl.oauthbearer.token.endpoint.url": url,
            "sasl.oauthbearer.client.credentials.client.id": "app",
            "sasl.oauthbearer.client.credentials.client.secret": "right",
            "sasl.oauthbearer.scope": "a b",
        }


def token_file(broker, **claims):
    return {"sasl.oauthbearer.token.endpoint.url": broker.authority.write(f"{KEY.token(**claims)}\n".encode()).as_uri()}


def test_each_login(broker, oauth):
    peer = sasl.Peer(SimpleNamespace(host=broker.host, port=broker.ports["SASL_PLAINTEXT"]))
    token = peer.scram("admin", password_of("admin"), sasl.SHA512).call("CreateDelegationToken", 3)
    java = broker.client(user="unused")
    clients = [
        broker.certified,
        broker.client(),
        broker.client("SASL_PLAINTEXT"),
        oauth,
        oauth | token_file(broker, sub="admin"),
        java
        | {
            "sasl.mechanism": "PLAIN",
            "sasl.jaas.config": sasl.jaas("Plain", username="admin", password=password_of("admin")),
        },
        java
        | {
            "sasl.jaas.config": sasl.jaas(
                "Scram", username=token["tokenId"], password=sasl.text(token["hmac"]), tokenauth="true"
            )
        },
    ]
    line = "x" * 300_000 + "\n"
    for client in clients:
        broker.call("produce", "logins", stdin=line, client=client)
    assert broker.call("consume", "logins", "--from", "beginning", "--until-end") == line * len(clients)
    assert broker.address_of("SASL_SSL") in broker.run("doctor").stdout


@pytest.mark.nightly
def test_commands_outlive_their_sessions(broker):
    def logins():
        lines = (broker.directory / "audit").read_text().split("\n")[:-1]
        return sum(line["count"] for line in map(json.loads, lines) if line.get("mechanism") == sasl.SHA256)

    settings = broker.file(broker.client() | {"sasl.mechanism": sasl.SHA256})
    with (
        Program(BINARY, "produce", "orders", "--command-config", settings, stdin=subprocess.PIPE) as idle,
        Program(BINARY, "consume", "orders", "--from", "beginning", "--command-config", settings) as busy,
    ):
        print("early", file=idle.process.stdin, flush=True)
        # Three connections, and two renewals of the one that fetches.
        wait_until(lambda: logins() >= 5)
        print("late", file=idle.process.stdin, flush=True)
        busy.wait_for("late")
        assert busy.lines == ["early", "late"] and not idle.lines


@pytest.mark.nightly
def test_refusals_end_a_command_with_their_reason(broker, oauth, tmp_path):
    good = broker.client()
    for client, reason in [
        (good | {"sasl.password": "wrong"}, "the login by SCRAM-SHA-512 failed"),
        (broker.client("SASL_PLAINTEXT") | {"sasl.mechanism": "PLAIN"}, "the listener offers SCRAM-SHA-512"),
        (
            good | {"ssl.ca.location": Identity(tmp_path, "CN=foreign").chain_file},
            "certificate of the other side is refused",
        ),
        (good | {"security.protocol": "SSL"}, "the listener wants a login"),
        (
            good | {"security.protocol": "SASL_PLAINTEXT", "bootstrap.servers": broker.address_of("PLAINTEXT")},
            "takes no login",
        ),
        (broker.client("SSL"), "certificate required"),
        (oauth | {"sasl.oauthbearer.client.credentials.client.secret": "wrong"}, "status 401"),
        (oauth | token_file(broker, exp=1), "the login by OAUTHBEARER failed"),
        (broker.client(user="nobody"), "ACLs do not allow"),
    ]:
        for command in ("topic describe orders", "produce orders", "consume orders", "consume orders --group g"):
            done = broker.run(*command.split(), "--timeout", "1000", stdin="line", client=client)
            assert done.returncode == 1 and done.stderr.count(reason) == 1, (command, reason, done.stderr)


def test_mixed_up_protocols_and_wrong_settings_are_told(broker):
    good = broker.client()
    for client, reason in [
        (good | {"security.protocol": "PLAINTEXT"}, "TLS"),
        (good | {"bootstrap.servers": broker.address_of("PLAINTEXT")}, "without TLS"),
        ({"ssl.ca.location": "ca.pem"}, "security.protocol must be"),
        (good | {"sasl.mechanism": "DIGEST-MD5"}, "sasl.mechanism must be one of"),
        (good | {"sasl.jaas.config": 'Module required password="s3cret"'}, "a semicolon"),
    ]:
        errors = broker.run("topic", "list", "--timeout", "2", client=client).stderr
        assert reason in errors and "s3cret" not in errors


def test_users(broker):
    assert "the password is empty" in broker.run("user", "create", "alice").stderr
    broker.add_users("alice", client=broker.client())
    broker.call("topic", "list", client=broker.client(user="alice"))
    assert '{"user":"alice","mechanisms":["SCRAM-SHA-256","SCRAM-SHA-512"]}' in broker.call("user", "list", "--json")
    broker.call("user", "delete", "alice")
    assert "alice" not in broker.call("user", "list")
    assert "there is no user alice" in broker.run("user", "delete", "alice").stderr


def test_deleting_the_own_user_is_asked_for(broker):
    broker.add_users("own", client=broker.client())
    broker.call("acl", "grant", "own", "admin", "--cluster")
    command = [BINARY, "user", "delete", "own", "--command-config", broker.file(broker.client(user="own"))]
    assert "--yes" in martlet(*command[1:], input="y\n", timeout=120).stderr
    for response, status in [(b"\n", 1), (b"y\n", 0)]:
        keyboard, terminal = os.openpty()
        os.write(keyboard, response)
        done = subprocess.run(command, stdin=terminal, capture_output=True, text=True, timeout=120)
        os.close(keyboard)
        os.close(terminal)
        assert done.returncode == status and "Delete it?" in done.stderr
        assert ("own" in broker.call("user", "list").split()) == bool(status)


def test_a_placeholder_is_not_sent_as_the_password(broker):
    assert (
        "has a placeholder"
        in broker.run("topic", "list", client=broker.client() | {"sasl.password": "${env:HOME}"}).stderr
    )


def test_profiles(broker, tmp_path):
    def run(*arguments, stdin="", **environment):
        environment["XDG_CONFIG_HOME"] = str(tmp_path / "config")
        return martlet(*arguments, input=stdin, env=os.environ | environment, timeout=120)

    def is_admin(*arguments, stdin="", **environment):
        return "orders" in output(run("topic", "list", *arguments, **environment))

    anonymous = broker.address_of("PLAINTEXT")
    output(run("profile", "create", "production", "--command-config", broker.file(broker.client())))
    output(run("profile", "create", "open", "-b", anonymous))
    output(run("profile", "use", "open"))
    assert not is_admin() and is_admin("--profile", "production")
    output(run("profile", "use", "production"))
    assert is_admin() and not is_admin("-b", anonymous) and not is_admin(MARTLET_BOOTSTRAP=anonymous)
    assert "*  production" in output(run("profile", "list"))
    assert "there is no profile 'other'" in run("profile", "use", "other").stderr
    output(run("profile", "use", "--none"))
    assert "*" not in output(run("profile", "list"))
