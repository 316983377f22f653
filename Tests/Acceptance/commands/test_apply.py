"""`martlet apply` (docs/operate/APPLY.md). The tests without the mark `martlet` run against Kafka too."""

import json
import os
import signal

import pytest
from confluent_kafka import KafkaError, KafkaException, Producer

from testkit import brokers, registries
from testkit.cli import Commands, Terminal, martlet
from testkit.clusters import Cluster, Relay
from testkit.pages import checkout, code_blocks, run_script, shell_blocks
from testkit.raw import Raw
from testkit.reserved_ports import reserve_ports
from testkit.secured import AUTHORIZER, Secured, password_of
from testkit.selection import need
from testkit.waiting import wait_until

UNCHANGED = "the cluster has what the file declares\n"
ACCESS = next(text for language, text in code_blocks("docs/operate/APPLY.md") if language == "yaml")


def apply(broker, text, *options, status=0):
    return martlet("apply", "-", *options, broker=broker, input=text, status=status)


def topics(broker):
    return {each["topic"]: each["partitions"] for each in Commands(broker).objects("topic list")}


def settle(broker, text):
    """Kafka's brokers learn of a change a moment after it was made."""
    wait_until(lambda: apply(broker, text, "--dry-run", status=None).stdout.endswith(UNCHANGED))


@pytest.mark.martlet
def test_the_page(broker, tmp_path):
    environment = {"PATH": f"{checkout(tmp_path, broker)}/.build/bin:{os.environ['PATH']}"}
    printed = run_script("".join(shell_blocks("docs/operate/APPLY.md")), cwd=tmp_path, env=environment).stdout
    assert printed.startswith(
        next(text for language, text in code_blocks("docs/operate/APPLY.md") if language == "text")
    )
    assert topics(broker) == {"orders": 12}


@pytest.mark.martlet
def test_a_minimum_above_the_replicas_is_named(broker):
    text = """
        cluster: {config: {min.insync.replicas: 3}}
        topics:
        - {name: orders, config: {min.insync.replicas: 2}}
        - {name: other, config: {min.insync.replicas: 1}}\n"""
    warnings = apply(broker, text, "--dry-run").stderr
    assert "min.insync.replicas=3 is above the number of brokers, which is 1" in warnings
    assert "min.insync.replicas=2 is above the number of replicas of orders, which is 1" in warnings
    assert "other" not in warnings


def test_topics_and_quotas(make_broker):
    broker = make_broker(settings={"log.retention.hours": 24}).start()
    first = """
        topics:
        - name: orders
          partitions: 2
          replicationFactor: 1
          config: {retention.ms: 2d, min.cleanable.dirty.ratio: 0.50, preallocate: FALSE}
        - {name: log, config: {cleanup.policy: 'delete, compact'}}
        quotas:
        - {defaultUser: true, clientId: batch, limits: {producer_byte_rate: 1MiB, request_percentage: 12.5}}
        - {ip: '::1', limits: {connection_creation_rate: 1000}}\n"""
    planned = apply(broker, first, "--dry-run").stdout.splitlines()[:-1]
    assert topics(broker) == {}
    made = apply(broker, first).stdout.splitlines()
    assert made == [*planned, *(line.replace("plan:", "done:") for line in planned), "made 4 changes"]
    settle(broker, first)

    # Without its own setting, `orders` has the brokers' retention of one day.
    second = "topics: [{name: new}, {name: orders, partitions: 3}, {name: log, state: absent}]\n"
    needed = ["--allow deletion", "--allow shorter-retention", "--allow more-partitions"]
    for missing in needed:
        others = " ".join(each for each in needed if each != missing).split()
        for dry_run in ([], ["--dry-run"]):
            refused = apply(broker, second, "--prune", *others, *dry_run, status=1)
            assert refused.stderr == f"error: the plan needs {missing}\n"
    assert apply(broker, first).stdout == UNCHANGED
    assert topics(broker) == {"orders": 2, "log": 1}

    apply(broker, second, "--prune", *" ".join(needed).split(), "--dry-run")
    assert apply(broker, first).stdout == UNCHANGED
    apply(broker, second, "--prune", *" ".join(needed).split())
    settle(broker, second)
    assert apply(broker, second).stdout == UNCHANGED
    assert topics(broker) == {"orders": 3, "new": 1}


