import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.Stores;

/** The Java side of the join of swift_streams.py: `Join BOOTSTRAP ID STATE_DIRECTORY`. */
public class Join {
    public static void main(String[] arguments) {
        var settings = new Properties();
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("application.id", arguments[1]);
        settings.put("state.dir", arguments[2]);
        settings.put("processing.guarantee", "exactly_once_v2");

        var builder = new StreamsBuilder();
        var versions = Stores.persistentVersionedKeyValueStore("plans", Duration.ofHours(1));
        var plans = builder.table("plans", Consumed.with(Serdes.String(), Serdes.Long()), Materialized.as(versions));
        builder.stream("events", Consumed.with(Serdes.String(), Serdes.ByteArray()))
            .repartition(Repartitioned.with(Serdes.String(), Serdes.ByteArray()).withName("users"))
            .leftJoin(plans, (event, plan) -> plan == null ? -1L : plan)
            .to(arguments[1], Produced.with(Serdes.String(), Serdes.Long()));
        new KafkaStreams(builder.build(), settings).start();
    }
}
