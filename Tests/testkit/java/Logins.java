import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Utils;

/** Produces with each file of settings, until the producer has logged in again on one of its connections. */
public class Logins {
    public static void main(String[] files) throws Exception {
        Properties[] all = new Properties[files.length];
        for (int index = 0; index < files.length; index++) all[index] = Utils.loadProps(files[index]);
        System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", all[0].getProperty("sasl.oauthbearer.token.endpoint.url", ""));
        for (Properties settings : all) {
            try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
                var logins = producer.metrics().values().stream()
                    .filter(metric -> metric.metricName().name().equals("successful-reauthentication-total")).findAny().orElseThrow();
                do {
                    producer.send(new ProducerRecord<>("java", "value")).get();
                } while ((double) logins.metricValue() == 0);
            }
        }
        System.out.println("logged in again " + all.length + " times");
    }
}
