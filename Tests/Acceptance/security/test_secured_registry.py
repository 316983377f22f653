"""HTTPS, and who may do what in the schema registry."""

import contextlib
import re
import shutil
import socket
import ssl
import subprocess

import pytest
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient, SchemaRegistryError

from testkit import brokers, sasl
from testkit.certificates import Identity
from testkit.registries import Registry, avro, referring
from testkit.reserved_ports import reserve_ports
from testkit.secured import AUTHORIZER, Secured, password_of, trusting
from testkit.secured_registry import Caller, curl
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet

KEY = sasl.Key("ES256")
ORDER, SECRET = avro("Order"), avro("Secret")
FORBIDDEN = 40301


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    place, (port, *ports) = tmp_path_factory.mktemp("registry"), reserve_ports(5)
    settings = (
        AUTHORIZER
        | trusting(KEY, place)
        | {
            "sasl.enabled.mechanisms": sasl.SHA512,
            "ssl.client.auth": "required",
            "martlet.sasl.oauthbearer.groups.claim": "groups",
            "martlet.http.listeners": "https://127.0.0.1:0",
            "martlet.registry.listeners": f"https://127.0.0.1:{port},127.0.0.1:0",
            "martlet.audit.file": place / "audit",
        }
    )
    with Secured(place, settings, ports=ports) as broker:
        broker.metrics, broker.https = re.findall(r"https://[\d.:]+", broker.log_text())[-2:]
        certified = broker.client("SSL") | {"ssl.keystore.location": broker.authority.issue("CN=broker").file}
        broker.add_users("admin", "reader", "writer", "owner", "newcomer", client=certified)
        for rule in (
            "reader reader orders",
            "Group:shop reader orders",
            "writer writer orders",
            "owner admin --subject shop.*",
        ):
            broker.call("acl", "grant", *rule.split())
        admin = Caller(broker, "admin")
        assert [
            admin.register(*each) for each in [("orders-value", ORDER), ("copy", ORDER), ("secret-value", SECRET)]
        ] == [1, 1, 2]
        admin.register(":.hidden:orders-key", SECRET)
        admin.register("referrer", referring(avro(order="Order"), "Order", "orders-value"))
        yield broker
        assert broker.stop() == 0
    assert not re.search(f"s3cret|{sasl.ANY_TOKEN}", broker.log_text() + (place / "audit").read_text())


def await_audit(broker, *words):
    wait_until(
        lambda: any(
            all(word in line for word in words) for line in (broker.directory / "audit").read_text().splitlines()
        )
    )


def test_logins(broker):
    def bearer(**claims):
        return Caller(broker, options=["--oauth2-bearer", KEY.token(**claims)])

    assert Caller(broker).get("/subjects") == bearer().get("/subjects") == []
    assert Caller(broker, "reader").get("/subjects") == bearer(groups=["shop"]).get("/subjects") == ["orders-value"]
    wrong = [Caller(broker, options=each) for each in (["--user", "reader:wrong"], ["-H", "Authorization: Basic !"])]
    for caller in (bearer(exp=1), Caller(broker, "unknown"), *wrong):
        assert caller.refusal("GET", "/subjects") == 401
    assert curl(broker, *Caller(broker, "reader").options, Registry(broker).url)[0] == 200, "loopback needs no TLS"
    large = avro("Large", text=("string", "x" * 100_000))
    assert Caller(broker, "owner").call("POST", "/subjects/shop.large/versions", large)["schema"] == large["schema"]
    await_audit(broker, "login failed", "User:reader", "registry")