def test_a_check_tells_drift_from_an_error(broker):
    text = "topics: [{name: orders, partitions: 2}]\n"
    apply(broker, text, "--check", status=3)
    assert topics(broker) == {}
    apply(broker, text)
    settle(broker, text)
    apply(broker, text, "--check")
    assert "[more-partitions]" in apply(broker, text.replace("2", "3"), "--check", status=3).stdout
    assert "cannot get fewer" in apply(broker, text.replace("2", "1"), "--check", status=1).stderr
    martlet("apply", "-", "--check", "-b", "127.0.0.1:1", "--timeout", "1s", input=text, status=1)


@pytest.mark.martlet
def test_settings_of_the_cluster(broker):
    def declare(setting):
        return f"cluster: {{config: {{{setting}}}}}\n"

    [(_, text)] = code_blocks("docs/operate/APPLY.md", "## Settings of the cluster")
    apply(broker, text, "--check", status=3)
    apply(broker, text)
    assert "2592000000" in Commands(broker).words("config get --broker default")
    apply(broker, declare("max.connections: 5000"), "--prune")
    apply(broker, text, "--check")

    for setting, complaint in {
        "log.retention.ms: 20d": "--allow shorter-retention",
        "log.cleaner.delete.retention.ms: 1m": "--allow compaction",
        "unclean.leader.election.enable: true": "--allow unclean-election",
        "log.retention.mss: 1": "cannot be declared",
        "ssl.key.password: hunter2": "cannot be declared",
        "martlet.authorizer.mode: observe": "martlet config set",
        "log.dirs: /elsewhere": "dynamically",
    }.items():
        refused = apply(broker, declare(setting), status=1)
        assert complaint in refused.stderr
        assert "hunter2" not in refused.stdout + refused.stderr

    apply(broker, "topics: [{name: old}]")
    both = declare("log.retention.ms: 1d") + "topics: [{name: new}, {name: old, config: {retention.ms: 30d}}]\n"
    steps = Commands(broker).objects("apply - --allow shorter-retention", input=both)
    done = [step["action"] for step in steps if step["result"] == "done"]
    assert done == ["alter-topic", "alter-cluster", "create-topic"]


@pytest.mark.martlet
def test_schemas(make_broker, tmp_path):
    def apply_file(text, *options, status=0):
        (tmp_path / "shop.yaml").write_text(text)
        return martlet("apply", tmp_path / "shop.yaml", *options, broker=broker, status=status)

    def versions():
        return {each["subject"]: each["version"] for each in Commands(broker).objects("schema list")}

    def declare_money(fields):
        (tmp_path / "money.proto").write_text(f'syntax = "proto3"; package shop; message Money {{ {fields} }}')

    [port] = reserve_ports(1)
    broker = make_broker(settings={"martlet.registry.listeners": f"127.0.0.1:{port}"}).start()
    [(_, text)] = code_blocks("docs/operate/APPLY.md", "## Schemas")
    assert "line 2" in apply_file(text, status=2).stderr
    (tmp_path / "order.proto").write_text(registries.PROTO_FILES["order.proto"])
    declare_money("nonsense")
    assert "refuses the schema of money" in apply_file(text, "--dry-run", status=1).stderr
    declare_money("int32 cents = 1;")
    apply_file(text, "--check", status=3)
    assert versions() == {}
    apply_file(text)
    assert apply_file(text).stdout == UNCHANGED
    assert registries.Registry(broker).get("/config/orders-value")["compatibilityLevel"] == "FULL"

    declare_money("int32 cents = 1; string currency = 2;")
    apply_file(text)
    assert versions() == {"money": 2, "orders-value": 2}
    apply_file(text, "--check")
    declare_money("int32 cents = 1;")
    assert "latest version stays 2" in apply_file(text).stderr

    declare_money("string cents = 1;")
    assert "refuses the schema of money" in apply_file(text + "topics: [{name: orders}]\n", status=1).stderr
    assert "orders" not in topics(broker)
    with_level = "schemas: [{subject: money, file: money.proto, compatibility: %s}]\n"
    assert "failed: register" in apply_file(with_level % "FULL", status=1).stdout
    apply_file(with_level % "NONE")
    assert versions()["money"] == 3

    backwards = "schemas: [{subject: a, file: a.proto, references: {b.proto: b}}, {subject: b, file: b.proto}]\n"
    assert "come before it" in apply_file(backwards, status=2).stderr
    absent = "schemas: [{subject: money, state: absent}, {subject: orders-value, state: absent}]\n"
    assert "--allow deletion" in apply_file(absent, status=1).stderr
    apply_file(absent, "--allow", "deletion")
    assert versions() == {}
    apply_file(absent, "--check")


