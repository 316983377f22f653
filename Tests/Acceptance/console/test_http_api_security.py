"""Who may use the HTTP API, from where, and with whose rights."""

import contextlib
import hmac
import itertools
import json
import re
import socket
import struct
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from testkit import brokers, cli, clusters, mirrors, sasl
from testkit.certificates import Identity
from testkit.http_api import (
    OPERATIONS,
    SETTINGS,
    Api,
    Problem,
    column,
    open_transaction,
    places,
    problem,
    refusal,
    values,
)
from testkit.registries import Registry, avro
from testkit.sasl import PASSWORD
from testkit.secured import AUTHORIZER, Secured, trusting
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
nightly = pytest.mark.nightly
KEY = sasl.Key("ES256")
NUMBERS = itertools.count()
RULE = {"permission": "allow", "principal": "User:hidden", "operation": "read", "type": "topic", "pattern": "hidden"}
EMPTY = {"items": [], "total": 0}
# For each operation: valid parameters, and what a user without rights gets, which is a status or some members of the
# result.
WITHOUT_RIGHTS = {
    "getSession": ({}, {"principal": "User:nobody"}),
    "logIn": ({"user": "hidden", "password": "wrong"}, 401),
    "logOut": ({}, {}),
    "listPermissions": ({"resource": "topic"}, {"items": [{"resource": "topic", "operations": []}]}),
    "getCluster": ({}, {"topics": 0, "partitions": 0, "size": 0, "history": []}),
    "getAttention": ({}, {"behind": [], "deadLetters": []}),
    "listFindings": ({}, {}),
    "listClients": ({"internal": "true"}, {}),
    "getClient": ({}, {"state": "disconnected", "instances": [], "watchRemainingMs": None}),
    "watchClient": ({}, 403),
    "unwatchClient": ({}, 403),
    "createTopic": ({"topic": "new"}, 403),
    "alterTopic": ({"partitions": 2, "config": {"retention.ms": "1d"}}, 403),
    "trimTopic": ({"all": True}, 403),
    "produce": ({"records": [{"value": None}]}, 403),
    "replayRecords": ({"target": "hidden"}, 403),
    "createQueue": ({"queue": "new"}, 403),
    "takeJobs": ({"group": "hidden"}, 403),
    "acknowledgeJobs": ({}, 403),
    "scanDeadLetters": ({}, 403),
    "redriveGroup": ({}, 403),
    "skipRecord": ({"topic": "jobs", "partition": 0, "offset": 0}, 403),
    "resetGroup": ({"to": "earliest"}, 403),
    "diffSchemas": ({"from": 1, "to": 1}, 403),
    **dict.fromkeys(["checkSchema", "registerSchema"], ({"type": "AVRO", "schema": '"int"'}, 403)),
    **dict.fromkeys(["setSubjectCompatibility", "setDefaultCompatibility"], ({"compatibility": "NONE"}, 403)),
    "setPassword": ({"password": "new"}, 403),
    "createAcl": (RULE | {"principal": "User:nobody"}, 403),
    "deleteAcl": (RULE, 403),
    "explainAccess": ({"principal": "User:hidden", "operation": "read", "type": "topic", "name": "hidden"}, 403),
    **dict.fromkeys(["listTopics", "listGroups", "listSubjects", "listTransactions"], ({}, EMPTY)),
    **dict.fromkeys(
        [
            "getBalancerPlan",
            "getScrubber",
            "listBrokerSettings",
            "getTopic",
            "deleteTopic",
            "listTopicSettings",
            "readRecords",
            "followRecords",
            "searchRecords",
            "analyzeTopic",
            "getGroup",
            "deleteGroup",
            "getGroupHistory",
            "getGroupTopology",
            "getLagHistory",
            "getSchema",
            "getSchemaSample",
            "getSubjectCompatibility",
            "resetSubjectCompatibility",
            "getDefaultCompatibility",
            "resetDefaultCompatibility",
            "abortTransaction",
            "listMirrors",
            "pauseMirror",
            "resumeMirror",
            "listUsers",
            "deleteUser",
            "listAcls",
        ],
        ({}, 403),
    ),
}


