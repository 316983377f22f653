"""The gates for restarts say no whenever a stop would do harm, and `doctor` sees the next outage."""

import base64
import http.client
import json
import os
import shutil
import signal

import pytest

from testkit import brokers
from testkit.certificates import Identity
from testkit.cli import call, findings, martlet, run
from testkit.clusters import Etcd, ThreeMachines
from testkit.programs import Program
from testkit.reserved_ports import reserve_port
from testkit.waiting import wait_for_value, wait_until

pytestmark = pytest.mark.martlet

PROBE = "/health/in-sync?probe=readiness"


@pytest.fixture(params=["newest", "debian"])
def etcd_version(request, monkeypatch):
    if request.param == "debian":
        monkeypatch.delenv("SERVERS_HOME", raising=False)


@pytest.fixture
def cluster(tmp_path):
    with ThreeMachines(tmp_path, {"martlet.demotion.enable": "false"}) as three:
        three.call("topic", "create", "orders", "--partitions", "3")
        three.heal()
        yield three


def answer(asked, machine, *options):
    done = run(asked, "cluster", "can-stop", machine, "--json", *options)
    said = json.loads(done.stdout)
    assert done.returncode == (0 if said["canStop"] else 1)
    return said


def obstacles(asked, machine, *options):
    return {obstacle["code"] for obstacle in answer(asked, machine, *options)["obstacles"]}


def await_obstacles(asked, machine, expected):
    wait_for_value(lambda: obstacles(asked, machine), lambda found: found == expected)


def get(broker, path):
    connection = http.client.HTTPConnection(broker.settings["martlet.http.listeners"], timeout=60)
    connection.request("GET", path)
    return connection.getresponse()


def await_metric(broker, line):
    wait_until(lambda: f"\n{line}\n" in get(broker, "/metrics").read().decode(), interval=0.5, what=line)


def diagnose(asked):
    """The text of each finding, in one line."""
    found = findings(run(asked, "doctor", "--timeout", "3").stdout)
    return {code: " ".join(text.split()) for code, text in found.items()}


def await_finding(asked, code):
    return wait_for_value(lambda: diagnose(asked), lambda found: code in found)[code]


def with_http(settings):
    return settings | {"martlet.http.listeners": f"127.0.0.1:{reserve_port()}"}


def test_a_single_replica_needs_consent_and_no_response_means_no(make_broker):
    broker = make_broker(settings={"node.id": 1}).start()
    call(broker, "topic", "create", "orders")
    assert "--allow-downtime" in run(broker, "cluster", "can-stop", "1", status=1).stdout
    assert obstacles(broker, "1", "--allow-downtime") == set()
    assert "no broker has this id or host" in run(broker, "cluster", "can-stop", "7", "--wait", status=1).stderr
    broker.kill()
    assert obstacles(broker, "1", "--allow-downtime", "--wait", "--timeout", "1s") == {"cluster.unknown"}


@pytest.mark.nightly
def test_the_gates_follow_etcd_into_an_outage_and_back(etcd_version, cluster):
    first, second, third = cluster.brokers
    assert "3 of 3 members serving" in cluster.call("doctor", "--strict")
    assert answer(first, "127.0.1.2") | {"machine": "2"} == answer(first, "2")
    assert "(broker 2, member m2 of etcd) may be stopped" in cluster.call("cluster", "can-stop", "2")
    assert get(first, PROBE).status == 200

    cluster.members[2].__exit__()
    assert obstacles(first, "2")
    await_obstacles(first, "2", {"etcd.majority", "etcd.member"})
    await_obstacles(first, "3", set())
    assert "m3" in diagnose(first)["etcd.member"]
    await_metric(first, 'martlet_etcd_member_up{member="m3"} 0')
    assert "a member of etcd does not work" in first.log_text()

    cluster.members[1].__exit__()
    assert get(first, "/health/in-sync").status == 503
    assert "etcd.unavailable" in obstacles(first, "3", "--allow-downtime")
    assert "etcd cannot be used" in run(first, "cluster", "brokers", "--wait", "--timeout", "8s", status=1).stderr
    assert get(second, PROBE).status == 503, "it has never been ready"
    assert "Stop no broker" in run(first, "topic", "create", "more", "--timeout", "60", status=1).stderr
    local = martlet("doctor", *first.command()[2:], status=1).stdout
    assert "etcd.unavailable" in findings(local)

    third.kill()
    wait_until(lambda: answer(first, "3")["down"])
    assert {"broker.silent", "partitions.minimum"} <= obstacles(first, "2")
    found = diagnose(first)
    assert "stop no broker" in found["etcd.unavailable"] and "have stopped" in found["broker.stranded"]
    assert [get(first, path).status for path in (PROBE, "/health/live")] == [200, 200]

    for member in cluster.members[1:]:
        member.__enter__()
    third.start()
    cluster.call("cluster", "can-stop", "1", "--wait")


