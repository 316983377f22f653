"""A connection that speaks a few requests byte by byte, for what no client lets a test do."""
import socket
import struct

from kafka.record.memory_records import MemoryRecordsBuilder


class Raw:
    API_VERSIONS, FETCH, PRODUCE, LIST_OFFSETS, METADATA = 18, 1, 0, 2, 3

    def __init__(self, broker, timeout=30):
        host = broker.host.strip("[]")
        self.socket = socket.create_connection((host, broker.port), timeout)
        self.correlation = 0

    def close(self):
        self.socket.close()

    def send(self, api, version, body):
        """Sends a request with a header of version 1; its correlation id."""
        self.correlation += 1
        header = struct.pack(">hhi", api, version, self.correlation) + string("raw")
        self.socket.sendall(struct.pack(">i", len(header) + len(body)) + header + body)
        return self.correlation

    def receive(self):
        """The next response: correlation id, and the bytes that follow it."""
        size = struct.unpack(">i", self.exactly(4))[0]
        response = self.exactly(size)
        return struct.unpack_from(">i", response)[0], response[4:]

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
        wanted = self.send(self.API_VERSIONS, 0, b"")
        correlation, response = self.receive()
        assert correlation == wanted
        error, count = struct.unpack_from(">hi", response)
        return error, {struct.unpack_from(">h", response, 6 + 6 * row)[0] for row in range(count)}

    def send_produce(self, topic, records, partition=0):
        """Produce version 8, with one batch of these keys and values."""
        builder = MemoryRecordsBuilder(magic=2, compression_type=0, batch_size=1 << 20)
        for key, value in records:
            builder.append(None, key, value)
        builder.close()
        batch = bytes(builder.buffer())
        self.send(
            self.PRODUCE, 8,
            struct.pack(">hhii", -1, -1, 30_000, 1) + string(topic) + struct.pack(">iii", 1, partition, len(batch)) + batch)

    def receive_produce(self):
        """The error code, the base offset, and the messages of the record errors by their indexes."""
        response = self.receive()[1]
        at = 4 + 2 + struct.unpack_from(">h", response, 4)[0] + 4 + 4
        error, offset, _, _, count = struct.unpack_from(">hqqqi", response, at)
        at, messages = at + 30, {}
        for _ in range(count):
            index, length = struct.unpack_from(">ih", response, at)
            messages[index] = response[at + 6:at + 6 + length].decode()
            at += 6 + length
        return error, offset, messages

    def end_offset(self, topic):
        """The error code and the offset of ListOffsets version 5 for the end of partition 0."""
        self.send(self.LIST_OFFSETS, 5, struct.pack(">ibi", -1, 0, 1) + string(topic) + struct.pack(">iiiq", 1, 0, -1, -1))
        error, _, offset, _ = struct.unpack(">hqqi", self.receive()[1][-22:])
        return error, offset

    def send_fetch(self, topic, partition, offset, maximum_bytes=1 << 20):
        return self.send(self.FETCH, 4, fetch_request(topic, partition, offset, maximum_bytes))

    def fetch(self, topic, partition, offset, maximum_bytes=1 << 20):
        """The error code and the record bytes of one partition."""
        self.send_fetch(topic, partition, offset, maximum_bytes)
        return parse_fetch(self.receive()[1])


def string(text):
    return struct.pack(">h", len(text)) + text.encode()


def fetch_request(topic, partition, offset, maximum_bytes):
    """Fetch version 4: no waiting, read_uncommitted, one partition."""
    return (
        struct.pack(">iiiibi", -1, 0, 1, maximum_bytes, 0, 1) + string(topic)
        + struct.pack(">iiqi", 1, partition, offset, maximum_bytes))


def parse_fetch(response):
    """The error code and the record bytes of the only partition of a response of version 4."""
    name = struct.unpack_from(">h", response, 8)[0]
    at = 8 + 2 + name + 4 + 4
    error, _, _, aborted = struct.unpack_from(">hqqi", response, at)
    at += 22 + max(0, aborted) * 16
    size = struct.unpack_from(">i", response, at)[0]
    return error, response[at + 4:at + 4 + max(0, size)]


def stored_codecs(broker, topic, partition):
    """The codecs, as numbers, of the batches at the start of the partition."""
    error, records = Raw(broker).fetch(topic, partition, 0)
    assert error == 0
    at, codecs = 0, set()
    for _, _, size in batch_spans(records):
        codecs.add(struct.unpack_from(">h", records, at + 21)[0] & 7)
        at += size
    return codecs


def batch_spans(records):
    """First offset, last offset and size of each whole batch."""
    at = 0
    while at + 27 <= len(records):
        base, length = struct.unpack_from(">qi", records, at)
        if at + 12 + length > len(records):
            return
        last = struct.unpack_from(">i", records, at + 23)[0]
        yield base, base + last, 12 + length
        at += 12 + length