def security(place):
    place.mkdir(exist_ok=True)
    return (
        AUTHORIZER
        | trusting(KEY, place)
        | {
            "sasl.enabled.mechanisms": sasl.SHA256,
            "martlet.sasl.oauthbearer.groups.claim": "groups",
            "martlet.audit.file": place / "audit",
            "martlet.http.listeners": "127.0.0.1:0,https://127.0.0.1:0",
            "connection.failed.authentication.delay.ms": 0,
            "martlet.shards": 3,
            "sasl.oauthbearer.clock.skew.seconds": 0,
        }
    )


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    """It has a topic, a group, a subject, a transaction, a mirror, a user and a rule, all named `hidden`."""
    place = tmp_path_factory.mktemp("secured")
    with brokers.Martlet(place / "source") as source, Secured(place, SETTINGS, ["PLAINTEXT"]) as broker:
        api = Api(broker)
        open_transaction(broker, "hidden", api.create("hidden"), [{"value": "hidden"}])
        mirrors.commit(broker, "hidden", "hidden", 1)
        Registry(broker).register("hidden", avro("hidden"))
        cli.call(source, "topic", "create", "hidden-copy")
        mirrors.create(source, broker, "hidden-copy", name="hidden")
        mirrors.wait_for_end([source], broker, "hidden")
        for user in ("admin", "nobody", "hidden"):
            api.call("PUT", f"/users/{user}", password=PASSWORD)
        assert broker.stop() == 0
        broker.protocols, broker.settings = ["SASL_PLAINTEXT"], broker.settings | security(place)
        Api(broker.start()).basic("admin").post("/acls", **RULE)
        yield broker
        assert broker.stop() == 0
    assert not re.search(
        rf"{PASSWORD}|{sasl.ANY_TOKEN}|session\.[\w-]{{40}}", broker.log_text() + (place / "audit").read_text()
    )


@pytest.fixture
def api(shared, request):
    request.node.brokers = [shared]
    return Api(shared)


@pytest.fixture
def admin(api):
    return api.basic("admin")


@pytest.fixture
def name(admin):
    """Of a new user without rights, and of a topic with two records."""
    name = f"n{next(NUMBERS):03}"
    admin.call("PUT", f"/users/{name}", password=PASSWORD)
    admin.produce(admin.create(name), "first", "second")
    return name


@pytest.fixture
def outside():
    """An address of this machine that is not loopback. Connecting a datagram socket sends nothing."""
    with socket.socket(type=socket.SOCK_DGRAM) as probe:
        if probe.connect_ex(("198.51.100.1", 9)):
            pytest.skip("this machine has only loopback")
        return probe.getsockname()[0]


def grant(admin, user, operation, pattern, **more):
    rule = RULE | {"principal": f"User:{user}", "operation": operation, "pattern": pattern} | more
    admin.post("/acls", **rule)
    return rule


def log_in(api, user):
    return api.post("/session", user=user, password=PASSWORD)["token"]


def await_audit(cluster, message, user, **fields):
    wanted = ({"message": message, "principal": f"User:{user}"} | fields).items()
    wait_until(
        lambda: any(
            wanted <= json.loads(line).items()
            for broker in cluster
            for line in (broker.directory / "audit").read_text().split("\n")[:-1]
        )
    )


def attempt(api, operation, name="hidden"):
    """The result or the problem."""
    method, path = OPERATIONS[operation]
    try:
        return (
            api.call(method, re.sub(r"{\w+}", name, path.replace("{broker}", "1")), **WITHOUT_RIGHTS[operation][0])
            or {}
        )
    except Problem as refused:
        return refused.body


def other_outcomes(api, status):
    """The operations that are not refused with this status."""
    return {
        operation: result for operation in OPERATIONS if (result := attempt(api, operation)).get("status") != status
    }


def state(admin):
    return [
        column(admin.items("/topics"), "topic", "partitions", "records"),
        admin.get("/topics/hidden")["config"],
        admin.items("/users"),
        admin.items("/acls"),
        admin.items("/groups"),
        column(admin.items("/transactions"), "state", "producerEpoch"),
        column(admin.items("/mirrors"), "state"),
        admin.get("/schemas/hidden"),
        admin.basic("hidden").get("/session"),
    ]


# Rights


@nightly
def test_a_redrive_leaves_what_its_user_may_not_send(shared, api, admin, name):
    letters = admin.create(f"dlq.{name}", **{"errors.deadletterqueue.group.enable": "true"})
    shared.call(
        "config",
        "set",
        "--group",
        name,
        "share.auto.offset.reset=earliest",
        f"errors.deadletterqueue.topic.name={letters}",
        client=shared.client("SASL_PLAINTEXT") | {"sasl.mechanism": sasl.SHA256, "sasl.password": PASSWORD},
    )
    jobs = admin.post(f"/topics/{name}/jobs", group=name, limit=2, waitMs=20000)["records"]
    admin.post(f"/topics/{name}/acknowledgements", reject=column(jobs, "receipt"))
    wait_until(lambda: len(admin.read(letters)) == 2)
    grant(admin, name, "read", letters)
    grant(admin, name, "all", name, type="group")
    grant(admin, name, "describe", f"{name}.redrive", type="group")
    route = f"/groups/{name}/redrive"
    assert "needs READ" in api.basic(name).post(route, dryRun=True)["warnings"][0]
    assert refusal(api.basic(name).post, route) == 403
    grant(admin, name, "read", f"{name}.redrive", type="group")
    for missing in ("describe", "read", "write"):
        for is_dry in (True, False):
            step = api.basic(name).post(route, dryRun=is_dry)
            assert (step["count"], len(step["refused"]), step["gone"]) == (0, 2, [])
        grant(admin, name, missing, name)
    assert api.basic(name).post(route)["count"] == 2


