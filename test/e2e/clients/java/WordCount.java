import java.io.File;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.InvalidStateStoreException;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/** WordCount ADDR DIR SECONDS WINDOW is what ../wordcount runs. DIR has the node's bucket, and gets the stores. */
public class WordCount {
    static final int KEYS = 1000, WORDS_PER_LINE = 25, WORDS_PER_SECOND = 250;
    /** For how long beyond segment.ms a record may wait for compaction on a busy machine, in seconds. */
    static final int SLACK = 15;
    static final TopicPartition LINES = new TopicPartition("lines", 0);
    static final Map<String, Long> counts = new HashMap<>();
    static final long began = System.nanoTime();

    static String address;
    static File dir;
    static int window;
    static Admin admin;
    static volatile boolean writing = true;

    public static void main(String[] args) {
        address = args[0];
        dir = new File(args[1]);
        window = Integer.parseInt(args[3]);
        admin = Admin.create(Map.of("bootstrap.servers", address));
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            check(false, e.toString());
        });
        try {
            run(Integer.parseInt(args[2]));
        } catch (Exception e) {
            throw new IllegalStateException(e);
        }
        System.exit(0);
    }

    static void run(int seconds) throws Exception {
        admin.createTopics(List.of(new NewTopic(LINES.topic(), 1, (short) -1))).all().get();
        List<Application> applications = List.of(new Application("at_least_once"), new Application("exactly_once_v2"));
        for (Application a : applications) {
            a.start();
        }
        Thread writer = new Thread(WordCount::write);
        writer.start();
        System.out.println("seconds  guarantee        changelog offsets  changelog bytes  restored records  restore ms  bucket bytes");
        List<Long> bucket = new ArrayList<>();
        int rounds = Math.max(seconds / Math.max(window, 10), 4);
        for (long round = 1, start = millis(); round <= rounds; round++) {
            Thread.sleep(Math.max(start + 1000L * seconds * round / rounds - millis(), 0));
            bucket.add(size(new File(dir, "bucket")));
            for (Application a : applications) {
                a.restore(bucket.getLast());
            }
            deleteCountedLines(applications);
        }
        writing = false;
        writer.join();
        for (Application a : applications) {
            until(a.guarantee + " has exact counts", () -> counts.equals(a.counts()));
            a.restore(size(new File(dir, "bucket")));
            until(a.guarantee + " has restored exact counts", () -> counts.equals(a.counts()));
        }
        // Steady growth would double it.
        long before = largest(bucket.subList(0, rounds / 2)), after = largest(bucket.subList(rounds / 2, rounds));
        check(after <= before * 3 / 2, "the bucket grew from " + before + " to " + after + " bytes in the second half");
        System.out.printf("ok: exact counts of %d words over %d keys%n", counts.values().stream().mapToLong(n -> n).sum(), counts.size());
    }

    static void write() {
        Random random = new Random(1);
        try (var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", address), new StringSerializer(), new StringSerializer())) {
            for (long due = millis(); writing; due += 1000 * WORDS_PER_LINE / WORDS_PER_SECOND) {
                List<String> words = random.ints(WORDS_PER_LINE, 0, KEYS).mapToObj(n -> "word" + n).toList();
                words.forEach(word -> counts.merge(word, 1L, Long::sum));
                producer.send(new ProducerRecord<>(LINES.topic(), String.join(" ", words)), (sent, e) -> check(e == null, "a line: " + e));
                Thread.sleep(Math.max(due - millis(), 0));
            }
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Streams purges its repartition topics, so that only the changelogs could then fill the bucket. */
    static void deleteCountedLines(List<Application> applications) throws Exception {
        long counted = Long.MAX_VALUE;
        for (Application a : applications) {
            var committed = admin.listConsumerGroupOffsets(a.guarantee).partitionsToOffsetAndMetadata().get().get(LINES);
            counted = Math.min(counted, committed == null ? 0 : committed.offset());
        }
        admin.deleteRecords(Map.of(LINES, RecordsToDelete.beforeOffset(counted))).all().get();
    }

    /** Its guarantee is also its id. Without a cache, every word is a record in its changelog. */
    static class Application implements StateRestoreListener {
        final String guarantee;
        final AtomicLong restored = new AtomicLong();
        /** The end of the changelog, by the time of each restore. */
        final TreeMap<Long, Long> endOffsets = new TreeMap<>(Map.of(Long.MIN_VALUE, 0L));
        volatile long restoreBegan, restoreMillis, endOffset;
        KafkaStreams streams;

        Application(String guarantee) {
            this.guarantee = guarantee;
        }

        void start() throws Exception {
            StreamsBuilder builder = new StreamsBuilder();
            builder.<String, String>stream(LINES.topic()).flatMapValues(line -> List.of(line.split(" "))).groupBy((key, word) -> word)
                .count(Materialized.as("counts"));
            Properties config = new Properties();
            config.putAll(Map.of("application.id", guarantee, "bootstrap.servers", address, "processing.guarantee", guarantee,
                "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
                "state.dir", new File(dir, "stores").toString(), "statestore.cache.max.bytes", 0, "commit.interval.ms", 500));
            config.putAll(Map.of("topic.segment.ms", "" + 1000 * window, "repartition.purge.interval.ms", 1000,
                "main.consumer.group.instance.id", "only")); // so that a new instance need not wait for the session of the last
            streams = new KafkaStreams(builder.build(), config);
            streams.cleanUp();
            streams.setGlobalStateRestoreListener(this);
            streams.start();
            until(guarantee + " runs", () -> {
                check(streams.state() != KafkaStreams.State.ERROR, guarantee + " has failed");
                return streams.state() == KafkaStreams.State.RUNNING && counts() != null;
            });
        }

        /** Starts again without the store, and prints a line. */
        void restore(long bucketBytes) throws Exception {
            check(streams.close(Duration.ofMinutes(1)), guarantee + " does not stop");
            long bytes = changelogBytes();
            restored.set(0);
            start();
            System.out.printf("%7d  %-15s  %17d  %15d  %16d  %10d  %12d%n", millis() / 1000, guarantee, endOffset, bytes, restored.get(), restoreMillis, bucketBytes);
            endOffsets.put(restoreBegan, endOffset);
            long most = KEYS + endOffset - endOffsets.floorEntry(restoreBegan - 1000L * (window + SLACK)).getValue();
            check(restored.get() > 0 && restored.get() <= most, guarantee + " restored " + restored + " records, not 1 to " + most);
        }

        long changelogBytes() throws Exception {
            String changelog = guarantee + "-counts-changelog";
            int broker = admin.describeTopics(List.of(changelog)).allTopicNames().get().get(changelog).partitions().getFirst().leader().id();
            var logDir = admin.describeLogDirs(List.of(broker)).allDescriptions().get().get(broker).values().iterator().next();
            return logDir.replicaInfos().get(new TopicPartition(changelog, 0)).size();
        }

        /** Null while the store is not open. */
        Map<String, Long> counts() {
            Map<String, Long> stored = new HashMap<>();
            try (var all = streams.store(StoreQueryParameters.fromNameAndType("counts", QueryableStoreTypes.<String, Long>keyValueStore())).all()) {
                all.forEachRemaining(count -> stored.put(count.key, count.value));
            } catch (InvalidStateStoreException e) {
                return null;
            }
            return stored;
        }

        @Override
        public void onRestoreStart(TopicPartition changelog, String store, long from, long to) {
            restoreBegan = millis();
            endOffset = to;
        }

        @Override
        public void onBatchRestored(TopicPartition changelog, String store, long to, long records) {
            restored.addAndGet(records);
        }

        @Override
        public void onRestoreEnd(TopicPartition changelog, String store, long records) {
            restoreMillis = millis() - restoreBegan;
        }
    }

    /** A file that is deleted meanwhile has the size 0. */
    static long size(File file) {
        File[] children = file.listFiles();
        return children == null ? file.length() : Arrays.stream(children).mapToLong(WordCount::size).sum();
    }

    static long largest(List<Long> sizes) {
        return sizes.stream().mapToLong(n -> n).max().orElseThrow();
    }

    static long millis() {
        return (System.nanoTime() - began) / 1_000_000;
    }

    static void until(String what, Callable<Boolean> holds) throws Exception {
        for (long end = millis() + 120_000; !holds.call(); Thread.sleep(100)) {
            check(millis() < end, "not after 2 minutes: " + what);
        }
    }

    static void check(boolean right, String what) {
        if (!right) {
            System.out.println("FAILED: " + what);
            Runtime.getRuntime().halt(1);
        }
    }
}
