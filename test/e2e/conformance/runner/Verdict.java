package conformance;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;

/** Compares results with the list of expected failures. It is safe for concurrent use. */
final class Verdict {
    private final Expectations expectations;
    private final Set<String> usedEntries = new HashSet<>();
    private final Map<String, Integer> failedByKind = new TreeMap<>();
    private final List<String> problems = new ArrayList<>();
    private int run;
    private int passed;
    private int leftOut;

    Verdict(Expectations expectations) {
        this.expectations = expectations;
    }

    synchronized void leaveOut(String method) {
        usedEntries.add(method);
        leftOut++;
    }

    synchronized void add(Result result) {
        if (result.status() == Result.Status.SKIPPED) {
            return;
        }
        run++;
        expectations.entryOf(result.name()).ifPresent(usedEntries::add);
        Optional<Expectations.Reason> reason = expectations.reasonOf(result.name());
        if (result.status() == Result.Status.BROKEN) {
            report("could not run: " + result.name() + ": " + result.message());
        } else if (result.status() == Result.Status.PASSED) {
            passed++;
            reason.ifPresent(listed -> report("passes, but is listed: " + result.name()));
        } else if (reason.isEmpty()) {
            report("fails: " + result.name() + ": " + result.message());
        } else if (expectations.expectsMessage(result.name(), result.message())) {
            failedByKind.merge(reason.get().kind(), 1, Integer::sum);
        } else {
            report("fails with a message that is not listed: " + result.name() + ": " + result.message());
        }
    }

    /** Prints the counts, and returns whether the run has passed. An entry that was due to run must have named a test. */
    synchronized boolean conclude(Predicate<String> wasDue) {
        expectations.entries().stream()
            .filter(entry -> wasDue.test(entry) && !usedEntries.contains(entry))
            .forEach(entry -> report("is listed, but did not run: " + entry));
        if (run == 0) {
            report("no test ran");
        }
        System.out.printf("%d tests ran, and %d passed. Failed as listed: %s. Methods not run: %d.%n", run, passed, failedByKind, leftOut);
        return problems.isEmpty();
    }

    private void report(String problem) {
        problems.add(problem);
        System.out.println(problem);
    }
}
