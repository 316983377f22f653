"""What docs/start/CONTAINERS.md promises of the image."""

import http.client
import json
import shlex

import pytest

from containers import podman
from outside import carry_record
from testkit.certificates import Identity

pytestmark = pytest.mark.nightly
LOCKED_DOWN = ["--read-only", "--read-only-tmpfs=false", "--cap-drop=all", "--security-opt=no-new-privileges"]
HEALTHCHECK = "/usr/libexec/martlet/healthcheck"
WITH_LOGIN = {
    "KAFKA_CFG_LISTENERS": "SASL_PLAINTEXT://:9092",
    "KAFKA_CFG_INTER_BROKER_LISTENER_NAME": "SASL_PLAINTEXT",
    "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
    "KAFKA_CLIENT_USERS": "ann",
    "KAFKA_CLIENT_PASSWORDS": "not-for-the-log",
}


def get(container, port, path):
    """The response's status, as through a published port."""
    connection = http.client.HTTPConnection(container.address, port, timeout=30)
    connection.request("GET", path, headers={"Host": f"localhost:{port}"})
    return connection.getresponse().status


def test_it_needs_no_variable_and_no_privilege(network):
    broker = network.start(*LOCKED_DOWN).await_log()
    assert broker.exec("stat", "-c", "%u:%g", "/proc/1") == "1000:0"
    podman("healthcheck", "run", broker.name)
    carry_record(broker)
    assert [get(broker, 9644, "/"), get(broker, 9644, "/api/v1/topics"), get(broker, 8081, "/subjects")] == [200] * 3
    assert "the console and the schema registry need no login" in broker.log()
    assert broker.stop() == 0


@pytest.mark.parametrize(
    "user, target",
    [
        ("1000:1000", "/var/lib/kafka/data"),
        ("1000670000:0", "/var/lib/kafka/data"),
        ("1001", "/bitnami"),
        ("1001", "/bitnami/kafka"),
        ("appuser", "/tmp/kraft-combined-logs"),
    ],
)
def test_records_outlive_the_container_in_its_volume(network, user, target):
    options = [*LOCKED_DOWN, f"--user={user}", f"--volume={network.volume()}:{target}"]
    first = network.start(*options).await_log()
    # podman gives a new volume to the container's user, where Docker keeps the owner that the image has.
    assert network.start(f"--user={user}", "--image-volume=ignore", command=["test", "-w", target]).wait() == 0
    carry_record(first)
    assert first.stop() == 0
    second = network.start(*options).await_log()
    assert second.exec("martlet", "consume", "orders", "--from=beginning", "--until-end") == "through 9092"


def test_kafkas_data_is_refused_and_left_alone(network, tmp_path):
    (tmp_path / "__cluster_metadata-0").mkdir()
    (tmp_path / "meta.properties").write_text("version=1\nnode.id=1\ncluster.id=5L6g3nShT-eMCtK--X86sw\n")
    (tmp_path / ".lock").touch()
    before = sorted(tmp_path.iterdir())
    broker = network.start(f"--volume={tmp_path}:/var/lib/kafka/data:U")
    assert broker.wait() != 0
    assert "formatted by Apache Kafka" in broker.log() and "martlet import" in broker.log()
    assert sorted(tmp_path.iterdir()) == before


def test_a_quorum_is_refused_with_what_to_set(network):
    broker = network.start(environment={"KAFKA_CONTROLLER_QUORUM_VOTERS": "1@a:9093,2@b:9093,3@c:9093"})
    assert broker.wait() == 2
    assert "MARTLET_METADATA_STORE" in broker.log()


def test_bitnamis_init_scripts_are_not_passed_over(network, tmp_path):
    (tmp_path / "secure.sh").touch()
    broker = network.start(f"--volume={tmp_path}:/docker-entrypoint-initdb.d:U")
    assert broker.wait() == 2
    assert "use an init container" in broker.log()


