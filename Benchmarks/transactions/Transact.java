import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Java's clients with their defaults. One process serves all measurements, and so is warm. It responds to each line with one:
 *
 *     run PORT TOPIC PRODUCERS SECONDS RATE    as transact.c; the last number is the time of commitTransaction, which also sends
 *     fill PORT TOPIC PRODUCERS TRANSACTIONS   of 100 records into partition 0, every tenth aborted; the committed records
 *     count PORT TOPIC                         the committed records
 */
public final class Transact {
    private static final byte[] VALUE = new byte[100];
    private static final Map<String, KafkaProducer<byte[], byte[]>> producers = new HashMap<>();

    public static void main(String[] arguments) throws Exception {
        for (Scanner input = new Scanner(System.in); input.hasNext(); ) {
            String command = input.next(), address = "127.0.0.1:" + input.next(), topic = input.next();
            System.out.println(switch (command) {
                case "run" -> run(
                    producers(address, topic, input.nextInt()), topic, Double.parseDouble(input.next()), Double.parseDouble(input.next()));
                case "fill" -> fill(producers(address, topic, input.nextInt()), topic, input.nextInt());
                case "count" -> count(address, topic);
                default -> throw new IllegalArgumentException(command);
            });
        }
    }

    private static List<KafkaProducer<byte[], byte[]>> producers(String address, String topic, int count) {
        List<KafkaProducer<byte[], byte[]>> found = new ArrayList<>();
        for (int number = 0; number < count; number++) {
            Map<String, Object> settings = Map.of(
                "bootstrap.servers", address, "transactional.id", "java-" + number, "client.id", "load-" + producers.size());
            found.add(producers.computeIfAbsent(address + " " + number, key -> {
                var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
                producer.initTransactions();
                return producer;
            }));
            found.get(number).partitionsFor(topic);
        }
        return found;
    }

    private static String run(List<KafkaProducer<byte[], byte[]>> all, String topic, double seconds, double rate) throws Exception {
        // The threads get a moment to start.
        double start = now() + 0.02;
        List<Callable<List<double[]>>> jobs = new ArrayList<>();
        for (var producer : all) {
            int partition = jobs.size();
            jobs.add(() -> {
                List<double[]> times = new ArrayList<>();
                for (double due = start + (rate > 0 ? partition / rate : 0); due < start + seconds; ) {
                    while (now() < due) LockSupport.parkNanos((long) ((due - now()) * 1e9));
                    producer.beginTransaction();
                    producer.send(new ProducerRecord<>(topic, partition, null, VALUE));
                    double ending = now();
                    // Without it the client may send the commit before the record: see docs/use/TRANSACTIONS.md.
                    producer.flush();
                    producer.commitTransaction();
                    times.add(new double[] {now() - due, now() - ending});
                    due = rate > 0 ? due + all.size() / rate : now();
                }
                return times;
            });
        }
        var threads = Executors.newCachedThreadPool();
        var outcomes = threads.invokeAll(jobs);
        double taken = now() - start;
        threads.shutdown();
        List<double[]> times = new ArrayList<>();
        for (var outcome : outcomes) times.addAll(outcome.get());
        return times.size() + " " + taken + " " + percentile99(times, 0) + " " + percentile99(times, 1);
    }

    private static double now() {
        return System.nanoTime() / 1e9;
    }

    private static double percentile99(List<double[]> times, int column) {
        return times.stream().mapToDouble(row -> row[column]).sorted().toArray()[times.size() * 99 / 100];
    }

    private static long fill(List<KafkaProducer<byte[], byte[]>> all, String topic, int transactions) {
        long committed = 0;
        for (int ended = 0; ended < transactions; ) {
            for (var producer : all) {
                producer.beginTransaction();
                for (int record = 0; record < 100; record++) producer.send(new ProducerRecord<>(topic, 0, null, VALUE));
            }
            for (var producer : all) {
                producer.flush();
                if (++ended % 10 == 0) {
                    producer.abortTransaction();
                } else {
                    producer.commitTransaction();
                    committed += 100;
                }
            }
        }
        return committed;
    }

    private static long count(String address, String topic) {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", address, "isolation.level", "read_committed", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(consumer.partitionsFor(topic).stream().map(each -> new TopicPartition(topic, each.partition())).toList());
            long count = 0;
            for (var end : consumer.endOffsets(consumer.assignment()).entrySet()) {
                while (consumer.position(end.getKey()) < end.getValue()) count += consumer.poll(Duration.ofMillis(100)).count();
            }
            return count;
        }
    }
}