@nightly
def test_a_skip_changes_nothing_unless_its_user_may_finish_the_letters(shared, api, admin, name):
    topic = admin.create(f"{name}.jobs")
    letters = admin.create(f"dlq.{name}", **{"errors.deadletterqueue.group.enable": "true"})
    settings = ["share.auto.offset.reset=earliest", f"errors.deadletterqueue.topic.name={letters}"]
    settings += ["martlet.share.order=key", "martlet.share.order.on.dead=block"]
    client = shared.client("SASL_PLAINTEXT") | {"sasl.mechanism": sasl.SHA256, "sasl.password": PASSWORD}
    shared.call("config", "set", "--group", name, *settings, client=client)
    admin.produce(topic, {"key": "ann", "value": "x"})
    jobs = admin.post(f"/topics/{topic}/jobs", group=name, limit=1, waitMs=20000)["records"]
    admin.post(f"/topics/{topic}/acknowledgements", reject=column(jobs, "receipt"))
    wait_until(lambda: admin.get(f"/groups/{name}")["partitions"][0]["share"]["dead"] == 1)
    grant(admin, name, "read", topic)
    grant(admin, name, "all", name, type="group")
    grant(admin, name, "describe", letters)
    grant(admin, name, "read", f"{name}.redrive", type="group")
    route, record = f"/groups/{name}/skip", {"topic": topic, "partition": 0, "offset": 0}
    assert refusal(api.basic(name).post, route, **record) == 403
    grant(admin, name, "read", letters)
    # This would get 409 if the first request had skipped the record.
    api.basic(name).post(route, **record)
    assert column(admin.get(f"/groups/{name}/dead-letters")["letters"], "retried") == [True]


def test_no_operation_is_served_without_a_valid_login(api, admin):
    before = state(admin)
    for caller in (
        api,
        api.basic("admin", "wrong"),
        api.bearer("session.AAAA"),
        api.bearer(sasl.Key("ES256").token(sub="admin")),
    ):
        assert other_outcomes(caller, 401) == {}
    assert state(admin) == before


@pytest.mark.parametrize("operation", OPERATIONS)
def test_a_user_without_rights_learns_and_changes_nothing(api, admin, operation):
    (_, expected), nobody = WITHOUT_RIGHTS[operation], api.basic("nobody")
    before = OPERATIONS[operation][0] != "GET" and state(admin)
    result = attempt(nobody, operation)
    if isinstance(expected, int):
        assert result.get("status") == expected, result
        assert str(attempt(nobody, operation, "absent")).replace("absent", "hidden") == str(result), (
            "it tells what exists"
        )
    else:
        assert "status" not in result and expected.items() <= result.items(), result
        assert not re.search(f"hidden|admin|{api.broker.data}", str(result))
    assert not before or state(admin) == before


def test_each_right_to_a_topic_opens_only_its_operations(api, admin, name):
    # Acknowledging takes a receipt, which the next test has.
    operations = [each for each, (_, path) in OPERATIONS.items() if "{topic}" in path and each != "acknowledgeJobs"]
    for right, expected in {
        "describe": {"getTopic"},
        "write": {"getTopic", "produce"},
        "describe-configs": {"listTopicSettings"},
        "read": {"getTopic", "readRecords", "searchRecords", "followRecords", "analyzeTopic"},
    }.items():
        rule = grant(admin, name, right, name)
        results = {each: attempt(api.basic(name), each, name) for each in operations}
        statuses = {
            each: result.get("status") if isinstance(result, dict) else None for each, result in results.items()
        }
        assert statuses == {each: None if each in expected else 403 for each in operations}, right
        admin.delete("/acls", **rule)
    assert refusal(admin.delete, "/acls", **rule) == 404


def test_a_name_that_misses_is_no_success(admin, name):
    for host in "::1", "0:0:0:0:0:0:0:1":
        rule = grant(admin, name, "read", name, host=host)
    admin.delete("/acls", **rule)
    assert refusal(admin.post, "/acls", **rule | {"permission": "deny", "principal": f"{name}, eve"}) == 400
    assert admin.items("/acls", filter=name) == []
    assert refusal(admin.call, "PATCH", f"/topics/{name}", config={"retention.m": None}) == 400


