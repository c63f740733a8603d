package conformance;

import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ApiError;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.server.authorizer.Authorizer;

/** Stands in for Kafka's ControllerServer and its Controller, with requests to any broker. */
record Controller(Cluster cluster) {
    public Controller controller() {
        return this;
    }

    public boolean isActive() {
        return true;
    }

    public String clusterId() {
        return cluster.anyBroker().clusterId();
    }

    public Optional<Authorizer> authorizer() {
        return cluster.anyBroker().authorizer();
    }

    public Optional<?> authorizerPlugin() {
        return cluster.anyBroker().authorizerPlugin();
    }

    public CompletableFuture<Map<String, Uuid>> findAllTopicIds(Object context) {
        return CompletableFuture.completedFuture(cluster.anyBroker().metadataCache().topicIds());
    }

    public CompletableFuture<Map<String, ResultOrError<Uuid>>> findTopicIds(Object context, Collection<String> names) {
        Map<String, Uuid> ids = cluster.anyBroker().metadataCache().topicIds();
        Map<String, ResultOrError<Uuid>> results = new HashMap<>();
        ApiError unknown = new ApiError(Errors.UNKNOWN_TOPIC_OR_PARTITION);
        for (String name : names) {
            results.put(name, ids.containsKey(name) ? ResultOrError.of(ids.get(name)) : ResultOrError.of(unknown));
        }
        return CompletableFuture.completedFuture(results);
    }
}
