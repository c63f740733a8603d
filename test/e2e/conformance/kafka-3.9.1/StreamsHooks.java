package conformance;

import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import kafka.server.KafkaConfig;
import kafka.server.KafkaServer;
import net.bytebuddy.implementation.bind.annotation.Argument;
import net.bytebuddy.implementation.bind.annotation.This;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.streams.integration.utils.EmbeddedKafkaCluster;
import org.apache.kafka.streams.integration.utils.KafkaEmbedded;

/** Puts cpnode behind EmbeddedKafkaCluster, which the tests of Kafka Streams use. */
public final class StreamsHooks {
    private static final String CLUSTER = "org.apache.kafka.streams.integration.utils.EmbeddedKafkaCluster";

    private StreamsHooks() {}

    @Replaces(CLUSTER)
    public static void start(@This EmbeddedKafkaCluster embedded) throws Exception {
        Cluster.open(Map.of());
        KafkaEmbedded[] brokers = (KafkaEmbedded[]) Reflection.get(embedded, "brokers");
        List<?> overrides = (List<?>) Reflection.get(embedded, "brokerConfigOverrides");
        for (int id = 0; id < brokers.length; id++) {
            Properties config = new Properties();
            config.put("broker.id", id);
            config.put("zookeeper.connect", "unused"); // KafkaConfig requires it
            config.put("listeners", "PLAINTEXT://localhost:0");
            config.put("group.min.session.timeout.ms", 1);
            config.put("group.initial.rebalance.delay.ms", 0);
            config.putAll((Properties) Reflection.get(embedded, "brokerConfig"));
            if (!overrides.isEmpty()) {
                config.putAll((Properties) overrides.get(id));
            }
            brokers[id] = new KafkaEmbedded(config, embedded.time);
        }
    }

    /** KafkaEmbedded calls it. */
    @Replaces("kafka.utils.TestUtils$")
    public static KafkaServer createServer(@Argument(0) KafkaConfig config) throws Exception {
        Broker broker = Cluster.current().addBroker(config);
        broker.startup();
        return StandIn.of(KafkaServer.class, broker);
    }

    @Replaces("org.apache.kafka.streams.integration.utils.KafkaEmbedded")
    public static String brokerList(@This KafkaEmbedded broker) {
        ListenerName listener = broker.kafkaServer().config().listeners().head().listenerName();
        return "localhost:" + broker.kafkaServer().boundPort(listener);
    }

    @Replaces(CLUSTER)
    public static void stop() throws Exception {
        Cluster.closeCurrent();
    }

    @Replaces(CLUSTER)
    public static Set<String> getAllTopicsInCluster() {
        return new HashSet<>(Cluster.current().anyBroker().metadataCache().topics().keySet());
    }

    /** Returns the configs that are set on the topic itself. */
    @Replaces(CLUSTER)
    public static Properties getLogConfig(@This EmbeddedKafkaCluster embedded, @Argument(0) String topic) throws Exception {
        ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        Properties configs = new Properties();
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", embedded.bootstrapServers()))) {
            admin.describeConfigs(List.of(resource)).all().get().get(resource).entries().stream()
                .filter(entry -> entry.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG)
                .forEach(entry -> configs.put(entry.name(), entry.value()));
        }
        return configs;
    }
}
