package conformance;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.IntSupplier;
import java.util.stream.Collectors;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseBroker;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;

/** Stands in for a broker's MetadataCache, with Metadata requests to that broker. Each release adds the methods that only it has. */
class MetadataView {
    private final IntSupplier port;

    MetadataView(IntSupplier port) {
        this.port = port;
    }

    private MetadataResponseData fetchUnchanged() {
        return Wire.call(port.getAsInt(), new MetadataRequestData().setTopics(null), 12, new MetadataResponseData());
    }

    private MetadataResponseData fetch() {
        MetadataResponseData metadata = fetchUnchanged();
        BrokerIds.forTest(metadata);
        return metadata;
    }

    /** Returns the id that cpnode has given to this broker. */
    Optional<Integer> ownId() {
        return fetchUnchanged().brokers().stream().filter(b -> b.port() == port.getAsInt()).map(MetadataResponseBroker::nodeId).findAny();
    }

    int brokerCount() {
        return fetch().brokers().size();
    }

    String clusterId() {
        return fetch().clusterId();
    }

    Map<String, List<MetadataResponsePartition>> topics() {
        return fetch().topics().stream().collect(Collectors.toMap(MetadataResponseTopic::name, MetadataResponseTopic::partitions));
    }

    Map<String, Uuid> topicIds() {
        return fetch().topics().stream().collect(Collectors.toMap(MetadataResponseTopic::name, MetadataResponseTopic::topicId));
    }

    Optional<MetadataResponsePartition> partition(String topic, int index) {
        return topics().getOrDefault(topic, List.of()).stream().filter(partition -> partition.partitionIndex() == index).findAny();
    }

    public Optional<Integer> numPartitions(String topic) {
        return Optional.ofNullable(topics().get(topic)).map(List::size);
    }

    public boolean contains(String topic) {
        return topics().containsKey(topic);
    }

    public boolean hasAliveBroker(int number) {
        return fetch().brokers().find(number) != null;
    }
}
