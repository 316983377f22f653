#!/usr/bin/env bash
# Kafka 4.3.1: `kafka-consumer-groups --reset-offsets --to-datetime` reads the zone +0530 as +05:00, without an error.
#
# `date +%z` prints this form. The tool calls Utils.getDateTime, which tries the patterns XXX and X for the zone. X reads only the
# hours, and the rest of the text is ignored. In India, the group therefore skips half an hour of records. Output seen:
#
#     +05:30 2020-01-01T04:00:00Z
#     +0530 2020-01-01T04:30:00Z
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

cat > Zone.java <<'JAVA'
import java.time.Instant;
import org.apache.kafka.common.utils.Utils;

public class Zone {
    public static void main(String[] zones) throws Exception {
        for (String zone : zones) {
            System.out.println(zone + " " + Instant.ofEpochMilli(Utils.getDateTime("2020-01-01T09:30:00.000" + zone)));
        }
    }
}
JAVA
java -XX:TieredStopAtLevel=1 -cp "$KAFKA_HOME/libs/*" Zone.java +05:30 +0530 2> errors | tee seen || { cat errors; exit 1; }
diff - seen <<'EXPECTED'
+05:30 2020-01-01T04:00:00Z
+0530 2020-01-01T04:30:00Z
EXPECTED
