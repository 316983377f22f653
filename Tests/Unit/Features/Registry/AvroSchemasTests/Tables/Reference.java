import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import io.confluent.kafka.schemaregistry.avro.AvroSchema;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.function.Supplier;
import org.apache.avro.SchemaCompatibility;

/** Adds the results of Confluent and Avro to each JSON line of the input; null stands for an exception. See make.py. */
public class Reference {
    public static void main(String[] arguments) throws Exception {
        var mapper = new ObjectMapper();
        for (ObjectNode row : mapper.readerFor(ObjectNode.class).<ObjectNode>readValues(System.in).readAll()) {
            if (row.has("text")) {
                row.put("canonical", attempt(() -> parse(row, false).canonicalString()));
                row.put("normalized", attempt(() -> parse(row, false).normalize().canonicalString()));
                row.put("validAsNew", attempt(() -> parse(row, true)) != null);
            } else {
                var reader = attempt(() -> stored(row.get("reader").toString()).rawSchema());
                var writer = attempt(() -> stored(row.get("writer").toString()).rawSchema());
                if (reader == null || writer == null) continue;
                row.putPOJO("rules", attempt(() -> SchemaCompatibility.checkReaderWriterCompatibility(reader, writer)
                    .getResult().getIncompatibilities().stream().map(found -> found.getType()).toList()));
            }
            System.out.writeBytes(mapper.writeValueAsBytes(row));
            System.out.println();
        }
    }

    static AvroSchema stored(String text) {
        return new AvroSchema(new AvroSchema(text).canonicalString());
    }

    static AvroSchema parse(ObjectNode row, boolean asNew) {
        var dependencies = new LinkedHashMap<String, String>();
        row.path("dependencies").forEach(text -> dependencies.put(text.asText(), text.asText()));
        return new AvroSchema(row.get("text").asText(), List.of(), dependencies, null, asNew);
    }

    static <Value> Value attempt(Supplier<Value> question) {
        try {
            return question.get();
        } catch (RuntimeException refusal) {
            return null;
        }
    }
}
