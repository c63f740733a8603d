import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.stream.Collectors;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.StreamsGroupDescription;
import org.apache.kafka.clients.admin.StreamsGroupMemberAssignment;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.tools.StreamsResetter;

/**
 * StreamsGroup ADDR DIR: an application with exactly_once_v2 joins clicks with users, and counts them by region and minute. It
 * moves from the classic protocol to group.protocol=streams, where its instances come, go and are killed, and back. Then it is reset.
 * The brokers must allow sessions of 15 s and heartbeats of 1 s.
 */
class StreamsGroup extends Case {
    static final int CLICK_PARTITIONS = 4;
    static final int USER_PARTITIONS = 3;
    static final int USERS = 20;
    static final long MINUTE = 60_000;
    static final long FIRST_MINUTE = System.currentTimeMillis() / MINUTE - 30;
    static final Map<String, Long> expectedCounts = new TreeMap<>();
    static String bootstrap;
    static String app;
    static Path dir;
    static Admin admin;
    static KafkaProducer<String, String> producer;
    static KafkaConsumer<String, String> consumer;
    static int clicks;

    /** With a third argument, the id of the application, this JVM is only an instance that another one kills. */
    public static void main(String[] args) {
        bootstrap = args[0];
        dir = Path.of(args[1]);
        app = args.length > 2 ? args[2] : "regions-" + ID;
        if (args.length > 2) {
            start("streams", 3);
            return;
        }
        run(StreamsGroup::steps);
    }

    static String steps() throws Exception {
        setUp();
        KafkaStreams first = start("classic", 1);
        click(200);
        awaitResults("with the classic protocol", 1);
        stop(first);

        first = start("streams", 1);
        click(200);
        awaitResults("after the move to the streams protocol", 1);
        changeInstances(first);
        equal("kafka-streams-groups lists the group", true, tool("--list").contains(app));
        equal("it shows tasks", true, tool("--describe", "--members", "--group", app).contains("ACTIVE"));
        equal("it shows offsets", true, tool("--describe", "--offsets", "--group", app).contains(topic("clicks")));
        stop(first);

        first = start("classic", 1);
        click(200);
        awaitResults("after the move back", 1);
        stop(first);
        resetAndRepeat();
        deleteTopics(admin);
        return clicks + " clicks in " + expectedCounts.size() + " windows";
    }

    static void changeInstances(KafkaStreams first) throws Exception {
        KafkaStreams second = start("streams", 2);
        Process third = spawn("StreamsGroup", bootstrap, dir.toString(), app);
        awaitTasks("three instances share active and standby tasks", 3, 1);
        await("an instance knows the endpoints of all", 3, () -> first.metadataForAllStreamsClients().size());
        await("a key has an active and a standby host", 1,
            () -> first.queryMetadataForKey("users", "user-1", Serdes.String().serializer()).standbyHosts().size());
        click(200);
        third.destroyForcibly().waitFor();
        awaitTasks("two instances take over from a killed one", 2, 1);
        KafkaStreams fourth = start("streams", 4);
        awaitTasks("a new instance gets tasks", 3, 1);
        second.close();
        fourth.close();
        awaitTasks("the last instance has all tasks", 1, 0);
        awaitResults("after instances came and went", 1);
    }

    static void resetAndRepeat() throws Exception {
        String inputs = topic("clicks") + "," + topic("users");
        String[] reset = {"--bootstrap-server", bootstrap, "--application-id", app, "--input-topics", inputs};
        await("the reset tool succeeds on a classic group", 0, () -> new StreamsResetter().execute(reset));
        KafkaStreams again = start("streams", 5);
        awaitResults("after a reset, every click is joined once more", 2);
        stop(again);
        await("the reset tool succeeds on a streams group", 0, () -> new StreamsResetter().execute(reset));
        await("the internal topics are gone", false, () -> topics(admin).stream().anyMatch(name -> name.endsWith("-changelog")));
        await("kafka-streams-groups deletes the group", false, () -> {
            tool("--delete", "--group", app);
            return admin.listGroups().all().get().stream().anyMatch(group -> group.groupId().equals(app));
        });
    }

    static String topic(String name) {
        return name + "-of-" + app;
    }

