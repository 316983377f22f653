"""Roles, explanations, suggestions and the audit, as an operator uses them. test_authorization_matrix.py has each
API.
"""

import json
import shlex

import pytest

from testkit import brokers, clients, hostile, http_api, sasl, secured, transactions
from testkit.authorization import rule_filter
from testkit.clusters import Cluster
from testkit.hostile import Peer
from testkit.raw import Raw
from testkit.secured import AUTHORIZER, Secured
from testkit.transaction_protocol import Request, coordinator, errors
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
TOPIC_AUTHORIZATION_FAILED = 29
GROUP_AUTHORIZATION_FAILED = 30
CLUSTER_AUTHORIZATION_FAILED = 31


@pytest.fixture
def broker(tmp_path):
    """It has the users admin and alice. A `Peer` has no login."""
    broker = Secured(
        tmp_path, transactions.SETTINGS | {"sasl.enabled.mechanisms": "SCRAM-SHA-512", "martlet.shards": 3}
    )
    with broker:
        broker.add_users("admin", "alice")
        broker.call("topic", "create", "orders.eu", "orders.cards")
        broker.stop()
        broker.settings |= AUTHORIZER | {"martlet.audit.file": tmp_path / "audit"}
        broker.start().port = broker.ports["PLAINTEXT"]
        yield broker


def run(broker, line, user="admin", stdin=""):
    return broker.run(*shlex.split(line), client=broker.client(user=user), stdin=stdin)


def call(broker, line, **options):
    return secured.output(run(broker, line, **options))


def audited(broker, message):
    lines = broker.settings["martlet.audit.file"].read_text().split("\n")[:-1]
    return [line for line in map(json.loads, lines) if line["message"] == message]


def test_a_role_is_granted_explained_kept_and_revoked(broker):
    read = "consume orders.eu --group billing-1 --from beginning --until-end"
    call(broker, "produce orders.eu", stdin="one\n")
    assert "martlet acl grant alice reader --group" in run(broker, "acl grant alice reader 'orders.*'").stderr
    assert run(broker, read, user="alice").returncode == 1
    call(broker, "acl grant alice reader --group 'billing*'")
    call(broker, "acl deny alice reader orders.cards")
    broker.restart_after_kill()
    assert call(broker, read, user="alice") == "one\n"
    for question, status, reason in [
        ("alice describe orders.eu", 0, "allow User:alice to read topic orders.*"),
        ("alice read orders.cards", 1, "deny User:alice to read topic orders.cards"),
        ("alice write orders.eu", 1, "no rule allows it"),
        ("admin alter --cluster", 0, "super.users"),
    ]:
        done = run(broker, f"acl explain {question}")
        assert (done.returncode, done.stdout.splitlines()[1]) == (status, f"  because: {reason}")
    assert [run(broker, "acl revoke alice reader 'orders.*'").returncode for _ in range(2)] == [0, 1]
    assert run(broker, read, user="alice").returncode == 1


def test_the_next_user_of_a_name_inherits_no_grant(broker):
    def create_again():
        broker.add_users("alice", client=broker.client())
        return "orders.eu" in call(broker, "topic list", user="alice")

    call(broker, "acl grant alice describe 'orders.*'")
    call(broker, "acl deny alice describe orders.cards")
    call(broker, "user delete alice --keep-acls")
    assert create_again()
    removed = "removed ACL: allow User:alice to describe topic orders.*"
    assert call(broker, "user delete alice") == f"deleted the user alice\n{removed}\n"
    assert not create_again()
    assert "orders.cards" in call(broker, "acl list alice")


