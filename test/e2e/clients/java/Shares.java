import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.InvalidRecordStateException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Shares ADDR takes KafkaShareConsumer through its modes for ../shares. Each check has a topic and a group of its name. */
public class Shares {
    static final Duration POLL = Duration.ofMillis(200), PATIENCE = Duration.ofMinutes(2);
    static final String EXPLICIT = "share.acknowledgement.mode=explicit";
    static String addr;
    static Admin admin;
    static KafkaProducer<String, String> producer;

    interface Check {
        void run(String name) throws Exception;
    }

    public static void main(String[] args) throws Exception {
        addr = args[0];
        admin = Admin.create(config());
        producer = producer("linger.ms=100");
        Map<String, Check> checks = Map.of("implicit", Shares::implicit, "explicit", Shares::explicit, "renewing", Shares::renewing,
            "expiring", Shares::expiring, "limited", Shares::limited, "committed", Shares::committed,
            "uncommitted", Shares::uncommitted, "compacted", Shares::compacted, "dead", Shares::dead);
        var pool = Executors.newCachedThreadPool();
        var running = new TreeMap<String, Future<?>>();
        checks.forEach((name, check) -> running.put(name, pool.submit(() -> {
            check.run(name);
            return null;
        })));
        int failed = 0;
        for (var each : running.entrySet()) {
            try {
                each.getValue().get();
                System.out.println("ok: " + each.getKey());
            } catch (Exception e) {
                System.out.println("FAILED: " + each.getKey() + ": " + e.getCause());
                failed++;
            }
        }
        System.exit(failed);
    }

    /** More records than the window has room for, and then none for a second member. */
    static void implicit(String name) throws Exception {
        create(name, 3, Map.of());
        write(producer, name, 0, 9000);
        try (var consumer = consumer(name)) {
            expect(once(0, 9000), drain(name, consumer, null));
        }
        write(producer, name, 9000, 9001);
        try (var consumer = consumer(name)) {
            expect(once(9000, 9001), drain(name, consumer, null));
        }
    }

    /** Record 3 is rejected, 5 succeeds the second time, and 7 never. */
    static void explicit(String name) throws Exception {
        create(name, 1, Map.of());
        write(producer, name, 0, 20);
        var want = once(0, 20);
        want.putAll(Map.of(5, List.of(1, 2), 7, List.of(1, 2, 3, 4, 5)));
        try (var consumer = consumer(name, EXPLICIT)) {
            expect(want, drain(name, consumer, r -> switch (r.value()) {
                case "3" -> AcknowledgeType.REJECT;
                case "5" -> count(r) == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
                case "7" -> AcknowledgeType.RELEASE;
                default -> AcknowledgeType.ACCEPT;
            }));
        }
    }

    /** Record 3 is rejected, and so is in the dead-letter topic once the group has no lag. */
    static void dead(String name) throws Exception {
        var topic = new NewTopic("dlq." + name, 1, (short) 1).configs(Map.of("errors.deadletterqueue.group.enable", "true"));
        admin.createTopics(List.of(topic)).all().get();
        create(name, 1, Map.of(), "errors.deadletterqueue.topic.name=" + topic.name(), "errors.deadletterqueue.copy.record.enable=true");
        write(producer, name, 0, 5);
        try (var consumer = consumer(name, EXPLICIT)) {
            expect(once(0, 5), drain(name, consumer, r -> r.value().equals("3") ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT));
        }
        try (var reader = new KafkaConsumer<>(config("auto.offset.reset=earliest"), new StringDeserializer(), new StringDeserializer())) {
            var partition = new TopicPartition(topic.name(), 0);
            expect(1L, reader.endOffsets(List.of(partition)).get(partition));
            reader.assign(List.of(partition));
            var letter = reader.poll(PATIENCE).iterator().next();
            var seen = new ArrayList<>(List.of(letter.key(), letter.value()));
            letter.headers().forEach(header -> seen.add(header.key().replace("__dlq.errors.", "") + "=" + new String(header.value())));
            expect(List.of("3", "3", "topic=dead", "partition=0", "offset=3", "group=dead", "delivery.count=1",
                "message=Offset rejected by client."), seen);
        }
    }

