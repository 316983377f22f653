"""`martlet import` from an Apache Kafka that has users, ACLs, quotas and settings."""

import re
from types import SimpleNamespace

import pytest
from confluent_kafka.admin import AdminClient

from testkit import brokers, clients, mirrors, raw, registries, sasl, secured, selection, transactions
from testkit.cli import call, findings, run
from testkit.reserved_ports import reserve_port
from testkit.transactional_clients import Confluent, begin_with
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]
AUTHORIZER = secured.AUTHORIZER | {"super.users": "User:ANONYMOUS"}


class KafkaWithLogins(brokers.Kafka):
    """Its `address` needs no login, and `logins` has the listener for SCRAM."""

    def write_configuration(self):
        self.logins = SimpleNamespace(host=self.host, port=reserve_port())
        listeners = f"PLAINTEXT://{self.address},SASL_PLAINTEXT://{self.host}:{self.logins.port}"
        self.settings |= {
            "listeners": f"{listeners},CONTROLLER://127.0.0.1:{self.controller_port}",
            "advertised.listeners": listeners,
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": sasl.SHA256,
            "delegation.token.secret.key": "secret",
            "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": sasl.jaas("Scram"),
        }
        super().write_configuration()

    def login(self, user):
        path = self.directory / f"{user}.properties"
        path.write_text(
            f"bootstrap.servers={self.host}:{self.logins.port}\nsecurity.protocol=SASL_PLAINTEXT\n"
            f"sasl.mechanism={sasl.SHA256}\nsasl.username={user}\nsasl.password={sasl.PASSWORD}\n"
        )
        return path


def logs_in(kafka, user):
    try:
        return sasl.Peer(kafka.logins).scram(user)
    except sasl.Refused:
        return None


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    selection.need("KAFKA_HOME")
    settings = (
        mirrors.SETTINGS
        | AUTHORIZER
        | {
            "super.users": "User:ANONYMOUS;User:admin",
            "message.max.bytes": 2_000_000,
            "num.partitions": 4,
            "num.io.threads": 4,
            "metrics.num.samples": 3,
        }
    )
    with KafkaWithLogins(tmp_path_factory.mktemp("kafka"), settings) as kafka:
        for user in "admin", "alice", "bob":
            assert sasl.Peer(kafka).alter_user(user) == 0
        clients.create_topic(kafka, "orders", **{"flush.messages": "77"})
        clients.create_topic(kafka, "taken")
        clients.create_topic(kafka, "_schemas", **{"cleanup.policy": "compact"})
        registries.Registry(kafka).copy_in([registries.stored("orders-value", 41, registries.avro("Order"))])
        raw.write(kafka, "orders", "one", "two")
        mirrors.commit(kafka, "billing", "orders", 1)
        call(kafka, "acl", "grant", "alice", "write", "ord*")
        call(kafka, "acl", "grant", "carol", "read", "orders", "--group", "billing")
        call(kafka, "acl", "deny", "bob", "read", "orders", "--host", "10.0.0.1")
        call(kafka, "quota", "set", "--user", "alice", "producer_byte_rate=1000000", "consumer_byte_rate=2000000")
        call(kafka, "quota", "set", "--default-client-id", "request_percentage=900")
        wait_until(lambda: logs_in(kafka, "bob"), seconds=120)
        kafka.token = logs_in(kafka, "alice").call("CreateDelegationToken", 3)["tokenId"]
        yield kafka


def acls(broker):
    wanted = dict(resourceTypeFilter=1, patternTypeFilter=1, operation=1, permissionType=1)
    filters = dict(resourceNameFilter=None, principalFilter=None, hostFilter=None)
    return {
        (resource["resourceType"], resource["resourceName"], resource["patternType"], *rule.values())
        for resource in transactions.call(broker, "DescribeAcls", 1, **wanted, **filters)["resources"]
        for rule in resource["acls"]
    }


def quotas(broker):
    return {
        (entry["entity"][0]["entityType"], entry["entity"][0]["entityName"], row["key"]): row["value"]
        for entry in transactions.call(broker, "DescribeClientQuotas", 0, components=[], strict=False)["entries"]
        for row in entry["values"]
    }


def test_the_check_list_says_what_to_do_and_changes_nothing(kafka, broker):
    clients.create_topic(broker, "taken")
    assert sasl.Peer(broker).alter_user("bob") == 0
    writer = begin_with(Confluent(kafka, "writer"), "taken", "open")
    member = transactions.consumer(kafka, "busy", **{"group.protocol": "consumer"})
    member.subscribe(["orders"])
    wait_until(lambda: member.poll(0.05) or member.assignment(), seconds=120)
    call(kafka, "config", "set", "--group", "busy", "consumer.session.timeout.ms=50000")
    wait_until(lambda: "50000" in call(kafka, "config", "get", "--group", "busy"), seconds=120)
    text = call(broker, "import", "--from-config", kafka.login("admin"), "--dry-run", "--throttle", "1")
    print(text)
    writer.abort()
    wait_until(lambda: "writer" not in call(kafka, "txn", "list"), seconds=120)
    member.close()

    found = findings(text)
    assert "1 topic, 1 partition" in text and "at 1 B/s (the limit of --throttle)" in text
    assert re.findall(r"martlet user create (\w+)", found.pop("user.password")) == ["admin", "alice"]
    assert re.findall(r"martlet user create (\w+)", found.pop("user.unknown")) == ["carol"]
    expected = {
        "topic.exists": "martlet topic delete taken",
        "topic.settings": "orders: flush.messages",
        "acl.unenforced": "authorizer.class.name=",
        "login.tokens": f"{kafka.token} of User:alice",
        "transaction.open": "writer: Ongoing",
        "group.members": "busy",
        "settings.file": "num.partitions=4",
        "settings.withheld": "message.max.bytes=2000000",
        "settings.without.effect": "metrics.num.samples",
        "schema.listener": "martlet.registry.listeners",
        "settings.taken": "consumer.session.timeout.ms=50000 for group busy",
    }
    assert {code: text for code, text in expected.items() if text in found.get(code, "")} == expected
    assert found.keys() == expected.keys()
    assert list(AdminClient({"bootstrap.servers": broker.address}).list_topics(timeout=60).topics) == ["taken"]
    assert "no mirror named import" in run(broker, "mirror", "status", "import").stderr
    assert "50000" not in call(broker, "config", "get", "--group", "busy")