def test_settings_that_decide_whom_a_broker_trusts_need_alter(broker):
    def error_code(name, value, resource="1"):
        row = {"resourceType": 4, "resourceName": resource, "configs": [{"name": name, "value": value}]}
        (response,) = Raw(broker).call("IncrementalAlterConfigs", 1, resources=[row], validateOnly=True)["responses"]
        return response["errorCode"]

    changes = [
        ("martlet.metadata.store", "no address"),
        ("martlet.metadata.recover", "true"),
        ("martlet.authorizer.mode", "observe", ""),
        ("listener.name.ssl.ssl.truststore.location", str(broker.authority.chain_file)),
    ]
    call(broker, "acl grant ANONYMOUS alter-configs --cluster")
    assert error_code("max.connections", "5000") == 0
    assert {error_code(*change) for change in changes} == {CLUSTER_AUTHORIZATION_FAILED}
    # The older request removes the settings that it leaves out.
    call(broker, "config set --broker default martlet.authorizer.mode=enforce")
    replaced = Raw(broker).call("AlterConfigs", 2, resources=[{"resourceType": 4, "resourceName": "", "configs": []}])
    assert replaced["responses"][0]["errorCode"] == CLUSTER_AUTHORIZATION_FAILED
    call(broker, "acl grant ANONYMOUS alter --cluster")
    assert CLUSTER_AUTHORIZATION_FAILED not in {error_code(*change) for change in changes}


def test_a_denial_of_any_group_wins(broker):
    call(broker, "acl grant Group:staff reader orders.eu")
    call(broker, "acl deny Group:guests reader '*'")
    question = "acl explain alice read orders.eu --member-of staff"
    assert [run(broker, question + more).returncode for more in ("", " --member-of guests")] == [0, 1]


def test_a_denial_with_a_space_before_the_name_is_refused(broker):
    assert "no space before the name" in run(broker, "acl deny 'User: eve' reader orders").stderr
    assert "eve" not in call(broker, "acl list")


def store_rules(broker, hosts, permission):
    """Stores rules for bob as Kafka's tools do, without a check."""
    call(broker, "acl grant ANONYMOUS admin --cluster")
    rule = {"resourceType": 2, "resourceName": "t", "principal": "User:bob", "operation": 3}
    creations = [rule | {"host": host, "permissionType": {"deny": 2, "allow": 3}[permission]} for host in hosts]
    Request("CreateAcls", 3, creations=creations).done(Peer(broker))


def test_a_grant_is_revoked_however_its_host_is_spelled(broker):
    store_rules(broker, ["::1", "0:0:0:0:0:0:0:1", "::ffff:10.0.0.7", "example.com", "*"], "allow")
    done = run(broker, "acl revoke bob reader t")
    assert done.returncode == 0 and "User:bob still has access" in done.stderr
    for host in "::1", "10.0.0.7", "example.com":
        call(broker, f"acl revoke bob reader t --host {host}")
    assert call(broker, "acl list bob") == ""


def test_revoking_a_denial_that_never_matched_keeps_its_replacement(broker):
    store_rules(broker, ["::ffff:10.0.0.7", "10.0.0.7"], "deny")
    call(broker, "acl revoke --deny bob reader t --host ::ffff:10.0.0.7")
    assert run(broker, "acl revoke --deny bob reader t --host ::ffff:10.0.0.7").returncode == 1
    assert json.loads(call(broker, "acl list bob --json"))["host"] == "10.0.0.7"


def test_declaring_a_denial_that_never_matched_as_absent_keeps_its_replacement(broker):
    store_rules(broker, ["::ffff:10.0.0.7", "10.0.0.7"], "deny")
    denial = {"principal": "bob", "permission": "deny", "role": "reader", "topics": "t", "host": "::ffff:10.0.0.7"}
    text = json.dumps({"acls": [denial | {"state": "absent"}]})
    assert run(broker, "apply - --allow deletion", stdin=text).returncode == 0
    assert json.loads(call(broker, "acl list bob --json"))["host"] == "10.0.0.7"
    assert "nothing is removed" in run(broker, "apply - --allow deletion", stdin=text).stderr