def test_jobs_need_both_rights_and_a_receipt_gives_none(api, admin, name):
    user, path = api.basic(name), f"/topics/{name}"
    jobs = []
    while not jobs:  # A new group starts at the end.
        admin.produce(name, "job")
        jobs = admin.post(f"{path}/jobs", group=name, waitMs=200)["records"]
    grant(admin, name, "describe", name)
    for kind in "topic", "group":
        rule = grant(admin, name, "read", name, type=kind)
        assert refusal(user.post, f"{path}/jobs", group=name) == 403
        assert refusal(user.post, f"{path}/acknowledgements", accept=column(jobs, "receipt")) == 403
        admin.delete("/acls", **rule)
    admin.post(f"{path}/acknowledgements", accept=column(jobs, "receipt"))
    admin.delete(f"/groups/{name}")


def test_a_replay_needs_the_right_to_write_and_a_cursor_gives_no_right(api, admin, name):
    user, target = api.basic(name), admin.create(name + "-target")
    assert refusal(user.read, name, cursor=admin.get(f"/topics/{name}/records", limit=1)["cursor"]) == 403
    grant(admin, name, "read", name + "*")
    assert refusal(user.replay, name, target=target, dryRun=True) == refusal(user.replay, name, target=target) == 403
    grant(admin, name, "write", target)
    assert user.replay(name, target=target) == len(admin.read(target)) == 2


def test_lists_have_only_what_the_user_may_describe(api, admin, name):
    user = api.basic(name)
    grant(admin, name, "read", name)
    grant(admin, name, "describe", "hidden", type="group")
    grant(admin, name, "describe", "hidden", type="transactional-id")
    assert column(user.items("/topics", internal="true"), "topic", "size") == [(name, user.get("/cluster")["size"])]
    assert (
        column(user.items("/groups"), "topics", "lag") == [([], None)]
        and user.get("/groups/hidden")["partitions"] == []
    )
    assert (
        column(user.items("/transactions"), "partitions") == [[]]
        and refusal(user.post, "/transactions/hidden/abort") == 403
    )
    assert set(column(user.items("/clients", internal="true"), "principal")) == {f"User:{name}"}
    grant(admin, name, "describe", "kafka-cluster", type="cluster")
    admin.read("hidden", isolation="uncommitted")
    assert admin.items("/clients", topic="hidden") and not user.items("/clients", topic="hidden")
    assert {topic for each in user.items("/clients", internal="true") for topic in each["reads"] + each["writes"]} == {
        name
    }


def test_changes_of_schemas_need_the_registrys_permissions_and_are_audited(api, admin, name):
    user, path, schema = api.basic(name), f"/schemas/{name}-value", {"type": "AVRO", "schema": '"int"'}
    grant(admin, name, "read", name)
    assert user.post(f"{path}/check", **schema)["result"] == "compatible"
    assert refusal(user.post, f"{path}/versions", **schema) == 403
    grant(admin, name, "write", name)
    for operation in ("check", "versions"):
        references = [{"name": "hidden", "subject": "hidden"}]
        assert refusal(user.post, f"{path}/{operation}", **schema, references=references) == 403
    user.post(f"{path}/versions", **schema)
    assert refusal(user.call, "PUT", f"{path}/compatibility", compatibility="NONE") == 403
    grant(admin, name, "alter-configs", name)
    user.call("PUT", f"{path}/compatibility", compatibility="NONE")
    assert refusal(user.call, "PUT", "/registry/compatibility", compatibility="NONE") == 403
    await_audit([api.broker], "refused", name, request="registry", listener="console")
    await_audit([api.broker], "changed", name, request="registry", listener="console")


def test_a_record_does_not_reveal_a_schema_that_the_user_may_not_read(api, admin, name):
    grant(admin, name, "read", name)
    framed = sasl.text(struct.pack(">bi", 0, admin.get("/schemas/hidden")["id"]))
    admin.produce(name, {"valueBase64": framed})
    assert ["valueSchema" in caller.read(name)[-1] for caller in (admin, api.basic(name))] == [True, False]


def test_a_refusal_is_explained_with_the_rule_that_lifts_it(api, admin, name):
    user, question = api.basic(name), {"operation": "read", "type": "topic", "name": name}
    answer = user.get("/acls/explain", **question)
    assert not answer["allowed"] and answer == admin.get("/acls/explain", principal=f"User:{name}", **question)
    admin.post("/acls", **answer["missing"])
    assert [user.get("/acls/explain", **question)["rule"]] == admin.items("/acls", filter=name) and user.read(name)


