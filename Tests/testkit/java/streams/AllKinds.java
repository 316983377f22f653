import java.io.FileReader;
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

/**
 * Each kind of window and join in Kafka Streams: `AllKinds PROPERTIES NAME`.
 * Tools/ClientExerciser/StreamTopologies.swift has the same for MartletStreams.
 */
public class AllKinds {
    static final Properties settings = new Properties();
    static String output;

    public static void main(String[] arguments) throws Exception {
        settings.load(new FileReader(arguments[0]));
        String name = arguments[1];
        output = name + "-java";
        settings.put("application.id", output);
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.LongSerde.class);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("statestore.cache.max.bytes", "0");
        // By default it looks for unmatched records once a second, so its results would depend on its speed.
        settings.put("__emit.interval.ms.kstreams.outer.join.spurious.results.fix__", "0");

        var builder = new StreamsBuilder();
        KStream<String, Long> left = builder.stream(name + "-left"), right = builder.stream(name + "-right");
        KTable<String, Long> table = builder.table(name + "-table");
        var grouped = left.groupByKey();
        var tumbling = TimeWindows.ofSizeAndGrace(duration("size"), duration("grace"));
        var sessions = SessionWindows.ofInactivityGapAndGrace(duration("gap"), duration("grace"));
        var window = JoinWindows.ofTimeDifferenceAndGrace(duration("within"), duration("grace"));
        ValueJoiner<Long, Long, String> pair = (first, second) -> first + "+" + second;

        write("tumbling", grouped.windowedBy(tumbling).reduce(Long::sum));
        write("hopping", grouped.windowedBy(tumbling.advanceBy(duration("advance"))).reduce(Long::sum));
        write("session", grouped.windowedBy(sessions).reduce(Long::sum));
        // Only its last result counts, as a sign that all others are written.
        write("table-left", left.leftJoin(table, pair));
        write("stream-inner", left.join(right, pair, window));
        write("stream-left", left.leftJoin(right, pair, window));
        write("stream-outer", left.outerJoin(right, pair, window));
        new KafkaStreams(builder.build(), settings).start();
    }

    static Duration duration(String setting) {
        return Duration.ofMillis(Long.parseLong(settings.getProperty(setting)));
    }

    static void write(String kind, KTable<Windowed<String>, Long> windows) {
        write(kind, windows.toStream().map((key, sum) -> KeyValue.pair(
            key.key() + " " + key.window().start() + " " + key.window().end(), sum == null ? null : sum.toString())));
    }

    static void write(String kind, KStream<String, String> results) {
        results.selectKey((key, value) -> kind + " " + key).to(output, Produced.with(Serdes.String(), Serdes.String()));
    }
}
