package broker

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// findACLs returns the ACLs that a filter matches.
func (b *Broker) findACLs(ctx context.Context, f *kmsg.DeleteACLsRequestFilter) ([]ops.ACL, itemStatus) {
	r := &ops.DescribeAclsRequest{
		ResourceType: aclResources.name(f.ResourceType), PatternType: aclPatterns.name(f.ResourcePatternType),
		Operation: aclOperations.name(f.Operation), Permission: aclPermissions.name(f.PermissionType),
	}
	if slices.Contains([]string{r.ResourceType, r.PatternType, r.Operation, r.Permission}, unknownName) {
		return nil, errorStatus(kerr.InvalidRequest, "the filter's resource type, pattern type, operation or permission is unknown")
	}
	for to, given := range map[*string]*string{&r.ResourceName: f.ResourceName, &r.Principal: f.Principal, &r.Host: f.Host} {
		if given == nil {
			continue
		}
		if *to = *given; *to == "" { // matches no ACL, but the control plane would treat it as a wildcard
			return nil, itemStatus{}
		}
	}
	found, err := b.plane.DescribeAcls(ctx, r)
	if err != nil {
		return nil, planeErrorStatus(err)
	}
	// Kafka's protocol has no number for subjects, and Java's client fails on an ACL of an unknown type.
	return slices.DeleteFunc(found.ACLs, func(a ops.ACL) bool { return a.ResourceType == ops.ResourceSubject }), itemStatus{}
}

// describeACLs lists ACLs by resource.
func (b *Broker) describeACLs(ctx context.Context, c *call, r *kmsg.DescribeACLsRequest) *kmsg.DescribeACLsResponse {
	var found []ops.ACL
	v := admitAccountRequest(c)
	if v.code == 0 {
		found, v = b.findACLs(ctx, &kmsg.DeleteACLsRequestFilter{
			ResourceType: r.ResourceType, ResourceName: r.ResourceName, ResourcePatternType: r.ResourcePatternType,
			Principal: r.Principal, Host: r.Host, Operation: r.Operation, PermissionType: r.PermissionType,
		})
	}
	c.reserve(ctx, 2*len(found), 0)
	response := &kmsg.DescribeACLsResponse{ErrorCode: v.code, ErrorMessage: v.message}
	var last *kmsg.DescribeACLsResponseResource
	for _, acl := range found {
		a := toKafkaACL(acl)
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

// toKafkaACL converts an ACL to Kafka's enums.
func toKafkaACL(a ops.ACL) kmsg.DeleteACLsResponseResultMatchingACL {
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

// fromKafkaACL converts an ACL to the control plane's names.
func fromKafkaACL(a *kmsg.CreateACLsRequestCreation) ops.ACL {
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

// createACLs creates the ACLs of a request that are valid.
func (b *Broker) createACLs(ctx context.Context, c *call, r *kmsg.CreateACLsRequest) *kmsg.CreateACLsResponse {
	rejection := admitAccountRequest(c)
	statuses := make([]itemStatus, len(r.Creations))
	var valid []ops.ACL
	for i := range r.Creations {
		statuses[i] = rejection
		if rejection.code != 0 {
			continue
		}
		one := []ops.ACL{fromKafkaACL(&r.Creations[i])}
		if statuses[i] = validationStatus(&ops.CreateAclsRequest{ACLs: one}, kerr.InvalidRequest); statuses[i].code == 0 {
			valid = append(valid, one...)
		}
	}
	written := writeACLs(c, valid, func(some []ops.ACL) itemStatus {
		return b.accessChangeStatus(b.plane.CreateAcls(ctx, &ops.CreateAclsRequest{ACLs: some}))
	})
	b.warnOfIneffectiveDenials(written)
	response := kmsg.NewPtrCreateACLsResponse()
	for i := range r.Creations {
		v := cmp.Or(statuses[i], written[fromKafkaACL(&r.Creations[i])])
		response.Results = append(response.Results, kmsg.CreateACLsResponseResult{ErrorCode: v.code, ErrorMessage: v.message})
	}
	return response
}

// warnOfIneffectiveDenials logs what the response cannot say: clients show a message only with an error.
func (b *Broker) warnOfIneffectiveDenials(written map[ops.ACL]itemStatus) {
	for acl, v := range written {
		if acl.Permission != ops.Deny || v.code != 0 {
			continue
		}
		if on, _, _ := b.guard.Summary(); !on {
			b.logger.Warn("kafka: a deny ACL was added while access control is off, so it does not apply to " +
				"unauthenticated clients; run cpnode access on")
		}
		return
	}
}

// maxMatchedACLs bounds the response to filters that match the same ACLs repeatedly. It exceeds the number of ACLs that can exist.
const maxMatchedACLs = 100_000

// deleteACLs deletes the ACLs that the filters match.
func (b *Broker) deleteACLs(ctx context.Context, c *call, r *kmsg.DeleteACLsRequest) *kmsg.DeleteACLsResponse {
	v := admitAccountRequest(c)
	isAllowed := v.code == 0
	response := kmsg.NewPtrDeleteACLsResponse()
	found := make([][]ops.ACL, len(r.Filters))
	var all []ops.ACL
	for i := range r.Filters {
		if len(all) > maxMatchedACLs {
			v = errorStatus(kerr.InvalidRequest, "the preceding filters match too many ACLs: send this filter in a separate request")
		} else if isAllowed {
			found[i], v = b.findACLs(ctx, &r.Filters[i])
		}
		c.reserve(ctx, 2*len(found[i]), 0)
		all = append(all, found[i]...)
		response.Results = append(response.Results, kmsg.DeleteACLsResponseResult{ErrorCode: v.code, ErrorMessage: v.message})
	}
	written := writeACLs(c, all, func(some []ops.ACL) itemStatus {
		return b.accessChangeStatus(b.plane.DeleteAcls(ctx, &ops.DeleteAclsRequest{ACLs: some}))
	})
	for i := range found {
		for _, acl := range found[i] {
			a := toKafkaACL(acl)
			a.ErrorCode = written[acl].code
			a.ErrorMessage = written[acl].message
			response.Results[i].MatchingACLs = append(response.Results[i].MatchingACLs, a)
		}
	}
	return response
}

// writeACLs writes ACLs in as few log entries as possible, and stops at the first failure.
func writeACLs(c *call, acls []ops.ACL, write func([]ops.ACL) itemStatus) map[ops.ACL]itemStatus {
	written := map[ops.ACL]itemStatus{}
	var v itemStatus
	for some := range slices.Chunk(acls, ops.ACLsPerRequest) {
		if v.code == 0 {
			v = write(some)
		}
		for _, acl := range some {
			if _, again := written[acl]; !again {
				written[acl] = v
				c.audit(v.code, acl.ResourceType, acl.ResourceName, "%+v", acl)
			}
		}
	}
	return written
}
