#!/usr/bin/env bash
# librdkafka 2.16.0 (Python package confluent-kafka 2.16.1): a consumer that is reading a partition applies
# auto.offset.reset a second time, without an error or a warning. It skips records, or delivers all of them again.
#
# A consumer without a committed offset asks the leader where to begin (ListOffsets). If another broker becomes the
# leader before the answer arrives, the consumer asks that one and reads. When the first answer arrives after all,
# rd_kafka_toppar_handle_Offset drops it, but also stops fetching and repeats the question 500 ms later (debug=topic:
# "outdated offset response"). The consumer moves to the new answer unless it last began to fetch at that very position.
# So "latest" skips what was written meanwhile, and "earliest" goes back if the partition was paused and resumed, as
# every incremental rebalance does to the partitions that a member keeps.
#
# The brokers are those of librdkafka's own mock cluster. Seen on 2026-12-25, the jumps in the delivered offsets:
#   latest, prompt answer: []
#   latest, late answer: [(159, 170)]
#   earliest, prompt answer, paused and resumed: []
#   earliest, late answer: []
#   earliest, late answer, paused and resumed: [(160, 0)]
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
python3 -m venv "$place/python"
"$place/python/bin/pip" install -q confluent-kafka==2.16.1
"$place/python/bin/python" - <<'END'
import ctypes
import time

from confluent_kafka import Consumer, Producer, TopicPartition, libversion

LIST_OFFSETS = 2
library = ctypes.CDLL(next(line.split()[-1] for line in open("/proc/self/maps") if "/librdkafka" in line))
library.rd_kafka_new.restype = library.rd_kafka_mock_cluster_new.restype = ctypes.c_void_p
library.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p


def write_and_read(producer, consumer, seconds):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        producer.produce("t", b"x", partition=0)
        for message in consumer.consume(1000, 0.05):
            assert not message.error(), message.error()
            yield message.offset()


def jumps(reset, late, pause):
    owner = ctypes.c_void_p(library.rd_kafka_new(0, None, ctypes.create_string_buffer(256), ctypes.c_size_t(256)))
    cluster = ctypes.c_void_p(library.rd_kafka_mock_cluster_new(owner, 3))
    library.rd_kafka_mock_topic_create(cluster, b"t", 2, 3)
    library.rd_kafka_mock_partition_set_leader(cluster, b"t", 0, 1)
    # Partition 1 stays empty. It gives the consumer a connection on which it can learn of the new leader.
    library.rd_kafka_mock_partition_set_leader(cluster, b"t", 1, 2)
    library.rd_kafka_mock_coordinator_set(cluster, b"group", b"g", 2)
    servers = {"bootstrap.servers": library.rd_kafka_mock_cluster_bootstraps(cluster).decode()}
    producer = Producer(servers)
    consumer = Consumer(servers | {
        "group.id": "g", "auto.offset.reset": reset, "fetch.wait.max.ms": 10,
        "topic.metadata.refresh.interval.ms": 100, "metadata.max.age.ms": 60_000})
    if late:
        library.rd_kafka_mock_broker_push_request_error_rtts(cluster, 1, LIST_OFFSETS, ctypes.c_size_t(1), 0, 8000)

    partitions = [TopicPartition("t", 0), TopicPartition("t", 1)]
    consumer.assign(partitions)
    offsets = list(write_and_read(producer, consumer, 2))
    library.rd_kafka_mock_partition_set_leader(cluster, b"t", 0, 2)
    offsets += write_and_read(producer, consumer, 3)
    if pause:
        consumer.pause(partitions)
        consumer.resume(partitions)
    offsets += write_and_read(producer, consumer, 7)
    consumer.close()
    assert producer.flush(10) == 0 and offsets

    found = [(before, after) for before, after in zip(offsets, offsets[1:]) if after != before + 1]
    print(f"{reset}, {'late' if late else 'prompt'} answer{', paused and resumed' if pause else ''}: {found}")
    return ["forward" if after > before else "back" for before, after in found]


print(f"librdkafka {libversion()[0]}")
seen = [
    jumps("latest", late=False, pause=False), jumps("latest", late=True, pause=False),
    jumps("earliest", late=False, pause=True), jumps("earliest", late=True, pause=False),
    jumps("earliest", late=True, pause=True)]
assert seen == [[], ["forward"], [], [], ["back"]], "librdkafka behaves differently now"
END
