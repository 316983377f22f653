import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Java's clients with their defaults, for queues_deferral.py. Each command begins with its name, a port and a topic:
 *
 * <pre>
 * keyed    COUNT KEYS CODEC STUCK_PERCENT          writes jobs with random keys; the first job of the stuck key is due in a day
 * remind   COUNT                                   writes jobs that are due within a day, each with a key of its own
 * plain    COUNT                                   writes jobs without keys
 * delayed  COUNT SOON_COUNT FIRST_DUE_MS           writes jobs that are due within a day, and among them some due each millisecond
 * share    GROUP MEMBERS WORK_MS LEAD_IN SECONDS   prints the jobs a second, and the 99th percentile of their lateness in ms
 * consumer GROUP MEMBERS WORK_MS LEAD_IN SECONDS   the same for a consumer group
 * </pre>
 */
public final class Jobs {
    private static final String DELIVER_AT = "martlet-deliver-at";
    private static final Random RANDOM = new Random(1);
    private static final AtomicLong FINISHED = new AtomicLong();
    private static final List<Long> LATENESS = new ArrayList<>();

    public static void main(String[] words) throws InterruptedException {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", "127.0.0.1:" + words[1]));
        String topic = words[2];
        switch (words[0]) {
            case "keyed" -> {
                settings.put("compression.type", words[5]);
                writeKeyed(settings, topic, Integer.parseInt(words[3]), Integer.parseInt(words[4]), Integer.parseInt(words[6]));
            }
            case "remind" -> writeReminders(settings, topic, Integer.parseInt(words[3]));
            case "plain" -> write(settings, Integer.parseInt(words[3]), () -> job(topic, null, 0));
            case "delayed" -> writeDelayed(settings, topic, Integer.parseInt(words[3]), Integer.parseInt(words[4]), Long.parseLong(words[5]));
            default -> {
                settings.put("group.id", words[3]);
                for (int member = 0; member < Integer.parseInt(words[4]); member++) {
                    startMember(words[0].equals("share"), settings, topic, Long.parseLong(words[5]));
                }
                measure(Double.parseDouble(words[6]), Double.parseDouble(words[7]));
            }
        }
    }

    private static void writeKeyed(Map<String, Object> settings, String topic, int count, int keys, int stuckPercent) {
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            if (stuckPercent > 0) producer.send(job(topic, "stuck", System.currentTimeMillis() + 86_000_000));
            for (int number = 0; number < count; number++) {
                producer.send(job(topic, RANDOM.nextInt(100) < stuckPercent ? "stuck" : "key-" + RANDOM.nextInt(keys), 0));
            }
        }
    }

    private static void writeDelayed(Map<String, Object> settings, String topic, int count, int soonCount, long firstDue) {
        write(settings, count, () -> {
            boolean isSoon = RANDOM.nextInt(count) < soonCount;
            return job(topic, null, firstDue + (isSoon ? RANDOM.nextLong(soonCount) : RANDOM.nextLong(3_600_000, 86_400_000)));
        });
    }

    private static void writeReminders(Map<String, Object> settings, String topic, int count) {
        AtomicLong customer = new AtomicLong();
        long now = System.currentTimeMillis();
        write(settings, count, () -> job(topic, "customer-" + customer.getAndIncrement(), now + RANDOM.nextLong(3_600_000, 86_400_000)));
    }

    private static void write(Map<String, Object> settings, int count, Supplier<ProducerRecord<byte[], byte[]>> jobs) {
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (int number = 0; number < count; number++) producer.send(jobs.get());
        }
    }

    /** Half of the value's 100 bytes are random, so that it compresses to about half. */
    private static ProducerRecord<byte[], byte[]> job(String topic, String key, long due) {
        byte[] random = new byte[50];
        RANDOM.nextBytes(random);
        byte[] value = new byte[100];
        System.arraycopy(random, 0, value, 0, random.length);
        var record = new ProducerRecord<>(topic, key == null ? null : key.getBytes(StandardCharsets.UTF_8), value);
        if (due > 0) record.headers().add(DELIVER_AT, Long.toString(due).getBytes(StandardCharsets.UTF_8));
        return record;
    }

    private static void startMember(boolean isShared, Map<String, Object> settings, String topic, long workMs) {
        Supplier<ConsumerRecords<byte[], byte[]>> poll;
        if (isShared) {
            var consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
            consumer.subscribe(List.of(topic));
            poll = () -> consumer.poll(Duration.ofSeconds(1));
        } else {
            settings.put("auto.offset.reset", "earliest");
            var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
            consumer.subscribe(List.of(topic));
            poll = () -> consumer.poll(Duration.ofSeconds(1));
        }
        Thread thread = new Thread(() -> {
            while (true) work(poll.get(), workMs);
        });
        thread.setDaemon(true);
        thread.start();
    }

    private static void work(ConsumerRecords<byte[], byte[]> jobs, long workMs) {
        long now = System.currentTimeMillis();
        for (var job : jobs) {
            var header = job.headers().lastHeader(DELIVER_AT);
            if (header == null) continue;
            synchronized (LATENESS) {
                LATENESS.add(now - Long.parseLong(new String(header.value(), StandardCharsets.UTF_8)));
            }
        }
        // One sleep for all jobs, since 20,000 sleeps a second would measure this machine's scheduler.
        LockSupport.parkNanos(jobs.count() * workMs * 1_000_000);
        FINISHED.addAndGet(jobs.count());
    }

    private static void measure(double leadIn, double seconds) throws InterruptedException {
        while (FINISHED.get() == 0) Thread.sleep(10);
        Thread.sleep((long) (leadIn * 1000));
        synchronized (LATENESS) {
            LATENESS.clear();
        }
        long before = FINISHED.get();
        Thread.sleep((long) (seconds * 1000));
        double rate = (FINISHED.get() - before) / seconds;
        synchronized (LATENESS) {
            Collections.sort(LATENESS);
            if (!LATENESS.isEmpty() && LATENESS.get(0) < 0) throw new AssertionError("a job was delivered early");
            System.out.println(rate + " " + (LATENESS.isEmpty() ? 0 : LATENESS.get(LATENESS.size() * 99 / 100)));
        }
    }
}
