"""One login policy serves the console, the registry and the metrics, and a session ends with its credential."""

import base64
import hmac
import http.client
import json
import re

import pytest

from testkit import brokers, cli, clusters, sasl
from testkit.http_api import SETTINGS, Api, refusal
from testkit.registries import Registry, avro
from testkit.sasl import PASSWORD
from testkit.secured import AUTHORIZER, Secured, trusting
from testkit.waiting import wait_for_value, wait_until

pytestmark = pytest.mark.martlet
KEY = sasl.Key("ES256")
LOGINS = {
    "sasl.enabled.mechanisms": f"{sasl.SHA256},OAUTHBEARER",
    "martlet.sasl.initial.credentials": sasl.initial_credentials("admin", "nobody", "scraper", "watcher"),
    "martlet.sasl.oauthbearer.groups.claim": "groups",
    "connection.failed.authentication.delay.ms": 0,
}
# What a reverse proxy on this machine adds for a client on another one.
REMOTE = {"X-Forwarded-For": "192.0.2.1"}
NAMES_WITHHELD = "\nmartlet_metrics_names_withheld 1\n"
LEFT_OUT = {"_claim_names": {"groups": "src1"}, "_claim_sources": {"src1": {"endpoint": "https://graph.example/"}}}


def secured(directory, settings=None):
    """Its first listener needs a login, and its second needs none."""
    settings = SETTINGS | LOGINS | trusting(KEY, directory) | (settings or {})
    return Secured(directory, settings, ["SASL_PLAINTEXT", "PLAINTEXT"])


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    settings = AUTHORIZER | {
        "inter.broker.listener.name": "PLAINTEXT",
        "super.users": "User:admin;User:ANONYMOUS",
        "martlet.metrics.users": "User:other; User:scraper",
    }
    with secured(tmp_path_factory.mktemp("logins"), settings) as broker:
        admin = Api(broker).basic("admin")
        admin.produce(admin.create("hidden"), "record")
        yield broker


@pytest.fixture
def api(shared, request):
    request.node.brokers = [shared]
    return Api(shared)


def registry_status(api, method="GET", path="/subjects", body=None):
    connection = http.client.HTTPConnection(Registry(api.broker).url.removeprefix("http://"), timeout=120)
    try:
        connection.request(method, path, body and json.dumps(body), api.headers)
        return connection.getresponse().status
    finally:
        connection.close()


def scrape(api):
    """The status and the text of the metrics. While a shard is blocked no login is checked, so that is waited out."""

    def read():
        response = api.request("GET", "/metrics")
        return response.status, response.read().decode()

    return wait_for_value(read, lambda found: NAMES_WITHHELD not in found[1])


def statuses(api):
    """Of the console, the registry and the metrics."""
    return [api.request("GET", "/api/v1/topics").status, registry_status(api), scrape(api)[0]]


def metrics(api):
    return api.request("GET", "/metrics").read().decode()


def log_in(api, user="admin"):
    return api.post("/session", user=user, password=PASSWORD)["token"]


# Who needs a login


def test_an_open_listener_between_brokers_opens_no_port(api):
    assert statuses(api) == statuses(api.basic("admin", "wrong")) == [401] * 3
    assert registry_status(api, "POST", "/subjects/s/versions", avro()) == 401
    assert statuses(api.basic("admin")) == statuses(api.bearer(KEY.token(sub="admin"))) == [200] * 3


def test_other_sites_and_unknown_names_are_refused_on_every_port(api):
    admin = api.basic("admin")
    for headers in ({"Origin": "http://other.example"}, {"Sec-Fetch-Site": "cross-site"}, {"Host": "other.example"}):
        assert statuses(admin.sending(headers)) == [403] * 3
        assert registry_status(admin.sending(headers), "POST", "/subjects/s/versions", avro()) == 403


def test_beside_logins_an_open_listener_admits_only_this_machine(tmp_path):
    with secured(tmp_path) as broker:
        remote = Api(broker).sending(REMOTE)
        assert statuses(Api(broker)) == statuses(remote.basic("nobody")) == [200] * 3
        assert statuses(remote) == [401] * 3
        broker.settings["martlet.console.anonymous.remote"] = "true"
        assert statuses(Api(broker.restart_after_kill()).sending(REMOTE)) == [200] * 3


def test_an_open_broker_serves_programs_under_any_name_but_no_browser(make_broker):
    program = Api(make_broker(settings=SETTINGS).start()).sending(REMOTE | {"Host": "schema-registry:8081"})
    assert statuses(program) == [403, 200, 200]
    for headers in ({"User-Agent": "Mozilla/5.0"}, {"Origin": "http://schema-registry:8081"}):
        assert statuses(program.sending(headers)) == [403] * 3


