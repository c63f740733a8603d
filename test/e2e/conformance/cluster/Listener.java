package conformance;

import java.io.IOException;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.List;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder;
import org.apache.kafka.common.utils.Utils;

/** One listener of a broker. It keeps its ports when the broker restarts, so that clients find it again. */
final class Listener {
    final String name;
    /** The user as whom a relay logs in, or null if clients connect to the broker itself. */
    final String relayedUser;
    private final SecurityProtocol protocol;
    private int brokerPort;
    private int clientPort;
    private LoginRelay relay;

    Listener(String name, SecurityProtocol protocol, String relayedUser) {
        this.name = name;
        this.protocol = protocol;
        this.relayedUser = relayedUser;
    }

    static List<Listener> of(KafkaConfig config) {
        List<Listener> listeners = new ArrayList<>();
        for (String endpoint : config.originals().get("listeners").toString().split(",")) {
            ListenerName name = ListenerName.normalised(endpoint.substring(0, endpoint.indexOf(':')).trim());
            if (!name.value().startsWith("CONTROLLER")) {
                SecurityProtocol protocol = Release.protocolOf(config, name);
                listeners.add(new Listener(name.value(), protocol, relayedUser(config, name, protocol)));
            }
        }
        return listeners;
    }

    /** A super user needs no relay: cpnode lets a client that has not logged in do everything. */
    private static String relayedUser(KafkaConfig config, ListenerName name, SecurityProtocol protocol) {
        if (protocol != SecurityProtocol.PLAINTEXT || !Acls.areEnforced(config)) {
            return null;
        }
        Class<?> type = config.getClass("principal.builder.class");
        KafkaPrincipal principal = KafkaPrincipal.ANONYMOUS;
        if (type != DefaultKafkaPrincipalBuilder.class) {
            var builder = (KafkaPrincipalBuilder) Utils.newInstance(type);
            principal = builder.build(new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), name.value()));
        }
        List<String> superUsers = List.of(config.originals().getOrDefault("super.users", "").toString().split(";"));
        return superUsers.contains(principal.toString()) ? null : principal.getName();
    }

    void open() throws IOException {
        if (brokerPort == 0) {
            brokerPort = Program.freePort();
        }
        if (relayedUser != null) {
            relay = new LoginRelay(clientPort, brokerPort, relayedUser);
        }
        clientPort = relay == null ? brokerPort : relay.port();
    }

    void close() throws IOException, InterruptedException {
        if (relay != null) {
            relay.close();
            relay = null;
        }
    }

    void forgetPorts() {
        brokerPort = 0;
        clientPort = 0;
    }

    int port() {
        return clientPort;
    }

    String boundAddress() {
        return nameInCpnode() + "://127.0.0.1:" + brokerPort;
    }

    String advertisedAddress() {
        return nameInCpnode() + "://localhost:" + clientPort;
    }

    String protocolEntry() {
        return nameInCpnode() + ":" + (relayedUser == null ? protocol : SecurityProtocol.SASL_PLAINTEXT);
    }

    /** A relayed listener uses SASL, and cpnode rejects that for a listener named PLAINTEXT. */
    private String nameInCpnode() {
        return relayedUser != null && name.equals(SecurityProtocol.PLAINTEXT.name) ? "RELAYED" : name;
    }

    boolean hasTls() {
        return protocol == SecurityProtocol.SSL || protocol == SecurityProtocol.SASL_SSL;
    }

    boolean hasSasl() {
        return protocol == SecurityProtocol.SASL_PLAINTEXT || protocol == SecurityProtocol.SASL_SSL;
    }
}
