package conformance;

import java.util.Arrays;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.opentest4j.AssertionFailedError;

/** Describes a failure in one line that is the same in every run, and compares such a line with a recorded one. */
final class Messages {
    /** In a recorded message it stands for any text. */
    private static final String WILDCARD = "*";
    private static final String CUT = "...";
    private static final int MAX_LENGTH = 300;
    private static final int MAX_VALUE_LENGTH = 110;
    /** How much of two long values is shown before their first difference. */
    private static final int CONTEXT_LENGTH = 40;

    /** The parts of a message that differ between runs. */
    private static final Pattern VARYING = Pattern.compile(String.join("|",
        "\\p{XDigit}{8}(-?\\p{XDigit}{4}){3}-?\\p{XDigit}{12}", // Java's UUIDs, and cluster ids
        "(?<![\\w-])(?![A-Za-z][a-z]+([A-Z][a-z]+)*(?![\\w-]))[\\w-]{21}[AQgw](?![\\w-])", // Kafka's UUIDs, but no words of that length
        "(?<=\\w@)\\p{XDigit}{5,8}\\b", // identity hash codes
        "(?<=localhost[: ]|127\\.0\\.0\\.1:)\\d+", // ports
        "\\d{7,}")); // timestamps, producer ids and cpnode's broker ids

    private Messages() {}

    /**
     * Describes a failure of a test method. The message begins with the line of the method that failed, because many assertions have
     * the same text. The test's output.log has the whole exception.
     */
    static String of(Throwable failure, String method) {
        String text = failure.getClass().getSimpleName() + ": " + textOf(failure);
        Throwable cause = failure;
        while (cause.getCause() != null) {
            cause = cause.getCause();
        }
        boolean addsCause = cause != failure && !String.valueOf(failure.getMessage()).contains(String.valueOf(cause.getMessage()));
        if (addsCause) {
            text += ", caused by " + cause.getClass().getSimpleName() + ": " + normalize(cause.getMessage());
        }
        return truncate(lineOf(failure, method) + text, MAX_LENGTH).trim();
    }

    static boolean matches(String recorded, String message) {
        String[] literals = recorded.split(Pattern.quote(WILDCARD), -1);
        return message.matches(Arrays.stream(literals).map(Pattern::quote).collect(Collectors.joining(".*")));
    }

    /**
     * Returns an empty string for a failure outside of the method, such as one in its setup. After a timeout, only the suppressed
     * exception shows where the method was.
     */
    private static String lineOf(Throwable failure, String method) {
        return Stream.concat(Stream.of(failure), Arrays.stream(failure.getSuppressed()))
            .flatMap(thrown -> Arrays.stream(thrown.getStackTrace()))
            .filter(frame -> frame.getMethodName().equals(method))
            .map(frame -> "line " + frame.getLineNumber() + ": ")
            .findFirst()
            .orElse("");
    }

    /** Shows a comparison of long values from their first difference, which would otherwise be cut off. */
    private static String textOf(Throwable failure) {
        String text = normalize(failure.getMessage());
        if (!(failure instanceof AssertionFailedError comparison) || !comparison.isActualDefined() || text.length() < MAX_VALUE_LENGTH) {
            return text;
        }
        String expected = normalize(comparison.getExpected().getStringRepresentation());
        String actual = normalize(comparison.getActual().getStringRepresentation());
        if (expected.length() + actual.length() < MAX_VALUE_LENGTH) {
            return text;
        }
        int start = Math.max(0, Arrays.mismatch(expected.toCharArray(), actual.toCharArray()) - CONTEXT_LENGTH);
        return "expected: <" + excerpt(expected, start) + "> but was: <" + excerpt(actual, start) + ">";
    }

    private static String excerpt(String value, int start) {
        return (start > 0 ? CUT : "") + truncate(value.substring(start), MAX_VALUE_LENGTH);
    }

    /** Puts a text on one line, replaces its varying parts, and drops the packages of class names. */
    private static String normalize(String text) {
        String line = String.valueOf(text).replaceAll("\\s+", " ").replaceAll("\\b(org|java|kafka)(\\.[a-z]\\w*)+\\.(?=[A-Z])", "");
        return VARYING.matcher(line).replaceAll(WILDCARD);
    }

    private static String truncate(String text, int length) {
        return text.length() <= length ? text : text.substring(0, length) + CUT;
    }
}