def test_the_audit_has_the_user_and_the_address(api, admin, name):
    grant(admin, name, "create", name + "*")
    user = Api(api.broker, source="127.0.0.7").sending({"X-Forwarded-For": "192.0.2.9"}).basic(name)
    user.create(name + "-own")
    assert [
        refusal(user.read, name),
        refusal(user.delete, "/groups/hidden"),
        refusal(user.basic(name, "wrong").read, name),
    ] == [403, 403, 401]
    for message, fields in [
        ("login", {}),
        ("login failed", {}),
        ("changed", {"change": f"create topic {name}-own"}),
        ("refused", {"operation": "read", "resource": f"topic {name}"}),
        ("refused", {"resource": "group hidden"}),
    ]:
        await_audit([api.broker], message, name, host="127.0.0.7", listener="console", **fields)


def test_describe_usage_is_filtered_for_kafka_clients(api):
    admin, nobody = (sasl.Peer(api.broker).scram(user) for user in ("admin", "nobody"))
    for topics in (None, ["hidden"]):
        everything, own = (
            peer.call(
                "DescribeUsage", 0, topics=topics, includePartitions=True, includeClients=True, includeBroker=True
            )
            for peer in (admin, nobody)
        )
        assert "hidden" in column(everything["topics"], "name") and everything["disks"]
        assert own["topics"] == own["disks"] == own["history"] == [] and set(column(own["clients"], "principal")) == {
            "User:nobody"
        }


def test_nobody_impersonates_without_the_clusters_key(api, admin, name):
    grant(admin, name, "cluster-action", "kafka-cluster", type="cluster")
    # As the broker has signed before it was secured.
    key = hmac.digest(admin.get("/session")["clusterId"].encode(), b"Martlet HTTP API", "sha256")
    claims = (
        struct.pack(">q", 2**62) + json.dumps({"principals": ["User:admin"], "host": "127.0.0.1", "port": 1}).encode()
    )
    forged = {
        purpose: purpose + sasl.url_text(hmac.digest(key, purpose.encode() + claims, "sha256") + claims)
        for purpose in ("user.", "session.")
    }
    session = log_in(api, "admin")
    for user, token in itertools.product(
        ("nobody", name), ("", forged["user."], session, session.replace("session.", "user."))
    ):
        with pytest.raises(ConnectionError):
            sasl.Peer(api.broker).scram(user).call("Impersonate", 0, token=token)
    cursor = admin.get(f"/topics/{name}/records", limit=1)["cursor"]
    for token in (
        forged["session."],
        session[:-4],
        session[:60] + session[60:].swapcase(),
        cursor,
        cursor.replace("cursor.", "session."),
    ):
        assert refusal(api.bearer(token).get, "/session") == 401


@nightly
@pytest.mark.parametrize("quota", ["producer_byte_rate", "consumer_byte_rate"])
def test_requests_count_for_the_users_quota(api, admin, name, quota):
    grant(admin, name, "all", name)
    entry = {"entity": [{"entityType": "user", "entityName": name}], "ops": [{"key": quota, "value": 5_000.0}]}
    assert column(
        sasl.Peer(api.broker).scram("admin").call("AlterClientQuotas", 0, entries=[entry])["entries"], "errorCode"
    ) == [0]
    user, peer = api.basic(name), sasl.Peer(api.broker).scram(name)
    if quota == "producer_byte_rate":
        user.produce(name, "x" * 100_000)
        wait_until(lambda: peer.call("Produce", 8, transactionalId=None, acks=1)["throttleTimeMs"], 10)
    else:
        written = [admin.produce(name, "x" * 5_000) for _ in range(14)]
        assert len(user.search(name, text="x")) == len(written)
        # As in Kafka, a batch that exceeds the quota of a whole window is never served.
        offset = admin.produce(name, "x" * 100_000)[0]["offset"]
        assert "quota" in problem(user.search, name, offset=offset)["detail"] and admin.search(name, offset=offset)


# Logins


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_a_login_sets_a_cookie_that_scripts_and_other_sites_cannot_use(api, scheme):
    api = Api(api.broker, scheme)
    cookie, *attributes = (
        api.request("POST", "/api/v1/session", json.dumps({"user": "nobody", "password": PASSWORD}))
        .headers["Set-Cookie"]
        .split("; ")
    )
    assert {"HttpOnly", "SameSite=Strict"} <= set(attributes) and ("Secure" in attributes) == cookie.startswith(
        "__Host-"
    ) == (scheme == "https")
    browser = api.sending({"Cookie": f"other=1; {cookie}", "Origin": api.url})
    session = browser.get("/session")
    assert session["principal"] == "User:nobody" and "token" not in session
    assert api.post("/session", token=cookie.partition("=")[2])["expires"] == session["expires"], (
        "a login does not prolong itself"
    )
    assert "Max-Age=0" in browser.request("DELETE", "/api/v1/session").headers["Set-Cookie"]
    assert "Basic" not in api.request("GET", "/api/v1/session").headers["WWW-Authenticate"]


