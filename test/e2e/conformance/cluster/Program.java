package conformance;

import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Pattern;

/** One process of cpnode, with its configuration and its log in the test's folder. */
final class Program {
    static final String BINARY = System.getProperty("conformance.cpnode");

    private static final Pattern READY = Pattern.compile("\"msg\":\"ready\"");
    private static final int PATIENCE_SECONDS = 60;
    private static final int FIRST_PORT = 20_000;
    private static final int PORTS = 12_000;
    private static final AtomicInteger NEXT_PORT = new AtomicInteger(new Random().nextInt(PORTS));

    /** Another process has taken a port between its choice and the start. */
    static final class PortTaken extends IOException {
        private static final long serialVersionUID = 1;
    }

    private final Process process;

    private Program(Process process) {
        this.process = process;
    }

    /** Returns once the process is ready. Its files are named like the path, with extensions. */
    static Program start(Path name, Map<String, String> settings, String... arguments) throws IOException, InterruptedException {
        Path config = Path.of(name + ".yaml");
        Path log = Path.of(name + ".log");
        Files.write(config, settings.entrySet().stream().map(e -> e.getKey() + ": '" + e.getValue().replace("'", "''") + "'").toList());

        List<String> command = new ArrayList<>(List.of(BINARY));
        command.addAll(List.of(arguments));
        command.addAll(List.of("--config", config.toString(), "--log-format", "json"));
        ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(log.toFile());
        builder.environment().keySet().removeIf(key -> key.startsWith("CPNODE_"));

        Program program = new Program(builder.start());
        try {
            program.awaitReady(log);
        } catch (IOException | InterruptedException e) {
            program.kill();
            throw e;
        }
        return program;
    }

    /**
     * Returns another port each time. It lies below those that the system gives to connections, one of which could take it before the
     * process listens, or while a broker is stopped.
     */
    static int freePort() throws IOException {
        for (int tried = 1; ; tried++) {
            int port = FIRST_PORT + NEXT_PORT.getAndIncrement() % PORTS;
            try (ServerSocket socket = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
                return socket.getLocalPort();
            } catch (BindException e) {
                if (tried == PORTS) {
                    throw e;
                }
            }
        }
    }

    private void awaitReady(Path log) throws IOException, InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(PATIENCE_SECONDS);
        while (true) {
            boolean hasEnded = process.waitFor(20, TimeUnit.MILLISECONDS);
            String text = new String(Files.readAllBytes(log));
            if (hasEnded && text.contains(" is in use by ")) {
                throw new PortTaken();
            }
            if (hasEnded || System.nanoTime() > deadline) {
                throw new IOException("cpnode did not start: " + text.substring(Math.max(0, text.length() - 400)));
            }
            if (READY.matcher(text).find()) {
                return;
            }
        }
    }

    /** Sends SIGTERM, which is what a controlled shutdown is to Kafka. */
    void stop() throws InterruptedException {
        process.destroy();
        if (!process.waitFor(PATIENCE_SECONDS, TimeUnit.SECONDS)) {
            kill();
            throw new IllegalStateException("cpnode did not stop within " + PATIENCE_SECONDS + " s of SIGTERM");
        }
    }

    void kill() {
        process.destroyForcibly();
        while (process.isAlive()) { // a test that has timed out is interrupted, and its processes must still end
            try {
                process.waitFor();
            } catch (InterruptedException e) {
                process.destroyForcibly();
            }
        }
    }
}
