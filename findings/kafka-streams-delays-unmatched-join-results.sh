#!/usr/bin/env bash
# Kafka Streams 4.3.1: a left join of two streams reports a record without a match later than its window and grace allow,
# and a record that is too late can then suppress that result for good.
#
# The join skips its search for closed windows until the stream time passes `minTime`, which is meant to be the oldest waiting
# record. But the search sets it for each record that it visits, and in a left join it visits all. So `minTime` ends up
# as the newest one. The throttle by the wall clock is turned off here, so it is not the cause.
#
# The window is 10 ms, without grace. So `b` at 5 ms is due once the stream time passes 15 ms. The second run differs only by
# the unrelated key `c`. Output seen, with each input as KEY@TIME and its results behind it:
#
#     a@0 b@5 d@11 [a+null] e@16 [b+null] b@14 [b+late] f@1000 [d+null] [e+null]
#     a@0 b@5 c@9 d@11 [a+null] e@16 b@14 [b+late] f@1000 [c+null] [d+null] [e+null]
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
test -f "$KAFKA_HOME/libs/kafka-streams-4.3.1.jar"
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
log.retention.ms=-1
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
PROPERTIES
"${java[@]}" kafka.tools.StorageTool format -t AAAAAAAAAAAAAAAAAAAAZQ -c server.properties > broker.log
"${java[@]}" kafka.Kafka server.properties &>> broker.log &
broker=$!
disown

cat > Join.java <<'JAVA'
import java.time.Duration;
import java.util.*;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

public class Join {
    public static void main(String[] arguments) throws Exception {
        run(arguments[0], "alone", "a@0 b@5 d@11 e@16 b@14 f@1000 end@1000");
        run(arguments[0], "beside", "a@0 b@5 c@9 d@11 e@16 b@14 f@1000 end@1000");
    }

    /** Both sides come from one partition, so their order is fixed. Only b@14 is of the right side. */
    static void run(String address, String topic, String inputs) throws Exception {
        var settings = new Properties();
        settings.put("bootstrap.servers", address);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (String input : inputs.split(" ")) {
                String[] parts = input.split("@");
                producer.send(new ProducerRecord<>(topic, 0, Long.valueOf(parts[1]), parts[0], input)).get();
            }
        }
        var seen = new StringJoiner(" ");
        var ended = new CountDownLatch(1);
        var builder = new StreamsBuilder();
        var all = builder.<String, String>stream(topic).peek((key, input) -> {
            if (key.equals("end")) ended.countDown(); else seen.add(input);
        });
        all.filterNot((key, input) -> input.equals("b@14"))
            .leftJoin(all.filter((key, input) -> input.equals("b@14")), (key, left, right) -> key + (right == null ? "+null" : "+late"),
                JoinWindows.ofTimeDifferenceWithNoGrace(Duration.ofMillis(10)))
            .foreach((key, result) -> seen.add("[" + result + "]"));
        settings.put("application.id", topic);
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        settings.put("state.dir", "state");
        settings.put("__emit.interval.ms.kstreams.outer.join.spurious.results.fix__", "0");
        try (var streams = new KafkaStreams(builder.build(), settings)) {
            streams.start();
            ended.await();
        }
        System.out.println(seen);
    }
}
JAVA
timeout 300 "${java[@]}" Join.java "$address" 2> errors | tee seen || { cat errors; exit 1; }
diff - seen <<'EXPECTED'
a@0 b@5 d@11 [a+null] e@16 [b+null] b@14 [b+late] f@1000 [d+null] [e+null]
a@0 b@5 c@9 d@11 [a+null] e@16 b@14 [b+late] f@1000 [c+null] [d+null] [e+null]
EXPECTED
