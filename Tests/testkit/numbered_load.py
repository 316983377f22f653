"""Produces numbers to `orders`, and consumes them in a group. Its arguments: LIBRDKAFKA-PROPERTIES FIRST-NUMBER.

It prints `acknowledged N`, `failed N` and `consumed N`.
"""

import itertools
import sys
import time
from pathlib import Path

from confluent_kafka import Consumer, Producer


def report(error, message):
    print("failed" if error else "acknowledged", int(message.value()), flush=True)


def main(path, first):
    settings = dict(line.split("=", 1) for line in Path(path).read_text().splitlines())
    settings |= {"log_level": 2, "reconnect.backoff.max.ms": 1000, "topic.metadata.refresh.interval.ms": 5000}
    producer = Producer(settings | {"enable.idempotence": True, "message.timeout.ms": 0, "linger.ms": 20})
    # A static member takes over from the load before a restore at once. Its session has to outlast every outage:
    # see findings/librdkafka-fences-its-own-static-member.sh.
    membership = {"group.instance.id": "only", "session.timeout.ms": 900_000, "max.poll.interval.ms": 900_000}
    consumer = Consumer(settings | membership | {"group.id": "load", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    for number in itertools.count(int(first)):
        producer.produce("orders", key=str(number), value=str(number), on_delivery=report)
        producer.poll(0)
        for message in consumer.consume(1000, 0):
            if not message.error():
                print("consumed", int(message.value()), flush=True)
        time.sleep(0.005)


if __name__ == "__main__":
    main(*sys.argv[1:])