def test_the_console_checks_tokens_as_strictly_as_a_listener(tmp_path):
    stricter = {"listener.name.sasl_plaintext.sasl.oauthbearer.expected.issuer": "stricter"}
    with pytest.raises(brokers.StartFailed, match="by other rules than SASL_PLAINTEXT"):
        with secured(tmp_path, stricter | {"martlet.registry.listeners": ""}):
            pass


def test_commands_find_a_registry_whose_port_the_system_has_chosen(make_broker):
    broker = make_broker(settings=SETTINGS).start()
    Registry(broker).register("found", avro())
    assert "found" in cli.call(broker, "schema", "list")


# Metrics


def test_only_a_permitted_scraper_gets_names(api):
    rule = {"permission": "allow", "operation": "describe", "type": "cluster", "pattern": "kafka-cluster"}
    api.basic("admin").post("/acls", principal="User:watcher", **rule)
    for user in ("admin", "scraper", "watcher"):
        wait_until(lambda user=user: 'topic="hidden"' in metrics(api.basic(user)), what=f"the metrics of {user}")
    assert scrape(api.basic("nobody"))[0] == 403
    assert "hidden" not in metrics(api) + metrics(api.basic("nobody"))
    assert api.basic("scraper").items("/topics") == [] and refusal(api.basic("scraper").get, "/acls") == 403
    for path in ("live", "ready", "in-sync"):
        response = api.request("GET", f"/health/{path}")
        assert response.status == 200 and b"hidden" not in response.read()


def test_a_setting_opens_the_metrics_and_nothing_else(tmp_path):
    settings = AUTHORIZER | {"inter.broker.listener.name": "PLAINTEXT", "martlet.metrics.users": "User:ANONYMOUS"}
    with secured(tmp_path, settings) as broker:
        assert statuses(Api(broker).sending(REMOTE)) == [401, 401, 200]


# Groups


@pytest.mark.parametrize("claims", [LEFT_OUT, {"hasgroups": True}], ids=["claim names", "hasgroups"])
def test_a_token_whose_groups_were_left_out_is_refused_on_every_port(api, claims):
    token = KEY.token(sub="admin", **claims)
    assert statuses(api.bearer(token)) == [401] * 3 and refusal(api.post, "/session", token=token) == 401
    with pytest.raises(sasl.Refused):
        sasl.Peer(api.broker).bearer(token)
    assert sasl.Peer(api.broker).bearer(KEY.token(sub="admin")).is_served()


# Sessions


def test_a_copy_of_the_metadata_opens_no_session(api):
    def tag(secret, signed):
        return hmac.digest(hmac.digest(secret, b"Martlet HTTP API", "sha256"), b"session." + signed, "sha256")

    genuine = base64.urlsafe_b64decode(log_in(api, "nobody").removeprefix("session.") + "==")
    expiry, claims = genuine[32:40], json.loads(genuine[40:])
    stored = b"".join(path.read_bytes() for path in (api.broker.data / "metadata").iterdir()).rstrip(b"\0")
    candidates = (stored[start : start + 32] for start in range(len(stored)))
    secret = next(each for each in candidates if tag(each, genuine[32:]) == genuine[:32])

    def status(claims):
        signed = expiry + json.dumps(claims).encode()
        return refusal(api.bearer("session." + sasl.url_text(tag(secret, signed) + signed)).get, "/session")

    assert status(claims) is None
    admin = {"principals": ["User:admin"]}
    assert status(admin) == status(admin | {"signature": claims.get("signature")}) == 401


def test_a_deleted_user_loses_its_grants_unless_they_are_to_be_kept(api):
    admin = api.basic("admin")
    admin.post("/acls", principal="User:leaver", permission="allow", operation="read", type="topic", pattern="t")
    for query, count in ({"keepAcls": "true"}, 1), ({}, 0):
        admin.call("PUT", "/users/leaver", password=PASSWORD)
        admin.delete("/users/leaver", **query)
        assert len(admin.items("/acls", filter="leaver")) == count


def test_a_logout_ends_its_session_and_no_other(api):
    oauth = KEY.token(sub="admin")
    for open_session in (lambda: log_in(api), lambda: api.post("/session", token=oauth)["token"]):
        ended, other = open_session(), open_session()
        derived = api.post("/session", token=ended)["token"]
        stream = api.bearer(ended).follow("hidden")
        api.bearer(ended).delete("/session")
        assert refusal(api.bearer(ended).get, "/topics") == refusal(api.bearer(derived).get, "/topics") == 401
        assert refusal(api.post, "/session", token=ended) == stream.ending() == 401
        assert api.bearer(other).get("/topics") and api.bearer(open_session()).get("/topics")