def test_a_denial_of_nobody_is_refused_or_warned_of(broker):
    for arguments in "alice,bob reader t", "'Group:*' reader t", "alice reader s,t", "alice reader --group a,b":
        assert run(broker, f"acl deny {arguments}").returncode == 2, arguments
    assert "CN=eve,O=shop" in run(broker, "acl deny /O=shop/CN=eve reader t").stderr
    assert call(broker, "acl list") == ""
    assert "super.users" in run(broker, "acl deny admin reader t").stderr
    denial = "acls: [{principal: Alice, permission: deny, role: reader, topics: t}]\n"
    assert "there is no user 'Alice'" in run(broker, "apply -", stdin=denial).stderr


def test_users_whose_names_differ_only_in_their_unicode_form_are_two(broker):
    composed = "jos\u00e9"
    decomposed = "jose\u0301"
    call(broker, f"user create {composed}", stdin="a-long-password\n")
    assert "there is no user" in run(broker, f"acl deny {decomposed} reader t").stderr
    call(broker, f"user create {decomposed}", stdin="a-long-password\n")
    assert {composed, decomposed} <= set(call(broker, "user list").split())
    call(broker, f"user delete {decomposed}")
    assert {composed, decomposed} & set(call(broker, "user list").split()) == {composed}


def test_kafkas_filters_leave_subjects_alone_and_doctor_finds_rules_that_match_nothing(broker):
    call(broker, "acl grant ANONYMOUS admin --cluster --subject 'com.shop.*'")
    mistake = {
        "resourceType": 2,
        "resourceName": "orders.*",
        "principal": "User:bob",
        "host": "*",
        "operation": 3,
        "permissionType": 2,
    }
    Request("CreateAcls", 3, creations=[mistake]).done(Peer(broker))
    assert "no request can match the rule to deny User:bob" in run(broker, "doctor").stdout
    Request("DeleteAcls", 3, filters=[rule_filter()]).done(Peer(broker))
    assert json.loads(call(broker, "acl list --json"))["pattern"] == "com.shop.*"


def test_a_waiting_fetch_gets_no_record_that_was_written_after_its_right_was_revoked(broker):
    call(broker, "acl grant ANONYMOUS reader orders.eu")
    reader, fetch = (
        Peer(broker),
        Request(
            "Fetch",
            11,
            replicaId=-1,
            maxWaitMs=600_000,
            minBytes=1,
            maxBytes=1_000,
            topics=[{"topic": "orders.eu", "partitions": [{"partitionMaxBytes": 1_000}]}],
        ),
    )
    reader.send(fetch.frame)
    call(broker, "acl revoke ANONYMOUS reader orders.eu")
    call(broker, "produce orders.eu", stdin="secret\n")
    assert errors(fetch.read_response(reader)) == {TOPIC_AUTHORIZATION_FAILED}


@pytest.mark.parametrize(
    "revoked, expected",
    [("orders.eu", {TOPIC_AUTHORIZATION_FAILED}), ("--group workers", set())],
    ids=["topic", "group"],
)
def test_a_waiting_share_fetch_acquires_nothing_after_a_permission_was_revoked(broker, revoked, expected):
    call(broker, "acl grant ANONYMOUS reader orders.eu --group workers")
    call(broker, "config set --group workers share.auto.offset.reset=earliest")
    worker = Peer(broker)
    coordinator(worker, "workers", kind=0)
    topic = Request("Metadata", 12, topics=[{"name": "orders.eu"}]).done(worker)["topics"][0]["topicId"]
    member = {"groupId": "workers", "memberId": "A" * 21 + "Q"}
    Request("ShareGroupHeartbeat", 1, **member, subscribedTopicNames=["orders.eu"]).done(worker)
    fetch = Request(
        "ShareFetch", 1, **member, maxWaitMs=600_000, maxRecords=1, topics=[{"topicId": topic, "partitions": [{}]}]
    )
    worker.send(fetch.frame)
    call(broker, f"acl revoke ANONYMOUS reader {revoked}")
    call(broker, "produce orders.eu", stdin="secret\n")
    response = fetch.read_response(worker)
    assert errors(response) == expected and "secret" not in str(response)
    assert json.loads(call(broker, "group describe workers --json"))["partitions"][0]["share"]["waiting"] == 1


