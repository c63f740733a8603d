package conformance;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.message.CreateTopicsRequestData;
import org.apache.kafka.common.message.CreateTopicsRequestData.CreatableTopic;
import org.apache.kafka.common.message.CreateTopicsResponseData;
import org.apache.kafka.common.utils.Utils;

/**
 * The processes of one test. Like Kafka's own harness, it has a controller that the test does not stop, and brokers that it may:
 * a node without a Kafka listener, and stateless brokers. They share a directory as their object store.
 */
final class Cluster {
    /** Counts the clusters that have started, so that a test which needs none is not counted as passed. */
    static final AtomicInteger STARTED = new AtomicInteger();

    private static volatile Path logs;
    private static volatile Cluster current;

    final Path folder;
    private final Path data;
    private final Map<?, ?> controllerConfig;
    private final List<Broker> brokers = new CopyOnWriteArrayList<>();
    private final Map<String, String> passwords = new HashMap<>();
    private final Set<String> createdUsers = ConcurrentHashMap.newKeySet();
    private Program node;
    private Expirers expirers;
    private String endpoint;

    private Cluster(Map<?, ?> controllerConfig) throws IOException {
        this.controllerConfig = controllerConfig;
        folder = Files.createTempDirectory(logs, "cluster-");
        data = Files.createTempDirectory("cpnode-");
        Files.createDirectory(data.resolve("bucket"));
    }

    /** Makes a new cluster the current one. It has no processes until a broker starts. */
    static Cluster open(Map<?, ?> controllerConfig) throws IOException, InterruptedException {
        closeCurrent();
        BrokerIds.reset();
        current = new Cluster(controllerConfig);
        return current;
    }

    /** Names the folder for the configurations and logs of the next clusters. */
    static void logTo(Path folder) {
        logs = folder;
    }

    static Cluster current() {
        return current;
    }

    /** A test whose setup fails may never close its cluster. */
    static void closeCurrent() throws IOException, InterruptedException {
        Cluster cluster = current;
        current = null;
        if (cluster != null) {
            cluster.close();
        }
    }

    /** Returns whether a method of this test class has opened the cluster. The folder of its logs is named Class#method. */
    boolean belongsTo(String testClass) {
        return folder.getParent().getFileName().toString().startsWith(testClass + "#");
    }

    Broker addBroker(KafkaConfig config) {
        Broker broker = new Broker(this, config);
        brokers.add(broker);
        return broker;
    }

    void addUser(String name, String password) {
        passwords.put(name, password);
    }

    List<Broker> running() {
        return brokers.stream().filter(broker -> !broker.isShutdown()).toList();
    }

    Broker anyBroker() {
        return running().stream().findFirst().orElseThrow(() -> new IllegalStateException("no broker is running"));
    }

    String objectStore() {
        return data.resolve("bucket").toUri().toString();
    }

    /** Returns the node's URL. The node starts with the first broker, since Kafka's brokers have settings that cpnode's node needs. */
    synchronized String startNode(KafkaConfig brokerConfig) throws IOException, InterruptedException {
        while (node == null) {
            Map<Object, Object> kafka = new HashMap<>(controllerConfig);
            kafka.putAll(brokerConfig.originals());
            Map<String, String> settings = Settings.of(kafka);
            String address = "127.0.0.1:" + Program.freePort();
            settings.put("http.addr", address);
            settings.put("raft.addr", "127.0.0.1:0");
            settings.put("node.id", "controller");
            settings.put("data.dir", Files.createTempDirectory(data, "node-").toString());
            settings.put("object.store.url", objectStore());
            try {
                node = Program.start(folder.resolve("node"), settings, "serve");
                endpoint = "http://" + address;
                expirers = new Expirers(kafka, endpoint);
                STARTED.incrementAndGet();
            } catch (Program.PortTaken e) {
                continue;
            }
        }
        return endpoint;
    }

    /** Stores the users that a broker's clients log in as, and waits until every broker lists the running ones. */
    synchronized void admit(Broker broker, List<Listener> listeners) throws Exception {
        listeners.stream().filter(Listener::hasSasl).forEach(l -> passwords.putAll(Users.ofJaas(l.name)));
        listeners.stream().filter(l -> l.relayedUser != null).forEach(l -> passwords.put(l.relayedUser, LoginRelay.PASSWORD));
        for (var user : passwords.entrySet()) {
            if (createdUsers.add(user.getKey())) {
                Users.create(broker.harnessPort(), user.getKey(), user.getValue());
            }
        }
        if (!Acls.areEnforced(broker.config()) && listeners.stream().anyMatch(l -> l.hasSasl() || l.hasTls())) {
            new Acls(broker::harnessPort).allowEverything();
        }
        awaitBrokerLists();
    }

    void awaitBrokerLists() throws Exception {
        await("all brokers list each other", () -> {
            List<Broker> running = running();
            return running.stream().allMatch(broker -> broker.metadataCache().brokerCount() == running.size());
        });
    }

    /** Waits until the brokers show the same topics, partitions and leaders. */
    void awaitSameMetadata() throws Exception {
        await("all brokers have the same metadata", () -> running().stream().map(b -> b.metadataCache().topics()).distinct().count() <= 1);
    }

    /** Creates __consumer_offsets unless it exists, and waits until every broker has it. */
    void createOffsetsTopic() throws Exception {
        Broker broker = anyBroker();
        String name = Topic.GROUP_METADATA_TOPIC_NAME;
        if (!broker.metadataCache().contains(name)) {
            int partitions = broker.config().getInt("offsets.topic.num.partitions");
            var request = new CreateTopicsRequestData().setTimeoutMs(30_000);
            request.topics().add(new CreatableTopic().setName(name).setNumPartitions(partitions).setReplicationFactor((short) -1));
            Wire.call(broker.harnessPort(), request, 7, new CreateTopicsResponseData())
                .topics()
                .forEach(result -> Wire.check(result.errorCode(), result.errorMessage()));
        }
        await("all brokers have " + name, () -> running().stream().allMatch(each -> each.metadataCache().contains(name)));
    }

    void awaitDeletion(String topic) throws Exception {
        await("topic " + topic + " is gone", () -> running().stream().noneMatch(broker -> broker.metadataCache().contains(topic)));
    }

    static void await(String what, Callable<Boolean> condition) throws Exception {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(30);
        while (!condition.call()) {
            if (System.nanoTime() > deadline) {
                throw new AssertionError("not within 30 s: " + what);
            }
            Thread.sleep(20);
        }
    }

    private void close() throws IOException, InterruptedException {
        if (node != null) {
            expirers.close();
            node.kill();
        }
        for (Broker broker : brokers) {
            broker.kill();
        }
        Utils.delete(data.toFile());
    }
}
