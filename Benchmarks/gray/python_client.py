"""A producer and a group's consumer of librdkafka or kafka-python, for the benchmark `gray`.

    python_client.py LIBRARY ADDRESS TOPIC GROUP SOURCE_TOPIC [KEY=VALUE...]

The producer writes each number of the input to partition `number % 3` of TOPIC. The consumer reads SOURCE_TOPIC, and
commits after each poll that has returned records. The output has these lines, with times of the monotonic clock:

    acknowledged NUMBER SECONDS
    failed NUMBER SECONDS
    committed PARTITION SECONDS
"""

import contextlib
import os
import sys
import threading
import time
from functools import partial

import confluent_kafka
import kafka
from kafka.net.compat import KafkaNetClient

PARTITIONS = 3


def report(event, number):
    # One system call writes the line, so the lines of several threads do not mix.
    os.write(sys.stdout.fileno(), f"{event} {number} {time.monotonic()}\n".encode())


def repeat_in_background(step):
    def repeat():
        while True:
            step()

    threading.Thread(target=repeat, daemon=True).start()


class Librdkafka:
    def __init__(self, address, group, source_topic, settings):
        settings = {"bootstrap.servers": address, **settings}
        self.producer = confluent_kafka.Producer({"enable.idempotence": True, **settings})
        self.consumer = confluent_kafka.Consumer({"group.id": group, "enable.auto.commit": False, **settings})
        self.consumer.subscribe([source_topic])
        repeat_in_background(lambda: self.producer.poll(1))

    def send(self, topic, number):
        def delivered(error, _message):
            report("failed" if error else "acknowledged", number)

        self.producer.produce(topic, str(number), partition=number % PARTITIONS, on_delivery=delivered)

    def read_and_commit(self):
        messages = self.consumer.consume(10_000, timeout=0.1)
        partitions = {message.partition() for message in messages if not message.error()}
        if partitions:
            with contextlib.suppress(confluent_kafka.KafkaException):
                self.consumer.commit(asynchronous=False)
                for partition in partitions:
                    report("committed", partition)


class KafkaPython:
    def __init__(self, address, group, source_topic, settings):
        settings = {"bootstrap_servers": address, **settings}
        # The producer and the consumer refuse this setting, although their network client has it.
        if setup_timeout := settings.pop("socket_connection_setup_timeout_ms", None):
            settings["kafka_client"] = partial(KafkaNetClient, socket_connection_setup_timeout_ms=setup_timeout)
        self.producer = kafka.KafkaProducer(**settings)
        self.consumer = kafka.KafkaConsumer(source_topic, group_id=group, enable_auto_commit=False, **settings)

    def send(self, topic, number):
        try:
            future = self.producer.send(topic, str(number).encode(), partition=number % PARTITIONS)
        except kafka.errors.KafkaError:
            report("failed", number)
            return
        future.add_callback(lambda _: report("acknowledged", number))
        future.add_errback(lambda _: report("failed", number))

    def read_and_commit(self):
        with contextlib.suppress(kafka.errors.KafkaError):
            records = self.consumer.poll(timeout_ms=100)
            if records:
                self.consumer.commit()
                for source in records:
                    report("committed", source.partition)


def main(library, address, topic, group, source_topic, *assignments):
    settings = {key: int(value) for key, value in (each.split("=") for each in assignments)}
    client_type = {"librdkafka": Librdkafka, "kafka-python": KafkaPython}[library]
    client = client_type(address, group, source_topic, settings)
    repeat_in_background(client.read_and_commit)
    for line in sys.stdin:
        client.send(topic, int(line))


if __name__ == "__main__":
    main(*sys.argv[1:])
