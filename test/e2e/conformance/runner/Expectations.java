package conformance;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/** The file expected-failures.txt, whose head describes its format. */
final class Expectations {
    static final List<String> KINDS = List.of("internals", "difference", "missing", "difference, not run", "not run");

    record Reason(String kind, String text) {}

    private static final String TEST_INDENT = "  ";
    private static final String MESSAGE_INDENT = "    ";

    private final Map<String, Reason> reasons = new LinkedHashMap<>();
    /** The patterns of the messages with which each entry may fail. */
    private final Map<String, List<String>> messages = new HashMap<>();

    Expectations(Path file) throws IOException {
        Reason reason = null;
        String entry = null;
        for (String line : Files.readAllLines(file)) {
            if (line.isBlank() || line.startsWith("#")) {
                continue;
            }
            if (!line.startsWith(TEST_INDENT)) {
                String[] parts = line.split(": ", 2);
                if (parts.length < 2 || !KINDS.contains(parts[0])) {
                    throw new IllegalArgumentException(file + ": a reason must begin with one of " + KINDS + ": " + line);
                }
                reason = new Reason(parts[0], parts[1]);
                entry = null;
            } else if (!line.startsWith(MESSAGE_INDENT)) {
                entry = line.trim();
                if (reason == null || reasons.put(entry, reason) != null) {
                    throw new IllegalArgumentException(file + ": listed twice, or without a reason: " + line);
                }
                messages.put(entry, new ArrayList<>());
            } else if (entry != null) {
                messages.get(entry).add(line.trim());
            } else {
                throw new IllegalArgumentException(file + ": a message without a test: " + line);
            }
        }
    }

    /** Returns the line that lists a test: its own, or that of its method. */
    Optional<String> entryOf(String test) {
        return Stream.of(test, test.replaceFirst("\\[\\d+\\]$", "")).filter(reasons::containsKey).findFirst();
    }

    Optional<Reason> reasonOf(String test) {
        return entryOf(test).map(reasons::get);
    }

    /** Returns whether a message is recorded for a test. An entry without messages excuses no failure. */
    boolean expectsMessage(String test, String message) {
        return entryOf(test).map(messages::get).orElse(List.of()).stream().anyMatch(pattern -> Messages.matches(pattern, message));
    }

    boolean isLeftOut(String method) {
        return reasonOf(method).filter(reason -> reason.kind().endsWith("not run")).isPresent();
    }

    Set<String> entries() {
        return reasons.keySet();
    }
}
