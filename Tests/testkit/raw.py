"""A connection that sends single requests, for what no client lets a test do."""

import contextlib
import socket

from testkit import wire
from testkit.record_batches import ATTRIBUTES_POSITION, build_batch, split_batches
from testkit.waiting import wait_for_value

UNKNOWN_TOPIC_OR_PARTITION, LEADER_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER = 3, 5, 6
# A mirrored topic also responds with this code, until it is promoted.
NOT_ENOUGH_REPLICAS = 19


class Raw:
    """Several requests can be in flight. Reading raises ConnectionError when the broker has closed the connection."""

    client_id = "raw"

    def __init__(self, broker, timeout=30):
        self.socket = socket.create_connection((broker.host.strip("[]"), broker.port), timeout)
        self.correlation = 0
        # The API and version of each request without a response, by its correlation id.
        self.in_flight = {}

    def close(self):
        self.socket.close()

    def send(self, api, version, **values):
        """Sends a request, and returns its correlation id."""
        self.correlation += 1
        self.in_flight[self.correlation] = api, version
        self.socket.sendall(wire.frame(api, version, values, self.correlation, self.client_id))
        return self.correlation

    def receive(self):
        """The correlation id and the values of the next response."""
        response = self.read_frame()
        api, version = self.in_flight.pop(int.from_bytes(response[:4], "big", signed=True))
        return wire.CODEC.decode_response(api, version, response)

    def call(self, api, version, **values):
        """Sends a request, and returns the values of its response."""
        sent = self.send(api, version, **values)
        received, response = self.receive()
        assert received == sent
        return response

    def read_frame(self):
        """The next frame without its length."""
        return self.exactly(int.from_bytes(self.exactly(4), "big"))

    def exactly(self, count):
        parts = []
        while count:
            part = self.socket.recv(min(count, 1 << 20))
            if not part:
                raise ConnectionError("the broker closed the connection")
            parts.append(part)
            count -= len(part)
        return b"".join(parts)

    def api_versions(self):
        """The error code and the keys of the APIs that the broker serves."""
        response = self.call("ApiVersions", 0)
        return response["errorCode"], {row["apiKey"] for row in response["apiKeys"]}

    def send_produce(self, topic, records, partition=0):
        """Sends one batch of these pairs of key and value."""
        self.send("Produce", 8, **wire.produce_values(topic, {partition: build_batch(records)}))

    def receive_produce(self):
        """The error code, the base offset, and the messages of the record errors by their indexes."""
        row = self.receive()[1]["responses"][0]["partitionResponses"][0]
        messages = {error["batchIndex"]: error["batchIndexErrorMessage"] for error in row["recordErrors"]}
        return row["errorCode"], row["baseOffset"], messages

    def end_offset(self, topic):
        """The error code and the end offset of partition 0."""
        row = self.call("ListOffsets", 5, **wire.end_offsets_values(topic, [0]))["topics"][0]["partitions"][0]
        return row["errorCode"], row["offset"]

    def send_fetch(self, topic, partition, offset, maximum_bytes=1 << 20):
        return self.send("Fetch", 4, **wire.fetch_values(topic, {partition: offset}, maximum_bytes))

    def fetch(self, topic, partition, offset, maximum_bytes=1 << 20):
        """The error code and the record bytes of one partition."""
        self.send_fetch(topic, partition, offset, maximum_bytes)
        return parse_fetch(self.receive()[1])


def parse_fetch(response):
    """The error code and the record bytes of the only partition of a Fetch response."""
    row = response["responses"][0]["partitions"][0]
    return row["errorCode"], row["records"] or b""


def stored_codecs(broker, topic, partition):
    """The codecs, as numbers, of the batches at the start of the partition."""
    error, records = Raw(broker).fetch(topic, partition, 0)
    assert error == 0
    return {batch[ATTRIBUTES_POSITION + 1] & 7 for batch in split_batches(records)}


def producer_id(broker):
    with contextlib.closing(Raw(broker)) as connection:
        response = connection.call("InitProducerId", 0, transactionalId=None)
    assert response["errorCode"] == 0
    return response["producerId"]


def produce(broker, topic, *values, producer=(-1, -1, -1), partition=0):
    """Sends one batch once, and returns the response's row. `producer` is its id, its epoch and the sequence."""
    producer_id, epoch, sequence = producer
    batch = build_batch(
        [("key", value) for value in values], producer_id=producer_id, producer_epoch=epoch, sequence=sequence
    )
    with contextlib.closing(Raw(broker)) as connection:
        response = connection.call("Produce", 8, **wire.produce_values(topic, {partition: batch}))
    return response["responses"][0]["partitionResponses"][0]


def write(broker, topic, *values, **options):
    """Repeats `produce` until the partition takes records, and returns the batch's offset."""
    not_ready = (UNKNOWN_TOPIC_OR_PARTITION, LEADER_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER, NOT_ENOUGH_REPLICAS)
    row = wait_for_value(
        lambda: produce(broker, topic, *values, **options), lambda row: row["errorCode"] not in not_ready, seconds=120
    )
    assert row["errorCode"] == 0, row
    return row["baseOffset"]


def delete_records(broker, topic, before):
    """Asks this broker to delete the records of partition 0 before an offset. Returns the error code."""
    wanted = [{"name": topic, "partitions": [{"partitionIndex": 0, "offset": before}]}]
    with contextlib.closing(Raw(broker)) as connection:
        response = connection.call("DeleteRecords", 1, topics=wanted, timeoutMs=30_000)
    return response["topics"][0]["partitions"][0]["errorCode"]
