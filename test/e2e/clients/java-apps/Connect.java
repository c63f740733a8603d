import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;

/**
 * Connect ADDR DIR [KEY=VALUE...]: a distributed worker copies a file to a topic, and the topic to a file. The worker is
 * restarted, and the sink's offsets are reset.
 */
class Connect extends Case {
    static final String GROUP = "connect-" + ID;
    static final String TOPIC = "file-" + ID;
    static final String SOURCE = "source-" + ID;
    static final String SINK = "sink-" + ID;
    static final ObjectMapper JSON = new ObjectMapper();
    static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    static final List<String> lines = new ArrayList<>();
    static Path input;
    static Path output;
    static Path settings;
    static String rest;
    static Process worker;

    public static void main(String[] args) {
        run(() -> steps(args[0], Path.of(args[1]), List.of(args).subList(2, args.length)));
    }

    static String steps(String bootstrap, Path dir, List<String> overrides) throws Exception {
        input = dir.resolve("in.txt");
        output = dir.resolve("out.txt");
        settings = dir.resolve("worker.properties");
        rest = "http://127.0.0.1:" + freePort();
        Files.write(settings, workerConfig(bootstrap, overrides));

        append(500);
        startWorker();
        addSource(bootstrap);
        addSink();
        awaitCopy("first run");

        terminate(worker);
        append(300);
        startWorker();
        awaitCopy("after a restart");
        awaitRunning(SOURCE);
        awaitRunning(SINK);

        resetSink();
        awaitCopy("from the beginning");

        call("DELETE", "/connectors/" + SOURCE, null);
        call("DELETE", "/connectors/" + SINK, null);
        await("no connector is left", "[]", () -> call("GET", "/connectors", null).toString());
        terminate(worker);
        deleteTopics(admin(bootstrap));
        return lines.size() + " lines through a source and a sink, one restart";
    }

    static int freePort() throws IOException {
        try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return socket.getLocalPort();
        }
    }

    static List<String> workerConfig(String bootstrap, List<String> overrides) {
        List<String> config = new ArrayList<>(List.of(
            "bootstrap.servers=" + bootstrap,
            "group.id=" + GROUP,
            "listeners=" + rest,
            "key.converter=org.apache.kafka.connect.storage.StringConverter",
            "value.converter=org.apache.kafka.connect.storage.StringConverter",
            "plugin.discovery=service_load",
            "offset.flush.interval.ms=1000",
            "scheduled.rebalance.max.delay.ms=0"));
        for (String kind : List.of("config", "offset", "status")) {
            config.add(kind + ".storage.topic=" + GROUP + "-" + kind);
            config.add(kind + ".storage.replication.factor=-1");
        }
        config.addAll(overrides);
        return config;
    }

    static void append(int count) throws IOException {
        int from = lines.size();
        while (lines.size() < from + count) {
            lines.add("line " + lines.size());
        }
        Files.write(input, lines.subList(from, from + count), StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    }

    static void startWorker() throws Exception {
        worker = spawn("org.apache.kafka.connect.cli.ConnectDistributed", settings.toString());
        await("the worker is healthy", "healthy", () -> call("GET", "/health", null).path("status").asText());
    }

    static void addSource(String bootstrap) throws Exception {
        call("PUT", "/connectors/" + SOURCE + "/config", Map.of(
            "connector.class", "FileStreamSource",
            "file", input.toString(),
            "topic", TOPIC,
            "topic.creation.default.partitions", "1",
            "topic.creation.default.replication.factor", "-1"));
        awaitRunning(SOURCE);
        var consumer = consumer(bootstrap);
        await("the file is in the topic", lines, () -> read(consumer, TOPIC).stream().map(record -> record.value()).toList());
    }

    static void addSink() throws Exception {
        call("PUT", "/connectors/" + SINK + "/config", Map.of(
            "connector.class", "FileStreamSink",
            "file", output.toString(),
            "topics", TOPIC));
        awaitRunning(SINK);
    }

    static void resetSink() throws Exception {
        call("PUT", "/connectors/" + SINK + "/stop", null);
        await("the sink is stopped", "STOPPED", () -> status(SINK).at("/connector/state").asText());
        await("the sink's offsets are reset", true, () -> call("DELETE", "/connectors/" + SINK + "/offsets", null).has("message"));
        Files.delete(output);
        call("PUT", "/connectors/" + SINK + "/resume", null);
    }

    static void awaitCopy(String when) throws Exception {
        await(when + ": every line once", lines, () -> Files.readAllLines(output));
        await(when + ": the source's offset", Files.size(input), () -> offset(SOURCE, "position"));
        await(when + ": the sink's offset", true, () -> offset(SINK, "kafka_offset") >= lines.size());
    }

    static void awaitRunning(String connector) throws Exception {
        await(connector + " runs", "RUNNING", () -> {
            JsonNode task = status(connector).at("/tasks/0");
            if (task.has("trace")) {
                throw new Failed(brief(task.get("trace").asText()));
            }
            return task.path("state").asText();
        });
    }

    static long offset(String connector, String key) throws Exception {
        return call("GET", "/connectors/" + connector + "/offsets", null).at("/offsets/0/offset/" + key).asLong();
    }

    static JsonNode status(String connector) throws Exception {
        return call("GET", "/connectors/" + connector + "/status", null);
    }

    /** Sends a request to the worker. It retries after status 409, which means that the workers are rebalancing. */
    static JsonNode call(String method, String path, Object body) throws Exception {
        String content = body == null ? "" : JSON.writeValueAsString(body);
        HttpRequest request = HttpRequest.newBuilder(URI.create(rest + path))
            .timeout(Duration.ofSeconds(100))
            .header("Content-Type", "application/json")
            .method(method, HttpRequest.BodyPublishers.ofString(content))
            .build();
        for (int retries = 0; ; retries++) {
            requireAlive(worker);
            HttpResponse<String> response = HTTP.send(request, HttpResponse.BodyHandlers.ofString());
            if (response.statusCode() < 300) {
                return JSON.readTree(response.body());
            }
            if (response.statusCode() != 409 || retries == 60) {
                throw new IllegalStateException(method + " " + path + ": " + response.statusCode() + " " + brief(response.body()));
            }
            Thread.sleep(500);
        }
    }
}
