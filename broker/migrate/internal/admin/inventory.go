package admin

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// Sizes returns the bytes that the leaders have on their disks. It lacks the topics whose sizes the login may not see.
func (c *Cluster) Sizes(ctx context.Context) map[string]int64 {
	sizes := map[string]int64{}
	build := func(s share) kmsg.Request {
		request := kmsg.NewPtrDescribeLogDirsRequest()
		for t, partitions := range s {
			request.Topics = append(request.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: t.Name, Partitions: partitions})
		}
		return request
	}
	askLeaders(ctx, c, build, func(_ share, response *kmsg.DescribeLogDirsResponse) {
		for _, dir := range response.Dirs {
			for _, t := range dir.Topics {
				for _, p := range t.Partitions {
					if !p.IsFuture {
						sizes[t.Topic] += p.Size
					}
				}
			}
		}
	})
	return sizes
}

// ACLs returns all of them. A source without an authorizer has none.
func (c *Cluster) ACLs(ctx context.Context) (acls []ops.ACL, err error) {
	response, err := send[*kmsg.DescribeACLsResponse](ctx, c.client, &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	})
	if err != nil || errors.Is(kerr.ErrorForCode(response.ErrorCode), kerr.SecurityDisabled) {
		return nil, err
	}
	for _, r := range response.Resources {
		for _, acl := range r.ACLs {
			acls = append(acls, ops.ACL{
				ResourceType: r.ResourceType.String(), ResourceName: r.ResourceName, PatternType: r.ResourcePatternType.String(),
				Principal: acl.Principal, Host: acl.Host, Operation: acl.Operation.String(), Permission: acl.PermissionType.String(),
			})
		}
	}
	return acls, kerr.ErrorForCode(response.ErrorCode)
}

// Users returns the names of the SCRAM users.
func (c *Cluster) Users(ctx context.Context) (names []string, err error) {
	response, err := send[*kmsg.DescribeUserSCRAMCredentialsResponse](ctx, c.client, kmsg.NewPtrDescribeUserSCRAMCredentialsRequest())
	if err != nil {
		return nil, err
	}
	for _, result := range response.Results {
		names = append(names, result.User)
	}
	slices.Sort(names)
	return names, kerr.ErrorForCode(response.ErrorCode)
}

// Quotas returns a line for each entity, such as "user=shop producer_byte_rate=1024".
func (c *Cluster) Quotas(ctx context.Context) (lines []string, err error) {
	response, err := send[*kmsg.DescribeClientQuotasResponse](ctx, c.client, kmsg.NewPtrDescribeClientQuotasRequest())
	if err != nil {
		return nil, err
	}
	for _, entry := range response.Entries {
		var words []string
		for _, entity := range entry.Entity {
			name := "<default>"
			if entity.Name != nil {
				name = *entity.Name
			}
			words = append(words, entity.Type+"="+name)
		}
		for _, quota := range entry.Values {
			words = append(words, quota.Key+"="+strconv.FormatFloat(quota.Value, 'f', -1, 64))
		}
		lines = append(lines, strings.Join(words, " "))
	}
	slices.Sort(lines)
	return lines, kerr.ErrorForCode(response.ErrorCode)
}