@pytest.mark.nightly
def test_a_waiting_fetch_of_a_follower_gets_no_record_after_its_permission_was_revoked(tmp_path):
    def fetch(wait_ms):
        return Request(
            "Fetch",
            11,
            replicaId=2,
            maxWaitMs=wait_ms,
            minBytes=1,
            maxBytes=1_000,
            topics=[{"topic": "orders", "partitions": [{"partitionMaxBytes": 1_000}]}],
        )

    with Cluster(tmp_path, AUTHORIZER | {"allow.everyone.if.no.acl.found": "true"}) as cluster:
        cluster.call("acl", "grant", "ANONYMOUS", "admin", "--cluster")
        leader = cluster.brokers[0]
        assignments = [{"partitionIndex": 0, "brokerIds": [1, 2]}]
        topic = {"name": "orders", "numPartitions": -1, "replicationFactor": -1, "assignments": assignments}
        Request("CreateTopics", 4, topics=[topic]).done(Peer(leader))
        follower = Peer(leader)
        wait_until(lambda: not fetch(0).errors(follower))
        waiting = fetch(600_000)
        follower.send(waiting.frame)
        cluster.call("acl", "deny", "ANONYMOUS", "cluster-action", "--cluster")
        wait_until(lambda: fetch(0).errors(Peer(leader)))
        http_api.send(http_api.producer(leader, acks=1), "orders", [{"value": "secret"}])
        assert errors(waiting.read_response(follower)) == {TOPIC_AUTHORIZATION_FAILED}


def test_a_waiting_join_is_refused_after_its_permission_was_revoked(broker):
    call(broker, "acl grant ANONYMOUS reader --group billing")
    first = Peer(broker)
    second = Peer(broker)
    coordinator(first, "billing", kind=0)
    join = Request(
        "JoinGroup",
        3,
        groupId="billing",
        sessionTimeoutMs=600_000,
        rebalanceTimeoutMs=600_000,
        protocolType="test",
        protocols=[{"name": "test"}],
    )
    member = join.done(first)["memberId"]
    second.send(join.frame)
    call(broker, "acl revoke ANONYMOUS reader --group billing")
    broker.port = broker.ports["SASL_PLAINTEXT"]
    admin = sasl.Peer(broker).scram("admin", broker.client()["sasl.password"], "SCRAM-SHA-512")
    assert not errors(admin.call("LeaveGroup", 1, groupId="billing", memberId=member))
    assert errors(join.read_response(second)) == {GROUP_AUTHORIZATION_FAILED}


def test_suggestions_are_the_fewest_rules_and_no_wider_than_what_was_done(broker):
    assert "observes nothing" in run(broker, "acl suggest").stderr
    broker.stop()
    broker.settings["martlet.authorizer.mode"] = "observe"
    broker.start().port = broker.ports["PLAINTEXT"]
    call(broker, "produce orders.eu", user="alice", stdin="one\n")
    for group in ("billing", "'*'", "'b*'"):
        call(broker, f"consume orders.eu --group {group} --from beginning --until-end", user="alice")
    Request("Metadata", 4, topics=[{"name": "orders.cards"}]).done(Peer(broker))
    broker.add_users("bob", client=broker.client(user="alice"))
    assert call(broker, "acl suggest --execute").splitlines() == [
        "# not suggested: allow User:ANONYMOUS to describe topic orders.cards",
        "# not suggested: allow User:alice to read group b*",
        "# not suggested: allow User:alice to alter cluster",
        "added: allow User:alice to read topic orders.eu",
        "added: allow User:alice to write topic orders.eu",
        "added: allow User:alice to read group billing",
    ]


