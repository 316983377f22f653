#!/usr/bin/env bash
# librdkafka 2.16.0 (Python package confluent-kafka 2.16.1): a static member of a classic group ends with a fatal error if its
# coordinator is away for between one and two session timeouts. It reports another consumer with its instance id, but there is none.
#
# 1. The coordinator goes away. The automatic commits are deferred, each for up to a session timeout.
# 2. The session times out in the client, which sets its member id to "".
# 3. The coordinator returns, and still knows the member. The deferred commits are sent with the instance id and the empty member id.
# 4. The response is FENCED_INSTANCE_ID.
#
# The symptom is that of librdkafka's issue 3437. Its pull request 5585 prevents new commits after step 2, but not these. Output seen:
#
#     the session has timed out
#     Fatal error: Broker: Static consumer fenced by other consumer with same group.instance.id: OffsetCommit failed: …
#
# It needs a JDK. It downloads Apache Kafka 4.3.1, unless KAFKA_HOME names that release.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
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
PROPERTIES
"${java[@]}" kafka.tools.StorageTool format -t AAAAAAAAAAAAAAAAAAAAZQ -c server.properties > broker.log

python3 -m venv python
python/bin/pip install -q confluent-kafka==2.16.1
timeout 1500 python/bin/python - "$address" "${java[@]}" kafka.Kafka server.properties <<'END'
import contextlib
import subprocess
import sys
import threading
import time

from confluent_kafka import Consumer, Producer

# Kafka has to start within this time.
SESSION_SECONDS = 120
connection = {"bootstrap.servers": sys.argv[1], "reconnect.backoff.max.ms": 1000, "log_level": 0}


@contextlib.contextmanager
def running_kafka():
    with subprocess.Popen(sys.argv[2:], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.kill()


lost = threading.Event()
with running_kafka():
    producer = Producer(connection | {"message.timeout.ms": 0})
    producer.produce("orders", "value")
    assert producer.flush(600) == 0
    membership = {"group.id": "billing", "group.instance.id": "only", "session.timeout.ms": SESSION_SECONDS * 1000}
    consumer = Consumer(connection | membership | {"auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"], on_lost=lambda *_: lost.set())
    assert consumer.poll(300).value() == b"value"

while not lost.is_set():
    consumer.poll(1)
print("the session has timed out")

with running_kafka():
    end = time.monotonic() + SESSION_SECONDS
    while time.monotonic() < end:
        message = consumer.poll(1)
        if message is not None and message.error():
            print(message.error().str())
            assert "Static consumer fenced" in message.error().str()
            break
    else:
        raise AssertionError("librdkafka behaves differently now")
END
