import java.lang.reflect.Field;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidProducerEpochException;
import org.apache.kafka.common.errors.InvalidTxnStateException;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Kafka's own client takes the steps that every client here takes, in the same order. Kafka's
 * command-line tools look at the same topic, and change it, on the way.
 */
public class Client {
    static final int PARTITIONS = 4;
    static final int BATCH = 100; // records written at a time

    static String address;
    static final long began = System.currentTimeMillis();
    static final String topic = "java-" + System.nanoTime();
    static final String group = "readers-of-" + topic;
    static final String ledger = topic + "-ledger"; // the topic of the transactions, and their group
    static Admin admin;
    static int written; // record n goes to partition n%4, has offset n/4, and is n ms younger than began
    static int tools; // how often one of Kafka's tools ran
    static String step;

    interface Step {
        void take() throws Exception;
    }

    public static void main(String[] args) throws Exception {
        address = args[0];
        admin = Admin.create(Map.of("bootstrap.servers", address));
        take("create topic", Client::createTopic);
        take("produce with every codec", Client::produceWithEveryCodec);
        take("group loses and gains a member", Client::groupLosesAndGainsAMember);
        take("seek by time", Client::seekByTime);
        take("commit and come back", Client::commitAndComeBack);
        take("commit and abort transactions", Client::commitAndAbortTransactions);
        take("transaction times out", Client::transactionTimesOut);
        take("producer is fenced", Client::producerIsFenced);
        take("another producer commits", Client::anotherProducerCommits);
        take("delete records", Client::deleteRecords);
        take("delete topic", Client::deleteTopic);
        System.out.printf("ok %s: %d records, %d runs of Kafka's tools%n", version(), written, tools);
        System.exit(0);
    }

    static void take(String name, Step s) {
        step = name;
        try {
            s.take();
        } catch (Exception e) {
            e.printStackTrace();
            check(false, e.toString());
        }
    }