def test_what_the_brokers_refuse_changes_nothing(broker):
    text = """topics:
        - name: good
        - {name: misspelt, config: {retention.mss: 1}}
        - {name: wide, replicationFactor: 3}
quotas:
        - {user: good, limits: {producer_byte_rate: 5}}
        - {user: misspelt, limits: {producer_rate: 5}}\n"""
    refused = apply(broker, text, status=1)
    assert [line for line in range(1, 8) if f"standard input, line {line}: " in refused.stderr] == [3, 4, 7]
    assert "Did you mean retention.ms?" in refused.stderr
    assert topics(broker) == {}
    assert Commands(broker).objects("quota get") == []


@pytest.mark.martlet
@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("", "line 1: the file declares nothing"),
        ("topics:\n- state: absent\n  name: orders", "line 3: the last line has no line break"),
        ("users:\n- name: a\n  password: s3cret\n", "line 3: a password must not stand in the file"),
        ("users:\n- {name: a, passwordFile: s3cret}\n", "line 2: the password of a cannot be read from its file"),
        ("users:\n- {name: a, passwordEnv: s3cret}\n", "line 2: the password of a is missing"),
        ("users:\n- {name: a, passwordFile: /dev/null}\n", "line 2: the password of a is empty"),
        ("users:\n- {name: a, passwordFile: /dev/zero}\n", "larger than 4.0 KiB"),
    ],
)
def test_a_bad_file_is_refused_before_a_broker_is_asked(text, words):
    refused = martlet("apply", "-", "--allow", "deletion", "--bootstrap", "127.0.0.1:1", input=text, status=2)
    assert words in refused.stderr
    assert "s3cret" not in refused.stdout + refused.stderr


@pytest.mark.martlet
def test_a_rule_that_is_cut_off_grants_nothing():
    whole = "acls:\n- principal: eve\n  role: reader\n  topics: orders-public\n"
    refused = martlet("apply", "-", "--bootstrap", "127.0.0.1:1", input=whole.removesuffix("-public\n"), status=2)
    assert "may have been cut off" in refused.stderr


@pytest.mark.martlet
@pytest.mark.parametrize("victim", ["broker", "command"])
def test_a_run_that_ends_halfway_says_what_it_has_done(broker, tmp_path, victim):
    users = [f"user{number:03}" for number in range(400)]
    (tmp_path / "password").write_text("s3cret")
    file = tmp_path / "users.json"
    file.write_text(json.dumps({"users": [{"name": name, "passwordFile": "password"} for name in users]}))
    # The terminal's buffer is small, so the command cannot get far ahead of its reader.
    with Terminal("apply", file, "--json", "--timeout", "2", "--bootstrap", broker.address) as terminal:
        terminal.read_until('"result":"done"')
        if victim == "broker":
            broker.kill()
        else:
            terminal.process.send_signal(signal.SIGTERM)
        terminal.read_until('"result":"skipped","action":"set-password","user":"user399"')
        assert terminal.process.wait(30) == (1 if victim == "broker" else 130)
    if victim == "broker":
        broker.start()
    lines = [json.loads(line) for line in terminal.seen.split("\n")[:-1] if line.startswith("{")]
    results = {each["user"]: each["result"] for each in lines if each["result"] != "planned"}
    done = {name for name, result in results.items() if result == "done"}
    (unknown,) = (name for name, result in results.items() if result == "unknown")
    assert {each["user"] for each in Commands(broker).objects("user list")} - {unknown} == done


class Access:
    """Applies files at a listener with SCRAM, where `admin` is a super user."""

    def __init__(self, address, folder):
        self.address = address
        self.folder = folder
        (folder / "secrets").mkdir()

    def client(self, user, password=None):
        return {
            "bootstrap.servers": self.address,
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": user,
            "sasl.password": password or password_of(user),
        }

    def run(self, *arguments, user="admin", password=None, status=0):
        settings = self.folder / "client.properties"
        settings.write_text("".join(f"{key}={value}\n" for key, value in self.client(user, password).items()))
        environment = os.environ | {"BILLING_PASSWORD": password_of("billing")}
        done = martlet(*arguments, "--command-config", settings, env=environment, status=status)
        assert "s3cret" not in done.stdout + done.stderr
        return done

    def apply(self, text, *options, **keywords):
        (self.folder / "access.yaml").write_text(text)
        return self.run("apply", self.folder / "access.yaml", *options, **keywords)

    def apply_twice(self, text, *options):
        first = self.apply(text, *options)
        wait_until(lambda: self.apply(text, *options, "--dry-run").stdout.endswith(UNCHANGED))
        return first

    def logs_in(self, user, password=None):
        return self.run("topic", "list", user=user, password=password, status=None).returncode == 0

    def produce(self, user, topic):
        """The error with which librdkafka's record ends, or None."""
        errors = []
        producer = Producer(self.client(user))
        try:
            producer.produce(topic, b"x", on_delivery=lambda error, _: errors.append(error and error.code()))
        except KafkaException as refusal:
            return refusal.args[0].code()
        assert producer.flush(30) == 0
        return errors[0]


