package largecluster

import (
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/ops"
)

// retentionMs is the retention.ms of every topic, a week.
const retentionMs = "604800000"

// aclsOf returns all ACLs. One in 50 is a prefixed ACL of teamUser, and the others give services access to single topics.
func aclsOf(s Size) []ops.ACL {
	allow := func(user, operation, resourceType, pattern, name string) ops.ACL {
		return ops.ACL{
			Principal: "User:" + user, Operation: operation, ResourceType: resourceType, PatternType: pattern, ResourceName: name,
			Host: ops.Wildcard, Permission: ops.Allow,
		}
	}
	var acls []ops.ACL
	for _, resourceType := range []string{ops.ResourceTopic, ops.ResourceGroup, ops.ResourceTransactionalID} {
		acls = append(acls, allow(teamUser, "ALL", resourceType, ops.PatternPrefixed, "team-0."))
	}
	for i := len(acls); i < s.acls(); i++ {
		if i%50 == 0 {
			acls = append(acls, allow(teamUser, "READ", ops.ResourceTopic, ops.PatternPrefixed, fmt.Sprintf("project-%d.", i)))
		} else {
			acls = append(acls, allow(serviceName(i%s.services()), "READ", ops.ResourceTopic, ops.PatternLiteral, topicName(i)))
		}
	}
	return acls
}

// declaration returns a file for `cpnode apply` that matches the topics and ACLs of the filled cluster.
func declaration(s Size) string {
	var file strings.Builder
	file.WriteString("topics:\n")
	for i := range s.topics() {
		fmt.Fprintf(&file, "  - {name: %s, partitions: %d, config: {retention.ms: %s}}\n", topicName(i), partitionsPerTopic, retentionMs)
	}
	file.WriteString("acls:\n")
	keys := map[string]string{ops.ResourceTopic: "topics", ops.ResourceGroup: "groups", ops.ResourceTransactionalID: "transactional_ids"}
	for _, acl := range aclsOf(s) {
		name := acl.ResourceName
		if acl.PatternType == ops.PatternPrefixed {
			name += "*"
		}
		user := strings.TrimPrefix(acl.Principal, "User:")
		fmt.Fprintf(&file, "  - {user: %s, allow: [%s], %s: [%q]}\n", user, strings.ToLower(acl.Operation), keys[acl.ResourceType], name)
	}
	return file.String()
}

// avroSchema returns a version of a subject. Each version adds an optional field.
func avroSchema(subject, version int) string {
	fields := []string{`{"name":"id","type":"long"}`}
	for i := range version {
		fields = append(fields, fmt.Sprintf(`{"name":"field%d","type":["null","string"],"default":null}`, i))
	}
	return fmt.Sprintf(`{"type":"record","name":"Event%d","fields":[%s]}`, subject, strings.Join(fields, ","))
}
