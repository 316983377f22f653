"""Delivers what services ask for. Any number of senders may run: the broker hands each request to one at a time."""

import json
import os
import signal
import threading

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer

import channels

SETTINGS = {
    "bootstrap.servers": os.environ["BOOTSTRAP"],
    "group.id": "senders",
    "share.acknowledgement.mode": "explicit",
    "max.poll.records": 1,
    "reconnect.backoff.max.ms": 1000,
    "log_level": 2,
}


def attempt(identifier, request):
    """Returns the acknowledgement for the broker, and its reason."""
    try:
        channels.deliver(identifier, json.loads(request))
    except OSError as error:  # The receiver is down, busy or silent.
        return AcknowledgeType.RELEASE, error
    except Exception as error:  # The request is wrong, so a retry cannot help.
        return AcknowledgeType.REJECT, repr(error)
    return AcknowledgeType.ACCEPT, "sent"


stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())  # A planned stop lets the attempt finish.
with ShareConsumer(SETTINGS) as consumer:
    consumer.subscribe(["notifications"])
    while not stopping.is_set():
        for record in consumer.poll(0.5):
            if record.error():
                raise KafkaException(record.error())
            header = dict(record.headers() or []).get("id") or b""
            identifier = header.decode(errors="replace") or f"offset-{record.offset()}"
            acknowledgement, reason = attempt(identifier, record.value())
            print(f"{identifier}, attempt {record.delivery_count()}: {acknowledgement.name}, {reason}")
            consumer.acknowledge(record, acknowledgement)
            if any(consumer.commit_sync().values()):
                print(f"{identifier} may come again: the broker has not confirmed the acknowledgement")
