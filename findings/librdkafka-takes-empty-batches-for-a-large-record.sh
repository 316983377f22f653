#!/usr/bin/env bash
# librdkafka 2.16.0 (Python package confluent-kafka 2.16.1): a consumer of a compacted topic reports MSG_SIZE_TOO_LARGE, although
# no record is too large.
#
# Compaction keeps the last batch of each idempotent producer, if only as a header. A fetch reads one segment, so a response can
# consist of such a header. librdkafka takes that for a record that did not fit, and doubles its fetch size. After ten such responses,
# it has reached 1 GiB and reports an error for each further one. An application that ignores the errors still gets all records.
#
# Twenty producers write one segment each, with the same key. Output seen with Apache Kafka 4.3.1:
#
#     idempotence False: offsets [18, 19], errors {}
#     idempotence True: offsets [18, 19], errors {'MSG_SIZE_TOO_LARGE': 8}
#
# It needs a JDK. It downloads Apache Kafka 4.3.1, unless KAFKA_HOME names that release.
set -euo pipefail
folder=$(mktemp -d)
trap '[ -z "${broker-}" ] || kill -9 "$broker"; rm -rf "$folder"' EXIT
cd "$folder"

if [ -z "${KAFKA_HOME-}" ]; then
	curl -fsSLo kafka.tgz https://archive.apache.org/dist/kafka/4.3.1/kafka_2.13-4.3.1.tgz
	echo "c7d7b2318cb51aa0c61d3246a51c349210073c5c9b754947ef965a439f2f939e8600f204e134a75ac31faf3829c9370960ef7c6a9886c8a1dbf0339a21f4c54c  kafka.tgz" | sha512sum -c --quiet
	tar -xf kafka.tgz
	KAFKA_HOME=$folder/kafka_2.13-4.3.1
fi
test -f "$KAFKA_HOME/libs/kafka-clients-4.3.1.jar"
java=(java -XX:TieredStopAtLevel=1 "-Dlog4j2.configurationFile=$KAFKA_HOME/config/tools-log4j2.yaml" -cp "$KAFKA_HOME/libs/*")

free_port() { python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])'; }
address=127.0.0.1:$(free_port) controller=127.0.0.1:$(free_port)
cat > server.properties <<PROPERTIES
node.id=1
process.roles=broker,controller
listeners=PLAINTEXT://$address,CONTROLLER://$controller
controller.listener.names=CONTROLLER
controller.quorum.voters=1@$controller
log.dirs=$folder/data
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
log.cleaner.backoff.ms=200
PROPERTIES
"${java[@]}" kafka.tools.StorageTool format -t AAAAAAAAAAAAAAAAAAAAZQ -c server.properties > broker.log
"${java[@]}" kafka.Kafka server.properties &>> broker.log &
broker=$!
disown
timeout 600 bash -c 'until : > "/dev/tcp/${0/://}"; do sleep 1; done' "$address" 2> /dev/null

python3 -m venv python
python/bin/pip install -q confluent-kafka==2.16.1
python/bin/python - "$address" <<'END'
import sys
import time
from collections import Counter

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

SETTINGS = {"bootstrap.servers": sys.argv[1], "log_level": 0}
admin = AdminClient(SETTINGS)
deadline = time.monotonic() + 600


def write_and_compact(topic, idempotence):
    admin.create_topics([NewTopic(topic, 1, config={"segment.bytes": "1048576"})])[topic].result()
    for _ in range(20):
        producer = Producer(SETTINGS | {"enable.idempotence": idempotence})
        producer.produce(topic, key=b"key", value=bytes(600_000))
        assert producer.flush(60) == 0
    policy = ConfigEntry("cleanup.policy", "compact", incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource("topic", topic, incremental_configs=[policy])
    admin.incremental_alter_configs([resource])[resource].result()


def read(topic):
    consumer = Consumer(SETTINGS | {"group.id": "readers", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    offsets, errors = [], Counter()
    while 19 not in offsets:
        assert time.monotonic() < deadline, "the topic was not compacted and read in time"
        for message in consumer.consume(20, 0.5):
            if message.error():
                errors[message.error().name()] += 1
            else:
                offsets.append(message.offset())
    consumer.close()
    return offsets, dict(errors)


def errors_after_compaction(topic, idempotence):
    write_and_compact(topic, idempotence)
    offsets = None
    while offsets != [18, 19]:
        offsets, errors = read(topic)
    print(f"idempotence {idempotence}: offsets {offsets}, errors {errors}")
    return errors


assert errors_after_compaction("plain", idempotence=False) == {}, "the errors have another cause"
assert errors_after_compaction("idempotent", idempotence=True) == {"MSG_SIZE_TOO_LARGE": 8}, "the behaviour has changed"
END
