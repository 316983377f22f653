"""Serves the newest report of every service in the topic `metrics`, as one page for Prometheus."""

import os
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, TopicPartition
from prometheus_client import CollectorRegistry, Metric, start_http_server
from prometheus_client.parser import text_string_to_metric_families

from client import CLIENT

# A service that has been silent for this long leaves the page.
STALE_SECONDS = 60


class Reports:
    def __init__(self):
        self.newest = {}

    def add(self, record):
        expiry = record.timestamp()[1] / 1000 + STALE_SECONDS
        if record.key() and record.value() and expiry > time.time():
            try:
                families = list(text_string_to_metric_families(record.value().decode()))
                self.newest[record.key().decode()] = expiry, families
            except (ValueError, IndexError) as error:
                print(f"offset {record.offset()} is no report: {error}")

    def collect(self):
        merged = {}
        for instance, (expiry, families) in self.newest.copy().items():
            if expiry < time.time():
                continue
            for family in families:
                metric = merged.setdefault(family.name, Metric(family.name, family.documentation, family.type))
                for sample in family.samples:
                    metric.add_sample(sample.name, sample.labels | {"instance": instance}, sample.value)
        return merged.values()


def read_to_end(consumer, reports):
    while not (record := consumer.poll()).error():
        reports.add(record)
    if record.error().code() != KafkaError._PARTITION_EOF:
        raise KafkaException(record.error())


reports, registry = Reports(), CollectorRegistry()
registry.register(reports)
# The topic is compacted and small, so each start reads all of it, and no offset is kept.
consumer = Consumer(CLIENT | {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True})
consumer.assign([TopicPartition("metrics", 0, OFFSET_BEGINNING)])
# The page opens only afterwards: Prometheus would take an old, lower total for a restart of the service.
read_to_end(consumer, reports)
start_http_server(int(os.environ["METRICS_PORT"]), "127.0.0.1", registry)
print(f"serving http://127.0.0.1:{os.environ['METRICS_PORT']}/metrics")
while True:
    read_to_end(consumer, reports)