def test_settings_come_from_limits_variables_and_arguments(network):
    environment = {
        "KAFKA_NUM_PARTITIONS": 2,
        "MARTLET_NUM_PARTITIONS": 3,
        "KAFKA_HEAP_OPTS": "-Xmx1g",
        "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": 1000,
    }
    broker = network.start(
        "--memory=256m", "--cpus=1", environment=environment, command=["--set", "broker.rack=north"]
    ).await_log()
    expected = {"queued.max.request.bytes": str(64 << 20), "num.partitions": "3", "broker.rack": "north"}
    shown = map(json.loads, broker.exec("martlet", "config", "get", "--broker=1", "--json", *expected).splitlines())
    assert {each["name"]: each["value"] for each in shown} == expected
    log = broker.log()
    assert "KAFKA_HEAP_OPTS" in log and "-Xmx1g" not in log and "turns syncing off" in log


def test_a_wrong_advertised_address_is_explained(network):
    explanation = "is told to connect to localhost, which is itself"
    broker = network.start().await_log()
    carry_record(broker)
    assert explanation not in broker.log()
    network.start(hostname="client", command=["martlet", "topic", "list", "--bootstrap=kafka:9092"])
    broker.await_log(explanation)


def test_the_console_is_closed_where_clients_log_in(network):
    broker = network.start(environment=WITH_LOGIN).await_log()
    for port in (9644, 8081):
        with pytest.raises(ConnectionRefusedError):
            get(broker, port, "/")
    broker.exec(HEALTHCHECK)
    broker.exec(
        "tee",
        "client.properties",
        input=(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config="
            'org.apache.kafka.common.security.plain.PlainLoginModule required username="ann" '
            'password="not-for-the-log";\n'
        ),
    )
    broker.exec("kafka-topics", "--bootstrap-server", "kafka:9092", "--list", "--command-config", "client.properties")
    assert "not-for-the-log" not in broker.log()


@pytest.mark.parametrize("listener", ["", "https://[::1]:7000"])
def test_the_health_check_follows_the_http_listener(network, tmp_path, listener):
    environment = {
        "MARTLET_HTTP_LISTENERS": listener,
        "KAFKA_SSL_KEYSTORE_TYPE": "PEM",
        "KAFKA_SSL_KEYSTORE_LOCATION": "/key.pem",
    }
    key = Identity(tmp_path).issue("CN=broker", "elsewhere").file
    broker = network.start(f"--volume={key}:/key.pem", environment=environment).await_log()
    broker.exec(HEALTHCHECK)
    if listener:
        podman("kill", "--signal=STOP", broker.name)
        broker.exec(HEALTHCHECK, status=1)


def test_an_init_container_manages_topics_with_kafkas_commands(network):
    network.start(environment={"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://kafka:9092"}).await_log()
    client = network.start(hostname="client", command=["sleep", "infinity"])
    client.exec(HEALTHCHECK, status=1)

    def call(command, status=0):
        return client.exec(*shlex.split(command), "--bootstrap-server=PLAINTEXT://kafka:9092", status=status)

    call(
        "/opt/kafka/bin/kafka-topics.sh --create --topic a --partitions 2 --replication-factor 1 "
        "--config=cleanup.policy=compact"
    )
    call("/opt/bitnami/kafka/bin/kafka-topics.sh --create --topic a --if-not-exists")
    call("kafka-topics.sh --create --topic a", status=1)
    call("kafka-topics --alter --topic a --partitions 3")
    assert call("kafka-topics --list --exclude-internal") == "a"
    described = call("kafka-topics --describe --topic a")
    assert "PartitionCount: 3" in described and "cleanup.policy=compact" in described
    call("kafka-topics --delete --topic a")
    call("kafka-topics --describe --topic a", status=1)
    assert "kafka:9092" in call("kafka-broker-api-versions")
    client.exec("cub", "kafka-ready", "-b", "kafka:9092", "1", "60")
    client.exec("/usr/bin/kafka-console-producer", "--broker-list", "kafka:9092", "--topic", "b", input="hello\n")
    assert "hello" in call(
        "/opt/kafka/bin/kafka-console-consumer.sh --topic b --group g --from-beginning --max-messages 1"
    )
    assert call("/opt/bitnami/kafka/bin/kafka-consumer-groups.sh --list") == "g"
    assert call("kafka-configs.sh --describe --topic b") == "Dynamic configs for topic b are:"
    assert "SecurityDisabledException" in call("kafka-acls --list", status=1)
    assert call("/opt/kafka/bin/kafka-topics --describe --unavailable-partitions") == ""
    assert "exactly one of" in call("kafka-topics --list --delete", status=1)
