"""The share group `workers` over the topic `jobs`, with dead letters in `dlq.jobs`."""
import json

from confluent_kafka import ShareConsumer

import clients
import http_api
import transactions
from clusters import call

SETTINGS = http_api.SETTINGS | {
    "group.share.min.heartbeat.interval.ms": 100, "group.share.heartbeat.interval.ms": 100, "group.share.assignment.interval.ms": 0,
    "group.share.min.record.lock.duration.ms": 1000}
REPLICATED = SETTINGS | {
    "offsets.topic.replication.factor": 3, "group.share.min.session.timeout.ms": 3000, "group.share.session.timeout.ms": 3000}
TAKES_LETTERS = "errors.deadletterqueue.group.enable"


def consumer(address, **settings):
    made = ShareConsumer(transactions.QUICK_RETRIES | {
        "bootstrap.servers": address, "group.id": "workers", "share.acknowledgement.mode": "explicit", "fetch.wait.max.ms": 50,
        "log_level": 2} | settings)
    made.subscribe(["jobs"])
    return made


class Queue:
    """On a broker or a cluster."""

    def __init__(self, servers, partitions=1, replicas=1):
        self.servers = servers
        clients.create_topic(servers, "jobs", partitions, replicas)
        clients.create_topic(servers, "dlq.jobs", 1, replicas, **{TAKES_LETTERS: "true"})
        self.set("share.auto.offset.reset=earliest", "errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true")
        self.producer = http_api.producer(servers, **{"enable.idempotence": True, "sticky.partitioning.linger.ms": 0})

    def call(self, *arguments):
        return call(self.servers, *arguments)

    def set(self, *settings, topic=None):
        self.call("config", "set", *(["--topic", topic] if topic else ["--group", "workers"]), *settings)

    def add(self, values, **fields):
        http_api.send(self.producer, "jobs", [{"value": str(value), **fields} for value in values])

    def describe(self):
        return json.loads(self.call("group", "describe", "workers", "--json"))

    def await_end(self, seconds=60):
        """Waits until every job is accepted or has its dead letter."""
        clients.wait_until(lambda: {row["lag"] for row in self.describe()["partitions"]} == {0}, seconds)

    def letters(self):
        return http_api.consume(self.servers, "dlq.jobs")
