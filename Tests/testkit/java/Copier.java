import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Copies the topic "input" to "output" in capitals, exactly once: Copier BOOTSTRAP GROUP-PROTOCOL. */
public final class Copier {
    public static void main(String[] arguments) {
        Map<String, Object> writing = new HashMap<>(Map.of(
            "bootstrap.servers", arguments[0], "reconnect.backoff.ms", 20, "reconnect.backoff.max.ms", 100,
            "retry.backoff.ms", 20, "retry.backoff.max.ms", 100));
        Map<String, Object> reading = new HashMap<>(writing);
        writing.putAll(Map.of("transactional.id", "copier", "linger.ms", 0, "batch.size", 1000));
        reading.putAll(Map.of(
            "group.id", "copier", "group.protocol", arguments[1], "enable.auto.commit", false, "auto.offset.reset", "earliest",
            "isolation.level", "read_committed", "max.poll.records", 200, "max.partition.fetch.bytes", 3000,
            "fetch.max.wait.ms", 50));
        if (arguments[1].equals("classic")) reading.put("group.instance.id", "copier");

        var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("input"));
        copy(consumer, producer);
    }

    private static void copy(KafkaConsumer<String, String> consumer, KafkaProducer<String, String> producer) {
        for (int number = 1, total = 0; ; number++) {
            var records = consumer.poll(Duration.ofMillis(100));
            if (records.isEmpty()) continue;
            try {
                if (number % 10 == 0) abortOne(producer, records.iterator().next().partition());
                producer.beginTransaction();
                for (var record : records) {
                    producer.send(new ProducerRecord<>("output", record.partition(), null, record.value().toUpperCase(Locale.ROOT)));
                }
                producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                producer.commitTransaction();
                total += records.count();
                System.out.println("\"totalProcessed\":" + total);
            } catch (KafkaException error) {
                error.printStackTrace();
                // After a fatal error this throws as well, and ends the program.
                producer.abortTransaction();
                for (var partition : records.partitions()) rewind(consumer, partition, records.records(partition).get(0).offset());
            }
        }
    }

    private static void rewind(KafkaConsumer<String, String> consumer, TopicPartition partition, long offset) {
        try {
            consumer.seek(partition, offset);
        } catch (IllegalStateException lost) {
            // The session has ended during a pause. When the partition comes back, it is read from its committed offset.
        }
    }

    private static void abortOne(KafkaProducer<String, String> producer, int partition) {
        producer.beginTransaction();
        producer.send(new ProducerRecord<>("output", partition, null, "aborted"));
        producer.flush();
        producer.abortTransaction();
    }
}