    /** A lock that is renewed outlasts its duration. */
    static void renewing(String name) throws Exception {
        create(name, 1, Map.of(), "share.record.lock.duration.ms=15000");
        write(producer, name, 0, 1);
        try (var busy = consumer(name, EXPLICIT); var waiting = consumer(name)) {
            busy.acknowledge(next(busy), AcknowledgeType.RENEW);
            expect(Optional.of(15000), busy.acquisitionLockTimeoutMs());
            for (long end = System.nanoTime() + Duration.ofSeconds(20).toNanos(); System.nanoTime() < end; ) {
                busy.poll(POLL).forEach(r -> busy.acknowledge(r, AcknowledgeType.RENEW));
                expect(0, waiting.poll(POLL).count());
            }
            expect(once(0, 1), drain(name, busy, r -> AcknowledgeType.ACCEPT));
        }
    }

    /** The record of a member that does nothing goes to another. */
    static void expiring(String name) throws Exception {
        create(name, 1, Map.of(), "share.record.lock.duration.ms=15000");
        write(producer, name, 0, 1);
        try (var idle = consumer(name, EXPLICIT); var waiting = consumer(name)) {
            var record = next(idle);
            expect(true, count(next(waiting)) > 1); // 3 if the idle member has fetched ahead
            idle.acknowledge(record);
            expect(List.of(InvalidRecordStateException.class), idle.commitSync().values().stream().map(e -> e.orElseThrow().getClass()).toList());
        }
    }

    /** Of one batch, record_limit acquires what was asked for, and batch_optimized all the rest. */
    static void limited(String name) throws Exception {
        create(name, 1, Map.of());
        try (var batching = producer("linger.ms=60000")) {
            write(batching, name, 0, 100);
        }
        try (var exact = consumer(name, "max.poll.records=7", "share.acquire.mode=record_limit");
             var whole = consumer(name, "max.poll.records=7", "share.acquire.mode=batch_optimized")) {
            expect(7, firstPoll(exact).size());
            expect(true, firstPoll(whole).size() >= 86); // 93, unless the first member has fetched ahead
        }
    }

    static void committed(String name) throws Exception {
        create(name, 1, Map.of(), "share.isolation.level=read_committed");
        transact(name);
        try (var consumer = consumer(name, EXPLICIT)) {
            expect(once(3000, 3010), drain(name, consumer, r -> AcknowledgeType.ACCEPT));
        }
    }

    static void uncommitted(String name) throws Exception {
        create(name, 1, Map.of());
        transact(name);
        try (var consumer = consumer(name)) {
            expect(once(0, 3020), drain(name, consumer, null));
        }
    }

    /** The first aborted transaction is larger than the window, and the log ends with another. */
    static void transact(String topic) throws Exception {
        try (var transactional = producer("transactional.id=" + topic)) {
            transactional.initTransactions();
            for (int[] range : new int[][] {{0, 3000}, {3000, 3010}, {3010, 3020}}) {
                transactional.beginTransaction();
                write(transactional, topic, range[0], range[1]);
                if (range[0] == 3000) {
                    transactional.commitTransaction();
                } else {
                    transactional.abortTransaction();
                }
            }
        }
    }

    /** Compaction leaves holes that are larger than the window. */
    static void compacted(String name) throws Exception {
        create(name, 1, Map.of("cleanup.policy", "compact", "segment.ms", "100", "min.cleanable.dirty.ratio", "0"));
        for (int i = 0; i < 15000; i++) {
            producer.send(new ProducerRecord<>(name, "key" + i / 5000, "" + i));
        }
        producer.flush();
        try (var plain = new KafkaConsumer<>(config(), new StringDeserializer(), new StringDeserializer())) {
            var partition = new TopicPartition(name, 0);
            plain.assign(List.of(partition));
            await("the topic is compacted", () -> {
                plain.seek(partition, 10000);
                var records = plain.poll(Duration.ofSeconds(5));
                Thread.sleep(POLL.toMillis());
                return records.count() == 1;
            });
        }
        try (var consumer = consumer(name, EXPLICIT)) {
            expect(Map.of(4999, List.of(1), 9999, List.of(1, 2), 14999, List.of(1)),
                drain(name, consumer, r -> r.offset() == 9999 && count(r) == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT));
        }
    }

