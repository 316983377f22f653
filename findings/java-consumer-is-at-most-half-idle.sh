#!/usr/bin/env bash
# Kafka's Java client 4.3.1: a consumer that does nothing but wait in poll() reports a poll-idle-ratio-avg of about 0.5.
#
# The metric is described as the fraction of time that poll() is idle, as opposed to waiting for the user's code, so 1 is expected.
# But the time between two polls is measured from the start of one to the start of the next, and so contains the poll. The poll is
# then added to it once more for the ratio's denominator. Output seen:
#
#     time-between-poll-avg is about as long as a poll: true
#     poll-idle-ratio-avg: 0.5
#
# It needs a JDK, but no broker. It downloads Apache Kafka 4.3.1, unless KAFKA_HOME names that release.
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

cat > Idle.java <<'JAVA'
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

public class Idle {
    public static void main(String[] arguments) {
        Map<String, Object> settings = Map.of("bootstrap.servers", "127.0.0.1:1");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(new TopicPartition("quiet", 0)));
            for (int i = 0; i < 50; i++) consumer.poll(Duration.ofMillis(100));
            var values = new HashMap<String, Object>();
            consumer.metrics().forEach((name, metric) -> values.put(name.name(), metric.metricValue()));
            System.out.println("time-between-poll-avg is about as long as a poll: " + ((double) values.get("time-between-poll-avg") > 90));
            System.out.printf(Locale.ROOT, "poll-idle-ratio-avg: %.1f%n", values.get("poll-idle-ratio-avg"));
        }
    }
}
JAVA
java -XX:TieredStopAtLevel=1 -cp "$KAFKA_HOME/libs/*" Idle.java 2> errors | tee seen || { cat errors; exit 1; }
diff - seen <<'EXPECTED'
time-between-poll-avg is about as long as a poll: true
poll-idle-ratio-avg: 0.5
EXPECTED