    static void setUp() throws Exception {
        admin = admin(bootstrap);
        producer = producer(bootstrap);
        consumer = consumer(bootstrap);
        create(admin, topic("clicks"), CLICK_PARTITIONS, Map.of());
        create(admin, topic("users"), USER_PARTITIONS, Map.of());
        create(admin, topic("joined"), 1, Map.of());
        create(admin, topic("counts"), 1, Map.of());
        List<AlterConfigOp> settings = new ArrayList<>();
        Map.of("num.standby.replicas", "1", "session.timeout.ms", "15000", "heartbeat.interval.ms", "1000").forEach((key, value) ->
            settings.add(new AlterConfigOp(new ConfigEntry("streams." + key, value), AlterConfigOp.OpType.SET)));
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, app), settings)).all().get();
        for (int user = 0; user < USERS; user++) {
            // Users are older than all clicks, so the join sees them first.
            producer.send(new ProducerRecord<>(topic("users"), null, (FIRST_MINUTE - 1) * MINUTE, "user-" + user, region(user))).get();
        }
    }

    static String region(int user) {
        return "region-" + user % 7;
    }

    static Topology topology() {
        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, String> regionByClick = builder.<String, String>stream(topic("clicks"))
            .map((click, user) -> KeyValue.pair(user, click))
            .join(builder.<String, String>table(topic("users"), Materialized.as("users")), (click, region) -> KeyValue.pair(click, region))
            .map((user, pair) -> pair);
        regionByClick.to(topic("joined"));
        regionByClick.groupBy((click, region) -> region)
            .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMinutes(1), Duration.ofHours(1)))
            .count(Materialized.as("counts"))
            .toStream()
            .map((key, count) -> KeyValue.pair(key.key() + "@" + key.window().start() / MINUTE, count.toString()))
            .to(topic("counts"));
        return builder.build();
    }

    /** Starts the instance of that number, which keeps its state between runs. */
    static KafkaStreams start(String protocol, int number) {
        Properties config = new Properties();
        config.put("bootstrap.servers", bootstrap);
        config.put("application.id", app);
        config.put("group.protocol", protocol);
        config.put("processing.guarantee", "exactly_once_v2");
        config.put("application.server", "instance-" + number + ".invalid:80"); // members only tell it to each other
        config.put("state.dir", dir.resolve("instance-" + number).toString());
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        config.put("commit.interval.ms", 500);
        if (protocol.equals("classic")) {
            config.put("session.timeout.ms", 10_000);
        }
        KafkaStreams streams = new KafkaStreams(topology(), config);
        streams.setUncaughtExceptionHandler(e -> {
            fatal = e;
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
        return streams;
    }

    static void stop(KafkaStreams last) throws Exception {
        last.close();
        await("the group is empty", "Empty", () -> admin.listGroups().all().get().stream()
            .filter(group -> group.groupId().equals(app)).map(group -> group.groupState().get().toString()).findFirst().orElse(""));
    }

    static void click(int count) {
        for (int i = 0; i < count; i++, clicks++) {
            long minute = FIRST_MINUTE + clicks % 11;
            int user = clicks % USERS;
            producer.send(new ProducerRecord<>(topic("clicks"), null, minute * MINUTE, "click-" + clicks, "user-" + user), (sent, e) -> {
                if (e != null) {
                    fatal = e;
                }
            });
            expectedCounts.merge(region(user) + "@" + minute, 1L, Long::sum);
        }
        producer.flush();
    }

    /** Clicks go on meanwhile, so that tasks move with open transactions. */
    static void awaitTasks(String what, int instances, int replicas) throws Exception {
        // The tasks of the join and of the count have state. The classic protocol gives the count as many as either source topic has.
        int stateful = USER_PARTITIONS + consumer.partitionsFor(app + "-counts-repartition").size();
        await(what, List.of("Stable", instances, CLICK_PARTITIONS + stateful, replicas * stateful), () -> {
            click(10);
            StreamsGroupDescription group = admin.describeStreamsGroups(List.of(app)).all().get().get(app);
            int active = group.members().stream().mapToInt(member -> count(member.assignment().activeTasks())).sum();
            int standby = group.members().stream().mapToInt(member -> count(member.assignment().standbyTasks())).sum();
            return List.of(group.groupState().toString(), group.members().size(), active, standby);
        });
    }

    static int count(List<StreamsGroupMemberAssignment.TaskIds> tasks) {
        return tasks.stream().mapToInt(ids -> ids.partitions().size()).sum();
    }

    static void awaitResults(String when, long runs) throws Exception {
        await(when + ": each click is joined exactly " + runs + " time(s)", Map.of(runs, (long) clicks), () ->
            read(consumer, topic("joined")).stream()
                .collect(Collectors.groupingBy(record -> record.key(), Collectors.counting())).values().stream()
                .collect(Collectors.groupingBy(times -> times, Collectors.counting())));
        await(when + ": the counts are exact", expectedCounts, () -> {
            Map<String, Long> counts = new TreeMap<>();
            read(consumer, topic("counts")).forEach(record -> counts.put(record.key(), Long.valueOf(record.value())));
            return counts;
        });
    }

    /** Returns what kafka-streams-groups.sh prints. */
    static String tool(String... args) throws Exception {
        List<String> command = new ArrayList<>(List.of("java", "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"),
            "org.apache.kafka.tools.streams.StreamsGroupCommand", "--bootstrap-server", bootstrap));
        command.addAll(List.of(args));
        Process process = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        String output = new String(process.getInputStream().readAllBytes());
        process.waitFor();
        System.err.println(output);
        return output;
    }
}