@pytest.mark.parametrize("change", ["password", pytest.param("deletion", marks=nightly), "right"])
def test_sessions_searches_and_streams_end_with_what_allowed_them(api, admin, name, change):
    rule, callers = grant(admin, name, "read", name), [api.basic(name), api.bearer(log_in(api, name))]
    streams, cursor = (
        [each.follow(name) for each in callers],
        callers[0].post(f"/topics/{name}/search", limit=1)["cursor"],
    )
    if change == "password":
        admin.call("PUT", f"/users/{name}", password="né:w")
        assert api.basic(name, "né:w").read(name) and sasl.Peer(api.broker).scram(name, "né:w").is_served()
    elif change == "deletion":
        # The grant would be removed first, and end the streams by itself.
        admin.delete(f"/users/{name}", keepAcls="true")
    else:
        admin.delete("/acls", **rule)
    for caller, stream in zip(callers, streams):
        assert refusal(caller.search, name, cursor=cursor) == stream.ending() == (403 if change == "right" else 401)


def test_a_waiting_worker_gets_no_job_after_its_user_was_deleted(api, admin, name):
    for kind in "topic", "group":
        grant(admin, name, "read", name, type=kind)
    path = f"/topics/{name}/jobs"
    with api.basic(name).sent("POST", f"/api/v1{path}", json.dumps({"group": name, "waitMs": 20_000})) as waiting:
        wait_until(lambda: admin.items("/groups", filter=name))
        admin.delete(f"/users/{name}", keepAcls="true")
        admin.produce(name, "job")
        assert waiting.getresponse().status == 401
    jobs = admin.post(path, group=name, waitMs=20_000)["records"]
    assert column(jobs, "value", "deliveryCount") == [("job", 1)]
    admin.post(f"/topics/{name}/acknowledgements", accept=column(jobs, "receipt"))
    admin.delete(f"/groups/{name}")


def test_an_oidc_token_brings_its_groups_and_no_others(api, admin, name):
    grant(admin, None, "read", name, principal=f"Group:{name}")
    for subject in ("carol", 'a:b,"é"', "\u0301x"):
        token = KEY.token(sub=subject, groups=[name, "", "a:b"])
        for caller in (api.bearer(token), api.bearer(api.post("/session", token=token)["token"])):
            assert caller.get("/session")["principal"] == f"User:{subject}" and column(
                caller.items("/topics"), "topic"
            ) == [name]
        assert api.bearer(KEY.token(sub=subject)).get("/topics") == EMPTY
    for claims in ({"aud": "other"}, {"iss": "other"}, {"exp": 1}):
        assert refusal(api.post, "/session", token=KEY.token(**claims)) == 401


@nightly
def test_sessions_and_streams_end_when_the_oidc_token_expires(api, name):
    token = KEY.token(sub="admin", exp=int(time.time()) + 8)
    callers = [api.bearer(token), api.bearer(api.post("/session", token=token)["token"])]
    for caller, stream in [(each, each.follow(name)) for each in callers]:
        assert stream.ending() == refusal(caller.search, name) == 401


def test_a_broker_with_only_oidc_has_sessions_and_takes_initial_credentials_later(api, tmp_path):
    def restart():
        broker.settings |= {
            "martlet.sasl.initial.credentials": sasl.initial_credentials("first"),
            "sasl.enabled.mechanisms": sasl.SHA256,
        }
        return Api(broker.restart_after_kill()).bearer(token)

    with Secured(
        tmp_path, security(tmp_path) | {"sasl.enabled.mechanisms": "OAUTHBEARER"}, ["SASL_PLAINTEXT"]
    ) as broker:
        token = Api(broker).post("/session", token=KEY.token(sub="admin"))["token"]
        assert refusal(api.bearer(token).get, "/session") == 401, "another cluster has another key"
        admin = restart()
        assert log_in(admin, "first")
        admin.delete("/users/first")
        assert restart().get("/users") == EMPTY


# Where requests come from


def test_secrets_need_https_except_on_loopback(api, outside):
    plain, token = Api(api.broker, source=outside), log_in(Api(api.broker, "https", outside), "admin")
    assert (
        other_outcomes(plain.basic("admin"), 403)
        == other_outcomes(plain.bearer(token).sending({"X-Forwarded-Proto": "https"}), 403)
        == {}
    )


def test_an_open_broker_serves_other_machines_only_if_a_setting_says_so(make_broker, outside):
    def statuses(api):
        return [api.request("GET", path).status for path in ("/metrics", "/api/v1/openapi.json", "/api/v1/topics")]

    broker = make_broker(settings=SETTINGS).start()
    for remote in (Api(broker, source=outside), Api(broker).sending({"X-Forwarded-For": outside})):
        assert statuses(remote) == [200, 403, 403] and other_outcomes(remote, 403) == {}
    broker.settings |= {"martlet.console.anonymous.remote": "true", "martlet.console.hosts": "Kafka.example"}
    remote = Api(broker.restart_after_kill(), source=outside).sending({"Host": "kafka.example"})
    assert statuses(remote) == [200, 200, 200] and attempt(remote, "setPassword")["status"] == 403
    broker.settings["martlet.console.enable"] = "false"
    assert statuses(Api(broker.restart_after_kill())) == [200, 404, 404]


