import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.tools.StreamsResetter;

/**
 * Streams ADDR DIR GUARANTEE [KEY=VALUE...]: a word count and a windowed join. The application runs, restarts without its
 * state, and is reset to the beginning. With exactly-once, a thread also dies inside a transaction.
 */
class Streams extends Case {
    static final String APP = "streams-" + ID;
    static final String LINES = "lines-" + ID;
    static final String COUNTS = "counts-" + ID;
    static final String ORDERS = "orders-" + ID;
    static final String PAYMENTS = "payments-" + ID;
    static final String PAID = "paid-" + ID;
    static final Duration WINDOW = Duration.ofMinutes(1);
    static final long ORDER_TIME = System.currentTimeMillis();
    static final Properties config = new Properties();
    static final AtomicLong restored = new AtomicLong();
    /** While it is set, the 40th count ends its thread, and clears it. */
    static final AtomicBoolean crashPending = new AtomicBoolean();
    static final AtomicLong countsBeforeCrash = new AtomicLong();
    static final Map<String, Long> expectedCounts = new TreeMap<>();
    static final TreeSet<String> expectedJoins = new TreeSet<>();
    static Admin admin;
    static KafkaProducer<String, String> producer;
    static KafkaConsumer<String, String> consumer;
    static long words;

    static class InjectedCrash extends RuntimeException { }

    public static void main(String[] args) {
        run(() -> steps(args[0], Path.of(args[1]), args[2], List.of(args).subList(3, args.length)));
    }

    static String steps(String bootstrap, Path dir, String guarantee, List<String> overrides) throws Exception {
        configure(bootstrap, guarantee, overrides);
        admin = admin(bootstrap);
        for (String topic : List.of(LINES, COUNTS, ORDERS, PAYMENTS, PAID)) {
            create(admin, topic, 2, Map.of());
        }
        producer = producer(bootstrap);
        consumer = consumer(bootstrap);

        sendLines(200);
        sendOrders(30);
        sendPayments(0, 10, Duration.ofSeconds(1));
        sendPayments(10, 15, Duration.ofSeconds(90));
        KafkaStreams app = start(dir.resolve("first"));
        awaitResults("first run");
        awaitPurge();
        stop(app);

        sendLines(100);
        sendPayments(15, 30, Duration.ofSeconds(2));
        app = start(dir.resolve("second"));
        awaitResults("without its state");
        long changes = restored.get();
        equal("the changelogs were restored", true, changes > 0);
        if (isExactlyOnce(guarantee)) {
            crashThread(bootstrap);
        }
        stop(app);

        reset(bootstrap);
        int before = read(consumer, COUNTS).size();
        app = start(dir.resolve("third"));
        await("everything is counted again", true, () -> read(consumer, COUNTS).size() >= before + words);
        awaitResults("after the reset");
        app.close(Duration.ofSeconds(30));
        deleteTopics(admin);
        return guarantee + ", " + words + " words, " + expectedJoins.size() + " joins, " + changes + " changes restored";
    }

    static boolean isExactlyOnce(String guarantee) {
        return guarantee.startsWith("exactly");
    }

    static void configure(String bootstrap, String guarantee, List<String> overrides) {
        config.put("application.id", APP);
        config.put("bootstrap.servers", bootstrap);
        config.put("processing.guarantee", guarantee);
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        config.put("commit.interval.ms", 500);
        config.put("statestore.cache.max.bytes", 0); // each word then gives one record of counts
        config.put("repartition.purge.interval.ms", 1000);
        config.put("consumer.session.timeout.ms", 12000);
        config.put("consumer.heartbeat.interval.ms", 1000);
        if (isExactlyOnce(guarantee)) {
            config.put("producer.transaction.timeout.ms", 60000);
        }
        for (String setting : overrides) {
            String[] pair = setting.split("=", 2);
            config.put(pair[0], pair[1]);
        }
    }

    static void sendLines(int count) {
        for (int i = 0; i < count; i++) {
            String line = "all w" + i % 7 + " x" + i % 13;
            for (String word : line.split(" ")) {
                expectedCounts.merge(word, 1L, Long::sum);
                words++;
            }
            producer.send(new ProducerRecord<>(LINES, "l" + i, line));
        }
        producer.flush();
    }

    static void sendOrders(int count) {
        for (int i = 0; i < count; i++) {
            producer.send(new ProducerRecord<>(ORDERS, null, ORDER_TIME, "k" + i, "order" + i));
        }
        producer.flush();
    }

