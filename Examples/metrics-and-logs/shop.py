"""A tiny web service that sends its logs and metrics to the broker. It knows nothing of who reads them."""

import json
import logging
import os
import signal
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from confluent_kafka import Producer
from prometheus_client import Counter, Histogram, generate_latest

from client import CLIENT

SERVICE = "shop"
PRICES = {"/tea": "4.50", "/coffee": "6.00"}
REQUESTS = Counter("shop_requests", "Requests that got a response.", ["status"])
DURATION = Histogram("shop_request_seconds", "The time that a response took.")
DROPPED = Counter("shop_dropped_records", "Records that the broker refused, or that found the send queue full.")

producer = Producer(CLIENT | {"enable.idempotence": True, "message.timeout.ms": 0, "compression.type": "zstd"})


def send(topic, value):
    """Never waits: a service must not stand still because of its logs."""
    try:
        producer.produce(topic, value, SERVICE, on_delivery=lambda error, _: error and DROPPED.inc())
    except BufferError:
        DROPPED.inc()


class TopicHandler(logging.Handler):
    def emit(self, record):
        line = {"service": SERVICE, "level": record.levelname.lower(), "message": self.format(record)}
        send("logs", json.dumps(line))


class Shop(BaseHTTPRequestHandler):
    @DURATION.time()
    def do_GET(self):
        price = PRICES.get(self.path.partition("?")[0])
        self.send_response(200 if price else 404)
        self.end_headers()
        self.wfile.write(f"{price or 'not sold here'}\n".encode())

    def log_request(self, status):
        REQUESTS.labels(int(status)).inc()
        logging.log(logging.INFO if status < 400 else logging.WARNING, "%s responded with %d", self.requestline, status)


logging.basicConfig(level=logging.INFO, format="%(message)s", handlers=[TopicHandler()])
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
server = ThreadingHTTPServer(("127.0.0.1", int(os.environ["SHOP_PORT"])), Shop)
threading.Thread(target=server.serve_forever, daemon=True).start()
try:
    while True:
        # These are totals since the start, so a report that is lost or read twice does no harm.
        send("metrics", generate_latest())
        producer.poll(0)
        time.sleep(1)
finally:
    producer.flush(5)
