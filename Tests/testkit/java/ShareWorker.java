import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * ShareWorker BOOTSTRAP COUNT: accepts so many jobs of the group "workers", and prints each with the time of its delivery.
 * Every tenth job fails once.
 */
public final class ShareWorker {
    public static void main(String[] arguments) {
        Map<String, Object> settings =
            Map.of("bootstrap.servers", arguments[0], "group.id", "workers", "share.acknowledgement.mode", "explicit");
        int remaining = Integer.parseInt(arguments[1]);
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("jobs"));
            while (remaining > 0) {
                for (var job : consumer.poll(Duration.ofSeconds(1))) {
                    boolean fails = job.value().endsWith("0") && job.deliveryCount().orElseThrow() == 1;
                    consumer.acknowledge(job, fails ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT);
                    if (fails) continue;
                    System.out.println("accepted " + job.value() + " " + System.currentTimeMillis());
                    remaining--;
                }
            }
        }
        System.out.println("done");
    }
}
