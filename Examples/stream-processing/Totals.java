import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Pattern;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.processor.LogAndSkipOnInvalidTimestamp;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.WindowStore;

/**
 * stream.py in Kafka Streams, into the topic "totals-java".
 *
 * <p>After a crash Kafka Streams restores a state that already includes some of the sales that it reads again, so each
 * window notes the offsets of its first and last sale. windowedBy() is not used, because it closes windows by the time
 * of the whole partition and not of each shop.
 */
public final class Totals extends ContextualProcessor<String, String, String, String> {
    private static final long WINDOW_MS = Duration.ofHours(1).toMillis();
    private static final long GRACE_MS = 2 * WINDOW_MS;
    private static final Duration RETENTION = Duration.ofDays(30);
    private static final Pattern WORD = Pattern.compile("[\\p{L}\\p{N}_]+");
    private static final ObjectMapper JSON = new ObjectMapper();

    @Override
    public void process(Record<String, String> record) {
        String shop = record.key();
        JsonNode sale = parse(record.value());
        if (shop == null || shop.isEmpty() || !sale.path("cents").isInt() || !sale.path("item").isTextual()) return;
        WindowStore<String, String> windows = context().getStateStore("windows");
        long offset = context().recordMetadata().orElseThrow().offset();
        long start = record.timestamp() - record.timestamp() % WINDOW_MS;

        // The sale is too late if a sale before it in the log has made its window final.
        try (var later = windows.fetch(shop, start + WINDOW_MS + GRACE_MS, Long.MAX_VALUE)) {
            while (later.hasNext()) {
                if (parse(later.next().value).get("first").asLong() < offset) return;
            }
        }
        ObjectNode window = parse(windows.fetch(shop, start)) instanceof ObjectNode found
            ? found : JSON.createObjectNode().put("first", offset).put("last", -1);
        ObjectNode total = window.withObjectProperty("total");
        if (offset > window.get("last").asLong()) {
            total.put("shop", shop).put("start", start).put("end", start + WINDOW_MS);
            add(total, "sales", 1);
            add(total, "cents", sale.get("cents").asInt());
            ObjectNode words = total.withObjectProperty("words");
            String item = sale.get("item").asText().toLowerCase(Locale.ROOT);
            WORD.matcher(item).results().forEach(word -> add(words, word.group(), 1));
            windows.put(shop, window.put("last", offset).toString(), start);
        }
        // Also for a sale that was counted before: the crash may have come before its total was written.
        context().forward(new Record<>(shop + "/" + start, total.toString(), start));
    }

    private static void add(ObjectNode sums, String name, long amount) {
        sums.put(name, sums.path(name).asLong() + amount);
    }

    private static JsonNode parse(String text) {
        try {
            return text == null ? JSON.missingNode() : JSON.readTree(text);
        } catch (JsonProcessingException malformed) {
            return JSON.missingNode();
        }
    }

    public static void main(String[] arguments) {
        StreamsBuilder builder = new StreamsBuilder();
        var store = Stores.inMemoryWindowStore("windows", RETENTION, Duration.ofMillis(WINDOW_MS), false);
        builder.addStateStore(Stores.windowStoreBuilder(store, Serdes.String(), Serdes.String()));
        builder.<String, String>stream("sales").process(Totals::new, "windows").to("totals-java");

        KafkaStreams streams = new KafkaStreams(builder.build(), new StreamsConfig(Map.of(
            "application.id", "stream-java",
            "bootstrap.servers", System.getenv("BOOTSTRAP"),
            "state.dir", System.getenv("DATA") + "/state-java",
            "main.consumer.group.instance.id", "stream-1",
            "default.key.serde", Serdes.StringSerde.class,
            "default.value.serde", Serdes.StringSerde.class,
            "default.timestamp.extractor", LogAndSkipOnInvalidTimestamp.class)));
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }
}
