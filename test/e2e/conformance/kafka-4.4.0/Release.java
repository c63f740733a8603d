package conformance;

import java.util.List;
import java.util.Optional;
import java.util.function.IntSupplier;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.storage.internals.log.UnifiedLog;

/** What is particular to the classes of Kafka 4.4. */
final class Release {
    static final List<Class<?>> HOOKS = List.of(TestKitHooks.class);
    static final Class<?> LOG = UnifiedLog.class;

    private Release() {}

    static SecurityProtocol protocolOf(KafkaConfig config, ListenerName listener) {
        return config.effectiveListenerSecurityProtocolMap().get(listener);
    }

    static Object plugin(Authorizer authorizer) {
        return Plugin.wrapInstance(authorizer, null, "authorizer.class.name");
    }

    static MetadataView metadataView(IntSupplier port) {
        return new MetadataView(port) {
            public Optional<LeaderAndIsr> getLeaderAndIsr(String topic, int index) {
                return partition(topic, index)
                    .map(p -> new LeaderAndIsr(p.leaderId(), p.leaderEpoch(), p.isrNodes(), LeaderRecoveryState.RECOVERED, 0));
            }
        };
    }
}
