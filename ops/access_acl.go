package ops

import (
	"fmt"
	"net/netip"
	"strings"
	"unicode"

	"github.com/cpnode/cpnode/store"
)

// ACL allows or denies one operation on matching resources to one principal. The values are Kafka's, except for SUBJECT.
type ACL struct {
	ResourceType string `json:"resource_type" oneof:"TOPIC,GROUP,CLUSTER,TRANSACTIONAL_ID,DELEGATION_TOKEN,USER,SUBJECT"`
	ResourceName string `json:"resource_name" maxlen:"1024" doc:"* for all; the cluster resource is named kafka-cluster."`
	PatternType  string `json:"pattern_type" default:"LITERAL" oneof:"LITERAL,PREFIXED"`
	Principal    string `json:"principal" maxlen:"1024" doc:"User:NAME, User:* for all, or Group:NAME for the OAuth tokens that name this group."`
	Host         string `json:"host" default:"*" maxlen:"64" doc:"The client's IP address, a network such as 10.0.0.0/8, or * for all."`
	Operation    string `json:"operation" oneof:"ALL,READ,WRITE,CREATE,DELETE,ALTER,DESCRIBE,CLUSTER_ACTION,DESCRIBE_CONFIGS,ALTER_CONFIGS,IDEMPOTENT_WRITE,CREATE_TOKENS,DESCRIBE_TOKENS,TWO_PHASE_COMMIT"`
	Permission   string `json:"permission" default:"ALLOW" oneof:"ALLOW,DENY"`
}

// Values of the fields of an ACL. Package access defines the operations.
const (
	ResourceTopic           = "TOPIC"
	ResourceGroup           = "GROUP"
	ResourceCluster         = "CLUSTER"
	ResourceTransactionalID = "TRANSACTIONAL_ID"
	ResourceSubject         = "SUBJECT" // of the schema registry
	ClusterName             = "kafka-cluster"
	Wildcard                = "*"

	PatternLiteral  = "LITERAL"
	PatternPrefixed = "PREFIXED"
	PatternMatch    = "MATCH" // in a filter: every ACL that applies to the name

	Allow = "ALLOW"
	Deny  = "DENY"

	GroupPrefix = "Group:" // of a principal that is a group of the OAuth provider
)

// ACLsPerRequest bounds the log entries of create-acls and delete-acls.
const ACLsPerRequest = 250

// Covers reports whether the ACL's pattern matches a resource name. The caller must check the resource type.
func (a *ACL) Covers(name string) bool {
	if a.PatternType == PatternPrefixed {
		return strings.HasPrefix(name, a.ResourceName)
	}
	return a.ResourceName == name || a.ResourceName == Wildcard
}

// NamesGroup reports whether the principal is a group of the OAuth provider.
func (a *ACL) NamesGroup() bool { return strings.HasPrefix(a.Principal, GroupPrefix) }

// Network returns the range of addresses that Host matches. The result is not valid if Host is "*" or malformed.
func (a *ACL) Network() netip.Prefix {
	if addr, err := netip.ParseAddr(a.Host); err == nil {
		return netip.PrefixFrom(addr.Unmap(), addr.Unmap().BitLen())
	}
	network, _ := netip.ParsePrefix(a.Host)
	return network
}

// checkACLs returns an error if the request has too many ACLs, or an invalid one.
func checkACLs(acls []ACL) error {
	if err := atMost("acls", len(acls), ACLsPerRequest); err != nil {
		return err
	}
	for i := range acls {
		if err := acls[i].check(fmt.Sprintf("acls[%d].", i)); err != nil {
			return err
		}
	}
	return nil
}

// check returns an INVALID_REQUEST error if the ACL could never match. pathPrefix is its path in the request, with a final dot.
func (a *ACL) check(pathPrefix string) error {
	kind, name, _ := strings.Cut(a.Principal, ":")
	switch {
	case a.ResourceName == "":
		return invalid(pathPrefix+"resource_name", "must not be empty; * matches all")
	case a.ResourceType == ResourceCluster && a.ResourceName != ClusterName:
		return invalid(pathPrefix+"resource_name", "the cluster resource is named %s", ClusterName)
	case (kind != "User" && !a.NamesGroup()) || name == "":
		return invalid(pathPrefix+"principal", "must be User:NAME or Group:NAME")
	case a.NamesGroup() && name == Wildcard:
		return invalid(pathPrefix+"principal", "groups have no wildcard; User:* matches all")
	case a.NamesGroup() && strings.ContainsFunc(name, unicode.IsControl):
		return invalid(pathPrefix+"principal", "the name of a group must not have control characters")
	case a.Host != Wildcard && !a.Network().IsValid():
		return invalid(pathPrefix+"host", "must be an IP address, a network or *: host names are not resolved")
	}
	return nil
}

// splitACLs divides acls into those that are stored and those that are not, and drops duplicates.
func splitACLs(tx *store.ReadTx, acls []ACL) (stored, missing []store.ACL, err error) {
	seen := map[ACL]bool{}
	for _, acl := range acls {
		has, err := tx.HasACL(store.ACL(acl))
		switch {
		case err != nil:
			return nil, nil, err
		case seen[acl]:
		case has:
			stored = append(stored, store.ACL(acl))
		default:
			missing = append(missing, store.ACL(acl))
		}
		seen[acl] = true
	}
	return stored, missing, nil
}

// writeACLs returns the write of a decision that calls write for each ACL. It returns nil if there are none, so that no entry is
// logged.
func writeACLs(acls []store.ACL, write func(*store.WriteTx, store.ACL) error) func(*store.WriteTx) error {
	if len(acls) == 0 {
		return nil
	}
	return func(tx *store.WriteTx) error {
		return each(acls, func(acl store.ACL) error { return write(tx, acl) })
	}
}
