package conformance;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.apache.kafka.common.utils.Utils;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * A JVM that runs one test method after the other. It reads their names and selectors from standard input, and prints the results
 * of each and then a line that says whether it can go on. What a test prints goes to its folder, which is kept if the test fails.
 */
public final class Worker implements TestExecutionListener {
    static final String READY = "ready";
    static final String SPENT = "spent";

    private final String method;
    private final List<Result> results = new ArrayList<>();
    private long startedAt;
    private final int clustersBefore = Cluster.STARTED.get();

    private Worker(String method) {
        this.method = method;
    }

    public static void main(String[] arguments) throws IOException, InterruptedException {
        PrintStream report = System.out;
        Launcher launcher = LauncherFactory.create();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] fields = line.split("\t");
            new Worker(fields[0]).run(launcher, fields[1], Path.of(arguments[0], fields[0])).forEach(r -> report.println(r.line()));
            report.println(hasLeakedClients() ? SPENT : READY);
        }
        Runtime.getRuntime().halt(0);
    }

    /** A failed test can leave clients behind, which would disturb the next one. */
    private static boolean hasLeakedClients() {
        return Thread.getAllStackTraces().keySet().stream()
            .anyMatch(thread -> thread.getName().matches("kafka-.*thread.*|consumer_background.*|.*StreamThread.*|daemon-.*"));
    }

    private List<Result> run(Launcher launcher, String selector, Path folder) throws IOException, InterruptedException {
        Cluster.logTo(Files.createDirectories(folder));
        try (PrintStream output = new PrintStream(folder.resolve("output.log").toFile())) {
            System.setOut(output);
            System.setErr(output);
            launcher.execute(LauncherDiscoveryRequestBuilder.request().selectors(DiscoverySelectors.selectMethod(selector)).build(), this);
            Cluster.closeCurrent();
        }
        if (results.isEmpty()) {
            results.add(new Result(Result.Status.BROKEN, method, 0, "JUnit ran nothing"));
        }
        if (results.stream().allMatch(r -> r.status() == Result.Status.PASSED || r.status() == Result.Status.SKIPPED)) {
            Utils.delete(folder.toFile());
        }
        return numbered();
    }

    private List<Result> numbered() {
        List<Result> ran = results.stream().filter(result -> result.status() != Result.Status.SKIPPED).toList();
        if (ran.size() < 2) {
            return ran.isEmpty() ? results.subList(0, 1) : ran;
        }
        List<Result> numbered = new ArrayList<>();
        for (Result result : ran) {
            numbered.add(new Result(result.status(), method + "[" + (numbered.size() + 1) + "]", result.millis(), result.message()));
        }
        return numbered;
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        if (test.isTest()) {
            System.out.println("== " + test.getDisplayName());
            startedAt = System.currentTimeMillis();
        }
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        results.add(new Result(Result.Status.SKIPPED, method, 0, reason));
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult outcome) {
        Optional<Throwable> failure = outcome.getThrowable();
        failure.ifPresent(Throwable::printStackTrace);
        String message = failure.map(thrown -> Messages.of(thrown, method.substring(method.indexOf('#') + 1))).orElse("");
        Result.Status status = switch (outcome.getStatus()) {
            case ABORTED -> Result.Status.SKIPPED;
            case FAILED -> test.isTest() && !message.contains("NoClassDefFoundError") ? Result.Status.FAILED : Result.Status.BROKEN;
            // Some classes also have unit tests, which say nothing about cpnode.
            case SUCCESSFUL -> Cluster.STARTED.get() > clustersBefore ? Result.Status.PASSED : Result.Status.SKIPPED;
        };
        if (test.isTest() || failure.isPresent()) {
            results.add(new Result(status, method, System.currentTimeMillis() - startedAt, message));
        }
    }
}