def test_a_listener_without_logins_admits_anonymous_only_on_loopback_and_with_its_acls(make_broker, outside):
    broker = make_broker(settings=SETTINGS | AUTHORIZER).start()
    assert [refusal(Api(broker, source=source).create, "t") for source in ("127.0.0.1", outside)] == [403, 401]


def test_an_open_listener_that_is_only_for_brokers_admits_no_anonymous(tmp_path):
    settings = security(tmp_path) | {"inter.broker.listener.name": "PLAINTEXT", "super.users": "User:ANONYMOUS"}
    with Secured(tmp_path, settings, ["SASL_SSL", "PLAINTEXT"]) as broker:
        assert refusal(Api(broker).get, "/topics") == 401
        assert refusal(Api(broker).bearer(KEY.token()).create, "t") == 403


def test_other_sites_and_unknown_host_names_are_refused(admin):
    for headers in (
        {"Origin": "http://other.example"},
        {"Sec-Fetch-Site": "same-site"},
        {"Host": f"other.example:{admin.port}"},
    ):
        assert other_outcomes(admin.sending(headers), 403) == {}
    for header, status, texts in [
        ("Origin", 403, ["null", "http://127.0.0.1:1", admin.url + ".example"]),
        ("Host", 403, ["localhost.example", "127.0.0.1.example"]),
        ("Host", None, ["localhost", "LOCALHOST:1", "[::1]:9644", "[::1]"]),
        ("Content-Type", 415, ["text/plain", "text/plain; application/json", "application/x-www-form-urlencoded"]),
        ("Content-Type", None, ["application/json; charset=utf-8"]),
    ]:
        assert {text: refusal(admin.sending({header: text}).search, "hidden") for text in texts} == dict.fromkeys(
            texts, status
        )
    assert (
        "Access-Control-Allow-Origin"
        not in admin.sending({"Origin": "http://other.example"}).request("OPTIONS", "/api/v1/topics").headers
    )


def test_no_response_can_run_a_script_or_be_framed(admin):
    for path in (
        "/",
        "/api/v1/topics",
        "/api/v1/topics/%3Cb%3E",
        "/api/v1/topics/hidden/stream",
        "/console/%3Cb%3E",
        "/%3Cb%3E",
    ):
        with admin.request("GET", path) as response:
            policy = response.headers["Content-Security-Policy"]
            assert "default-src 'none'" in policy and "frame-ancestors 'none'" in policy and "unsafe" not in policy
            assert response.headers["X-Content-Type-Options"] == "nosniff"
            assert path == "/" or response.headers["Cache-Control"] == "no-store"


# Three brokers


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """The brokers are super users, and renew their logins to each other every two seconds."""
    place = tmp_path_factory.mktemp("cluster")
    with contextlib.ExitStack() as stack, ThreadPoolExecutor() as pool:
        authority, settings = (
            Identity(place),
            {
                "martlet.metadata.store": stack.enter_context(clusters.Etcd(place)).store,
                "connections.max.reauth.ms": 2_000,
                "martlet.sasl.initial.credentials": sasl.initial_credentials("admin", "broker", "alice", "nobody"),
                "inter.broker.listener.name": "SASL_SSL",
                "sasl.mechanism.inter.broker.protocol": sasl.SHA256,
                "listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config": sasl.jaas(
                    "Scram", username="broker", password=PASSWORD
                ),
            },
        )
        members = [
            stack.push(
                Secured(
                    place / node,
                    SETTINGS | security(place / node) | settings | {"node.id": node},
                    ["SASL_SSL"],
                    authority,
                )
            )
            for node in "123"
        ]
        yield list(pool.map(Secured.start, members))


def spread(cluster, topic):
    """Makes a topic of which each broker leads a partition.

    Alice may do everything with it, but only from 127.0.0.7.
    """
    admin = Api(cluster[0]).basic("admin")
    wait_until(lambda: column(admin.get("/cluster")["brokers"], "state") == ["running"] * 3)
    admin.create(topic, 3)
    grant(admin, "alice", "all", topic + "*", host="127.0.0.7")
    callers = [Api(broker, "https", "127.0.0.7").bearer(log_in(admin, "alice")) for broker in cluster]
    wait_until(lambda: not any(refusal(each.get, f"/topics/{topic}") for each in callers))
    assert sorted(column(admin.get(f"/topics/{topic}")["partitions"], "leader")) == [1, 2, 3]
    return admin, callers


