"""Testcontainers' Kafka module for Python, and the calls that those for Java, Go and Node make inside the container."""

import pytest
from testcontainers.community.kafka import KafkaContainer
from testcontainers.core.config import ConnectionMode, testcontainers_config

from containers import podman, run, unique_name
from outside import carry_record

pytestmark = pytest.mark.nightly
SCRIPTS = "/etc/confluent/docker"
ZOOKEEPER = {
    "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "KAFKA_BROKER_ID": 1,
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": 1,
    "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": 1,
    "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR": 1,
    "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": 2**63 - 1,
    "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": 0,
}
KRAFT = ZOOKEEPER | {
    "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094",
    "KAFKA_NODE_ID": 1,
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094",
    "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw",
}
FORMAT = 'kafka-storage format --ignore-formatted -t "$(kafka-storage random-uuid)" -c /etc/kafka/kafka.properties'
PATCH = f"sed -i /KAFKA_ZOOKEEPER_CONNECT/d {SCRIPTS}/configure; echo '{FORMAT}' >> {SCRIPTS}/configure"
BLANK = f"echo > {SCRIPTS}/ensure"
EMBED = (
    "echo clientPort=2181 > zookeeper.properties; zookeeper-server-start zookeeper.properties & "
    "export KAFKA_ZOOKEEPER_CONNECT=localhost:2181"
)
RUNNING = "Transitioning from RECOVERY to RUNNING"


@pytest.fixture
def confluent_tag(image):
    name = f"localhost/{unique_name()}:8.0.0"
    podman("tag", image, name)
    yield name
    podman("untag", image, name)


@pytest.mark.parametrize("kraft", [False, True], ids=["zookeeper", "kraft"])
def test_pythons_module(image, confluent_tag, docker_host, monkeypatch, kraft):
    monkeypatch.setenv("DOCKER_HOST", docker_host)
    monkeypatch.setattr(testcontainers_config, "ryuk_disabled", True)
    # Where the tests themselves run in a container, the module would look for the engine outside of it.
    monkeypatch.setattr(testcontainers_config, "connection_mode_override", ConnectionMode.docker_host)
    monkeypatch.setattr(testcontainers_config, "tc_host_override", "localhost")
    with KafkaContainer(confluent_tag).with_kraft() if kraft else KafkaContainer(image) as kafka:
        kcat = ["kcat", "-q", "-b", kafka.get_bootstrap_server(), "-Xbroker.address.family=v4"]
        run(*kcat, "-P", "-t", "orders", input="one\n")
        assert run(*kcat, "-G", "billing", "-o", "beginning", "-c", 1, "orders") == "one"


def replay(network, environment, *calls):
    advertise = "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9093,BROKER://kafka:9092"
    return network.start(environment=environment, command=["sh", "-ec", "\n".join([advertise, *calls])])


@pytest.mark.parametrize(
    "environment, calls, awaited",
    [
        pytest.param(KRAFT, ["/etc/kafka/docker/run"], RUNNING, id="java"),
        pytest.param(KRAFT, [BLANK, PATCH, f"{SCRIPTS}/run"], RUNNING, id="java-and-node-confluent"),
        pytest.param(
            ZOOKEEPER,
            [BLANK, EMBED, "until nc -z localhost 2181; do sleep 0.1; done", f"{SCRIPTS}/run"],
            "[KafkaServer id=1] started",
            id="java-and-node-zookeeper",
        ),
        pytest.param(
            KRAFT,
            [f"source {SCRIPTS}/bash-config", PATCH, BLANK, f"{SCRIPTS}/configure", f"{SCRIPTS}/launch"],
            RUNNING,
            id="go",
        ),
        pytest.param(
            KRAFT,
            [f". /etc/kafka/docker/{name}" for name in ["bash-config", "configureDefaults", "configure", "launch"]],
            RUNNING,
            id="sourced",
        ),
    ],
)
def test_the_calls_of_other_modules(network, environment, calls, awaited):
    broker = replay(network, environment, *calls).await_log(awaited)
    podman("healthcheck", "run", broker.name)
    carry_record(broker, 9093)


def test_the_user_that_nodes_module_adds_is_not_dropped_silently(network):
    broker = replay(
        network,
        KRAFT,
        f"echo '{FORMAT} --add-scram SCRAM-SHA-512=[name=ann,password=secret]' >> {SCRIPTS}/configure",
        f"{SCRIPTS}/run",
    )
    assert broker.wait() == 2
    assert "KAFKA_CLIENT_USERS" in broker.log() and "secret" not in broker.log()