@pytest.fixture(
    params=[pytest.param("martlet", marks=pytest.mark.martlet), pytest.param("kafka", marks=pytest.mark.nightly)]
)
def access(request, tmp_path):
    settings = AUTHORIZER | {"super.users": "User:admin;User:ANONYMOUS"}
    if request.param == "martlet":
        # With one of the two mechanisms, and at Kafka with both.
        settings["sasl.enabled.mechanisms"] = "SCRAM-SHA-512"
        broker = Secured(tmp_path / "broker", settings, protocols=["PLAINTEXT", "SASL_PLAINTEXT"])
        plain, secured = broker.address_of("PLAINTEXT"), broker.address_of("SASL_PLAINTEXT")
    else:
        need("KAFKA_HOME")
        broker = brokers.Kafka(tmp_path / "broker")
        broker.port, broker.controller_port, port = reserve_ports(3)
        plain, secured = broker.address, f"127.0.0.1:{port}"
        listeners = f"PLAINTEXT://{plain},SASL_PLAINTEXT://{secured}"
        module = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
        broker.settings = settings | {
            "listeners": f"{listeners},CONTROLLER://127.0.0.1:{broker.controller_port}",
            "advertised.listeners": listeners,
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
            "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": module,
            "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config": module,
        }
        broker.write_configuration()
    with broker:
        martlet("user", "create", "admin", "--bootstrap", plain, input=password_of("admin") + "\n", status=0)
        access = Access(secured, tmp_path)
        wait_until(lambda: access.logs_in("admin"))
        yield access


def test_users_and_acls(access):
    secret = access.folder / "secrets/shop"
    secret.write_text(password_of("shop") + "\n")
    text = "topics: [{name: orders}]\n" + ACCESS
    access.apply_twice(text)
    assert access.produce("shop", "orders") is None
    assert access.produce("billing", "orders") == KafkaError.TOPIC_AUTHORIZATION_FAILED

    secret.write_text("new s3cret")
    changed = access.apply_twice(text)
    assert changed.stdout.endswith("done: change the password of user shop\nmade 1 change\n")
    assert access.logs_in("shop", "new s3cret")
    assert not access.logs_in("shop")

    access.run("acl", "grant", "billing", "writer", "orders")
    wait_until(lambda: "not in the file: ACL: allow User:billing to write topic orders\n" in access.apply(text).stdout)
    assert access.apply_twice(text, "--prune").stdout.endswith("to write topic orders\nmade 1 change\n")

    removal = "users: [{name: billing, state: absent}]\n"
    access.apply(removal, status=1)
    assert access.logs_in("billing")
    access.apply_twice(removal, "--allow", "deletion", "--prune")
    assert not access.logs_in("billing")


def test_pruning_removes_the_last_grant_and_quota_of_a_user(access):
    user = "users: [{name: billing, passwordEnv: BILLING_PASSWORD}]\n"
    grant = "acls: [{principal: billing, role: reader, topics: [orders]}]\n"
    quota = "quotas: [{user: billing, limits: {consumer_byte_rate: 1MiB}}]\n"
    access.apply_twice(user + grant + quota)
    for text, removal in [(user + quota, "done: remove ACL"), (user, "consumer_byte_rate 1048576 -> (none)")]:
        access.apply(text, "--check", "--prune", status=3)
        assert removal in access.apply_twice(text, "--prune").stdout
    assert "billing" not in access.run("acl", "list").stdout + access.run("quota", "get").stdout