    /** Returns the delivery counts of each value until the group has no lag. Without a verdict, acknowledgement is implicit. */
    static Map<Integer, List<Integer>> drain(String group, KafkaShareConsumer<String, String> consumer,
        Function<ConsumerRecord<String, String>, AcknowledgeType> verdict) throws Exception {
        var deliveries = new HashMap<Integer, List<Integer>>();
        await("the lag is 0", () -> {
            var records = consumer.poll(POLL);
            for (var r : records) {
                deliveries.computeIfAbsent(Integer.valueOf(r.value()), k -> new ArrayList<>()).add(count(r));
                if (verdict != null) {
                    consumer.acknowledge(r, verdict.apply(r));
                }
            }
            if (verdict != null) {
                commit(consumer);
            }
            return records.isEmpty() && !deliveries.isEmpty() && lag(group) == 0;
        });
        return deliveries;
    }

    static long lag(String group) throws Exception {
        var offsets = admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec())).partitionsToOffsetInfo(group).get();
        return offsets.values().stream().mapToLong(o -> o == null ? 1 : o.lag().orElse(1L)).sum();
    }

    static List<ConsumerRecord<String, String>> firstPoll(KafkaShareConsumer<String, String> consumer) throws Exception {
        var records = new ArrayList<ConsumerRecord<String, String>>();
        await("a record arrives", () -> {
            consumer.poll(POLL).forEach(records::add);
            return !records.isEmpty();
        });
        return records;
    }

    static ConsumerRecord<String, String> next(KafkaShareConsumer<String, String> consumer) throws Exception {
        var records = firstPoll(consumer);
        expect(1, records.size());
        return records.getFirst();
    }

    static void commit(KafkaShareConsumer<String, String> consumer) {
        consumer.commitSync().values().forEach(error -> expect(Optional.empty(), error));
    }

    static int count(ConsumerRecord<?, ?> r) { return r.deliveryCount().orElseThrow(); }

    static Map<Integer, List<Integer>> once(int from, int to) {
        return IntStream.range(from, to).boxed().collect(Collectors.toMap(i -> i, i -> List.of(1)));
    }

    static void create(String name, int partitions, Map<String, String> topicConfig, String... groupConfig) throws Exception {
        admin.createTopics(List.of(new NewTopic(name, partitions, (short) 1).configs(topicConfig))).all().get();
        var settings = pairs(groupConfig);
        settings.put("share.auto.offset.reset", "earliest");
        var changes = settings.entrySet().stream()
            .map(e -> new AlterConfigOp(new ConfigEntry(e.getKey(), (String) e.getValue()), AlterConfigOp.OpType.SET)).toList();
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, name), changes)).all().get();
    }

    static void write(KafkaProducer<String, String> by, String topic, int from, int to) throws Exception {
        var sent = IntStream.range(from, to).mapToObj(i -> by.send(new ProducerRecord<>(topic, "" + i, "" + i))).toList();
        by.flush();
        for (var each : sent) {
            each.get();
        }
    }

    static KafkaProducer<String, String> producer(String... settings) {
        return new KafkaProducer<>(config(settings), new StringSerializer(), new StringSerializer());
    }

    static KafkaShareConsumer<String, String> consumer(String name, String... settings) {
        var config = config(settings);
        config.put("group.id", name);
        var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(name));
        return consumer;
    }

    static Map<String, Object> config(String... settings) {
        var config = pairs(settings);
        config.put("bootstrap.servers", addr);
        return config;
    }

    static Map<String, Object> pairs(String... settings) {
        var pairs = new HashMap<String, Object>();
        for (var setting : settings) {
            pairs.put(setting.split("=")[0], setting.split("=")[1]);
        }
        return pairs;
    }

    static void await(String what, Callable<Boolean> condition) throws Exception {
        for (long deadline = System.nanoTime() + PATIENCE.toNanos(); !condition.call(); ) {
            if (System.nanoTime() > deadline) {
                throw new AssertionError("not after " + PATIENCE + ": " + what);
            }
        }
    }

    static void expect(Object want, Object got) {
        if (!want.equals(got)) {
            throw new AssertionError(String.format("want %.300s, got %.300s", want, got));
        }
    }
}
