import java.util.Locale;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;

/** Copies the topic "input" to "output" in capitals, exactly once: StreamsCopier BOOTSTRAP STATE-DIRECTORY TIMEOUT-MS. */
public final class StreamsCopier {
    private static int total;

    public static void main(String[] arguments) {
        Properties settings = new Properties();
        settings.put(StreamsConfig.APPLICATION_ID_CONFIG, "copier");
        settings.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, arguments[0]);
        settings.put(StreamsConfig.STATE_DIR_CONFIG, arguments[1]);
        settings.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
        settings.put(StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, 30);
        settings.put(StreamsConfig.producerPrefix("transaction.timeout.ms"), Integer.parseInt(arguments[2]));
        settings.put(StreamsConfig.producerPrefix("linger.ms"), 0);
        settings.put(StreamsConfig.mainConsumerPrefix("group.instance.id"), "copier");

        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("input", Consumed.with(Serdes.String(), Serdes.String()))
            .mapValues(StreamsCopier::transform)
            .to("output", Produced.with(
                Serdes.String(), Serdes.String(), (topic, key, value, count) -> Optional.of(Set.of(Integer.parseInt(key)))));
        new KafkaStreams(builder.build(), settings).start();
    }

    /** Takes its time, so that the copy needs many transactions. */
    private static String transform(String value) {
        if (++total % 200 == 0) {
            System.out.println("\"totalProcessed\":" + total);
            LockSupport.parkNanos(5_000_000);
        }
        return value.toUpperCase(Locale.ROOT);
    }
}
