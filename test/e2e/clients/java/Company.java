import static org.apache.kafka.common.acl.AclOperation.ALL;
import static org.apache.kafka.common.acl.AclOperation.READ;
import static org.apache.kafka.common.acl.AclOperation.WRITE;
import static org.apache.kafka.common.resource.ResourceType.GROUP;
import static org.apache.kafka.common.resource.ResourceType.TOPIC;
import static org.apache.kafka.common.resource.ResourceType.TRANSACTIONAL_ID;

import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;

/** Company ADDR gives the source of ../rehearsal its topics, and each of its applications few permissions. */
public class Company {
    public static void main(String[] args) throws Exception {
        allow("shop", WRITE, TOPIC, "orders", "jobs");
        allow("classic", READ, TOPIC, "orders");
        allow("classic", READ, GROUP, "classic");
        allow("share", READ, TOPIC, "jobs");
        allow("share", READ, GROUP, "share");
        allow("streams", READ, TOPIC, "orders");
        allow("streams", WRITE, TOPIC, "counted");
        for (var type : List.of(TOPIC, GROUP, TRANSACTIONAL_ID)) {
            allow("streams", ALL, type, "streams");
        }
        allow("connect", READ, TOPIC, "orders");
        allow("connect", WRITE, TOPIC, "lines");
        allow("connect", ALL, TOPIC, "connect-");
        allow("connect", READ, GROUP, "connect");
        Source.main(new String[] {args[0], "orders", "jobs", "counted", "lines"});

        // Only the source gets this. After a move, the default would skip the queued jobs unless the start offsets came along.
        var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
        try (var admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, "share"), List.of(earliest))).all().get();
        }
    }

    static void allow(String user, AclOperation operation, ResourceType type, String... prefixes) {
        for (var prefix : prefixes) {
            Source.acls.add(new AclBinding(new ResourcePattern(type, prefix, PatternType.PREFIXED),
                new AccessControlEntry("User:" + user, "*", operation, AclPermissionType.ALLOW)));
        }
    }
}
