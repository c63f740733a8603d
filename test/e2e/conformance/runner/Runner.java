package conformance;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.regex.Pattern;

/**
 * Hands the test methods to several workers, and exits 1 unless the failures are exactly the listed ones. Its arguments are the
 * list, that of the methods which run alone, the folder of the run, and the folders of the releases. The script run passes the rest
 * as properties.
 */
public final class Runner {
    record Method(Path release, String name, String selector) {}

    private final Queue<Method> queue = new ConcurrentLinkedQueue<>();
    private final Path folder;
    private final Verdict verdict;
    private final PrintStream results;

    private Runner(Path folder, Verdict verdict) throws IOException {
        this.folder = folder;
        this.verdict = verdict;
        this.results = new PrintStream(folder.resolve("results.tsv").toFile());
    }

    public static void main(String[] arguments) throws Exception {
        Runtime.getRuntime().addShutdownHook(new Thread(Runner::killDescendants));
        Expectations expectations = new Expectations(Path.of(arguments[0]));
        Runner runner = new Runner(Path.of(arguments[2]), new Verdict(expectations));
        List<Method> all = methodsOf(List.of(arguments).subList(3, arguments.length));
        List<Method> selected = select(all);
        Set<String> aloneNames = Set.copyOf(Files.readAllLines(Path.of(arguments[1])));
        List<Method> alone = new ArrayList<>();
        for (Method method : selected) {
            if (expectations.isLeftOut(method.name())) {
                runner.verdict.leaveOut(method.name());
            } else if (aloneNames.contains(method.name())) {
                alone.add(method);
            } else {
                runner.queue.add(method);
            }
        }
        runner.runAll(Integer.getInteger("conformance.jobs"));
        runner.queue.addAll(alone);
        runner.runAll(1);

        // An entry that names no method at all is reported by every part.
        Set<String> unselected = new HashSet<>(all.stream().map(Method::name).toList());
        selected.forEach(method -> unselected.remove(method.name()));
        System.exit(runner.verdict.conclude(entry -> !unselected.contains(entry.replaceFirst("\\[\\d+\\]$", ""))) ? 0 : 1);
    }

    private static void killDescendants() {
        ProcessHandle.current().descendants().toList().forEach(ProcessHandle::destroyForcibly);
    }

    private static List<Method> methodsOf(List<String> releases) throws IOException {
        List<Method> methods = new ArrayList<>();
        for (String release : releases) {
            for (String line : Files.readAllLines(Path.of(release, "methods"))) {
                String[] fields = line.split("\t");
                methods.add(new Method(Path.of(release), fields[0], fields[1]));
            }
        }
        if (methods.stream().map(Method::name).distinct().count() < methods.size()) {
            throw new IllegalStateException("two test methods have the same name");
        }
        return methods;
    }

    private static List<Method> select(List<Method> all) {
        Pattern only = Pattern.compile(System.getProperty("conformance.only"));
        String[] share = System.getProperty("conformance.share").split("/");
        List<Method> matching = all.stream().filter(method -> only.matcher(method.name()).find()).toList();
        List<Method> selected = new ArrayList<>();
        for (int i = Integer.parseInt(share[0]); i < matching.size(); i += Integer.parseInt(share[1])) {
            selected.add(matching.get(i));
        }
        return selected;
    }

    private void runAll(int jobs) throws Exception {
        ExecutorService pool = Executors.newFixedThreadPool(jobs);
        try {
            for (Future<Void> job : pool.invokeAll(Collections.<Callable<Void>>nCopies(jobs, this::work))) {
                job.get();
            }
        } finally {
            pool.shutdown();
        }
    }

    private Void work() throws IOException {
        WorkerProcess worker = null;
        for (Method method = queue.poll(); method != null; method = queue.poll()) {
            if (worker != null && (worker.isSpent() || !worker.release.equals(method.release()))) {
                worker.kill();
                worker = null;
            }
            if (worker == null) {
                worker = new WorkerProcess(method.release(), folder);
            }
            for (Result result : worker.run(method)) {
                results.println(result.line());
                verdict.add(result);
            }
        }
        if (worker != null) {
            worker.kill();
        }
        return null;
    }
}
