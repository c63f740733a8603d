package conformance;

import java.util.HashMap;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Skips the variants of a test that differ from an earlier one only in how Kafka runs its controller, or in which coordinator it
 * loads. They are the same test to cpnode, and would count twice.
 */
public final class Variants implements ExecutionCondition {
    private static final Pattern MODE = Pattern.compile("Type=Raft-\\w+|quorum=[\\w+]+");

    /** The mode that came first, for each test and its other parameters. */
    private final Map<String, String> modes = new HashMap<>();

    /** JUnit finds the class through the service loader. */
    public Variants() {}

    @Override
    public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
        Matcher matcher = MODE.matcher(context.getDisplayName());
        if (!matcher.find()) {
            return ConditionEvaluationResult.enabled("has no modes");
        }
        String mode = matcher.group();
        if (mode.startsWith("quorum=zk")) {
            return ConditionEvaluationResult.disabled("is for ZooKeeper");
        }
        String test = context.getRequiredTestClass().getName() + matcher.replaceAll("").replaceAll("\\[\\d+\\]", "");
        if (modes.computeIfAbsent(test, first -> mode).equals(mode)) {
            return ConditionEvaluationResult.enabled("has the first mode");
        }
        return ConditionEvaluationResult.disabled("repeats another variant");
    }
}
