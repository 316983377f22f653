#!/usr/bin/env bash
# aiokafka 0.15.0: an idempotent producer can write only 2³¹ records to a partition. The broker refuses the records after those.
#
# In Kafka's protocol, the sequence number after 2³¹ − 1 is 0. TransactionManager.increment_sequence_number continues with −2³¹.
# Java's client had the same fault until KAFKA-7693. At 1,000 records a second, a producer gets there in 25 days.
# The script saves that time by advancing the producer's counter with that same method. Output seen:
#
#     sequence 2147483646: stored
#     sequence 2147483647: stored
#     sequence -2147483648: UnknownError
#     sequence -2147483647: UnknownError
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
PROPERTIES
"${java[@]}" kafka.tools.StorageTool format -t AAAAAAAAAAAAAAAAAAAAZQ -c server.properties > broker.log
"${java[@]}" kafka.Kafka server.properties &>> broker.log &
broker=$!
disown
timeout 600 bash -c 'until : > "/dev/tcp/${0/://}"; do sleep 1; done' "$address" 2> /dev/null

python3 -m venv python
python/bin/pip install -q aiokafka==0.15.0
python/bin/python - "$address" <<'END'
import asyncio
import sys

from aiokafka import AIOKafkaProducer, TopicPartition
from aiokafka.errors import KafkaError


async def main():
    partition = TopicPartition("orders", 0)
    async with AIOKafkaProducer(bootstrap_servers=sys.argv[1], enable_idempotence=True) as producer:
        # The partition has had records, as it would after 25 days.
        async with AIOKafkaProducer(bootstrap_servers=sys.argv[1]) as other:
            await other.send_and_wait("orders", b"earlier")
        producer._txn_manager.increment_sequence_number(partition, 2**31 - 2)
        stored = []
        for _ in range(4):
            sequence = producer._txn_manager.sequence_number(partition)
            try:
                await producer.send_and_wait("orders", b"value")
            except KafkaError as error:
                print(f"sequence {sequence}: {type(error).__name__}")
            else:
                print(f"sequence {sequence}: stored")
                stored.append(sequence)
    assert stored == [2**31 - 2, 2**31 - 1], "aiokafka behaves differently now"


asyncio.run(main())
END
