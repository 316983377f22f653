"""The topic `t` with numbered records on all three brokers of a cluster."""

from confluent_kafka.admin import AdminClient, NewTopic

from testkit import records
from testkit.clients import Confluent, Progress


def create(cluster):
    """The topic t, which the first broker leads."""
    admin = AdminClient({"bootstrap.servers": cluster.address})
    admin.create_topics([NewTopic("t", 1, replica_assignment=[[1, 2, 3]])])["t"].result()


def write(cluster, numbers):
    progress = Progress()
    Confluent().produce(cluster, "t", 0, "none", numbers, progress)
    assert progress.delivered == len(numbers)


def expect(cluster, numbers):
    assert [record.value for record in Confluent().consume(cluster, "t", 0)] == list(map(records.value, numbers))
