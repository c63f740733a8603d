package conformance;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.protocol.Message;

/**
 * Renumbers brokers in the messages of Kafka's clients, since the tests expect ids from 0 and cpnode chooses its own. It works on
 * decoded messages inside the JVM, so TLS and SASL still run between the client and cpnode. A JVM has one cluster at a time.
 */
public final class BrokerIds {
    private static final Map<Integer, Integer> TO_CPNODE = new ConcurrentHashMap<>();
    private static final Map<Integer, Integer> TO_TEST = new ConcurrentHashMap<>();
    private static final Map<Class<?>, List<Path>> PATHS = new ConcurrentHashMap<>();

    private enum Kind { ID, CONFIG_RESOURCE, STRUCT }

    /** A field that holds broker ids, or a struct below which some do. */
    private record Path(String field, Kind kind, List<Path> below) {}

    private BrokerIds() {}

    static void reset() {
        TO_CPNODE.clear();
        TO_TEST.clear();
    }

    /** A broker that restarts gets a new id from cpnode. Its earlier ones still stand for the same number. */
    static void add(int number, int id) {
        TO_CPNODE.put(number, id);
        TO_TEST.put(id, number);
    }

    /** Returns a copy if the request can have ids, because a client may send the original again. */
    public static Message forCpnode(Message request) {
        List<Path> paths = pathsOf(request);
        if (paths.isEmpty()) {
            return request;
        }
        Message copy = request.duplicate();
        rewrite(copy, paths, TO_CPNODE);
        return copy;
    }

    public static void forTest(Message response) {
        rewrite(response, pathsOf(response), TO_TEST);
    }

    private static void rewrite(Object struct, List<Path> paths, Map<Integer, Integer> ids) {
        for (Path path : paths) {
            Object value = Reflection.get(struct, path.field());
            if (value == null) {
                continue;
            }
            switch (path.kind()) {
                case ID -> Reflection.set(struct, path.field(), renumber(value, ids));
                case CONFIG_RESOURCE -> renameResource(struct, (String) value, ids);
                case STRUCT -> rewriteStructs(struct, path, value, ids);
            }
        }
    }

    private static Object renumber(Object value, Map<Integer, Integer> ids) {
        if (value instanceof List<?> list) {
            return new ArrayList<>(list.stream().map(id -> renumber(id, ids)).toList());
        }
        return ids.getOrDefault(value, (Integer) value);
    }

    private static void renameResource(Object resource, String name, Map<Integer, Integer> ids) {
        ConfigResource.Type type = ConfigResource.Type.forId((Byte) Reflection.get(resource, "resourceType"));
        if (type == ConfigResource.Type.BROKER || type == ConfigResource.Type.BROKER_LOGGER) {
            ids.forEach((from, to) -> {
                if (name.equals(from.toString())) {
                    Reflection.set(resource, "resourceName", to.toString());
                }
            });
        }
    }

    private static void rewriteStructs(Object parent, Path path, Object value, Map<Integer, Integer> ids) {
        if (!(value instanceof Collection<?> structs)) {
            rewrite(value, path.below(), ids);
            return;
        }
        structs.forEach(struct -> rewrite(struct, path.below(), ids));
        if (!(value instanceof List)) { // a hash table, whose keys may have changed
            try {
                Reflection.set(parent, path.field(), Reflection.call(value, "duplicate"));
            } catch (ReflectiveOperationException e) {
                throw new IllegalStateException(e);
            }
        }
    }

    /** The clients' jar has the definition of each message, which marks broker ids with an entityType. */
    private static List<Path> pathsOf(Message message) {
        return PATHS.computeIfAbsent(message.getClass(), type -> {
            String resource = "/common/message/" + type.getSimpleName().replaceFirst("Data$", ".json");
            try (InputStream in = type.getResourceAsStream(resource)) {
                if (in == null) {
                    return List.of(); // a message that a test has defined
                }
                JsonNode definition = new ObjectMapper().enable(JsonParser.Feature.ALLOW_COMMENTS).readTree(in);
                return pathsIn(definition.path("fields"), definition.path("commonStructs"));
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
    }

    private static List<Path> pathsIn(JsonNode fields, JsonNode commonStructs) {
        List<Path> paths = new ArrayList<>();
        boolean isAcl = fields.findValuesAsText("name").stream().anyMatch(name -> name.startsWith("PatternType"));
        for (JsonNode field : fields) {
            String declared = field.path("name").asText();
            String name = Character.toLowerCase(declared.charAt(0)) + declared.substring(1);
            List<Path> below = pathsIn(fieldsOf(field, commonStructs), commonStructs);
            if (field.path("entityType").asText().equals("brokerId")) {
                paths.add(new Path(name, Kind.ID, below));
            } else if (name.equals("resourceName") && !isAcl) {
                paths.add(new Path(name, Kind.CONFIG_RESOURCE, below));
            } else if (!below.isEmpty()) {
                paths.add(new Path(name, Kind.STRUCT, below));
            }
        }
        return paths;
    }

    private static JsonNode fieldsOf(JsonNode field, JsonNode commonStructs) {
        for (JsonNode struct : commonStructs) {
            if (struct.path("name").asText().equals(field.path("type").asText().replace("[]", ""))) {
                return struct.path("fields");
            }
        }
        return field.path("fields");
    }
}