    static void sendPayments(int from, int to, Duration delay) {
        for (int i = from; i < to; i++) {
            producer.send(new ProducerRecord<>(PAYMENTS, null, ORDER_TIME + delay.toMillis(), "k" + i, "payment" + i));
            if (delay.compareTo(WINDOW) <= 0) {
                expectedJoins.add("order" + i + "+payment" + i);
            }
        }
        producer.flush();
    }

    static void awaitResults(String when) throws Exception {
        await(when + ": counts", expectedCounts, () -> {
            Map<String, Long> last = new TreeMap<>();
            read(consumer, COUNTS).forEach(record -> last.put(record.key(), Long.valueOf(record.value())));
            return last;
        });
        await(when + ": joins", expectedJoins, () -> {
            TreeSet<String> joins = new TreeSet<>();
            read(consumer, PAID).forEach(record -> joins.add(record.value()));
            return joins;
        });
    }

    static void awaitPurge() throws Exception {
        TopicPartition partition = new TopicPartition(APP + "-counts-repartition", 0);
        await("the repartition topic is purged", true, () -> {
            var earliest = admin.listOffsets(Map.of(partition, OffsetSpec.earliest()));
            return earliest.partitionResult(partition).get().offset() > 0;
        });
    }

    static void crashThread(String bootstrap) throws Exception {
        crashPending.set(true);
        sendLines(100);
        awaitResults("after a thread died");
        equal("a thread died", false, crashPending.get());
        equal("committed counts, one for each word", words, (long) read(consumer, COUNTS).size());
        equal("committed joins", expectedJoins.size(), read(consumer, PAID).size());
        var uncommitted = consumer(bootstrap, "read_uncommitted");
        equal("aborted counts are in the log", true, read(uncommitted, COUNTS).size() > words);
    }

    static void reset(String bootstrap) throws Exception {
        String inputs = String.join(",", LINES, ORDERS, PAYMENTS);
        String[] args = {"--bootstrap-server", bootstrap, "--application-id", APP, "--input-topics", inputs};
        equal("the reset tool's exit status", 0, new StreamsResetter().execute(args));
        await("internal topics are gone", List.of(), () -> topics(admin).stream().filter(topic -> topic.startsWith(APP)).toList());
    }

    static Topology topology() {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(LINES)
            .flatMapValues(line -> List.of(line.split(" ")))
            .groupBy((key, word) -> word)
            .count(Materialized.as("counts"))
            .toStream()
            .mapValues(Streams::formatOrCrash)
            .to(COUNTS);
        KStream<String, String> orders = builder.stream(ORDERS);
        KStream<String, String> payments = builder.stream(PAYMENTS);
        JoinWindows windows = JoinWindows.ofTimeDifferenceAndGrace(WINDOW, Duration.ofMinutes(10));
        orders.join(payments, (order, payment) -> order + "+" + payment, windows).to(PAID);
        return builder.build();
    }

    static String formatOrCrash(Long count) {
        if (!crashPending.get() || countsBeforeCrash.incrementAndGet() != 40) {
            return count.toString();
        }
        try {
            Thread.sleep(1500); // the counts so far must reach the broker, so that there are records to abort
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        crashPending.set(false);
        throw new InjectedCrash();
    }

    static KafkaStreams start(Path state) {
        config.put("state.dir", state.toString());
        KafkaStreams app = new KafkaStreams(topology(), config);
        app.setUncaughtExceptionHandler(e -> {
            if (causes(e).contains(InjectedCrash.class.getSimpleName())) {
                return StreamThreadExceptionResponse.REPLACE_THREAD;
            }
            fatal = e;
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        app.setGlobalStateRestoreListener(new StateRestoreListener() {
            public void onRestoreStart(TopicPartition partition, String store, long from, long to) { }

            public void onBatchRestored(TopicPartition partition, String store, long to, long count) {
                restored.addAndGet(count);
            }

            public void onRestoreEnd(TopicPartition partition, String store, long count) { }
        });
        app.start();
        return app;
    }

    /** An instance does not leave its group when it closes, so the broker has to expire its session. */
    static void stop(KafkaStreams app) throws Exception {
        app.close(Duration.ofSeconds(PATIENCE_SECONDS));
        await("the group is empty", "Empty", () -> {
            var groups = admin.listGroups().all().get();
            var group = groups.stream().filter(listed -> listed.groupId().equals(APP)).findAny().get();
            return group.groupState().get().toString();
        });
    }
}
