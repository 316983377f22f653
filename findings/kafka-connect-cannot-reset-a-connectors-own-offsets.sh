#!/usr/bin/env bash
# Kafka Connect 4.3.1: with exactly-once support, the offsets of a source connector cannot be reset if it has its own offsets.storage.topic.
#
# The worker writes the tombstones to its global topic first, and to the connector's topic in that write's callback. By then it has
# committed the transaction that the second write belongs to. That write fails with "Cannot add partition … to transaction", and
# DELETE /connectors/NAME/offsets times out. A reset is the usual way to ask Debezium for a new snapshot.
#
# The broker is Apache Kafka. Seen on 2026-12-30:
#   offsets in the worker's topic: 200
#   offsets in the connector's topic: 500
#
# It needs Java and the ports 29191 to 29193. It downloads Apache Kafka 4.3.1, unless KAFKA_HOME names that release.
set -euo pipefail
folder=$(mktemp -d)
trap 'kill -9 $(jobs -p) 2> /dev/null; rm -rf "$folder"' EXIT
cd "$folder"

if [ -z "${KAFKA_HOME-}" ]; then
	curl -fsSLo kafka.tgz https://archive.apache.org/dist/kafka/4.3.1/kafka_2.13-4.3.1.tgz
	echo "c7d7b2318cb51aa0c61d3246a51c349210073c5c9b754947ef965a439f2f939e8600f204e134a75ac31faf3829c9370960ef7c6a9886c8a1dbf0339a21f4c54c  kafka.tgz" | sha512sum -c --quiet
	tar -xf kafka.tgz
	KAFKA_HOME=$folder/kafka_2.13-4.3.1
fi
test -f "$KAFKA_HOME/libs/connect-runtime-4.3.1.jar"
java=(java -Xmx512M -XX:TieredStopAtLevel=1 -cp "$KAFKA_HOME/libs/*")

cat > broker.properties <<END
process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://127.0.0.1:29191,CONTROLLER://127.0.0.1:29192
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:29192
log.dirs=data
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.num.partitions=1
transaction.state.log.min.isr=1
END
cat > worker.properties <<END
bootstrap.servers=127.0.0.1:29191
group.id=connect
listeners=http://127.0.0.1:29193
exactly.once.source.support=enabled
plugin.discovery=service_load
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
offset.storage.partitions=1
END
for store in config offset status; do
	printf '%s\n' "$store.storage.topic=$store" "$store.storage.replication.factor=1" >> worker.properties
done
"${java[@]}" kafka.tools.StorageTool format --cluster-id MDEyMzQ1Njc4OWFiY2RlZg --config broker.properties > format.log
"${java[@]}" kafka.Kafka broker.properties &> broker.log &
timeout 300 bash -c 'until : > /dev/tcp/127.0.0.1/29191; do sleep 1; done' 2> /dev/null
"${java[@]}" org.apache.kafka.connect.cli.ConnectDistributed worker.properties &> worker.log &
timeout 300 bash -c 'until curl -sfo /dev/null 127.0.0.1:29193/health; do sleep 1; done'

# Makes a stopped connector with these extra settings, gives it an offset, and prints the HTTP status of the reset.
reset() {
	local url=127.0.0.1:29193/connectors request=(curl -sSfo /dev/null --retry 3 --retry-all-errors)
	"${request[@]}" $url --json '{"name": "'"$1"'", "initial_state": "STOPPED", "config":
		{"connector.class": "FileStreamSource", "file": "lines", "topic": "lines"'"$2"'}}'
	"${request[@]}" -X PATCH "$url/$1/offsets" --json '{"offsets": [{"partition": {"filename": "lines"}, "offset": {"position": 5}}]}'
	curl -so /dev/null -w '%{http_code}' -X DELETE "$url/$1/offsets"
}
shared=$(reset shared '')
echo "offsets in the worker's topic: $shared"
own=$(reset own ', "offsets.storage.topic": "own"')
echo "offsets in the connector's topic: $own"
if [ "$shared $own" != '200 500' ] || ! grep -q 'Cannot add partition own-0 to transaction' worker.log; then
	echo 'Kafka Connect behaves differently now' >&2
	exit 1
fi
