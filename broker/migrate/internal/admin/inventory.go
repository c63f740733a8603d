package admin

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/mutationrate"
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
	response, err := send[*kmsg.DescribeUserSCRAMCredentialsResponse](ctx, c.client, describeAllUsers())
	if err != nil {
		return nil, err
	}
	for _, result := range response.Results {
		names = append(names, result.User)
	}
	slices.Sort(names)
	return names, kerr.ErrorForCode(response.ErrorCode)
}

// describeAllUsers has an empty list, which means the same as a null one. Kafka fails to build its rejection of a null list, and
// then responds to nothing more on that connection.
func describeAllUsers() *kmsg.DescribeUserSCRAMCredentialsRequest {
	return &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{}}
}

// Quota is the quotas of one entity.
type Quota struct {
	Line  string    // all of them, such as "user=shop producer_byte_rate=1024"
	Rates ops.Quota // those that cpnode has too; zero without any
	Rest  string    // the others, as a line; empty without any
}

// Quotas returns them in the order of their lines.
func (c *Cluster) Quotas(ctx context.Context) (quotas []Quota, err error) {
	response, err := send[*kmsg.DescribeClientQuotasResponse](ctx, c.client, kmsg.NewPtrDescribeClientQuotasRequest())
	if err != nil {
		return nil, err
	}
	for i := range response.Entries {
		quotas = append(quotas, quotaOf(&response.Entries[i]))
	}
	slices.SortFunc(quotas, func(a, b Quota) int { return strings.Compare(a.Line, b.Line) })
	return quotas, kerr.ErrorForCode(response.ErrorCode)
}

func quotaOf(entry *kmsg.DescribeClientQuotasResponseEntry) (q Quota) {
	entity, name, known := entityOf(entry.Entity)
	rates := map[string]*int64{"producer_byte_rate": &q.Rates.ProducerByteRate, "consumer_byte_rate": &q.Rates.ConsumerByteRate}
	q.Line = name
	for _, quota := range entry.Values {
		word := " " + quota.Key + "=" + strconv.FormatFloat(quota.Value, 'f', -1, 64)
		q.Line += word
		if rate := rates[quota.Key]; known && rate != nil && quota.Value >= 1 && quota.Value < math.MaxInt64 {
			q.Rates.Entity = entity
			*rate = int64(quota.Value)
		} else if mutations := mutationrate.Format(quota.Value); known && quota.Key == "controller_mutation_rate" && mutations != "" {
			q.Rates.Entity = entity
			q.Rates.ControllerMutationRate = mutations
		} else {
			q.Rest = cmp.Or(q.Rest, name) + word
		}
	}
	return q
}

// entityOf reports whether cpnode has such entities.
func entityOf(parts []kmsg.DescribeClientQuotasResponseEntryEntity) (entity ops.QuotaEntity, name string, known bool) {
	var words []string
	known = true
	for _, part := range parts {
		value := ""
		shown := "<default>"
		if part.Name != nil {
			value = *part.Name
			shown = *part.Name
		}
		words = append(words, part.Type+"="+shown)
		switch {
		case shown == "":
			known = false
		case part.Type == "user":
			entity.User = value
			entity.DefaultUser = part.Name == nil
		case part.Type == "client-id":
			entity.ClientID = value
			entity.DefaultClientID = part.Name == nil
		default:
			known = false
		}
	}
	return entity, strings.Join(words, " "), known
}
