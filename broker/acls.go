package broker

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// words are those of the control plane, by Kafka's numbers. The empty one is ANY, of filters.
type words[N ~int8] []string

const unknownWord = "UNKNOWN"

var (
	aclResources = words[kmsg.ACLResourceType]{
		unknownWord, "", ops.ResourceTopic, ops.ResourceGroup, ops.ResourceCluster, ops.ResourceTransactionalID, "DELEGATION_TOKEN", "USER",
	}
	aclPatterns    = words[kmsg.ACLResourcePatternType]{unknownWord, "", ops.PatternMatch, ops.PatternLiteral, ops.PatternPrefixed}
	aclPermissions = words[kmsg.ACLPermissionType]{unknownWord, "", ops.Deny, ops.Allow}
	aclOperations  = words[kmsg.ACLOperation]{
		unknownWord, "", "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION",
		"DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE", "CREATE_TOKENS", "DESCRIBE_TOKENS", "TWO_PHASE_COMMIT",
	}
)

func (w words[N]) word(n N) string {
	if n < 0 || int(n) >= len(w) {
		return unknownWord
	}
	return w[n]
}

// exact is word where ANY will not do: the control plane has defaults for what is empty.
func (w words[N]) exact(n N) string { return cmp.Or(w.word(n), "ANY") }

func (w words[N]) number(word string) N { return N(max(slices.Index(w, word), 0)) }

// findACLs is those that a filter matches.
func findACLs(ctx context.Context, accounts Accounts, f *kmsg.DeleteACLsRequestFilter) ([]ops.ACL, verdict) {
	r := &ops.DescribeAclsRequest{
		ResourceType: aclResources.word(f.ResourceType), PatternType: aclPatterns.word(f.ResourcePatternType),
		Operation: aclOperations.word(f.Operation), Permission: aclPermissions.word(f.PermissionType),
	}
	if slices.Contains([]string{r.ResourceType, r.PatternType, r.Operation, r.Permission}, unknownWord) {
		return nil, because(kerr.InvalidRequest, "the filter's resource type, pattern type, operation or permission is unknown")
	}
	for to, given := range map[*string]*string{&r.ResourceName: f.ResourceName, &r.Principal: f.Principal, &r.Host: f.Host} {
		if given == nil {
			continue
		}
		if *to = *given; *to == "" { // no ACL has that, and the control plane would take it for any
			return nil, verdict{}
		}
	}
	found, err := accounts.DescribeAcls(ctx, r)
	if err != nil {
		return nil, unanswered(err)
	}
	return found.ACLs, verdict{}
}

// describeACLs lists ACLs by resource.
func (b *Broker) describeACLs(ctx context.Context, c *call, r *kmsg.DescribeACLsRequest) *kmsg.DescribeACLsResponse {
	var found []ops.ACL
	accounts, v := b.accounts(c)
	if accounts != nil {
		found, v = findACLs(ctx, accounts, &kmsg.DeleteACLsRequestFilter{
			ResourceType: r.ResourceType, ResourceName: r.ResourceName, ResourcePatternType: r.ResourcePatternType,
			Principal: r.Principal, Host: r.Host, Operation: r.Operation, PermissionType: r.PermissionType,
		})
	}
	c.reserve(ctx, 2*len(found), 0)
	response := &kmsg.DescribeACLsResponse{ErrorCode: v.code, ErrorMessage: v.why}
	var last *kmsg.DescribeACLsResponseResource
	for _, acl := range found {
		a := numbered(acl)
		if last == nil || last.ResourceType != a.ResourceType || last.ResourceName != a.ResourceName ||
			last.ResourcePatternType != a.ResourcePatternType {
			response.Resources = append(response.Resources, kmsg.DescribeACLsResponseResource{
				ResourceType: a.ResourceType, ResourceName: a.ResourceName, ResourcePatternType: a.ResourcePatternType})
			last = &response.Resources[len(response.Resources)-1]
		}
		last.ACLs = append(last.ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.PermissionType,
		})
	}
	return response
}

// numbered is an ACL in Kafka's numbers.
func numbered(a ops.ACL) kmsg.DeleteACLsResponseResultMatchingACL {
	return kmsg.DeleteACLsResponseResultMatchingACL{
		ResourceType:        aclResources.number(a.ResourceType),
		ResourceName:        a.ResourceName,
		ResourcePatternType: aclPatterns.number(a.PatternType),
		Principal:           a.Principal,
		Host:                a.Host,
		Operation:           aclOperations.number(a.Operation),
		PermissionType:      aclPermissions.number(a.Permission),
	}
}