def test_the_audit_has_each_change_and_the_number_of_equal_refusals_but_no_secret(broker):
    call(broker, "acl grant alice admin 'team.*'")
    topics = [f"team.{number}" for number in range(30)]
    call(broker, f"topic create {' '.join(topics)}", user="alice")
    call(broker, "config set --broker 1 listener.name.ssl.ssl.key.password=s3cret")
    broker.add_users("bob", client=broker.client())
    broker.run("topic", "list", client=broker.client() | {"sasl.password": "wrong-s3cret"})
    for peer in [Peer(broker) for _ in range(6)] * 100:
        peer.call(hostile.produce("orders.eu", hostile.batch(hostile.record(b"value"))))
    broker.stop()
    assert [
        (line["change"], line["host"], line["rule"])
        for line in audited(broker, "changed")
        if line["principal"] == "User:alice"
    ] == [
        (f"create topic {name}", "127.0.0.1", "allow User:alice to do everything with topic team.*") for name in topics
    ]
    refusals = audited(broker, "refused")
    assert {(line["request"], line["operation"], line["resource"]) for line in refusals} == {
        ("Produce", "write", "topic orders.eu")
    }
    assert len(refusals) < sum(line["count"] for line in refusals) == 600
    assert {line["principal"] for line in audited(broker, "login")} == {"User:admin", "User:alice"}
    assert {line["principal"] for line in audited(broker, "login failed")} == {"User:admin"}
    text = broker.settings["martlet.audit.file"].read_text()
    assert "ssl.key.password" in text and "bob" in text and "s3cret" not in text
    assert not [
        path for path in (broker.settings["martlet.audit.file"], *broker.data.rglob("*")) if path.stat().st_mode & 0o007
    ]


def test_a_flood_of_refusals_is_counted_and_hides_nothing_else(broker):
    Request("Metadata", 4, topics=[{"name": f"t{number}"} for number in range(1_000)]).call(Peer(broker))
    Request("DeleteAcls", 3).call(Peer(broker))
    call(broker, "topic list")
    broker.stop()
    assert sorted(line["request"] for line in audited(broker, "refused")) == ["DeleteAcls"] + ["Metadata"] * 100
    assert [(line["principal"], line["count"]) for line in audited(broker, "further refusals")] == [
        ("User:ANONYMOUS", 900)
    ]
    assert audited(broker, "login")


def test_lines_wait_for_a_file_that_cannot_be_written_and_go_to_the_log_at_the_stop(make_broker, tmp_path):
    folder = tmp_path / "logs"
    broker = make_broker(settings={"martlet.audit.file": folder / "audit"})
    with pytest.raises(brokers.StartFailed, match="logs/audit"):
        broker.start()
    folder.mkdir()
    broker.start()
    folder.rename(tmp_path / "away")
    clients.create_topic(broker, "first")
    wait_until(lambda: "the audit cannot be stored" in broker.log_text())
    (tmp_path / "away").rename(folder)
    wait_until(lambda: audited(broker, "changed"))
    folder.rename(tmp_path / "away")
    clients.create_topic(broker, "second")
    assert broker.stop() == 0 and "create topic second" in broker.log_text()


def test_nothing_keeps_a_broker_observing_against_the_operator(broker):
    observe = "martlet.authorizer.mode=observe"
    assert "only be set for all brokers" in run(broker, f"config set --broker 1 {observe}").stderr
    assert (
        "Cannot update"
        in run(broker, "config set --broker 1 listener.name.ssl.ssl.principal.mapping.rules=DEFAULT").stderr
    )
    call(broker, f"config set --broker default {observe}")
    assert "no ACL is enforced" in broker.log_text() and "only observed" in run(broker, "doctor").stdout
    denial = "acls: [{principal: alice, permission: deny, role: reader, topics: t}]\n"
    for line in "apply -", "acl deny alice writer t", "acl revoke alice reader t":
        assert "nobody loses access" in run(broker, line, stdin=denial).stderr
    call(broker, "topic describe orders.eu", user="alice")
    broker.settings["martlet.authorizer.mode"] = "enforce"
    broker.restart_after_kill()
    assert "AUTHORIZATION_FAILED" in run(broker, "topic describe orders.eu", user="alice").stderr
