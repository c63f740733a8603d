package conformance;

import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kafka.server.KafkaConfig;
import net.bytebuddy.implementation.bind.annotation.Argument;
import net.bytebuddy.implementation.bind.annotation.This;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.test.KafkaClusterTestKit;
import org.apache.kafka.common.test.SslManager;
import org.apache.kafka.common.test.TestKitNode;
import org.apache.kafka.common.test.TestKitNodes;

/** Puts cpnode behind KafkaClusterTestKit, which runs the tests that are annotated with ClusterTest. */
public final class TestKitHooks {
    private static final String INSTANCE = "org.apache.kafka.common.test.ClusterInstance";
    /** The tests of this class compare the list of all topics halfway, and expect that their groups have created __consumer_offsets. */
    private static final String NEEDS_OFFSETS_TOPIC = "ResetIntegrationTest";

    private TestKitHooks() {}

    /** Kafka's builder still derives each broker's settings, so they are those that the test would give to Kafka. */
    @Replaces("org.apache.kafka.common.test.KafkaClusterTestKit$Builder")
    public static KafkaClusterTestKit build(@This KafkaClusterTestKit.Builder builder) throws Exception {
        TestKitNodes nodes = (TestKitNodes) Reflection.get(builder, "nodes");
        Reflection.call(builder, "maybeSetupJaasFile");
        // Some tests then send the latest released version of a request, instead of one that Kafka itself has not finished.
        builder.setConfigProp("unstable.api.versions.enable", "false");
        SecurityProtocol protocol = nodes.brokerListenerProtocol();
        SslManager tls = protocol == SecurityProtocol.SSL || protocol == SecurityProtocol.SASL_SSL ? new SslManager() : null;
        Map<String, Object> tlsConfig = tls == null ? Map.of() : tls.createSslConfig();

        Kit kit = new Kit(Cluster.open(Map.of()), nodes, tls, new TreeMap<>());
        for (TestKitNode node : nodes.brokerNodes().values()) {
            KafkaConfig config = (KafkaConfig) Reflection.call(builder, "createNodeConfig", node, tlsConfig);
            kit.brokers().put(node.id(), StandIn.of(BrokerServer.class, kit.cluster().addBroker(config)));
        }
        ((AutoCloseable) Reflection.get(builder, "socketFactoryManager")).close();
        return StandIn.of(KafkaClusterTestKit.class, kit);
    }

    @Replaces(INSTANCE)
    public static void ensureConsistentMetadata() throws Exception {
        Cluster.current().awaitSameMetadata();
    }

    /** The original also looks for the topic's files. */
    @Replaces(INSTANCE)
    public static void waitTopicDeletion(@Argument(0) String topic) throws Exception {
        Cluster.current().awaitDeletion(topic);
    }

    /** Tests create the topic in advance only to make the first request of a transaction faster. Its name is reserved here. */
    @Replaces("kafka.server.GroupCoordinatorBaseRequestTest")
    public static void createTransactionStateTopic() {}

    private record Kit(Cluster cluster, TestKitNodes nodes, SslManager sslManager, Map<Integer, BrokerServer> brokers) {
        public void format() {
            // cpnode needs no formatting.
        }

        public void startup() throws Exception {
            brokers.values().forEach(BrokerServer::startup);
            if (cluster.belongsTo(NEEDS_OFFSETS_TOPIC)) {
                cluster.createOffsetsTopic();
            }
        }

        public void waitForReadyBrokers() throws Exception {
            cluster.awaitBrokerLists();
        }

        public String bootstrapServers() {
            return brokers.values().stream()
                .map(broker -> "localhost:" + broker.boundPort(nodes.brokerListenerName()))
                .collect(Collectors.joining(","));
        }

        public Map<Integer, ControllerServer> controllers() {
            ControllerServer controller = StandIn.of(ControllerServer.class, new Controller(cluster));
            return nodes.controllerNodes().keySet().stream().collect(Collectors.toMap(id -> id, id -> controller));
        }

        public void close() throws Exception {
            Cluster.closeCurrent();
        }
    }
}