def test_what_the_source_refuses_becomes_a_line(kafka, broker):
    done = run(broker, "import", "--from-config", kafka.login("bob"), "--dry-run")
    print(done.stdout)
    assert (done.returncode, done.stderr) == (0, "")
    assert "login.restricted" in findings(done.stdout) and "no response" not in done.stdout
    for question in "ACLs", "users", "quotas", "sizes", "settings of the brokers":
        assert f"the source does not report the {question}" in findings(done.stdout)["unanswered"]


def test_an_import_stays_in_step_until_the_switch(kafka, make_broker):
    target = make_broker("target", settings=mirrors.SETTINGS | registries.SETTINGS | AUTHORIZER).start()
    call(target, "acl", "grant", "dave", "read", "local")
    call(target, "acl", "grant", "carol", "read", "orders")
    call(target, "quota", "set", "--user", "alice", "consumer_byte_rate=7")
    own_acls, own_quotas = acls(target), quotas(target)
    arguments = ["import", "--from-config", kafka.login("admin")]
    text = call(target, *arguments)
    print(text)
    assert "acl.super.users" in findings(text) and "martlet mirror promote import" in text
    assert len(acls(kafka)) == 4 and acls(target) == acls(kafka) | own_acls
    assert len(quotas(kafka)) == 3 and quotas(target) == quotas(kafka) | own_quotas
    assert registries.Registry(target).get("/subjects/orders-value/versions/1")["id"] == 41
    settings = call(target, "config", "get", "--broker", "default")
    assert "message.max.bytes" in settings and "num.io.threads" not in settings

    again = call(target, *arguments)
    print(again)
    assert "The import exists" in again and findings(again).keys() == findings(text).keys() - {"settings.taken"}
    call(kafka, "acl", "revoke", "carol", "read", "orders", "--group", "billing")
    call(kafka, "acl", "deny", "alice", "write", "orders.secret*")
    call(kafka, "quota", "set", "--user", "alice", "producer_byte_rate=5000")
    call(kafka, "quota", "unset", "--user", "alice", "consumer_byte_rate")
    call(kafka, "quota", "unset", "--default-client-id", "request_percentage")
    wait_until(lambda: len(quotas(kafka)) == 1, seconds=120)
    raw.write(kafka, "orders", "three")
    mirrors.commit(kafka, "billing", "orders", 3)
    mirrors.promote(target, name="import")
    assert len(acls(kafka)) == 3 and acls(target) == acls(kafka) | own_acls
    assert quotas(target) == {("user", "alice", "producer_byte_rate"): 5000} | own_quotas
    assert transactions.read(target, "orders") == [["one", "two", "three"]]
    assert mirrors.offsets(target, "billing")["orders", 0][0] == 3
    assert "The switch is done" in call(target, *arguments)


def test_a_source_that_cannot_be_imported(broker):
    assert "is this cluster itself" in run(broker, "import", "--from", broker.address).stderr
    absent = run(broker, "import", "--from", f"127.0.0.1:{reserve_port()}", "--timeout", "1")
    assert absent.returncode == 1 and "--from-config" in absent.stderr


def test_a_dry_run_with_errors_says_what_the_same_command_would_do(broker, make_broker):
    settings = secured.AUTHORIZER | {"allow.everyone.if.no.acl.found": "true"}
    source = make_broker("source", settings=settings).start()
    clients.create_topic(source, "t")
    # The topic can be seen, but not read.
    call(source, "acl", "grant", "ANONYMOUS", "describe-configs", "t")
    call(source, "acl", "grant", "ANONYMOUS", "describe", "t")
    arguments = ["import", "--from", source.address]
    assert "Fix the errors above" in run(broker, *arguments, "--dry-run", status=1).stdout
    assert "Without --dry-run the import begins" in run(broker, *arguments, "--dry-run", "--force").stdout
    call(broker, *arguments, "--force")
    assert "Nothing was changed. The import exists." in run(broker, *arguments, "--dry-run").stdout


def test_the_original_of_a_mirrored_topic_at_the_source_is_not_to_be_deleted(broker, tmp_path):
    clients.create_topic(broker, "t")
    with brokers.Martlet(tmp_path / "source", {}) as source:
        mirrors.create(broker, source, "t")
        wait_until(lambda: mirrors.status(source)["partitions"], seconds=120)
        text = call(broker, "import", "--from", source.address, "--dry-run")
    assert "topic t is not mirrored: it has come from this cluster" in text and "topic delete" not in text