    static void createTopic() throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, PARTITIONS, (short) -1))).all().get();
        tool("TopicCommand", "PartitionCount: 4", "--describe", "--topic", topic);
        tool("ConfigCommand", "Completed updating", "--alter", "--topic", topic, "--add-config", "retention.ms=3600000");
        tool("ConfigCommand", "retention.ms=3600000", "--describe", "--topic", topic);
    }

    static void produceWithEveryCodec() throws Exception {
        for (String codec : List.of("none", "gzip", "snappy", "lz4", "zstd")) {
            write(codec, BATCH);
        }
    }

    static void groupLosesAndGainsAMember() throws Exception {
        Member a = new Member(), b = new Member();
        until("two members share the partitions", () -> a.holds == 2 && b.holds == 2);
        until("all is read", Client::allRead);
        b.leave();
        until("the one that stays has all partitions", () -> a.holds == 4);
        write("none", BATCH);
        until("one member read all", Client::allRead);
        Member c = new Member();
        until("the new one has its share", () -> a.holds == 2 && c.holds == 2);
        write("none", BATCH);
        until("both read all", Client::allRead);
        a.leave();
        c.leave();
    }

    static void seekByTime() throws Exception {
        TopicPartition partition = new TopicPartition(topic, 1);
        long offset;
        try (KafkaConsumer<String, String> consumer = consumer(Map.of())) {
            offset = consumer.offsetsForTimes(Map.of(partition, began + 198)).get(partition).offset();
        }
        int first = number(readOne(1, offset));
        check(first == 201, "partition 1 from 198 ms on begins with record " + first + ", not 201");
        tool("GetOffsetShell", topic + ":1:50", "--topic-partitions", topic + ":1", "--time", "" + (began + 198));
    }

    static void commitAndComeBack() throws Exception {
        for (int time = 0; time < 2; time++) {
            int from = written;
            write("none", 20);
            try (KafkaConsumer<String, String> consumer = consumer(Map.of("group.id", group))) {
                consumer.subscribe(List.of(topic));
                for (int left = 20; left > 0; ) {
                    for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofSeconds(30))) {
                        check(number(r) >= from, "record " + number(r) + " came again");
                        left--;
                    }
                }
                consumer.commitSync();
            }
        }
        String end = "" + written / PARTITIONS;
        tool("consumer.group.ConsumerGroupCommand", String.join(" ", group, topic, "3", end, end, "0"), "--describe", "--group", group);
    }

    static void commitAndAbortTransactions() throws Exception {
        admin.createTopics(List.of(new NewTopic(ledger, 2, (short) -1))).all().get();
        TopicPartition source = new TopicPartition(topic, 0);
        try (var producer = transactional("a", 60_000); var consumer = consumer(Map.of("group.id", ledger))) {
            int offset = 0;
            for (String value : List.of("first", "aborted", "second", "aborted")) {
                begin(producer, value);
                producer.sendOffsetsToTransaction(Map.of(source, new OffsetAndMetadata(++offset)), consumer.groupMetadata());
                if (value.equals("aborted")) {
                    producer.abortTransaction();
                } else {
                    producer.commitTransaction();
                }
            }
            long committed = consumer.committed(Set.of(source)).get(source).offset();
            check(committed == 3, "the group's offset is " + committed + ", not 3");
        }
        expect("read_committed", "first", "second");
        expect("read_uncommitted", "first", "aborted", "second", "aborted");
    }

    static void transactionTimesOut() throws Exception {
        try (var slow = transactional("slow", 2000); var other = transactional("b", 60_000)) {
            begin(slow, "timed out");
            begin(other, "third");
            other.commitTransaction();
            expect("read_committed", "first", "second", "third"); // which waits for the time-out
            cannotCommit(slow);
        }
    }

    static void producerIsFenced() throws Exception {
        try (var zombie = transactional("c", 60_000)) {
            begin(zombie, "fenced");
            try (var successor = transactional("c", 60_000)) {
                cannotCommit(zombie);
                begin(successor, "fourth");
                successor.commitTransaction();
            }
        }
        expect("read_committed", "first", "second", "third", "fourth");
    }

    /**
     * Flink keeps the producer id and epoch of an open transaction in its checkpoint. After a restart it puts them into
     * a new producer, by reflection and without InitProducerId, and commits; after another restart it does so again.
     */
    static void anotherProducerCommits() throws Exception {
        var crashed = transactional("flink", 60_000); // never closed, which would abort
        begin(crashed, "fifth");
        Object checkpoint = field(manager(crashed), "producerIdAndEpoch").get(manager(crashed));
        for (int restart = 0; restart < 2; restart++) {
            try (var restarted = producer("flink", 60_000)) {
                Object manager = manager(restarted);
                Field state = field(manager, "currentState");
                for (Object name : state.getType().getEnumConstants()) {
                    if (name.toString().equals("IN_TRANSACTION")) {
                        state.set(manager, name);
                    }
                }
                field(manager, "producerIdAndEpoch").set(manager, checkpoint);
                field(manager, "transactionStarted").set(manager, true);
                // A producer that learns of transaction version 2 before it commits bumps its epoch afterwards. That
                // would fence the second restart, on Apache Kafka too, so this one ignores the brokers' features.
                field(manager, "latestFinalizedFeaturesEpoch").set(manager, Long.MAX_VALUE);
                restarted.commitTransaction();
            }
            expect("read_committed", "first", "second", "third", "fourth", "fifth");
        }
    }

    static Object manager(KafkaProducer<String, String> producer) throws Exception {
        return field(producer, "transactionManager").get(producer);
    }

    static Field field(Object of, String name) throws Exception {
        Field field = of.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }

    static void deleteRecords() throws Exception {
        admin.deleteRecords(Map.of(new TopicPartition(topic, 0), RecordsToDelete.beforeOffset(50))).all().get();
        long first = readOne(0, 0).offset();
        check(first == 50, "partition 0 begins at " + first + ", not 50");
        var file = Files.createTempFile("delete-records", ".json");
        Files.writeString(file, "{\"version\":1,\"partitions\":[{\"topic\":\"" + topic + "\",\"partition\":1,\"offset\":60}]}");
        tool("DeleteRecordsCommand", "low_watermark: 60", "--offset-json-file", file.toString());
        Files.delete(file);
    }

    static void deleteTopic() throws Exception {
        admin.deleteConsumerGroups(List.of(group)).all().get();
        admin.deleteTopics(List.of(ledger)).all().get();
        tool("TopicCommand", "", "--delete", "--topic", topic);
        until("the topic is gone", () -> {
            try {
                return !admin.listTopics().names().get().contains(topic);
            } catch (Exception e) {
                throw new RuntimeException(e);
            }
        });
    }

    /** Sends records, idempotently as this client does by default, and checks where they went. */
    static void write(String codec, int n) throws Exception {
        Properties p = properties(Map.of("compression.type", codec, "linger.ms", "5"));
        List<Future<RecordMetadata>> placed = new ArrayList<>();
        try (var producer = new KafkaProducer<>(p, new StringSerializer(), new StringSerializer())) {
            for (int i = written; i < written + n; i++) {
                var record = new ProducerRecord<>(topic, i % PARTITIONS, began + i, "" + i, "value " + i);
                record.headers().add("number", ("" + i).getBytes(StandardCharsets.UTF_8));
                placed.add(producer.send(record));
            }
        }
        for (Future<RecordMetadata> f : placed) {
            check(f.get().offset() == written / PARTITIONS, "record " + written + " has offset " + f.get().offset());
            written++;
        }
    }

    /** Reads the first record of a partition from an offset on, or from where it begins after that. */
    static ConsumerRecord<String, String> readOne(int partition, long offset) {
        TopicPartition p = new TopicPartition(topic, partition);
        try (KafkaConsumer<String, String> consumer = consumer(Map.of())) {
            consumer.assign(List.of(p));
            consumer.seek(p, offset);
            for (long end = System.currentTimeMillis() + 30_000; System.currentTimeMillis() < end; ) {
                var records = consumer.poll(Duration.ofSeconds(1));
                if (!records.isEmpty()) {
                    return records.iterator().next();
                }
            }
        }
        throw new IllegalStateException("no record after 30 s");
    }

    static KafkaProducer<String, String> producer(String name, int timeoutMs) {
        Properties p = properties(Map.of("transactional.id", topic + "-" + name, "transaction.timeout.ms", "" + timeoutMs));
        return new KafkaProducer<>(p, new StringSerializer(), new StringSerializer());
    }

    static KafkaProducer<String, String> transactional(String name, int timeoutMs) {
        var producer = producer(name, timeoutMs);
        producer.initTransactions();
        return producer;
    }

    /** Opens a transaction with a record in both partitions of the ledger. */
    static void begin(KafkaProducer<String, String> producer, String value) throws Exception {
        producer.beginTransaction();
        var first = producer.send(new ProducerRecord<>(ledger, 0, null, value));
        producer.send(new ProducerRecord<>(ledger, 1, null, value)).get();
        first.get();
    }

    static void cannotCommit(KafkaProducer<String, String> producer) {
        try {
            producer.commitTransaction();
            check(false, "the commit succeeded");
        } catch (ProducerFencedException | InvalidProducerEpochException | InvalidTxnStateException expected) {
            // which of them depends on the version of the protocol
        }
    }

    /** Both partitions of the ledger begin with these values. */
    static void expect(String isolation, String... values) throws Exception {
        List<List<String>> read = List.of(new ArrayList<>(), new ArrayList<>());
        try (var consumer = consumer(Map.of("isolation.level", isolation))) {
            consumer.assign(List.of(new TopicPartition(ledger, 0), new TopicPartition(ledger, 1)));
            until(List.of(values) + " are read", () -> {
                consumer.poll(Duration.ofMillis(100)).forEach(r -> read.get(r.partition()).add(r.value()));
                return read.stream().allMatch(some -> some.size() >= values.length);
            });
        }
        check(read.equals(List.of(List.of(values), List.of(values))), isolation + " reads " + read + ", not " + List.of(values));
    }

    static final Set<Integer> seen = ConcurrentHashMap.newKeySet(); // numbers of the records that members read

    /** Reads and commits until it is told to leave. */
    static class Member extends Thread implements ConsumerRebalanceListener {
        final KafkaConsumer<String, String> consumer = consumer(Map.of("group.id", group, "heartbeat.interval.ms", "300"));
        volatile int holds;
        volatile boolean leaves;

        Member() {
            start();
        }

        @Override
        public void run() {
            try (consumer) {
                consumer.subscribe(List.of(topic), this);
                while (!leaves) {
                    var records = consumer.poll(Duration.ofMillis(100));
                    if (!records.isEmpty()) {
                        records.forEach(r -> seen.add(number(r)));
                        consumer.commitSync();
                    }
                }
            } catch (Exception e) {
                check(false, "a member: " + e);
            }
        }

        void leave() throws InterruptedException {
            leaves = true;
            join();
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            holds += partitions.size();
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            holds -= partitions.size();
        }
    }

    static boolean allRead() {
        return seen.size() == written;
    }

    /** What a record says in its key, its value and its header alike. */
    static int number(ConsumerRecord<String, String> r) {
        int n = (int) r.offset() * PARTITIONS + r.partition();
        String header = new String(r.headers().lastHeader("number").value(), StandardCharsets.UTF_8);
        check(r.key().equals("" + n) && r.value().equals("value " + n) && header.equals("" + n),
            "record " + r.offset() + " of partition " + r.partition() + " is " + r.key() + ": " + r.value());
        return n;
    }

    static KafkaConsumer<String, String> consumer(Map<String, String> more) {
        Properties p = properties(more);
        p.put("auto.offset.reset", "earliest");
        p.put("enable.auto.commit", "false");
        return new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer());
    }

    static Properties properties(Map<String, String> more) {
        Properties p = new Properties();
        p.put("bootstrap.servers", address);
        p.putAll(more);
        return p;
    }

    /** Runs one of Kafka's tools as its script does, and looks for words in what it prints. */
    static void tool(String name, String words, String... arguments) throws Exception {
        List<String> command = new ArrayList<>(List.of("java", "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"),
            "org.apache.kafka.tools." + name, "--bootstrap-server", address));
        command.addAll(List.of(arguments));
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        String said = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        check(process.waitFor() == 0 && said.replaceAll("[ \t]+", " ").contains(words), name + " does not say '" + words + "': " + said);
        tools++;
    }

    static void until(String what, BooleanSupplier holds) throws InterruptedException {
        for (long end = System.currentTimeMillis() + 30_000; !holds.getAsBoolean(); Thread.sleep(20)) {
            check(System.currentTimeMillis() < end, "not after 30 s: " + what);
        }
    }

    static void check(boolean right, String what) {
        if (!right) {
            System.out.println("FAILED: " + step + ": " + what);
            System.exit(1);
        }
    }

    static String version() throws Exception {
        Properties p = new Properties();
        p.load(Client.class.getResourceAsStream("/kafka/kafka-version.properties"));
        return p.getProperty("version");
    }
}