@pytest.mark.martlet
@pytest.mark.parametrize("name", ["", "name: shop\n"], ids=["by its path", "by its name"])
def test_pruning_removes_what_a_file_has_set_and_no_longer_names(make_broker, tmp_path, name):
    broker = make_broker(settings=AUTHORIZER | {"super.users": "User:ANONYMOUS"}).start()

    def apply_file(path, text, *options, status=0):
        (tmp_path / path).write_text(text)
        return martlet("apply", tmp_path / path, *options, broker=broker, status=status).stdout

    def grant(principal):
        return f"acls: [{{principal: {principal}, role: reader, topics: [orders], subjects: [money]}}]\n"

    def listed():
        return "".join(martlet(*line.split(), broker=broker, status=0).stdout for line in ("acl list", "quota get"))

    base = name + "topics: [{name: orders}]\n"
    # These exist before the file declares them.
    apply(broker, grant("former") + "quotas: [{clientId: export, limits: {consumer_byte_rate: 5}}]\n")
    quotas = "quotas: [{clientId: export, limits: {consumer_byte_rate: 5, producer_byte_rate: 7}}]\n"
    apply_file("shop.yaml", base + grant("former") + quotas)
    apply_file("other.yaml", grant("neighbour"))
    martlet("acl", "grant", "manual", "reader", "orders", broker=broker, status=0)

    path = "moved.yaml" if name else "shop.yaml"
    apply_file(path, base, "--check", "--prune", status=3)
    assert "done: remove ACL" in apply_file(path, base, "--prune")
    assert apply_file(path, base, "--prune") == UNCHANGED
    assert [word for word in ("former", "export", "neighbour", "manual") if word in listed()] == ["neighbour", "manual"]


@pytest.mark.martlet
def test_a_rule_stays_until_the_last_file_drops_it(make_broker, tmp_path):
    broker = make_broker(settings=AUTHORIZER | {"super.users": "User:ANONYMOUS"}).start()
    neither = "topics: [{name: orders}]\n"
    both = neither + "acls: [{principal: shop, role: read, topics: [orders]}]\n"
    both += "quotas: [{clientId: export, limits: {consumer_byte_rate: 5}}]\n"

    def apply_file(path, text, *options):
        (tmp_path / path).parent.mkdir(exist_ok=True)
        (tmp_path / path).write_text(text)
        return martlet("apply", tmp_path / path, "--prune", *options, broker=broker, status=0)

    apply_file("first/access.yaml", both)
    apply_file("second/access.yaml", both)
    dropped = apply_file("second/access.yaml", neither)
    assert dropped.stdout == UNCHANGED
    assert dropped.stderr.count(f"declared by {tmp_path}/first/access.yaml") == 2
    apply_file("first/access.yaml", both, "--check")

    # Its former path does not keep the rules of a file that has moved.
    (tmp_path / "first/access.yaml").unlink()
    apply_file("first/moved.yaml", both)
    assert apply_file("first/moved.yaml", neither).stdout.endswith("made 2 changes\n")


def test_a_dry_run_foresees_that_a_subnet_needs_a_feature_level(access):
    text = "acls: [{principal: shop, role: reader, topics: [orders], host: 10.0.0.0/8}]\n"
    assert "needs the feature metadata.version 4.4" in access.apply(text, "--dry-run", status=1).stderr


@pytest.mark.martlet
@pytest.mark.nightly
def test_no_plan_is_made_from_a_broker_that_lags(tmp_path):
    cluster = Cluster(tmp_path, {"broker.session.timeout.ms": 60_000})
    lagging, other, _ = cluster.brokers
    with Relay(cluster.etcd, lagging) as relay, cluster:
        apply(lagging, "topics: [{name: t, config: {retention.ms: 1d}}]\n")
        relay.is_cut = True
        forever = {"resourceType": 2, "resourceName": "t", "configs": [{"name": "retention.ms", "value": "-1"}]}
        response = Raw(other).call("IncrementalAlterConfigs", 1, resources=[forever])
        assert response["responses"][0]["errorCode"] == 0

        shorter = "topics: [{name: t, config: {retention.ms: 2d}}]\n"
        assert "lacks changes" in apply(lagging, shorter, "--dry-run", status=1).stderr
        relay.is_cut = False
        wait_until(lambda: "--allow shorter-retention" in apply(lagging, shorter, status=1).stderr)


@pytest.mark.martlet
@pytest.mark.nightly
def test_pruning_opens_no_topic_while_a_broker_is_down(tmp_path):
    settings = AUTHORIZER | {"super.users": "User:ANONYMOUS", "allow.everyone.if.no.acl.found": "true"}
    with Cluster(tmp_path, settings) as cluster:
        killed, running, _ = cluster.brokers
        apply(cluster, "acls: [{principal: hr, role: reader, topics: [salaries, other]}]\n")
        killed.kill()
        apply(running, "acls: [{principal: hr, role: reader, topics: [other]}]\n", "--prune", status=1)
        assert "salaries" in martlet("acl", "list", broker=running, status=0).stdout


