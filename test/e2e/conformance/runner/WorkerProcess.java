package conformance;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** The runner's end of a {@link Worker}. */
final class WorkerProcess {
    /** JUnit's timeout cannot end a test that ignores interrupts. A method can have many variants, so this one is long. */
    private static final int LIMIT_MINUTES = 15;

    final Path release;
    private final Process process;
    private boolean isSpent;

    /** The folder of a release has the options of its JVMs, with their class path. */
    WorkerProcess(Path release, Path run) throws IOException {
        this.release = release;
        Path temporary = Files.createTempDirectory(Files.createDirectories(run.resolve("tmp")), "");
        process = new ProcessBuilder(
                "java", "@" + release.resolve("options"), "-Djava.io.tmpdir=" + temporary,
                "-Dconformance.cpnode=" + System.getProperty("conformance.cpnode"), "conformance.Worker", run.resolve("failed").toString())
            .directory(temporary.toFile())
            .redirectError(ProcessBuilder.Redirect.appendTo(run.resolve("workers.log").toFile()))
            .start();
    }

    List<Result> run(Runner.Method method) throws IOException {
        CompletableFuture<Void> watchdog = new CompletableFuture<Void>().completeOnTimeout(null, LIMIT_MINUTES, TimeUnit.MINUTES);
        watchdog.thenRun(this::kill);
        try {
            Writer in = process.outputWriter();
            in.write(method.name() + "\t" + method.selector() + "\n");
            in.flush();
            return readResults(method);
        } finally {
            watchdog.cancel(false);
        }
    }

    private List<Result> readResults(Runner.Method method) throws IOException {
        List<Result> results = new ArrayList<>();
        BufferedReader out = process.inputReader();
        for (String line = out.readLine(); line != null; line = out.readLine()) {
            if (line.equals(Worker.READY) || line.equals(Worker.SPENT)) {
                isSpent = line.equals(Worker.SPENT);
                return results;
            }
            if (line.matches("[A-Z]+\t.*")) { // the JVM itself prints warnings here
                results.add(Result.parse(line));
            }
        }
        isSpent = true;
        return List.of(new Result(Result.Status.BROKEN, method.name(), 0, "its JVM ended, or took over " + LIMIT_MINUTES + " minutes"));
    }

    boolean isSpent() {
        return isSpent;
    }

    void kill() {
        List<ProcessHandle> nodes = process.descendants().toList();
        process.destroyForcibly();
        nodes.forEach(ProcessHandle::destroyForcibly);
    }
}
