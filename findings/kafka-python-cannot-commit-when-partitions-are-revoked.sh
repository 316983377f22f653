#!/usr/bin/env bash
# kafka-python 3.0.12: KafkaConsumer.commit() raises a RuntimeError inside ConsumerRebalanceListener.on_partitions_revoked, although the
# documentation of that method advises to commit there. With 2.2.15 the same listener works.
#
# Version 3 calls listeners on its I/O thread, where calls that wait for the network are refused. The error is no KafkaError, so the
# usual handler around a commit does not catch it. A listener that commits only what is left over meets this rarely: when an earlier
# commit has failed, as during a failover.
#
# The broker is librdkafka's mock cluster. Seen on 2026-12-25:
#   kafka-python 2.2.15: committed
#   kafka-python 3.0.12: RuntimeError
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
python3 -m venv "$place/python"
cat > "$place/revoke.py" <<'END'
import sys

import confluent_kafka
import kafka

mock = confluent_kafka.Producer({"test.mock.num.brokers": 1, "log_level": 0})
for topic in ("first", "second"):
    mock.produce(topic, b"x")
mock.flush()
[broker] = mock.list_topics().brokers.values()
consumer = kafka.KafkaConsumer(
    bootstrap_servers=f"{broker.host}:{broker.port}", api_version=(2, 0), group_id="g", enable_auto_commit=False,
    auto_offset_reset="earliest", session_timeout_ms=6_000, heartbeat_interval_ms=1_000)
outcomes = []


class Listener(kafka.ConsumerRebalanceListener):
    def on_partitions_assigned(self, assigned):
        pass

    def on_partitions_revoked(self, revoked):
        if not has_read:
            return
        try:
            consumer.commit({kafka.TopicPartition("first", 0): kafka.OffsetAndMetadata(1, "", -1)})
            outcomes.append("committed")
        except Exception as error:
            outcomes.append(type(error).__name__)


has_read = False
consumer.subscribe(["first"], listener=Listener())
while not has_read:
    has_read = bool(consumer.poll(10_000))
consumer.subscribe(["first", "second"], listener=Listener())
while not outcomes:
    consumer.poll(500)
print(f"kafka-python {kafka.__version__}: {outcomes[0]}")
assert outcomes[0] == sys.argv[1], "kafka-python behaves differently now"
END
for expected in 2.2.15:committed 3.0.12:RuntimeError; do
    "$place/python/bin/pip" install -q confluent-kafka==2.16.1 "kafka-python==${expected%:*}"
    timeout 60 "$place/python/bin/python" "$place/revoke.py" "${expected#*:}"
done
