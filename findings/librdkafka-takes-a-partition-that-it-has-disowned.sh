#!/usr/bin/env bash
# librdkafka 2.16.0 (Python package confluent-kafka 2.16.1) with group.protocol=consumer (KIP-848): two members of a
# group own the same partition for a while. on_assign gives it to one of them although the other has it.
#
# A heartbeat's response names topics by their ids. A new member that does not know an id asks for the metadata before it
# takes the assignment. A heartbeat that is due meanwhile has the epoch of that assignment, but says that the member owns
# nothing. If the target has changed, the coordinator concludes that there is nothing to revoke, and gives the partition
# to another member. When the metadata arrives, the first member takes its outdated assignment all the same. It revokes
# the partition after a later heartbeat. A member that has called list_topics() before subscribe() does not wait.
#
# The broker is that of librdkafka's own mock cluster. Apache Kafka 4.3.1 gave the same three results, behind a proxy
# that delayed the responses. Seen on 2026-12-29, the partitions that had two owners:
#   prompt metadata: []
#   late metadata: [1]
#   late metadata, topic listed before: []
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
python3 -m venv "$place/python"
"$place/python/bin/pip" install -q confluent-kafka==2.16.1
"$place/python/bin/python" - <<'END'
import ctypes
import time

from confluent_kafka import Consumer, libversion

METADATA, CONSUMER_GROUP_HEARTBEAT = 3, 68
library = ctypes.CDLL(next(line.split()[-1] for line in open("/proc/self/maps") if "/librdkafka" in line))
library.rd_kafka_new.restype = library.rd_kafka_mock_cluster_new.restype = ctypes.c_void_p
library.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p


def delay_next_response(cluster, api, milliseconds):
    library.rd_kafka_mock_broker_push_request_error_rtts(cluster, 1, api, ctypes.c_size_t(1), 0, milliseconds)


def partitions_with_two_owners(is_late, lists_topic):
    owner = ctypes.c_void_p(library.rd_kafka_new(0, None, ctypes.create_string_buffer(256), ctypes.c_size_t(256)))
    cluster = ctypes.c_void_p(library.rd_kafka_mock_cluster_new(owner, 1))
    library.rd_kafka_mock_topic_create(cluster, b"t", 2, 1)
    library.rd_kafka_mock_set_group_consumer_heartbeat_interval_ms(cluster, 1500)
    settings = {
        "bootstrap.servers": library.rd_kafka_mock_cluster_bootstraps(cluster).decode(),
        "group.id": "g", "group.protocol": "consumer"}
    first, second = Consumer(settings), Consumer(settings)
    second.list_topics("t")
    if lists_topic:
        first.list_topics("t")
    time.sleep(1)

    owned, found = [], []

    def assigned(_, partitions):
        found.extend(each.partition for each in partitions if each.partition in owned)
        owned.extend(each.partition for each in partitions)

    def revoked(_, partitions):
        for each in partitions:
            owned.remove(each.partition)

    if is_late:
        delay_next_response(cluster, METADATA, 3000)
    first.subscribe(["t"], on_assign=assigned, on_revoke=revoked)
    time.sleep(0.5)
    second.subscribe(["t"], on_assign=assigned, on_revoke=revoked)
    time.sleep(0.5)
    # The response to the first member's second heartbeat has to arrive behind the metadata.
    delay_next_response(cluster, CONSUMER_GROUP_HEARTBEAT, 2500)
    end = time.monotonic() + 9
    while time.monotonic() < end:
        first.poll(0.02)
        second.poll(0.02)
    assert sorted(owned) == [0, 1], owned
    first.close()
    second.close()
    print(f"{'late' if is_late else 'prompt'} metadata{', topic listed before' if lists_topic else ''}: {found}")
    return found


print(f"librdkafka {libversion()[0]}")
seen = [
    partitions_with_two_owners(is_late=False, lists_topic=False),
    partitions_with_two_owners(is_late=True, lists_topic=False),
    partitions_with_two_owners(is_late=True, lists_topic=True)]
assert [len(found) for found in seen] == [0, 1, 0], "librdkafka behaves differently now"
END