def test_each_route_needs_its_right(broker):
    tails = ("metadata", "versions", "versions/1", "versions/1/schema", "versions/1/referencedby")
    reads = [("GET", "/subjects/{}/" + tail) for tail in tails] + [
        ("GET", "/config/{}"),
        ("GET", "/mode/{}"),
        ("POST", "/subjects/{}"),
        ("POST", "/compatibility/subjects/{}/versions"),
        ("POST", "/compatibility/subjects/{}/versions/1"),
    ]
    writes = reads + [("POST", "/subjects/{}/versions")]
    changes = (
        writes
        + [(method, path) for method in ("PUT", "DELETE") for path in ("/config/{}", "/mode/{}")]
        + [
            ("POST", "/subjects/{}/versions?force=true"),
            ("DELETE", "/subjects/{}/versions/1"),
            ("DELETE", "/subjects/{}"),
        ]
    )
    routes = (
        changes
        + [(method, path) for method in ("GET", "PUT", "DELETE") for path in ("/config", "/mode", "/config/:.hidden:")]
        + [("DELETE", "/contexts/shop.a"), ("GET", "/contexts/hidden/subjects/{}/versions")]
    )
    for user, subject, allowed in [
        (None, "orders-value", []),
        ("reader", "orders-value", reads),
        ("writer", "orders-value", writes),
        ("writer", "orders", []),
        ("owner", "shop.a", changes),
    ]:
        call = Caller(broker, user).refusal
        assert [
            (method, path) for method, path in routes if call(method, path.format(subject), ORDER) != FORBIDDEN
        ] == allowed
    await_audit(broker, "refused", "User:reader", "topic orders")
    await_audit(broker, "changed", "User:owner", "registered version 1 of 'shop.a'")


def test_what_may_not_be_read_is_not_there(broker):
    admin, reader = Caller(broker, "admin"), Caller(broker, "reader")
    guid = admin.get("/schemas/ids/2")["guid"]
    for path in [
        *(f"/schemas/ids/2{tail}" for tail in ("", "/schema", "/subjects", "/versions", "?subject=secret-value")),
        f"/schemas/guids/{guid}",
        f"/schemas/guids/{guid}/ids",
        "/schemas/ids/1?subject=:.hidden:orders-key",
    ]:
        assert (admin.refusal("GET", path), reader.refusal("GET", path)) == (None, 40403), path
    assert (
        admin.get("/subjects/orders-key/versions/1")
        and reader.refusal("GET", "/subjects/orders-key/versions/1") == 40401
    )
    for path, hidden in [
        ("/subjects", "secret"),
        ("/schemas", "Secret"),
        ("/contexts", "hidden"),
        ("/schemas/ids/1/subjects", "copy"),
        ("/schemas/ids/1/versions", "copy"),
        ("/schemas/ids/1?subject=copy", "copy"),
        ("/schemas/ids/1?subject=orders-key", "Secret"),
        ("/subjects/orders-value/versions/1/referencedby", "3"),
    ]:
        assert hidden in str(admin.get(path)) and hidden not in str(reader.get(path)), path


def test_references_aliases_and_imports_lead_no_further(broker):
    admin, owner = Caller(broker, "admin"), Caller(broker, "owner")
    outer = referring(avro("Outer", inner="Secret"), "Secret", "secret-value")
    assert owner.refusal_of("shop.outer", outer) == FORBIDDEN
    admin.register("shop.outer", outer)
    assert owner.refusal("GET", "/subjects/shop.outer/versions/1?format=resolved") == FORBIDDEN
    assert owner.refusal_of("shop.far", referring(avro(inner="Outer"), "Outer", "shop.outer")) == FORBIDDEN
    assert owner.refusal("PUT", "/config/shop.alias", {"alias": "secret-value"}) == FORBIDDEN
    admin.call("PUT", "/config/shop.alias", {"alias": "secret-value"})
    assert owner.refusal("GET", "/subjects/shop.alias/versions/1") == FORBIDDEN
    assert (
        owner.refusal("PUT", "/mode/shop.new", {"mode": "IMPORT"})
        == owner.refusal_of("shop.new", ORDER | {"id": 99})
        == FORBIDDEN
    )


def test_observed_requests_become_rules(broker):
    newcomer = Caller(broker, "newcomer")
    broker.call("config", "set", "--broker", "default", "martlet.authorizer.mode=observe")
    newcomer.register("news", ORDER)
    broker.call("acl", "suggest", "--execute")
    broker.call("config", "set", "--broker", "default", "martlet.authorizer.mode=enforce")
    assert newcomer.get("/subjects") == ["news"]