@pytest.mark.nightly
def test_the_gates_say_no_after_etcd_was_emptied(cluster):
    first = cluster.brokers[0]
    for member in cluster.members:
        member.__exit__()
        shutil.rmtree(member.log.parent / "etcd")
    for member in cluster.members:
        member.__enter__()

    def is_noticed():
        assert get(first, "/health/in-sync").status == 503
        return "does not follow" in run(first, "cluster", "can-stop", "1", status=1).stdout

    wait_until(is_noticed)
    assert "stop no broker" in await_finding(first, "etcd.unfollowed")
    run(first, "cluster", "brokers", "--wait", "--timeout", "3s", status=1)


@pytest.mark.nightly
def test_silent_and_dead_brokers_count_also_for_hidden_topics(tmp_path):
    settings = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": "true",
        "martlet.demotion.enable": "false",
    }
    with ThreeMachines(tmp_path, settings) as cluster:
        first, _, third = cluster.brokers
        for topic in ("orders", "secret"):
            cluster.call("topic", "create", topic, "--partitions", "1")
        call(first, "acl", "deny", "ANONYMOUS", "describe", "secret")
        cluster.heal()
        third.process.send_signal(signal.SIGSTOP)
        assert "partitions.minimum" in obstacles(first, "2")
        third.kill()
        cluster.await_fence(third)
        said = run(first, "cluster", "can-stop", "2", status=1).stdout
        assert "(orders-0, 1 that you may not see)" in said and "for lack of broker 3" in said
        assert "orders" not in get(first, "/health/in-sync").read().decode()
        assert "cluster drain" not in diagnose(first)["broker.fenced"]
        assert obstacles(first, "3") == set()
        # The machine of the dead broker now holds etcd's majority.
        cluster.members[1].__exit__()
        await_obstacles(first, "3", {"etcd.majority", "etcd.member"})


@pytest.mark.nightly
def test_a_move_holds_up_its_brokers_and_a_whole_cluster_becomes_ready_again(cluster):
    first = cluster.brokers[0]
    cluster.call("topic", "create", "moved", "--partitions", "1", "--config", "min.insync.replicas=1")
    cluster.call("cluster", "move", "moved", "--to", "1,2")
    cluster.call("topic", "delete", "orders", "--yes")
    cluster.call("cluster", "demote", "3")
    with Program(first.binary, "cluster", "move", "moved", "--to", "1,2,3", "-b", first.address):
        await_obstacles(first, "2", {"partitions.moving"})
    cluster.call("cluster", "demote", "3", "--undo")
    cluster.call("cluster", "can-stop", "2", "--wait")

    cluster.call("cluster", "maintenance", "2")
    cluster.kill(cluster.brokers)
    wait_until(lambda: all(get(broker, PROBE).status == 200 for broker in cluster.brokers))
    rows = [json.loads(line) for line in cluster.call("cluster", "brokers", "--wait", "--json").splitlines()]
    assert [row["maintenance"] for row in rows] == [False, True, False]
    assert all(row["version"].split("+")[0] in martlet("--version").stdout for row in rows)


