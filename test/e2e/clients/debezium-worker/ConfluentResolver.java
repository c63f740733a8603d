import com.fasterxml.jackson.databind.ObjectMapper;
import io.apicurio.registry.resolver.ParsedSchema;
import io.apicurio.registry.resolver.SchemaLookupResult;
import io.apicurio.registry.resolver.SchemaParser;
import io.apicurio.registry.resolver.SchemaResolver;
import io.apicurio.registry.resolver.data.Record;
import io.apicurio.registry.resolver.strategy.ArtifactReference;
import io.apicurio.registry.resolver.strategy.ArtifactReferenceResolverStrategy;
import io.apicurio.registry.rest.client.RegistryClient;
import io.apicurio.registry.serde.data.KafkaSerdeMetadata;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.HashMap;
import java.util.Map;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericContainer;
import org.apache.kafka.connect.errors.RetriableException;

/** Lets Apicurio's Avro converter register its schemas through Confluent's API, which is the one that cpnode serves. */
public class ConfluentResolver implements SchemaResolver<Schema, Object> {
    private final ObjectMapper json = new ObjectMapper();
    private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    // By schema and subject. Printing the schema for each record is so slow that few records would share a timestamp.
    private final Map<Schema, Map<String, SchemaLookupResult<Schema>>> results = new HashMap<>();
    private SchemaParser<Schema, Object> parser;
    private String[] urls;

    @Override
    public void configure(Map<String, ?> config, SchemaParser<Schema, Object> parser) {
        this.parser = parser;
        urls = ((String) config.get("schema.registry.url")).split(",");
    }

    @Override
    public SchemaLookupResult<Schema> resolveSchema(Record<Object> record) {
        var metadata = (KafkaSerdeMetadata) record.metadata();
        String subject = metadata.getTopic() + (metadata.isKey() ? "-key" : "-value");
        Schema schema = ((GenericContainer) record.payload()).getSchema();
        return results.computeIfAbsent(schema, key -> new HashMap<>()).computeIfAbsent(subject, key -> resolve(subject, record));
    }

    private SchemaLookupResult<Schema> resolve(String subject, Record<Object> record) {
        ParsedSchema<Schema> schema = parser.getSchemaFromData(record, true);
        long id = registerAtAny(subject, schema.getParsedSchema().toString());
        return SchemaLookupResult.<Schema>builder().parsedSchema(schema).globalId(id).contentId(id).build();
    }

    private long registerAtAny(String subject, String schema) {
        var failure = new RetriableException("no registry is available");
        for (String url : urls) {
            try {
                return register(url, subject, schema);
            } catch (IOException | InterruptedException e) {
                failure.addSuppressed(e);
            }
        }
        throw failure;
    }

    private long register(String url, String subject, String schema) throws IOException, InterruptedException {
        var request = HttpRequest.newBuilder(URI.create(url + "/subjects/" + subject + "/versions"))
            .header("Content-Type", "application/json")
            .POST(HttpRequest.BodyPublishers.ofString(json.writeValueAsString(Map.of("schema", schema))));
        var response = http.send(request.build(), HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() >= 500) {
            throw new IOException(response.body());
        }
        if (response.statusCode() != 200) {
            throw new IllegalStateException("the registry has rejected a schema of " + subject + ": " + response.body());
        }
        return json.readTree(response.body()).get("id").asLong();
    }

    @Override
    public SchemaLookupResult<Schema> resolveSchemaByArtifactReference(ArtifactReference reference) {
        throw new UnsupportedOperationException("this resolver is for source connectors");
    }

    @Override
    public SchemaParser<Schema, Object> getSchemaParser() {
        return parser;
    }

    @Override
    public void setClient(RegistryClient client) {}

    @Override
    public void setArtifactResolverStrategy(ArtifactReferenceResolverStrategy<Schema, Object> strategy) {}

    @Override
    public void reset() {}

    @Override
    public void close() {}
}
