import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;

/** Mirror SOURCE TARGET DIR [KEY=VALUE...]: MirrorMaker 2 copies topics, their configs and a group, under the same names. */
class Mirror extends Case {
    static final String EVENTS = "events-" + ID;
    static final String TABLE = "table-" + ID;
    static final String GROUP = "readers-" + ID;
    static final String SOURCE_ALIAS = "from" + ID;
    static final long COMMITTED_OFFSET = 200;
    static final Map<String, String> EVENTS_CONFIG = Map.of(
        "retention.ms", "86400000",
        "max.message.bytes", "2000000",
        "segment.bytes", "10485760",
        "compression.type", "lz4");
    static final Map<String, String> TABLE_CONFIG = Map.of(
        "cleanup.policy", "compact",
        "min.compaction.lag.ms", "3600000",
        "retention.ms", "-1");
    static Admin source;
    static Admin target;
    static Process mirror;
    static int sent;

    public static void main(String[] args) {
        run(() -> steps(args[0], args[1], Path.of(args[2]), List.of(args).subList(3, args.length)));
    }

    static String steps(String from, String to, Path dir, List<String> overrides) throws Exception {
        Path settings = dir.resolve("mm2.properties");
        Files.write(settings, mirrorConfig(from, to, overrides));
        source = admin(from);
        target = admin(to);
        fillSource(from);

        mirror = spawn("org.apache.kafka.connect.mirror.MirrorMaker", settings.toString(), "--clusters", "to");
        awaitFirstCopy(from, to);
        addPartition(from, to);
        equal("the config of " + EVENTS, EVENTS_CONFIG, targetConfig(EVENTS, EVENTS_CONFIG));
        equal("the config of " + TABLE, TABLE_CONFIG, targetConfig(TABLE, TABLE_CONFIG));
        changeConfig();

        terminate(mirror);
        deleteTopics(source);
        deleteTopics(target);
        return sent + " records, configs, a new partition and a group mirrored";
    }

    static List<String> mirrorConfig(String from, String to, List<String> overrides) {
        List<String> config = new ArrayList<>(List.of(
            "clusters=" + SOURCE_ALIAS + ",to",
            SOURCE_ALIAS + ".bootstrap.servers=" + from,
            "to.bootstrap.servers=" + to,
            SOURCE_ALIAS + "->to.enabled=true",
            "to->" + SOURCE_ALIAS + ".emit.heartbeats.enabled=false",
            "topics=" + EVENTS + "," + TABLE,
            "groups=" + GROUP,
            "sync.group.offsets.enabled=true",
            "offset.lag.max=0",
            "replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
            "replication.factor=1",
            "plugin.discovery=service_load",
            "to.offset.flush.interval.ms=1000",
            "offset.storage.partitions=3"));
        for (String kind : List.of("checkpoints", "heartbeats", "offset-syncs")) {
            config.add(kind + ".topic.replication.factor=1");
        }
        for (String kind : List.of("config", "offset", "status")) {
            config.add(kind + ".storage.replication.factor=1");
        }
        for (String task : List.of("refresh.topics", "refresh.groups", "sync.topic.configs", "sync.group.offsets", "emit.checkpoints")) {
            config.add(task + ".interval.seconds=2");
        }
        config.addAll(overrides);
        return config;
    }

    static void fillSource(String from) throws Exception {
        create(source, EVENTS, 2, EVENTS_CONFIG);
        create(source, TABLE, 1, TABLE_CONFIG);
        var producer = producer(from);
        send(producer, EVENTS, 2, 400);
        send(producer, TABLE, 1, 100);
        var offset = new OffsetAndMetadata(COMMITTED_OFFSET);
        var offsets = Map.of(new TopicPartition(EVENTS, 0), offset, new TopicPartition(EVENTS, 1), offset);
        source.alterConsumerGroupOffsets(GROUP, offsets).all().get();
    }

    static void awaitFirstCopy(String from, String to) throws Exception {
        var original = consumer(from);
        var copy = consumer(to);
        for (String topic : List.of(EVENTS, TABLE)) {
            await("the records of " + topic, records(original, topic), () -> records(copy, topic));
        }
        await("the group's offsets", List.of(COMMITTED_OFFSET, COMMITTED_OFFSET), () -> {
            var offsets = target.listConsumerGroupOffsets(GROUP).partitionsToOffsetAndMetadata().get();
            return offsets.values().stream().map(OffsetAndMetadata::offset).toList();
        });
        await("heartbeats", true, () -> !read(copy, "heartbeats").isEmpty());
    }

    static void addPartition(String from, String to) throws Exception {
        source.createPartitions(Map.of(EVENTS, NewPartitions.increaseTo(3))).all().get();
        await("a new partition", 3, () -> target.describeTopics(List.of(EVENTS)).allTopicNames().get().get(EVENTS).partitions().size());
        // New clients know the new partition without a refresh of their metadata.
        send(producer(from), EVENTS, 3, 90);
        List<String> all = records(consumer(from), EVENTS);
        var copy = consumer(to);
        // MirrorMaker restarts its tasks for the new partition, and may then copy a record again.
        await("later records", all, () -> records(copy, EVENTS).stream().distinct().toList());
    }

    static void changeConfig() throws Exception {
        ConfigEntry entry = new ConfigEntry("retention.bytes", "1000000000");
        AlterConfigOp change = new AlterConfigOp(entry, AlterConfigOp.OpType.SET);
        source.incrementalAlterConfigs(Map.of(resource(EVENTS), List.of(change))).all().get();
        Map<String, String> changed = new TreeMap<>(EVENTS_CONFIG);
        changed.put(entry.name(), entry.value());
        await("a changed config", changed, () -> targetConfig(EVENTS, changed));
    }

    static void send(KafkaProducer<String, String> producer, String topic, int partitions, int count) {
        long anHourAgo = System.currentTimeMillis() - 3_600_000;
        for (int i = 0; i < count; i++) {
            String value = i % 9 == 0 ? null : "v" + sent;
            var record = new ProducerRecord<>(topic, i % partitions, anHourAgo + i, "k" + i % 40, value);
            record.headers().add("n", Integer.toString(sent).getBytes());
            producer.send(record, (metadata, e) -> {
                if (e != null) {
                    fatal = e;
                }
            });
            sent++;
        }
        producer.flush();
    }

    /** Returns a topic's records by partition and in order, each with all that a copy must keep. */
    static List<String> records(KafkaConsumer<String, String> consumer, String topic) {
        requireAlive(mirror);
        return read(consumer, topic).stream()
            .sorted(Comparator.comparingInt(ConsumerRecord::partition))
            .map(Mirror::describe)
            .toList();
    }

    static String describe(ConsumerRecord<String, String> record) {
        String header = new String(record.headers().lastHeader("n").value());
        return record.partition() + " " + record.timestamp() + " " + record.key() + " " + record.value() + " " + header;
    }

    static ConfigResource resource(String topic) {
        return new ConfigResource(ConfigResource.Type.TOPIC, topic);
    }

    /** Returns the target's values for the keys of a config. */
    static Map<String, String> targetConfig(String topic, Map<String, String> config) throws Exception {
        var described = target.describeConfigs(List.of(resource(topic))).all().get().get(resource(topic));
        Map<String, String> values = new TreeMap<>();
        for (String key : config.keySet()) {
            ConfigEntry entry = described.get(key);
            values.put(key, entry == null ? null : entry.value());
        }
        return values;
    }
}