@pytest.mark.nightly
def test_overruled_settings_and_unsafe_replication_are_named(tmp_path):
    with ThreeMachines(tmp_path, {"default.replication.factor": 1, "min.insync.replicas": 1}) as cluster:
        first = cluster.brokers[0]
        cluster.call("topic", "create", "orders", "--replication-factor", "3")
        first.stop()
        first.settings |= {"default.replication.factor": 3, "min.insync.replicas": 2}
        first.start()
        found = diagnose(first)
        assert "orders" in found["topics.unsafe"]
        assert first.log_text().count("a setting is overruled") == 2
        await_metric(first, "martlet_overruled_settings 2")
        await_metric(first, "martlet_unsafe_topics 1")
        assert "read-only" not in call(first, "config", "get", "--broker", "default")
        for setting in ("default.replication.factor=3", "min.insync.replicas=2"):
            assert f"martlet config set --broker default {setting}" in found["settings.overruled"]
            call(first, "config", "set", "--broker", "default", setting)
        await_metric(first, "martlet_overruled_settings 0")
        assert "topics.unsafe" not in diagnose(first)


def test_the_same_value_under_another_key_overrules_nothing(make_broker):
    broker = make_broker(settings={"log.retention.hours": 1}).start()
    call(broker, "config", "set", "--broker", "default", "log.retention.ms=3600000")
    assert "settings.overruled" not in diagnose(broker)
    call(broker, "config", "set", "--broker", "default", "log.retention.ms=7200000")
    assert "unset --broker default log.retention.ms" in diagnose(broker)["settings.overruled"]


def test_expiring_certificates_and_a_broken_key_store_are_named(make_broker, tmp_path):
    authority = Identity(tmp_path, days=20)
    own = authority.issue("CN=broker", days=1)
    plain, secured = reserve_port(), reserve_port()
    settings = {
        "node.id": 1,
        "listeners": f"PLAINTEXT://127.0.0.1:{plain},SSL://127.0.0.1:{secured}",
        "ssl.keystore.location": own.file,
        "ssl.truststore.location": authority.chain_file,
    }
    broker = make_broker(settings=with_http(settings)).start()
    broker.port = plain
    ending = diagnose(broker)["certificate.ends"]
    assert "CN=broker on broker 1" in ending and "the authority CN=root" in ending
    end = int(own.certificate.not_valid_after_utc.timestamp())
    await_metric(
        broker, f'martlet_certificate_end_timestamp_seconds{{usage="SSL",kind="own",subject="CN=broker"}} {end}'
    )

    own.file.write_text("broken")
    assert "ssl.keystore.location" in await_finding(broker, "tls.unusable")
    await_metric(broker, 'martlet_tls_files_unusable{usage="SSL"} 1')
    assert obstacles(broker, "1", "--allow-downtime") == {"broker.start"}

    own.file.write_bytes(authority.issue("CN=broker").file.read_bytes())
    await_obstacles(broker, "1", set())
    assert "CN=broker" not in diagnose(broker)["certificate.ends"]


@pytest.mark.nightly
def test_the_quota_of_etcd_is_named_before_anything_is_refused(etcd_version, tmp_path):
    etcd = Etcd(tmp_path)
    etcd.command += ["--quota-backend-bytes", str(20 << 20)]
    with etcd, brokers.Martlet(tmp_path / "broker", with_http({"martlet.metadata.store": etcd.store})) as broker:
        await_metric(broker, f'martlet_etcd_member_quota_bytes{{member="default"}} {20 << 20}')
        assert b'martlet_etcd_member_size_bytes{member="default"} ' in get(broker, "/metrics").read()
        await_metric(broker, 'martlet_etcd_member_alarms{member="default"} 0')
        assert "etcd.quota" not in diagnose(broker)
        connection = http.client.HTTPConnection(etcd.url.removeprefix("http://"), timeout=60)
        ballast = json.dumps({"key": "YQ==", "value": base64.b64encode(bytes(100_000)).decode()})
        for _ in range(130):
            connection.request("POST", "/v3/kv/put", ballast)
            connection.getresponse().read()
        assert "defragment" in await_finding(broker, "etcd.quota")
        call(broker, "topic", "create", "orders")


def test_plain_doctor_checks_the_cluster_of_the_current_profile(make_broker, tmp_path):
    broker = make_broker().start()
    environment = os.environ | {"XDG_CONFIG_HOME": str(tmp_path)}
    martlet("profile", "create", "here", broker=broker, env=environment, status=0)
    martlet("profile", "use", "here", env=environment, status=0)
    assert broker.address in martlet("doctor", env=environment).stdout
