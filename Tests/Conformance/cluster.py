"""Raw requests to each of three brokers, Martlet's or Apache Kafka's, with the responses in a form that can be
compared.
"""

import contextlib
import itertools
import types
from concurrent.futures import ThreadPoolExecutor

from Conformance import client, normalise, records
from testkit import brokers, clusters
from testkit.reserved_ports import reserve_ports
from testkit.waiting import wait_for_value

SETTINGS = {
    "num.partitions": 1,
    "default.replication.factor": 1,
    "min.insync.replicas": 1,
    "auto.create.topics.enable": "false",
    "auto.leader.rebalance.enable": "false",
    "group.initial.rebalance.delay.ms": 0,
    "log.retention.ms": -1,
    "log.roll.ms": 1 << 50,
    "offsets.topic.num.partitions": 2,
    "offsets.topic.replication.factor": 2,
    "transaction.state.log.num.partitions": 2,
    "transaction.state.log.replication.factor": 2,
    "transaction.state.log.min.isr": 1,
}
# Each cluster chooses these by itself.
NOT_COMPARED = ("ControllerId",)


def log_directories(broker):
    return [str(broker.directory / name) for name in ("data", "more-data")]


class KafkaNode(brokers.Kafka):
    """A broker of a Kafka cluster. Node 1 is its controller too."""

    CLUSTER_ID = "d2lyZS1jb21wYXJpc29uMw"

    def __init__(self, directory, node, port, controller_port):
        super().__init__(
            directory,
            prefix=["env", "KAFKA_HEAP_OPTS=-Xmx320m", "KAFKA_OPTS=-XX:TieredStopAtLevel=1"],
        )
        self.port = port
        listener, controller = f"PLAINTEXT://{self.address}", f"127.0.0.1:{controller_port}"
        self.settings = SETTINGS | {
            "node.id": node,
            "process.roles": "broker,controller" if node == 1 else "broker",
            "listeners": f"{listener},CONTROLLER://{controller}" if node == 1 else listener,
            "advertised.listeners": listener,
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": f"1@{controller}",
            "log.dirs": ",".join(log_directories(self)),
            "log.cleaner.dedupe.buffer.size": 2 << 20,
            "broker.session.timeout.ms": 60_000,
            "initial.broker.registration.timeout.ms": self.ready_within * 1000,
        }

    def command(self):
        properties = self.directory / "server.properties"
        properties.write_text("".join(f"{key}={value}\n" for key, value in self.settings.items()))
        brokers.format_kafka_directory(properties, self.CLUSTER_ID)
        return super().command()


@contextlib.contextmanager
def kafka_cluster(directory):
    controller_port, *ports = reserve_ports(4)
    nodes = [KafkaNode(directory / f"broker-{node}", node, port, controller_port) for node, port in enumerate(ports, 1)]
    with contextlib.ExitStack() as stack:
        for node in nodes:
            stack.push(node)
        with ThreadPoolExecutor() as pool:
            list(pool.map(KafkaNode.start, nodes))
        yield nodes


@contextlib.contextmanager
def martlet_cluster(directory):
    cluster = clusters.Cluster(directory, SETTINGS | {"martlet.shards": 3})
    for broker in cluster.brokers:
        broker.settings["log.dirs"] = ",".join(log_directories(broker))
    with cluster:
        yield cluster.brokers


def name_in_partition(prefix, partition):
    """A group id or transactional id whose coordinator leads that one of two partitions.

    Java's hash of a string has the parity of the sum of its characters.
    """
    names = (f"{prefix}-{number}" for number in itertools.count())
    return next(name for name in names if sum(name.encode()) % 2 == partition)


