import java.io.ByteArrayOutputStream;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.avro.Schema;
import org.apache.avro.generic.*;
import org.apache.avro.io.*;
import org.apache.avro.util.Utf8;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.Utils;

/** Does with Java's client and Apache Avro what Tools/ClientExerciser does: `Peer PROPERTIES COMMAND TOPIC`. The schema has the id 1. */
public class Peer {
    static Schema schema;

    public static void main(String[] arguments) throws Exception {
        Properties settings = Utils.loadProps(arguments[0]);
        String command = arguments[1], topic = arguments[2];
        if (command.endsWith("avro")) schema = new Schema.Parser().parse(settings.getProperty("schema"));
        if (command.startsWith("write")) write(settings, topic); else read(settings, topic, command.equals("member"));
    }

    static void write(Properties settings, String topic) throws Exception {
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new ByteArraySerializer())) {
            for (int number = 0; number < 100; number++) {
                var record = new ProducerRecord<>(topic, "" + number * number * 7919, encode(value(number)));
                record.headers().add("number", ("" + number).getBytes());
                producer.send(record);
            }
        }
    }

    static void read(Properties settings, String topic, boolean isMember) throws Exception {
        settings.putAll(Map.of("group.id", topic, "auto.offset.reset", "earliest"));
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(topic));
            for (int count = 0; isMember || count < 100; ) {
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    count++;
                    Object found = decode(record.value());
                    if (!found.equals(value(Integer.parseInt(new String(record.headers().lastHeader("number").value()))))) {
                        throw new AssertionError(found);
                    }
                    System.out.println(
                        isMember ? "record " + topic + "-" + record.partition() + "@" + record.offset() : record.key() + " " + record.partition());
                }
                if (isMember) System.out.println("owns " + consumer.assignment().size());
            }
        }
    }

    static Object value(int number) {
        if (schema == null) return "value-" + number;
        var extremes = new GenericData.Array<>(schema.getField("tags").schema().getValueType(), List.of(Long.MIN_VALUE, Long.MAX_VALUE));
        return new GenericRecordBuilder(schema).set("number", number).set("note", number % 2 == 0 ? null : "odd").set("ratio", 0.1)
            .set("tags", Map.of(new Utf8("gr\u00f6\u00dfe"), extremes)).set("blob", ByteBuffer.wrap(new byte[] {0, 127, -128, -1}))
            .set("price", ByteBuffer.wrap(BigInteger.valueOf(-1250).toByteArray())).set("time", 1_700_000_000_123L).set("day", -1)
            .set("id", "123e4567-e89b-12d3-a456-426614174000").build();
    }

    static byte[] encode(Object value) throws Exception {
        if (schema == null) return value.toString().getBytes();
        var bytes = new ByteArrayOutputStream();
        bytes.write(new byte[] {0, 0, 0, 0, 1});
        new GenericDatumWriter<>(schema).write(value, EncoderFactory.get().directBinaryEncoder(bytes, null));
        return bytes.toByteArray();
    }

    static Object decode(byte[] bytes) throws Exception {
        if (schema == null) return new String(bytes);
        if (bytes[0] != 0 || ByteBuffer.wrap(bytes).getInt(1) != 1) throw new AssertionError("the framing is wrong");
        return new GenericDatumReader<>(schema).read(null, DecoderFactory.get().binaryDecoder(bytes, 5, bytes.length - 5, null));
    }
}