def test_a_logout_survives_a_kill(tmp_path):
    with secured(tmp_path, AUTHORIZER) as broker:
        ended, other = log_in(Api(broker)), log_in(Api(broker))
        Api(broker).bearer(ended).delete("/session")
        api = Api(broker.restart_after_kill())
        assert [refusal(api.bearer(token).get, "/session") for token in (ended, other)] == [401, None]


@pytest.mark.parametrize("change", ["password", "deletion"])
def test_a_remembered_login_ends_with_its_password_on_every_port(api, change):
    admin, user = api.basic("admin"), api.basic(change)
    admin.call("PUT", f"/users/{change}", password=PASSWORD)
    assert statuses(user) == [200, 200, 403]
    if change == "password":
        admin.call("PUT", f"/users/{change}", password="another")
    else:
        admin.delete(f"/users/{change}")
    assert statuses(user) == [401] * 3


def open_cluster(directory):
    """Its brokers and the visitors from this machine are super users."""
    settings = AUTHORIZER | {
        "super.users": "User:admin;User:ANONYMOUS",
        "martlet.sasl.initial.credentials": sasl.initial_credentials("admin", "alice"),
    }
    return clusters.Cluster(directory, SETTINGS | settings)


@pytest.mark.nightly
def test_a_logout_reaches_every_broker_also_after_an_outage_of_etcd(tmp_path):
    with open_cluster(tmp_path) as cluster:
        apis = [Api(broker) for broker in cluster.brokers]

        def await_everywhere(token, status):
            wait_until(lambda: all(refusal(api.bearer(token).get, "/session") == status for api in apis))

        first, second = log_in(apis[0]), log_in(apis[0])
        await_everywhere(first, None)
        apis[1].bearer(first).delete("/session")
        await_everywhere(first, 401)
        with clusters.stopped_etcd(cluster):
            assert refusal(apis[1].bearer(second).delete, "/session") == 503
            assert refusal(apis[1].bearer(second).get, "/session") == 401
        await_everywhere(second, 401)


@pytest.mark.nightly
def test_a_logout_during_an_outage_of_etcd_survives_a_kill(tmp_path):
    with open_cluster(tmp_path) as cluster:
        first, second, _ = cluster.brokers
        token = log_in(Api(first))
        with clusters.stopped_etcd(cluster):
            assert refusal(Api(first).bearer(token).delete, "/session") == 503
            first.kill()
        assert refusal(Api(first.start()).bearer(token).get, "/session") == 401
        wait_until(lambda: refusal(Api(second).bearer(token).get, "/session") == 401)
        wait_until(lambda: not (first.data / "unstored-logouts").exists())


@pytest.mark.nightly
def test_a_waiting_request_ends_with_its_user(tmp_path):
    with open_cluster(tmp_path) as cluster:
        admin = Api(cluster.brokers[0]).basic("admin")
        rule = {"permission": "allow", "operation": "write", "type": "topic", "pattern": "slow"}
        admin.post("/acls", principal="User:alice", **rule)
        admin.post("/topics", topic="slow", partitions=1, replicationFactor=3, config={"min.insync.replicas": "3"})
        admin.basic("alice").produce("slow", "first")
        cluster.brokers[2].stop()
        body = json.dumps({"records": [{"value": "waits for the third replica"}]})
        with admin.basic("alice").sent("POST", "/api/v1/topics/slow/records", body) as waiting:
            wait_until(lambda: "NOT_ENOUGH_REPLICAS" in "".join(metrics(Api(each)) for each in cluster.brokers[:2]))
            admin.delete("/users/alice", keepAcls="true")
            assert waiting.getresponse().status == 401


@pytest.mark.nightly
def test_a_broker_that_is_cut_off_shows_its_trouble_and_no_name(tmp_path):
    cluster = open_cluster(tmp_path)
    lonely = cluster.brokers[2]
    with clusters.Relay(cluster.etcd, lonely) as relay, cluster:
        admin = Api(lonely).basic("admin")
        wait_until(lambda: not refusal(admin.post, "/topics", topic="hidden", partitions=1, replicationFactor=3))
        wait_until(lambda: 'topic="hidden"' in metrics(admin))
        relay.is_cut = True
        wait_until(lambda: NAMES_WITHHELD in metrics(admin))
        wait_until(lambda: re.search(r'^martlet_etcd_problem{problem="unavailable"} 1$', metrics(admin), re.MULTILINE))
        assert "hidden" not in metrics(admin)
