import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import java.util.Set;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Utils;

/**
 * Tenants RECORDS SECONDS: for each line "NAME QUEUE PROTOCOL PROPERTIES" of its input, new clients write so many numbers to the
 * topic NAME and to the queue, and read them. It prints "NAME read [RECORDS, JOBS]" or "NAME failed ERROR".
 */
public record Tenants(int count, Duration patience) {
    public static void main(String[] arguments) {
        var tenants = new Tenants(Integer.parseInt(arguments[0]), Duration.ofSeconds(Long.parseLong(arguments[1])));
        var input = new Scanner(System.in);
        while (input.hasNext()) {
            String name = input.next();
            String queue = input.next();
            String protocol = input.next();
            String file = input.nextLine().strip();
            try {
                tenants.write(name, queue, Utils.loadProps(file));
                var records = tenants.read(name, protocol, Utils.loadProps(file));
                var jobs = tenants.work(queue, Utils.loadProps(file));
                System.out.println(name + " read " + List.of(records, jobs));
            } catch (Exception error) {
                error.printStackTrace();
                System.out.println(name + " failed " + error);
            }
        }
    }

    private void write(String name, String queue, Properties settings) {
        settings.put("transactional.id", name);
        settings.put("max.block.ms", patience.toMillis());
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            producer.beginTransaction();
            for (int number = 0; number < count; number++) {
                String text = String.valueOf(number);
                producer.send(new ProducerRecord<>(name, text, text));
                producer.send(new ProducerRecord<>(queue, text, text));
            }
            producer.commitTransaction();
        }
    }

    private Collection<String> read(String name, String protocol, Properties settings) {
        settings.put("group.id", name);
        settings.put("group.protocol", protocol);
        settings.put("auto.offset.reset", "earliest");
        settings.put("isolation.level", "read_committed");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(name));
            return collect(consumer::poll);
        }
    }

    private Collection<String> work(String queue, Properties settings) {
        settings.put("group.id", queue);
        try (var worker = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            worker.subscribe(List.of(queue));
            return collect(worker::poll);
        }
    }

    /** The value at each offset, when all numbers have come or the time is over. */
    private Collection<String> collect(Function<Duration, ConsumerRecords<String, String>> poll) {
        Map<String, String> values = new HashMap<>();
        Instant deadline = Instant.now().plus(patience);
        while (Set.copyOf(values.values()).size() < count && Instant.now().isBefore(deadline)) {
            for (var record : poll.apply(Duration.ofSeconds(1))) {
                values.put(record.partition() + "@" + record.offset(), record.value());
            }
        }
        return values.values();
    }
}
