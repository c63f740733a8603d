package conformance;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntSupplier;
import java.util.stream.Stream;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.CreateAclsResponseData;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsResponseData;
import org.apache.kafka.common.message.DescribeAclsResponseData;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.common.requests.DescribeAclsRequest;
import org.apache.kafka.common.requests.DescribeAclsResponse;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.Resource;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.AclDeleteResult.AclBindingDeleteResult;

/** Stands in for the Authorizer through which tests change and read ACLs, with requests to one broker. */
final class Acls {
    private static final short VERSION = 3;

    private final IntSupplier port;

    Acls(IntSupplier port) {
        this.port = port;
    }

    static boolean areEnforced(KafkaConfig config) {
        return !config.originals().getOrDefault("authorizer.class.name", "").toString().isEmpty();
    }

    /** Kafka without an authorizer allows everything, whereas cpnode applies ACLs to every client that has logged in. */
    void allowEverything() {
        var entry = new AccessControlEntry("User:*", "*", AclOperation.ALL, AclPermissionType.ALLOW);
        createAcls(null, Stream.of(ResourceType.CLUSTER, ResourceType.TOPIC, ResourceType.GROUP, ResourceType.TRANSACTIONAL_ID)
            .map(type -> new ResourcePattern(type, type == ResourceType.CLUSTER ? Resource.CLUSTER_NAME : "*", PatternType.LITERAL))
            .map(pattern -> new AclBinding(pattern, entry))
            .toList());
    }

    public List<CompletableFuture<AclCreateResult>> createAcls(Object context, List<AclBinding> bindings) {
        var request = new CreateAclsRequestData().setCreations(bindings.stream().map(CreateAclsRequest::aclCreation).toList());
        return Wire.call(port.getAsInt(), request, VERSION, new CreateAclsResponseData()).results().stream().map(result -> {
            Wire.check(result.errorCode(), result.errorMessage());
            return CompletableFuture.completedFuture(AclCreateResult.SUCCESS);
        }).toList();
    }

    public List<CompletableFuture<AclDeleteResult>> deleteAcls(Object context, List<AclBindingFilter> filters) {
        var request = new DeleteAclsRequestData().setFilters(filters.stream().map(DeleteAclsRequest::deleteAclsFilter).toList());
        return Wire.call(port.getAsInt(), request, VERSION, new DeleteAclsResponseData()).filterResults().stream().map(result -> {
            Wire.check(result.errorCode(), result.errorMessage());
            var deleted = result.matchingAcls().stream().map(DeleteAclsResponse::aclBinding).map(AclBindingDeleteResult::new).toList();
            return CompletableFuture.completedFuture(new AclDeleteResult(deleted));
        }).toList();
    }

    public List<AclBinding> acls(AclBindingFilter filter) {
        var request = new DescribeAclsRequest.Builder(filter).build(VERSION).data();
        var response = Wire.call(port.getAsInt(), request, VERSION, new DescribeAclsResponseData());
        Wire.check(response.errorCode(), response.errorMessage());
        return DescribeAclsResponse.aclBindings(response.resources());
    }
}
