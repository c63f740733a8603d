import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** What the applications share: checks, waiting, and plain clients. */
class Case {
    /** Is part of the name of each topic and group, so that runs can share a broker. */
    static final String ID = Long.toString(System.currentTimeMillis(), Character.MAX_RADIX);
    static final long BEGAN = System.nanoTime();
    static final int PATIENCE_SECONDS = Integer.parseInt(System.getenv().getOrDefault("APPS_PATIENCE", "120"));
    /** Is set when the application dies, so that no step waits for it. */
    static volatile Throwable fatal;
    static int checks;

    static class Failed extends RuntimeException {
        Failed(String why) {
            super(why);
        }
    }

    /** Runs the steps, prints their result as the last line, and ends the JVM with all that it started. */
    static void run(Callable<String> steps) {
        Runtime.getRuntime().addShutdownHook(new Thread(Case::endChildren));
        int status = 0;
        try {
            String result = steps.call();
            System.out.printf("ok: %d checks, %s, %d s%n", checks, result, seconds());
        } catch (Throwable e) {
            e.printStackTrace();
            System.out.println("FAILED: " + (e instanceof Failed ? e.getMessage() : causes(e)));
            status = 1;
        }
        endChildren();
        Runtime.getRuntime().halt(status);
    }

    static void endChildren() {
        ProcessHandle.current().descendants().forEach(ProcessHandle::destroyForcibly);
    }

    static long seconds() {
        return (System.nanoTime() - BEGAN) / 1_000_000_000;
    }

    static String causes(Throwable e) {
        String line = (e.getClass().getSimpleName() + ": " + e.getMessage()).split("\n")[0];
        return e.getCause() == null ? line : line + " <- " + causes(e.getCause());
    }

    static String brief(Object value) {
        String text = String.valueOf(value).replace('\n', ' ');
        return text.length() > 500 ? text.substring(0, 500) + "..." : text;
    }

    static void equal(String what, Object want, Object got) {
        if (!Objects.equals(want, got)) {
            throw new Failed(what + ": " + brief(got) + ", not " + brief(want));
        }
        checks++;
        System.out.printf("%3d s %s%n", seconds(), what);
    }

    /** Polls until the query returns the wanted value. */
    static void await(String what, Object want, Callable<Object> query) throws InterruptedException {
        long deadline = seconds() + PATIENCE_SECONDS;
        Object got = attempt(what, query);
        while (!Objects.equals(want, got) && seconds() <= deadline) {
            Thread.sleep(400);
            got = attempt(what, query);
        }
        equal(what, want, got);
    }

    /** Returns the query's value, or the text of an exception that a later attempt may not meet. */
    static Object attempt(String what, Callable<Object> query) {
        if (fatal != null) {
            throw new Failed(what + ": " + causes(fatal));
        }
        try {
            return query.call();
        } catch (Failed e) {
            throw new Failed(what + ": " + e.getMessage());
        } catch (Exception e) {
            return causes(e);
        }
    }

    static Admin admin(String bootstrap) {
        return Admin.create(Map.of("bootstrap.servers", bootstrap));
    }

    static void create(Admin admin, String topic, int partitions, Map<String, String> config) throws Exception {
        NewTopic created = new NewTopic(topic, partitions, (short) 1).configs(config);
        admin.createTopics(List.of(created)).all().get();
    }

    /** Returns the topics of this run. */
    static List<String> topics(Admin admin) throws Exception {
        return admin.listTopics().names().get().stream().filter(topic -> topic.contains(ID)).sorted().toList();
    }

    static void deleteTopics(Admin admin) throws Exception {
        admin.deleteTopics(topics(admin)).all().get();
    }

    static KafkaProducer<String, String> producer(String bootstrap) {
        return new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(String bootstrap) {
        return consumer(bootstrap, "read_committed");
    }

    static KafkaConsumer<String, String> consumer(String bootstrap, String isolationLevel) {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", bootstrap,
            "isolation.level", isolationLevel,
            "allow.auto.create.topics", "false",
            "enable.auto.commit", "false",
            "fetch.max.wait.ms", "50");
        return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    }

    /** Returns every record of a topic that the consumer can see now. */
    static List<ConsumerRecord<String, String>> read(KafkaConsumer<String, String> consumer, String topic) {
        List<TopicPartition> partitions = consumer.partitionsFor(topic).stream()
            .map(info -> new TopicPartition(topic, info.partition()))
            .toList();
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        if (partitions.isEmpty()) {
            return records;
        }
        consumer.assign(partitions);
        consumer.seekToBeginning(partitions);
        Map<TopicPartition, Long> ends = consumer.endOffsets(partitions);
        long deadline = seconds() + PATIENCE_SECONDS;
        while (partitions.stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition))) {
            if (seconds() > deadline) {
                throw new Failed(topic + " cannot be read up to " + ends);
            }
            consumer.poll(Duration.ofMillis(100)).forEach(records::add);
        }
        consumer.unsubscribe();
        return records;
    }

    /** Starts a program in a JVM of its own, which logs where this one does. */
    static Process spawn(String mainClass, String... args) throws IOException {
        List<String> command = new ArrayList<>(List.of("java", "-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"));
        for (String key : List.of("log4j2.configurationFile", "java.io.tmpdir")) {
            command.add("-D" + key + "=" + System.getProperty(key));
        }
        command.addAll(List.of("-cp", System.getProperty("java.class.path"), mainClass));
        command.addAll(List.of(args));
        return new ProcessBuilder(command).redirectOutput(Redirect.DISCARD).redirectError(Redirect.INHERIT).start();
    }

    static void requireAlive(Process process) {
        if (!process.isAlive()) {
            throw new Failed("the program ended with status " + process.exitValue());
        }
    }

    static void terminate(Process process) throws InterruptedException {
        process.destroy();
        process.waitFor();
    }
}
