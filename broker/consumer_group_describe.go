package broker

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

func (b *Broker) consumerGroupDescribe(
	ctx context.Context, c *call, r *kmsg.ConsumerGroupDescribeRequest,
) *kmsg.ConsumerGroupDescribeResponse {
	allowed, denied := c.splitGroups(distinct(r.Groups, identity))
	response := kmsg.NewPtrConsumerGroupDescribeResponse()
	reject := func(id string, code int16, why *string) {
		g := kmsg.NewConsumerGroupDescribeResponseGroup()
		g.Group = id
		g.ErrorCode = code
		g.ErrorMessage = why
		response.Groups = append(response.Groups, g)
	}
	for _, g := range b.groups.DescribeConsumers(ctx, allowed) {
		if slices.ContainsFunc(g.Members, func(m kmsg.ConsumerGroupDescribeResponseGroupMember) bool { return !c.seesMember(ctx, &m) }) {
			reject(g.Group, topicDenied, message("the group has topics that "+c.user.Principal()+" may not describe"))
			continue
		}
		if r.IncludeAuthorizedOperations && g.ErrorCode == 0 {
			g.AuthorizedOperations = c.authorizedOperations(ops.ResourceGroup, g.Group)
		}
		response.Groups = append(response.Groups, g)
	}
	for _, id := range denied {
		reject(id, groupDenied, nil)
	}
	return response
}

// seesMember reports whether the client may describe the topics of a member, and reserves the memory to send it.
func (c *call) seesMember(ctx context.Context, m *kmsg.ConsumerGroupDescribeResponseGroupMember) bool {
	topics := slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions)
	bytes := len(m.ClientID)
	for _, t := range topics {
		bytes += 8 * len(t.Partitions)
		if !c.seesTopic(t.Topic) {
			return false
		}
	}
	c.reserve(ctx, 1+len(topics)+len(m.SubscribedTopics), bytes)
	return true
}
