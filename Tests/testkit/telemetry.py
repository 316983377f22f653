"""Client telemetry (KIP-714): payloads in OTLP, and clients that keep working while a test looks at them."""

import contextlib
import struct
import threading

from confluent_kafka import Producer


def varint(value):
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + varint(value >> 7)


def field(number, content):
    return varint(number << 3 | 2) + varint(len(content)) + content


def metric(name, value, is_sum=False, **labels):
    """A MetricsData message with one point of a gauge or a delta sum. Several of them can be concatenated."""
    point = b"\x21" + struct.pack("<d", value)
    for key, text in labels.items():
        point += field(7, field(1, key.encode()) + field(2, field(1, text.encode())))
    data = field(7, field(1, point) + b"\x10\x01") if is_sum else field(5, field(1, point))
    return field(1, field(2, field(2, field(1, name.encode()) + data)))


@contextlib.contextmanager
def repeating(step):
    """Calls `step` again and again on another thread."""
    has_ended = threading.Event()

    def run():
        while not has_ended.wait(0.005):
            step()

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        has_ended.set()
        thread.join()


@contextlib.contextmanager
def steady_producer(broker, client_id, topic, settings):
    """librdkafka, which writes up to 200 small records a second."""
    producer = Producer({"bootstrap.servers": broker.address, "client.id": client_id, "log_level": 2} | settings)

    def step():
        producer.produce(topic, b"a small record")
        producer.poll(0)

    with repeating(step):
        yield
    producer.purge()
    producer.flush(0)
