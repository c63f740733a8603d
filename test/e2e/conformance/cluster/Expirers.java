package conformance;

import java.io.IOException;
import java.util.List;
import java.util.Map;

/**
 * Runs the node's expirers as often as a test asks Kafka to run its own. cpnode has no key for their interval, which is ten
 * minutes, but it has a command that runs one cycle.
 */
final class Expirers {
    private static final int INTERVAL_MS = 500;
    private static final Map<String, String> WORKERS = Map.of(
        "producer.id.expiration.check.interval.ms", "producer-expirer",
        "transaction.remove.expired.transaction.cleanup.interval.ms", "transaction-expirer");

    private final Thread thread;

    Expirers(Map<?, ?> kafka, String endpoint) {
        List<String> workers = WORKERS.keySet().stream().filter(kafka::containsKey).map(WORKERS::get).toList();
        thread = new Thread(() -> run(workers, endpoint), "expirers");
        thread.start();
    }

    private static void run(List<String> workers, String endpoint) {
        try {
            while (!workers.isEmpty()) {
                Thread.sleep(INTERVAL_MS);
                for (String worker : workers) {
                    new ProcessBuilder(Program.BINARY, "worker", "run", worker, "--endpoints", endpoint)
                        .redirectErrorStream(true)
                        .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                        .start()
                        .waitFor();
                }
            }
        } catch (IOException e) {
            e.printStackTrace();
        } catch (InterruptedException e) {
            // The cluster is closing.
        }
    }

    void close() throws InterruptedException {
        thread.interrupt();
        thread.join();
    }
}
