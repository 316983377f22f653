import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Makes one call of Java's client for each line "STEP PRODUCER CALL ARGUMENT...", and prints how it ended: Steps BOOTSTRAP. */
public final class Steps {
    private static final Map<String, KafkaProducer<String, String>> producers = new HashMap<>();

    public static void main(String[] arguments) {
        for (Scanner input = new Scanner(System.in); input.hasNextLine(); ) {
            Scanner words = new Scanner(input.nextLine());
            String step = "step " + words.next();
            try {
                System.out.println(step + " ok" + call(arguments[0], words.next(), words));
            } catch (Exception error) {
                Throwable cause = error;
                while (cause.getCause() != null) cause = cause.getCause();
                System.out.println(step + " failed " + cause);
            }
        }
    }

    private static String call(String bootstrap, String name, Scanner words) throws Exception {
        var producer = producers.get(name);
        switch (words.next()) {
            case "init" -> {
                producers.put(name, new KafkaProducer<>(
                    Map.of("bootstrap.servers", bootstrap, "client.id", name, "transactional.id", words.next(),
                        "transaction.timeout.ms", words.next()),
                    new StringSerializer(), new StringSerializer()));
                producers.get(name).initTransactions();
            }
            case "begin" -> producer.beginTransaction();
            case "send" -> producer.send(new ProducerRecord<>(words.next(), words.next())).get();
            case "offset" -> {
                try (var consumer = consumer(bootstrap, words.next())) {
                    producer.sendOffsetsToTransaction(
                        Map.of(new TopicPartition(words.next(), 0), new OffsetAndMetadata(words.nextLong())), consumer.groupMetadata());
                }
            }
            case "commit" -> producer.commitTransaction();
            case "abort" -> producer.abortTransaction();
            case "consume" -> {
                return consume(bootstrap, words.next(), new TopicPartition(words.next(), 0), words.nextLong());
            }
            default -> throw new IllegalArgumentException("no such call");
        }
        return "";
    }

    private static String consume(String bootstrap, String group, TopicPartition partition, long end) {
        StringBuilder values = new StringBuilder();
        try (var consumer = consumer(bootstrap, group)) {
            consumer.assign(List.of(partition));
            while (consumer.position(partition) < end) {
                for (var record : consumer.poll(Duration.ofMillis(50))) values.append(' ').append(record.value());
            }
            consumer.commitSync();
        }
        return values.toString();
    }

    private static KafkaConsumer<String, String> consumer(String bootstrap, String group) {
        return new KafkaConsumer<>(
            Map.of("bootstrap.servers", bootstrap, "group.id", group, "enable.auto.commit", false,
                "isolation.level", "read_committed", "auto.offset.reset", "earliest", "fetch.max.wait.ms", 50),
            new StringDeserializer(), new StringDeserializer());
    }
}