class Session:
    """The scenarios' access to a cluster. `responses` has what is compared, by scenario and step."""

    def __init__(self, nodes):
        self.brokers = dict(enumerate(nodes, 1))
        self.running = list(self.brokers)
        self.responses, self.steps, self.topic_ids = {}, {}, {}
        self.changes = itertools.count(1_000_000)
        cluster = self.wait(1, "Metadata", 12, {"Topics": []}, lambda response: len(response["Brokers"]) == 3)
        identity = types.SimpleNamespace(cluster_id=cluster["ClusterId"], host="127.0.0.1", port=None, node_id=None)
        self.normaliser = normalise.Normaliser(identity, "no names are made up")
        self.create("barrier", [1])

    def play(self, scenario):
        self.steps = self.responses[scenario.__name__] = {}
        scenario(self)

    # Requests that are compared

    def compare(self, label, api, version, fields, at=None):
        """Sends a request to each running broker, or to those of `at`."""
        for node in at or self.running:
            response = self.with_node_ids(self.call(node, api, version, fields))
            self.note(
                f"{api} v{version} at {node}, {label}", self.normaliser.response(api, version, response, NOT_COMPARED)
            )

    def note(self, step, value):
        assert step not in self.steps, step
        self.steps[step] = value

    def with_node_ids(self, value):
        """Replaces each port by the id of the broker that listens on it."""
        if isinstance(value, list):
            return [self.with_node_ids(each) for each in value]
        if not isinstance(value, dict):
            return value
        nodes = {broker.port: node for node, broker in self.brokers.items()}
        return {
            key: nodes.get(each, each) if key == "Port" else self.with_node_ids(each) for key, each in value.items()
        }

    # Preparations

    def call(self, node, api, version, fields):
        with contextlib.closing(client.Connection("127.0.0.1", self.brokers[node].port, "wire", 60)) as connection:
            return connection.send(api, version, fields)

    def wait(self, node, api, version, fields, is_done):
        """Repeats a request until its response is the expected one."""
        return wait_for_value(lambda: self.call(node, api, version, fields), is_done, seconds=90)

    def settle(self):
        """Waits until all running brokers have applied the changes so far.

        Kafka shows a change before it has applied it.
        """
        resource = {"ResourceType": 2, "ResourceName": "barrier"}
        for value in map(str, itertools.islice(self.changes, 2)):
            self.call(
                1,
                "IncrementalAlterConfigs",
                1,
                {"Resources": [resource | {"Configs": [{"Name": "segment.ms", "Value": value}]}]},
            )
            for node in self.running:
                self.wait(
                    node,
                    "DescribeConfigs",
                    4,
                    {"Resources": [resource | {"ConfigurationKeys": ["segment.ms"]}]},
                    lambda response: [each["Value"] for each in response["Results"][0]["Configs"]] == [value],
                )

    def create(self, topic, *partitions):
        """Each further argument has the replicas of one partition."""
        row = self.call(1, "CreateTopics", 7, {"TimeoutMs": 30_000, "Topics": [assigned(topic, *partitions)]})[
            "Topics"
        ][0]
        assert row["ErrorCode"] == 0, row
        self.topic_ids[topic] = row["TopicId"]
        self.normaliser.refs.bind("uuid", row["TopicId"], topic)
        self.settle()

    def partition(self, topic, is_done=bool, partition=0):
        """The partition in the metadata of broker 1, once it is as expected."""

        def row(response):
            return next(
                (each for each in response["Topics"][0]["Partitions"] if each["PartitionIndex"] == partition), None
            )

        return row(
            self.wait(
                1,
                "Metadata",
                12,
                {"Topics": [{"Name": topic}]},
                lambda response: row(response) and is_done(row(response)),
            )
        )

    def move(self, topic, replicas, partition=0):
        """Returns when the partition has these replicas, and the first of them leads."""
        self.call(1, "AlterPartitionReassignments", 0, reassignment(topic, replicas, partition))
        self.partition(
            topic,
            lambda row: row["ReplicaNodes"] == replicas and sorted(row["IsrNodes"]) == sorted(replicas),
            partition,
        )
        self.call(1, "ElectLeaders", 2, election(topic, partitions=[partition]))
        self.partition(topic, lambda row: row["LeaderId"] == replicas[0], partition)
        self.settle()

    def use_up_producer_id_0(self):
        """Each shard of Martlet has its own block of ids. The connections stay open, so that they reach all shards."""
        nodes = itertools.cycle(self.brokers.values())
        with contextlib.ExitStack() as stack:

            def init_producer():
                connection = client.Connection("127.0.0.1", next(nodes).port, "wire", 60)
                stack.callback(connection.close)
                response = connection.send("InitProducerId", 4, {"TransactionalId": None})
                return response["ErrorCode"], response["ProducerId"]

            wait_for_value(init_producer, lambda result: result == (0, 0), seconds=90, interval=0.2)

    def producer(self, transactional_id=None, node=1):
        fields = {"TransactionalId": transactional_id, "TransactionTimeoutMs": 900_000}
        response = self.wait(node, "InitProducerId", 4, fields, lambda response: response["ErrorCode"] == 0)
        self.normaliser.refs.bind("producer", response["ProducerId"], transactional_id or "idempotent")
        return {"ProducerId": response["ProducerId"], "ProducerEpoch": response["ProducerEpoch"]}

    def produce_request(self, topic, producer=None, transactional_id=None, partition=0, sequence=0):
        """Two records in one batch."""
        options = producer and {
            "producer_id": producer["ProducerId"],
            "producer_epoch": producer["ProducerEpoch"],
            "sequence": sequence,
        }
        batch = records.batch(["a", "b"], transactional=bool(transactional_id), **options or {})
        return {
            "TransactionalId": transactional_id,
            "Acks": -1,
            "TimeoutMs": 30_000,
            "TopicData": [
                {
                    "Name": topic,
                    "TopicId": self.topic_ids[topic],
                    "PartitionData": [{"Index": partition, "Records": batch}],
                }
            ],
        }

    def produce(self, topic, *arguments, node=1, **options):
        self.wait(
            node,
            "Produce",
            12,
            self.produce_request(topic, *arguments, **options),
            lambda response: response["Responses"][0]["PartitionResponses"][0]["ErrorCode"] == 0,
        )

    def fetch_request(self, topic, replica=-1, isolation=0, **partition):
        return {
            "ReplicaId": replica,
            "IsolationLevel": isolation,
            "MaxBytes": 1 << 20,
            "SessionEpoch": -1,
            "Topics": [
                {
                    "Topic": topic,
                    "TopicId": self.topic_ids[topic],
                    "Partitions": [{"PartitionMaxBytes": 1 << 20, **partition}],
                }
            ],
        }

    def await_high_watermark(self, topic, offset, nodes):
        for node in nodes:
            self.wait(
                node,
                "Fetch",
                12,
                self.fetch_request(topic, FetchOffset=offset),
                lambda response: response["Responses"][0]["Partitions"][0]["HighWatermark"] == offset,
            )

    def stop(self, node):
        self.brokers[node].stop(within=120)
        self.running.remove(node)
        for other in self.running:
            self.wait(
                other, "Metadata", 12, {"Topics": []}, lambda response: len(response["Brokers"]) == len(self.running)
            )
        self.settle()


def assigned(topic, *partitions):
    """A topic of CreateTopics."""
    return {
        "Name": topic,
        "NumPartitions": -1,
        "ReplicationFactor": -1,
        "Assignments": [{"PartitionIndex": index, "BrokerIds": replicas} for index, replicas in enumerate(partitions)],
    }


def reassignment(topic, replicas, partition=0):
    return {
        "TimeoutMs": 30_000,
        "Topics": [{"Name": topic, "Partitions": [{"PartitionIndex": partition, "Replicas": replicas}]}],
    }


def election(topic, kind=0, partitions=(0,)):
    return {
        "ElectionType": kind,
        "TimeoutMs": 30_000,
        "TopicPartitions": [{"Topic": topic, "Partitions": list(partitions)}],
    }