def test_confluents_client_and_the_commands(broker):
    client = SchemaRegistryClient(
        {
            "url": broker.https,
            "ssl.ca.location": str(broker.authority.chain_file),
            "basic.auth.user.info": f"writer:{password_of('writer')}",
        }
    )
    assert client.register_schema("orders-value", Schema(ORDER["schema"], "AVRO")) == 1
    with pytest.raises(SchemaRegistryError, match="not allowed to read the subject 'secret-value'"):
        client.get_latest_version("secret-value")
    assert "secret-value" in broker.call("schema", "list")
    token = broker.authority.write(KEY.token(sub="reader").encode()).as_uri()
    for login in (
        {"basic.auth.user.info": f"reader:{password_of('reader')}"},
        {"sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url": token},
    ):
        listed = broker.call("schema", "list", client=broker.client() | login | {"schema.registry.url": broker.https})
        assert "orders-value" in listed and "secret-value" not in listed


def test_metrics_are_served_with_renewed_certificates(broker):
    renewed = broker.authority.issue("CN=broker")
    renewed.file.rename(broker.settings["ssl.keystore.location"])
    address = broker.host, int(broker.metrics.rpartition(":")[2])
    wait_until(lambda: ssl.get_server_certificate(address).encode() in renewed.chain_pem)
    for version in ("1.2", "1.3"):
        assert (
            curl(broker, *Caller(broker, "admin").options, "--tls-max", version, broker.metrics + "/metrics")[0] == 200
        )


def test_https_needs_a_certificate(make_broker):
    with pytest.raises(brokers.StartFailed, match="ssl.keystore.location is not set"):
        make_broker(settings={"martlet.http.listeners": "https://127.0.0.1:0"}).start()


def test_a_key_store_that_https_cannot_use_is_not_stored(broker):
    assert (
        "there is no file"
        in broker.run("config", "set", "--broker", "1", "listener.name.https.ssl.keystore.location=/missing").stderr
    )


def test_a_rule_for_subjects_closes_those_of_a_topic_as_explain_says(broker):
    for change, refusal in (("deny", FORBIDDEN), ("revoke --deny", None)):
        broker.call(*f"acl {change} reader reader --subject orders*".split())
        assert Caller(broker, "reader").refusal("GET", "/subjects/orders-value/versions") == refusal
        assert broker.run(*"acl explain reader read --subject orders-value".split()).returncode == bool(refusal)


def test_the_registry_lets_nobody_in_whom_no_listener_would(tmp_path):
    settings = trusting(KEY, tmp_path) | {
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "martlet.registry.listeners": "127.0.0.1:0",
    }
    with Secured(tmp_path, settings, ["SASL_SSL"]) as broker:
        assert curl(broker, Registry(broker).url + "/schemas/ids/1")[0] == 401
    broker.settings["listener.name.sasl_ssl.sasl.oauthbearer.expected.issuer"] = "stricter"
    with pytest.raises(brokers.StartFailed, match="by other rules than SASL_SSL"):
        broker.start()


def test_unfinished_requests_take_bounded_memory_and_lock_nobody_out(broker):
    before, port = broker.resident_bytes(), int(Registry(broker).url.rpartition(":")[2])
    with contextlib.ExitStack() as stack:
        for size in [3_900_000] * 100 + [1] * 600:
            connection = stack.enter_context(socket.create_connection((broker.host, port)))
            with contextlib.suppress(ConnectionError):
                connection.sendall(
                    b"POST /subjects/s HTTP/1.1\r\nHost: h\r\nContent-Length: 4000000\r\n\r\n" + bytes(size)
                )
            assert broker.resident_bytes() - before < 250 << 20
        assert Caller(broker, "reader").get("/subjects")


def test_a_trust_store_replaces_the_authorities_of_the_system(broker, tmp_path):
    system = tmp_path / "certs"
    system.mkdir()
    shutil.copy(broker.authority.chain_file, system / "authority.pem")
    subprocess.run(["openssl", "rehash", system], check=True)
    mounted = [
        "unshare",
        "--map-root-user",
        "--mount",
        "sh",
        "-ec",
        f'mount --bind {system} /etc/ssl/certs; "$@"',
        "sh",
    ]
    if subprocess.run([*mounted, "true"]).returncode != 0:
        pytest.skip("it needs a mount namespace")
    settings = broker.client() | {"ssl.ca.location": Identity(tmp_path, "CN=other").chain_file}
    command = [broker.binary, "schema", "list", "--registry", broker.https, "--command-config", broker.file(settings)]
    refused = subprocess.run([*mounted, *command], capture_output=True, text=True)
    assert refused.returncode != 0 and "certificate" in refused.stderr
