package conformance;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Translates the settings that a test gives to Kafka into those of cpnode. Listeners and TLS have their own classes. */
final class Settings {
    /** A setting that cpnode has under Kafka's name is passed on, so a new key needs no change here. */
    private static final Set<String> KEYS = keysOfCpnode();

    private static final Set<String> NOT_PASSED_ON = Set.of(
        "node.id", "listeners", "advertised.listeners", "listener.security.protocol.map", "sasl.enabled.mechanisms");

    private static final Map<String, String> RENAMED = Map.of(
        "log.cleaner.backoff.ms", "compaction.interval.ms",
        "log.retention.check.interval.ms", "retention.enforcement.interval.ms",
        "log.message.timestamp.after.max.ms", "message.timestamp.after.max.ms");

    /** Kafka configures OAuth for each listener, and cpnode for the whole process. */
    private static final Pattern OAUTH_PREFIX = Pattern.compile("^listener\\.name\\.\\w+\\.oauthbearer\\.");

    private Settings() {}

    static Map<String, String> of(Map<?, ?> kafka) {
        Map<String, String> settings = new TreeMap<>();
        settings.put("auto.create.topics.enable", "true"); // Kafka's default, like the next
        settings.put("log.retention.hours", "168");
        // Tests write old timestamps, and end before Kafka first looks at them. cpnode would choose a random moment.
        settings.put("retention.enforcement.interval.ms", "31536000000");
        kafka.forEach((name, value) -> {
            String unprefixed = OAUTH_PREFIX.matcher(name.toString()).replaceFirst("");
            String key = RENAMED.getOrDefault(unprefixed, unprefixed);
            if (KEYS.contains(key) && !NOT_PASSED_ON.contains(key) && value != null) {
                settings.put(key, text(value));
            }
        });
        settings.replace("group.min.session.timeout.ms", "0", "1"); // cpnode's lowest value, which also allows every timeout
        settings.put("clock.settle.ms", "0");
        settings.put("broker.drain.ms", "0");
        settings.put("broker.session.timeout.ms", "60000"); // no broker crashes here, and a busy machine must fence none
        settings.put("http.addr", "127.0.0.1:0");
        return settings;
    }

    private static String text(Object value) {
        return value instanceof List<?> list ? list.stream().map(Object::toString).collect(Collectors.joining(",")) : value.toString();
    }

    private static Set<String> keysOfCpnode() {
        String pages = outputOf(Program.BINARY, "config", "reference") + outputOf(Program.BINARY, "config", "reference", "--tuning");
        return Pattern.compile("(?m)^\\| `([a-z.]+)` \\|").matcher(pages).results().map(row -> row.group(1)).collect(Collectors.toSet());
    }

    private static String outputOf(String... command) {
        try {
            return new String(new ProcessBuilder(command).start().getInputStream().readAllBytes());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
