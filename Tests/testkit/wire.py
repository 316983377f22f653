"""Requests and responses by Martlet's own definitions, for tests that need no Apache Kafka.

response = parse("Metadata", 12, peer.call(frame("Metadata", 12, {"topics": None})))
"""

from testkit import definitions
from testkit.codec import Codec, sized

CODEC = Codec(definitions.own_messages())


def frame(api, version, values, correlation=1, client="groups"):
    """A request with its length."""
    return sized(CODEC.encode_request(api, version, correlation, client, values))


def parse(api, version, response):
    """The values of a response that has no length in front."""
    return CODEC.decode_response(api, version, response)[1]


def produce_values(topic, batches, acks=-1):
    """The values of a Produce request. `batches` has the bytes for each partition."""
    partitions = [{"index": index, "records": batch} for index, batch in batches.items()]
    return {
        "transactionalId": None,
        "acks": acks,
        "timeoutMs": 30_000,
        "topicData": [{"name": topic, "partitionData": partitions}],
    }


def fetch_values(topic, offsets, maximum_bytes=1 << 20, **others):
    """The values of a Fetch request that does not wait. `offsets` has the offset for each partition."""
    partitions = [
        {"partition": index, "fetchOffset": offset, "partitionMaxBytes": maximum_bytes}
        for index, offset in offsets.items()
    ]
    return {"minBytes": 1, "maxBytes": maximum_bytes, "topics": [{"topic": topic, "partitions": partitions}]} | others


def end_offsets_values(topic, partitions):
    """The values of a ListOffsets request for the ends of these partitions."""
    rows = [{"partitionIndex": index, "timestamp": -1} for index in partitions]
    return {"replicaId": -1, "topics": [{"name": topic, "partitions": rows}]}