@pytest.mark.martlet
def test_the_topic_of_the_audit_is_not_deleted(make_broker):
    broker = make_broker(settings={"martlet.audit.topic": "audit"}).start()
    apply(broker, "topics: [{name: audited}]\n")
    wait_until(lambda: "audit" in topics(broker))
    refused = apply(broker, "topics: [{name: audit, state: absent}]\n", "--allow", "deletion", status=1)
    assert "the brokers write their audit to it" in refused.stderr


@pytest.mark.martlet
@pytest.mark.parametrize("access", ["martlet"], indirect=True)
def test_grants_for_subjects_are_found_by_a_caller_who_may_not_read_settings(access):
    (access.folder / "secrets/team").write_text(password_of("team"))
    access.apply_twice("""
        users: [{name: team, passwordFile: secrets/team}]
        acls:
        - {principal: team, role: alter, cluster: true}
        - {principal: eve, role: reader, topics: [orders], subjects: ['com.*']}\n""")
    narrower = "acls: [{principal: eve, role: reader, topics: [orders]}]\n"
    assert "subject com.*" in access.apply(narrower, user="team").stdout
    assert "may open it to all" in access.apply(narrower, "--prune", user="team", status=1).stderr


def test_a_caller_with_few_permissions(access):
    (access.folder / "secrets/team").write_text(password_of("team"))
    access.apply_twice("""
        topics: [{name: secret}, {name: seen}]
        users: [{name: team, passwordFile: secrets/team}]
        acls:
        - {principal: team, role: admin, topics: ['team.*']}
        - {principal: team, role: describe, topics: [seen], cluster: true}\n""")
    for declared, words in [
        ("topics: [{name: team.a}, {name: secret, state: absent}]", "finding topic secret: it is not allowed"),
        ("topics: [{name: team.a}, {name: seen, state: absent}]", "do not allow you to delete the topic seen"),
        ("topics: [{name: team.a}, {name: _schemas}]", "_schemas"),
        ("topics: [{name: team.a}]\nacls: [{principal: x, role: reader, topics: t}]", "to alter the cluster"),
    ]:
        assert words in access.apply(declared + "\n", "--allow", "deletion", user="team", status=1).stderr
    assert "done: create topic team.a\n" in access.apply("topics: [{name: team.a}]\n", "--prune", user="team").stdout

    access.apply_twice("acls: [{principal: team, role: admin, cluster: true}]\n")
    (access.folder / "secrets/team").write_text("another")
    for declared, words in [
        ("users: [{name: team, state: absent}]", "you log in as team"),
        ("users: [{name: team, passwordFile: secrets/team}]", "with another password"),
        ("acls: [{principal: team, role: admin, cluster: true, state: absent}]", "your own access"),
        ("acls: [{principal: '*', permission: deny, role: describe, cluster: true}]", "you would lose"),
    ]:
        assert words in access.apply(declared + "\n", "--allow", "deletion", user="team", status=1).stderr


@pytest.mark.martlet
def test_the_broker_compares_passwords_where_no_login_can(broker, tmp_path):
    (tmp_path / "password").write_text("s3cret")
    text = f"users: [{{name: shop, passwordFile: {tmp_path}/password}}]\n"
    assert "done: create user shop\n" in apply(broker, text).stdout
    assert apply(broker, text, "--check").stdout == UNCHANGED
    (tmp_path / "password").write_text("another")
    assert "plan: change the password of user shop\n" in apply(broker, text, "--check", status=3).stdout
    wait_until(lambda: "User:ANONYMOUS has named another password" in broker.log_text())


@pytest.mark.martlet
def test_a_dry_run_foresees_that_a_topic_is_undeletable(make_broker):
    broker = make_broker(settings={"martlet.topic.policy.undeletable.pattern": "led.*"}).start()
    apply(broker, "topics: [{name: ledger}, {name: sled}]\n")
    for name, status in (("ledger", 1), ("sled", 0)):
        done = apply(
            broker, f"topics: [{{name: {name}, state: absent}}]\n", "--allow", "deletion", "--dry-run", status=status
        )
        assert ("undeletable.pattern" in done.stderr) == bool(status)