// worded is an ACL in the words of the control plane.
func worded(a *kmsg.CreateACLsRequestCreation) ops.ACL {
	return ops.ACL{
		ResourceType: aclResources.exact(a.ResourceType),
		ResourceName: a.ResourceName,
		PatternType:  aclPatterns.exact(a.ResourcePatternType),
		Principal:    a.Principal,
		Host:         a.Host,
		Operation:    aclOperations.exact(a.Operation),
		Permission:   aclPermissions.exact(a.PermissionType),
	}
}

// createACLs adds those that are valid.
func (b *Broker) createACLs(ctx context.Context, c *call, r *kmsg.CreateACLsRequest) *kmsg.CreateACLsResponse {
	accounts, refusal := b.accounts(c)
	verdicts := make([]verdict, len(r.Creations))
	var valid []ops.ACL
	for i := range r.Creations {
		verdicts[i] = refusal
		if accounts == nil {
			continue
		}
		one := []ops.ACL{worded(&r.Creations[i])}
		if verdicts[i] = checked(&ops.CreateAclsRequest{ACLs: one}, kerr.InvalidRequest); verdicts[i].code == 0 {
			valid = append(valid, one...)
		}
	}
	written := writeACLs(c, valid, func(some []ops.ACL) verdict {
		return b.changed(accounts.CreateAcls(ctx, &ops.CreateAclsRequest{ACLs: some}))
	})
	b.warnOfIneffectiveDenials(written)
	response := kmsg.NewPtrCreateACLsResponse()
	for i := range r.Creations {
		v := cmp.Or(verdicts[i], written[worded(&r.Creations[i])])
		response.Results = append(response.Results, kmsg.CreateACLsResponseResult{ErrorCode: v.code, ErrorMessage: v.why})
	}
	return response
}

// warnOfIneffectiveDenials logs what the response cannot say: clients show a message only with an error.
func (b *Broker) warnOfIneffectiveDenials(written map[ops.ACL]verdict) {
	for acl, v := range written {
		if acl.Permission != ops.Deny || v.code != 0 {
			continue
		}
		if on, _, _ := b.guard.Summary(); !on {
			b.logger.Warn("kafka: a deny ACL was added while access control is off, so it does not bind unauthenticated clients; " +
				"run cpnode access on")
		}
		return
	}
}

// maxMatchedACLs bounds the answer to filters that match the same again and again. It is more than there can be ACLs.
const maxMatchedACLs = 100_000

// deleteACLs removes those that filters match.
func (b *Broker) deleteACLs(ctx context.Context, c *call, r *kmsg.DeleteACLsRequest) *kmsg.DeleteACLsResponse {
	accounts, v := b.accounts(c)
	response, found := kmsg.NewPtrDeleteACLsResponse(), make([][]ops.ACL, len(r.Filters))
	var all []ops.ACL
	for i := range r.Filters {
		if len(all) > maxMatchedACLs {
			v = because(kerr.InvalidRequest, "the preceding filters match too many ACLs: send this one in a separate request")
		} else if accounts != nil {
			found[i], v = findACLs(ctx, accounts, &r.Filters[i])
		}
		c.reserve(ctx, 2*len(found[i]), 0)
		all = append(all, found[i]...)
		response.Results = append(response.Results, kmsg.DeleteACLsResponseResult{ErrorCode: v.code, ErrorMessage: v.why})
	}
	written := writeACLs(c, all, func(some []ops.ACL) verdict {
		return b.changed(accounts.DeleteAcls(ctx, &ops.DeleteAclsRequest{ACLs: some}))
	})
	for i := range found {
		for _, acl := range found[i] {
			a := numbered(acl)
			a.ErrorCode, a.ErrorMessage = written[acl].code, written[acl].why
			response.Results[i].MatchingACLs = append(response.Results[i].MatchingACLs, a)
		}
	}
	return response
}

// writeACLs takes as few log entries as will do, and tries no more after one has failed.
func writeACLs(c *call, acls []ops.ACL, write func([]ops.ACL) verdict) map[ops.ACL]verdict {
	written := map[ops.ACL]verdict{}
	var v verdict
	for some := range slices.Chunk(acls, ops.ACLsPerRequest) {
		if v.code == 0 {
			v = write(some)
		}
		for _, acl := range some {
			if _, again := written[acl]; !again {
				written[acl] = v
				c.audit(v.code, "%+v", acl)
			}
		}
	}
	return written
}
