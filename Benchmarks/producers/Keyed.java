import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Java's producer with its defaults, and records of 1 KiB whose keys all differ. One process serves all measurements, and so is warm.
 * It responds to each line "PORT TOPIC SECONDS RECORDS_A_SECOND WINDOW" with one like that of keyed.c. With a window other than 0
 * no more records than that are unacknowledged, and linger.ms is 0.
 */
public final class Keyed {
    private static final byte[] VALUE = new byte[1024];

    public static void main(String[] arguments) {
        Map<String, KafkaProducer<byte[], byte[]>> producers = new HashMap<>();
        for (Scanner input = new Scanner(System.in); input.hasNext(); ) {
            String port = input.next(), topic = input.next();
            double seconds = Double.parseDouble(input.next()), rate = Double.parseDouble(input.next());
            int window = input.nextInt();
            Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", "127.0.0.1:" + port));
            if (window > 0) settings.put("linger.ms", "0");
            var producer = producers.computeIfAbsent(
                settings.toString(), key -> new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer()));
            System.out.println(run(producer, topic, seconds, rate, new Semaphore(window > 0 ? window : Integer.MAX_VALUE)));
        }
    }

    private static String run(KafkaProducer<byte[], byte[]> producer, String topic, double seconds, double rate, Semaphore window) {
        List<Long> times = new ArrayList<>();
        producer.partitionsFor(topic);
        long start = System.nanoTime();
        for (long number = 0; ; number++) {
            long due = rate > 0 ? start + (long) (number * 1e9 / rate) : System.nanoTime();
            if (due - start >= seconds * 1e9) break;
            while (due > System.nanoTime()) LockSupport.parkNanos(due - System.nanoTime());
            window.acquireUninterruptibly();
            producer.send(new ProducerRecord<>(topic, Long.toString(number).getBytes(), VALUE), (place, error) -> {
                if (error != null) {
                    error.printStackTrace();
                    System.exit(1);
                }
                times.add(System.nanoTime() - due);
                window.release();
            });
        }
        producer.flush();
        double taken = (System.nanoTime() - start) / 1e9;
        Collections.sort(times);
        int count = times.size();
        return (long) count * VALUE.length + " " + taken + " " + times.get(count / 2) / 1e6 + " " + times.get((int) (count * 0.99)) / 1e6;
    }
}
