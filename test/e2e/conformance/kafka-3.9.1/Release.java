package conformance;

import java.util.List;
import java.util.Optional;
import java.util.function.IntSupplier;
import kafka.log.UnifiedLog;
import kafka.server.KafkaConfig;
import net.bytebuddy.implementation.bind.annotation.Argument;
import org.apache.kafka.common.message.UpdateMetadataRequestData.UpdateMetadataPartitionState;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.server.authorizer.Authorizer;

/** What is particular to the classes of Kafka 3.9. */
public final class Release {
    static final List<Class<?>> HOOKS = List.of(Release.class, StreamsHooks.class);
    static final Class<?> LOG = UnifiedLog.class;

    private Release() {}

    /** A test that names no kind of quorum would start ZooKeeper and a real broker. */
    @Replaces("kafka.utils.TestInfoUtils$")
    public static boolean isKRaft() {
        return true;
    }

    /** The original also looks for the topic's files. */
    @Replaces("kafka.utils.TestUtils$")
    public static void verifyTopicDeletion(@Argument(1) String topic) throws Exception {
        Cluster.current().awaitDeletion(topic);
    }

    static SecurityProtocol protocolOf(KafkaConfig config, ListenerName listener) {
        return config.effectiveListenerSecurityProtocolMap().apply(listener);
    }

    static Object plugin(Authorizer authorizer) {
        return authorizer;
    }

    static MetadataView metadataView(IntSupplier port) {
        return new MetadataView(port) {
            public Optional<UpdateMetadataPartitionState> getPartitionInfo(String topic, int index) {
                return partition(topic, index).map(p -> new UpdateMetadataPartitionState()
                    .setTopicName(topic)
                    .setPartitionIndex(index)
                    .setLeader(p.leaderId())
                    .setLeaderEpoch(p.leaderEpoch())
                    .setIsr(p.isrNodes())
                    .setReplicas(p.replicaNodes()));
            }
        };
    }
}
