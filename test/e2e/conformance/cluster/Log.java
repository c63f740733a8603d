package conformance;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.DescribeProducersRequestData;
import org.apache.kafka.common.message.DescribeProducersRequestData.TopicRequest;
import org.apache.kafka.common.message.DescribeProducersResponseData;
import org.apache.kafka.common.message.ListOffsetsRequestData;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsTopic;
import org.apache.kafka.common.message.ListOffsetsResponseData;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.storage.internals.log.ProducerStateEntry;

/** Stands in for a partition's UnifiedLog, as far as ListOffsets and DescribeProducers reveal it. */
record Log(Broker broker, TopicPartition partition) {
    private record Producer(long producerId, short producerEpoch) {}

    public long logStartOffset() {
        return offset(ListOffsetsRequest.EARLIEST_TIMESTAMP);
    }

    public long logEndOffset() {
        return offset(ListOffsetsRequest.LATEST_TIMESTAMP);
    }

    public long highWatermark() {
        return logEndOffset();
    }

    public Log producerStateManager() {
        return this;
    }

    public Map<Long, ProducerStateEntry> activeProducers() {
        var topic = new TopicRequest().setName(partition.topic()).setPartitionIndexes(List.of(partition.partition()));
        var request = new DescribeProducersRequestData();
        request.topics().add(topic);
        var response = Wire.call(broker.harnessPort(), request, 0, new DescribeProducersResponseData());
        var result = response.topics().iterator().next().partitions().getFirst();
        Wire.check(result.errorCode(), result.errorMessage());

        Map<Long, ProducerStateEntry> entries = new HashMap<>();
        for (var producer : result.activeProducers()) {
            Producer entry = new Producer(producer.producerId(), (short) producer.producerEpoch());
            entries.put(producer.producerId(), StandIn.of(ProducerStateEntry.class, entry));
        }
        return entries;
    }

    private long offset(long timestamp) {
        var asked = new ListOffsetsPartition().setPartitionIndex(partition.partition()).setTimestamp(timestamp);
        var topic = new ListOffsetsTopic().setName(partition.topic()).setPartitions(List.of(asked));
        var request = new ListOffsetsRequestData().setReplicaId(ListOffsetsRequest.CONSUMER_REPLICA_ID).setTopics(List.of(topic));
        var result = Wire.call(broker.harnessPort(), request, 7, new ListOffsetsResponseData()).topics().getFirst().partitions().getFirst();
        Wire.check(result.errorCode(), "ListOffsets of " + partition);
        return result.offset();
    }
}
