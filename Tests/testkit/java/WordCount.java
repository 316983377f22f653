import java.time.Duration;
import java.util.Arrays;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.state.HostInfo;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/** Counts the words of the topic "lines" into the topic "counts": WordCount BOOTSTRAP STATE-DIRECTORY GUARANTEE PROTOCOL [ENDPOINT]. */
public final class WordCount {
    public static void main(String[] arguments) throws InterruptedException {
        Properties settings = new Properties();
        settings.put(StreamsConfig.APPLICATION_ID_CONFIG, "word-count");
        settings.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, arguments[0]);
        settings.put(StreamsConfig.STATE_DIR_CONFIG, arguments[1]);
        settings.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, arguments[2]);
        settings.put(StreamsConfig.producerPrefix("transaction.timeout.ms"), 60_000);
        settings.put(StreamsConfig.NUM_STREAM_THREADS_CONFIG, 2);
        settings.put(StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, 200);
        settings.put(StreamsConfig.GROUP_PROTOCOL_CONFIG, arguments[3]);
        if (arguments[3].equals("classic")) {
            // A static member: who starts again does not wait until the group has given up who it was before.
            settings.put(StreamsConfig.mainConsumerPrefix("group.instance.id"), "counter");
            settings.put(StreamsConfig.mainConsumerPrefix("heartbeat.interval.ms"), 500);
        }
        boolean hasEndpoint = arguments.length > 4;
        if (hasEndpoint) settings.put(StreamsConfig.APPLICATION_SERVER_CONFIG, arguments[4]);
        settings.put(StreamsConfig.consumerPrefix("auto.offset.reset"), "earliest");

        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("lines", Consumed.with(Serdes.String(), Serdes.String()))
            .flatMapValues(line -> Arrays.asList(line.split(" ")))
            .groupBy((key, word) -> word, Grouped.with("words", Serdes.String(), Serdes.String()))
            .count(Materialized.as("counted"))
            .toStream()
            .mapValues(String::valueOf)
            .to("counts", Produced.with(Serdes.String(), Serdes.String()));

        CountDownLatch ended = new CountDownLatch(1);
        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        streams.setStateListener((state, before) -> {
            System.out.println("state " + state);
            if (state == KafkaStreams.State.NOT_RUNNING || state == KafkaStreams.State.ERROR) ended.countDown();
        });
        Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(Duration.ofSeconds(30))));
        streams.start();
        while (!ended.await(500, TimeUnit.MILLISECONDS)) {
            if (hasEndpoint) query(streams, "martlet");
        }
    }

    /** Prints the hosts that have the word, and its count in the local store, which may be a standby replica. */
    private static void query(KafkaStreams streams, String word) {
        try {
            var hosts = streams.queryMetadataForKey("counted", word, Serdes.String().serializer());
            if (hosts == null) return;
            var store = StoreQueryParameters.fromNameAndType("counted", QueryableStoreTypes.keyValueStore()).enableStaleStores();
            System.out.println("query active=" + hosts.activeHost().host()
                + " standby=" + hosts.standbyHosts().stream().map(HostInfo::host).toList() + " count=" + streams.store(store).get(word));
        } catch (RuntimeException error) {
            // Queries fail while tasks have no owner.
            System.out.println("no result: " + error);
        }
    }
}
