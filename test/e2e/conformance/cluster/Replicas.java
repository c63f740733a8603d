package conformance;

import java.util.Optional;
import kafka.cluster.Partition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;

/** Stands in for a broker's ReplicaManager and LogManager, as far as tests use them to find leaders and offsets. */
record Replicas(Broker broker) {
    public Optional<Partition> onlinePartition(TopicPartition partition) {
        if (broker.isShutdown()) {
            return Optional.empty();
        }
        int self = broker.config().brokerId();
        return broker.metadataCache().partition(partition.topic(), partition.partition())
            .filter(state -> state.leaderId() == self || state.replicaNodes().contains(self))
            .map(state -> StandIn.of(Partition.class, new Replica(self, localLog(partition), state)));
    }

    public Optional<?> localLog(TopicPartition partition) {
        return broker.metadataCache().partition(partition.topic(), partition.partition())
            .map(state -> StandIn.of(Release.LOG, new Log(broker, partition)));
    }

    public Optional<?> getLog(TopicPartition partition) {
        return localLog(partition);
    }

    public Optional<?> getLog(TopicPartition partition, boolean isFuture) {
        return isFuture ? Optional.empty() : localLog(partition);
    }

    public Replicas logManager() {
        return this;
    }

    private record Replica(int self, Optional<?> log, MetadataResponsePartition state) {
        public boolean isLeader() {
            return state.leaderId() == self;
        }

        public Optional<?> leaderLogIfLocal() {
            return isLeader() ? log : Optional.empty();
        }

        public Optional<Integer> leaderReplicaIdOpt() {
            return Optional.of(state.leaderId());
        }

        public int getLeaderEpoch() {
            return state.leaderEpoch();
        }
    }
}
