import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Java's producer and a group's consumer, with the input and output of python_client.py.
 *
 *     JavaClient ADDRESS TOPIC GROUP SOURCE_TOPIC [KEY=VALUE...]
 */
public final class JavaClient {
    private static final int PARTITIONS = 3;

    public static void main(String[] arguments) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", arguments[0]));
        for (String assignment : List.of(arguments).subList(4, arguments.length)) {
            String[] parts = assignment.split("=");
            settings.put(parts[0], parts[1]);
        }
        Thread consumer = new Thread(() -> consume(new HashMap<>(settings), arguments[2], arguments[3]));
        consumer.setDaemon(true);
        consumer.start();
        produce(settings, arguments[1]);
    }

    private static void produce(Map<String, Object> settings, String topic) {
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        for (Scanner input = new Scanner(System.in); input.hasNextInt(); ) {
            int number = input.nextInt();
            var record = new ProducerRecord<String, String>(topic, number % PARTITIONS, null, Integer.toString(number));
            producer.send(record, (metadata, error) -> report(error == null ? "acknowledged" : "failed", number));
        }
    }

    private static void consume(Map<String, Object> settings, String group, String topic) {
        settings.put("group.id", group);
        settings.put("enable.auto.commit", false);
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        while (true) {
            try {
                var records = consumer.poll(Duration.ofMillis(100));
                if (records.isEmpty()) continue;
                consumer.commitSync();
                for (var source : records.partitions()) report("committed", source.partition());
            } catch (KafkaException error) {
                System.out.println(error);
            }
        }
    }

    /** On Linux, nanoTime reads the same monotonic clock as Python does. */
    private static void report(String event, int number) {
        System.out.println(event + " " + number + " " + System.nanoTime() / 1e9);
    }
}
