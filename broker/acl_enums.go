package broker

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// enumNames maps the numbers of a Kafka enum to the control plane's names. The empty name is ANY, which only filters have.
type enumNames[N ~int8] []string

const unknownName = "UNKNOWN"

var (
	aclResources = enumNames[kmsg.ACLResourceType]{
		unknownName, "", ops.ResourceTopic, ops.ResourceGroup, ops.ResourceCluster, ops.ResourceTransactionalID, "DELEGATION_TOKEN", "USER",
	}
	aclPatterns    = enumNames[kmsg.ACLResourcePatternType]{unknownName, "", ops.PatternMatch, ops.PatternLiteral, ops.PatternPrefixed}
	aclPermissions = enumNames[kmsg.ACLPermissionType]{unknownName, "", ops.Deny, ops.Allow}
	aclOperations  = enumNames[kmsg.ACLOperation]{
		unknownName, "", "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION",
		"DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE", "CREATE_TOKENS", "DESCRIBE_TOKENS", "TWO_PHASE_COMMIT",
	}
)

func (w enumNames[N]) name(n N) string {
	if n < 0 || int(n) >= len(w) {
		return unknownName
	}
	return w[n]
}

// exact is like name, but spells out ANY: the control plane would replace an empty field by a default.
func (w enumNames[N]) exact(n N) string { return cmp.Or(w.name(n), "ANY") }

func (w enumNames[N]) number(word string) N { return N(max(slices.Index(w, word), 0)) }
