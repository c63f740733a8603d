package conformance;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.NoSuchAlgorithmException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kafka.server.KRaftQuorumImplementation;
import kafka.server.KafkaBroker;
import kafka.server.KafkaConfig;
import kafka.server.QuorumTestHarness;
import net.bytebuddy.implementation.bind.annotation.Argument;
import net.bytebuddy.implementation.bind.annotation.RuntimeType;
import net.bytebuddy.implementation.bind.annotation.This;
import org.apache.kafka.common.message.DescribeUserScramCredentialsRequestData;
import org.apache.kafka.common.message.DescribeUserScramCredentialsResponseData;
import org.apache.kafka.metadata.storage.Formatter;
import org.junit.jupiter.api.TestInfo;

/** Puts cpnode behind QuorumTestHarness, from which most of Kafka's tests in Scala inherit. */
public final class HarnessHooks {
    private static final String HARNESS = "kafka.server.QuorumTestHarness";
    private static final String UTILITIES = "kafka.utils.TestUtils$";
    private static final Pattern SCRAM_ARGUMENT = Pattern.compile("name=([^,]+),password=([^\\]]+)");
    private static final Map<String, KeyPair> KEYS = new HashMap<>();
    private static final Socket UNUSED = new Socket();

    private HarnessHooks() {}

    @Replaces(HARNESS)
    public static KRaftQuorumImplementation newKRaftQuorum(@This QuorumTestHarness test) throws Exception {
        TestInfo info = (TestInfo) Reflection.get(QuorumTestHarness.class, test, "testInfo");
        Properties controllerConfig = test.kraftControllerConfigs(info).head();
        Cluster cluster = Cluster.open(controllerConfig);

        Formatter formatter = new Formatter();
        test.addFormatterSettings(formatter);
        for (Object argument : (List<?>) Reflection.get(formatter, "scramArguments")) {
            Matcher user = SCRAM_ARGUMENT.matcher(argument.toString());
            if (user.find()) {
                cluster.addUser(user.group(1), user.group(2));
            }
        }
        return StandIn.of(KRaftQuorumImplementation.class, new Quorum(cluster));
    }

    private record Quorum(Cluster cluster) {
        public KafkaBroker createBroker(KafkaConfig config, Object time, boolean start, Object threadNamePrefix) throws Exception {
            Broker broker = cluster.addBroker(config);
            if (start) {
                broker.startup();
            }
            return StandIn.of(BrokerServer.class, broker);
        }

        public ControllerServer controllerServer() {
            return StandIn.of(ControllerServer.class, new Controller(cluster));
        }

        public String clusterId() {
            return cluster.anyBroker().clusterId();
        }

        public void shutdown() throws Exception {
            Cluster.closeCurrent();
        }
    }

    /** The harness calls it at the end of a test, when an orderly shutdown would only take time. */
    @Replaces(UTILITIES)
    public static void shutdownServers() throws Exception {
        if (Cluster.current() != null) {
            for (Broker broker : Cluster.current().running()) {
                broker.kill();
            }
        }
    }

    @Replaces(UTILITIES)
    public static void ensureConsistentKRaftMetadata() throws Exception {
        Cluster.current().awaitSameMetadata();
    }

    /** The original takes the topic's configs from the coordinator. No test uses the leaders that it returns. */
    @Replaces(UTILITIES)
    @RuntimeType
    public static Object createOffsetsTopicWithAdmin() throws Exception {
        Cluster.current().createOffsetsTopic();
        return scala.collection.immutable.Map$.MODULE$.empty();
    }

    /** The original is a fixed port, on which another program may listen. This one is bound, so it rejects every connection. */
    @Replaces(UTILITIES)
    public static synchronized int IncorrectBrokerPort() throws IOException {
        if (!UNUSED.isBound()) {
            UNUSED.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
        }
        return UNUSED.getLocalPort();
    }

    /** A test of TLS generates a key for each broker and client, which takes far longer than the test itself. So they share one. */
    @Replaces("org.apache.kafka.test.TestSslUtils")
    public static synchronized KeyPair generateKeyPair(@Argument(0) String algorithm) throws NoSuchAlgorithmException {
        if (!KEYS.containsKey(algorithm)) {
            KeyPairGenerator generator = KeyPairGenerator.getInstance(algorithm);
            generator.initialize(algorithm.equals("EC") ? 256 : 1024);
            KEYS.put(algorithm, generator.generateKeyPair());
        }
        return KEYS.get(algorithm);
    }

    @Replaces("kafka.integration.KafkaServerTestHarness")
    public static void waitForUserScramCredentialToAppearOnAllBrokers(@Argument(0) String user) throws Exception {
        var request = new DescribeUserScramCredentialsRequestData().setUsers(null);
        for (Broker broker : Cluster.current().running()) {
            Cluster.await("user " + user + " exists",
                () -> Wire.call(broker.harnessPort(), request, 0, new DescribeUserScramCredentialsResponseData())
                    .results().stream().anyMatch(result -> result.user().equals(user)));
        }
    }
}
