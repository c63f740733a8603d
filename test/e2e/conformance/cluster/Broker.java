package conformance;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.server.authorizer.Authorizer;

/** One process of cpnode broker. Its public methods stand in for those of Kafka's BrokerServer, and of its parts. */
final class Broker {
    private static final Set<String> MECHANISMS = Set.of("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER");

    private final Cluster cluster;
    private final KafkaConfig config;
    /** The harness's own requests, and those between brokers, need no login here. */
    private final Listener harness = new Listener("HARNESS", SecurityProtocol.PLAINTEXT, null);
    private final List<Listener> listeners = new ArrayList<>(List.of(harness));
    private volatile Program program;
    private int starts;

    Broker(Cluster cluster, KafkaConfig config) {
        this.cluster = cluster;
        this.config = config;
        listeners.addAll(Listener.of(config));
    }

    public void startup() throws Exception {
        if (program != null) {
            return;
        }
        String endpoint = cluster.startNode(config);
        while (program == null) {
            String name = "broker-" + config.brokerId();
            Path files = cluster.folder.resolve(name + "-" + ++starts);
            for (Listener listener : listeners) {
                listener.open();
            }
            try {
                program = Program.start(files, settings(files), "broker", "--name", name, "--endpoints", endpoint);
            } catch (Program.PortTaken e) {
                kill();
                listeners.forEach(Listener::forgetPorts);
            }
        }
        Cluster.await("the broker lists itself", () -> metadataCache().ownId().isPresent());
        BrokerIds.add(config.brokerId(), metadataCache().ownId().orElseThrow());
        cluster.admit(this, listeners);
    }

    private Map<String, String> settings(Path files) throws Exception {
        Map<String, String> settings = Settings.of(config.originals());
        settings.put("object.store.url", cluster.objectStore());
        settings.put("listeners", join(Listener::boundAddress));
        settings.put("advertised.listeners", join(Listener::advertisedAddress));
        settings.put("listener.security.protocol.map", join(Listener::protocolEntry));
        if (listeners.stream().anyMatch(Listener::hasTls)) {
            settings.putAll(Tls.settings(config.values(), files));
        }
        if (listeners.stream().anyMatch(Listener::hasSasl)) {
            List<String> enabled = config.getList("sasl.enabled.mechanisms").stream().filter(MECHANISMS::contains).toList();
            settings.put("sasl.enabled.mechanisms", String.join(",", enabled));
        }
        return settings;
    }

    private String join(Function<Listener, String> part) {
        return listeners.stream().map(part).collect(Collectors.joining(","));
    }

    public void shutdown() throws Exception {
        Program stopping = program;
        program = null;
        if (stopping != null) {
            stopping.stop();
            kill();
            cluster.awaitBrokerLists();
        }
    }

    public void shutdown(Duration timeout) throws Exception {
        shutdown();
    }

    public void awaitShutdown() {
        // shutdown has waited already.
    }

    void kill() throws IOException, InterruptedException {
        if (program != null) {
            program.kill();
            program = null;
        }
        for (Listener listener : listeners) {
            listener.close();
        }
    }

    int harnessPort() {
        return harness.port();
    }

    public KafkaConfig config() {
        return config;
    }

    public boolean isShutdown() {
        return program == null;
    }

    public BrokerState brokerState() {
        return isShutdown() ? BrokerState.NOT_RUNNING : BrokerState.RUNNING;
    }

    public int boundPort(ListenerName name) {
        return listeners.stream().filter(listener -> listener.name.equals(name.value())).findFirst().orElseThrow().port();
    }

    public String clusterId() {
        return metadataCache().clusterId();
    }

    /** Tests also ask brokers that they have stopped, and expect what the cluster last knew. */
    public MetadataView metadataCache() {
        return Release.metadataView(() -> (isShutdown() ? cluster.anyBroker() : this).harnessPort());
    }

    public Replicas logManager() {
        return new Replicas(this);
    }

    public Replicas replicaManager() {
        return new Replicas(this);
    }

    public Optional<Authorizer> authorizer() {
        Acls acls = new Acls(() -> (isShutdown() ? cluster.anyBroker() : this).harnessPort());
        return Acls.areEnforced(config) ? Optional.of(StandIn.of(Authorizer.class, acls)) : Optional.empty();
    }

    public Optional<?> authorizerPlugin() {
        return authorizer().map(Release::plugin);
    }

    public Broker socketServer() {
        return this;
    }

    public Broker dataPlaneRequestProcessor() {
        return this;
    }

    public boolean isConsumerGroupProtocolEnabled() {
        return true;
    }
}