def test_other_brokers_see_the_user_and_the_address_and_take_tokens_and_cursors(cluster):
    admin, callers = spread(cluster, "orders")
    callers[1].produce("orders", *({"value": "x", "partition": each} for each in range(3)))
    found, query = [], {"limit": 1}
    for node, alice in enumerate(callers, 1):
        page = alice.get("/topics/orders/records", **query)
        found, query["cursor"] = found + page["records"], page["cursor"]
        alice.create(f"orders-{node}")
        elsewhere = Api(alice.broker, source="127.0.0.8").basic("alice")
        assert elsewhere.get("/topics") == EMPTY and refusal(elsewhere.create, "orders-0") == 403
        assert refusal(callers[0].get, f"/brokers/{node}/settings") == 403
    assert places(found) == [(0, 0), (1, 0), (2, 0)]
    assert set(column(callers[0].items("/clients", topic="orders"), "broker", "principal", "host")) == {
        (node, "User:alice", "127.0.0.7") for node in (1, 2, 3)
    }
    assert PASSWORD not in str(admin.items("/brokers/2/settings", limit=1_000))
    for node, broker in enumerate(cluster, 1):
        await_audit([broker], "refused", "alice", host="127.0.0.7", request="DescribeConfigs")
        await_audit(cluster, "changed", "alice", host="127.0.0.7", change=f"create topic orders-{node}")


@nightly
def test_a_brokers_new_login_does_not_give_its_rights_to_the_user(cluster):
    admin, (alice, *_) = spread(cluster, "renewed")
    admin.create("hidden", 3)

    def has_outlived_three_logins():
        assert "hidden" not in str(alice.get("/topics")) and {
            refusal(alice.get, f"/topics/renewed{each}") for each in ("", "/records")
        } == {None}
        connections = alice.items("/clients", internal="true")
        assert set(column(connections, "principal")) == {"User:alice"}
        return time.time() > began + 6 and any(
            each["broker"] != 1 and each["connected"] < 1000 * (time.time() - 6) for each in connections
        )

    with alice.follow("renewed") as stream:
        began = time.time()
        wait_until(has_outlived_three_logins)
        assert refusal(alice.get, "/brokers/2/settings") == 403
        alice.produce("renewed", *({"value": "x", "partition": each} for each in range(3)))
        assert values(stream.take(3)) == ["x"] * 3
        grant(Api(cluster[2]).basic("admin"), "alice", "read", "renewed", permission="deny")
        assert stream.ending() == 403


@nightly
def test_every_broker_refuses_a_user_without_rights(cluster):
    for broker in cluster:
        served = other_outcomes(Api(broker).basic("nobody"), 403)
        assert set(served) == {operation for operation, (_, expected) in WITHOUT_RIGHTS.items() if expected != 403}
        assert not re.search(f"User:(admin|broker)|{broker.directory.parent}", str(served))


@nightly
def test_every_broker_takes_changes_of_schemas_and_audits_them(cluster):
    """Two of them do not lead the topic _schemas."""
    grant(Api(cluster[0]).basic("admin"), "alice", "all", "forwarded", type="subject")
    path = "/schemas/forwarded"
    for version, broker in enumerate(cluster, start=1):
        alice = Api(broker).basic("alice")
        wait_until(lambda alice=alice: refusal(alice.get, f"{path}/compatibility") is None)
        schema = {"type": "AVRO", "schema": avro(**{f"field{version}": ("int", 0)})["schema"]}
        assert alice.post(f"{path}/check", **schema)["result"] == "compatible"
        assert alice.post(f"{path}/versions", **schema)["version"] == version
        alice.call("PUT", f"{path}/compatibility", compatibility="FULL")
        alice.delete(f"{path}/compatibility")
        assert alice.get(f"{path}/compatibility")["default"]
        await_audit([broker], "changed", "alice", request="registry", listener="console")


@nightly
def test_findings_and_rates_leave_out_the_topics_of_others(cluster):
    admin, _ = spread(cluster, "private")
    nobody = admin.basic("nobody")
    admin.call("PATCH", "/topics/private", config={"min.insync.replicas": "1"})
    wait_until(lambda: admin.produce("private", "x") and admin.get("/cluster")["recordsInPerSecond"])
    overview = nobody.get("/cluster")
    assert not any(each["recordsInPerSecond"] or each["size"] for each in [overview, *overview["brokers"]])
    admin.post("/topics", topic="a-single", partitions=3, replicationFactor=1)
    assert cluster[2].stop() == 0
    try:
        wait_until(lambda: "a-single" in str(admin.items("/findings")))
        assert (
            not re.search("a-single|private", str(nobody.items("/findings"))) and nobody.get("/cluster")["offline"] == 0
        )
    finally:
        cluster[2].start()
