package broker

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

func (b *Broker) shareGroupDescribe(ctx context.Context, c *call, r *kmsg.ShareGroupDescribeRequest) *kmsg.ShareGroupDescribeResponse {
	allowed, denied := c.splitGroups(distinct(r.GroupIDs, identity))
	response := kmsg.NewPtrShareGroupDescribeResponse()
	reject := func(id string, code int16, why *string) {
		g := kmsg.NewShareGroupDescribeResponseGroup()
		g.GroupID = id
		g.ErrorCode = code
		g.ErrorMessage = why
		response.Groups = append(response.Groups, g)
	}
	for _, g := range b.groups.DescribeShares(ctx, allowed) {
		if slices.ContainsFunc(g.Members, func(m kmsg.ShareGroupDescribeResponseGroupMember) bool { return !c.seesShareMember(ctx, &m) }) {
			reject(g.GroupID, topicDenied, message("the group has topics that "+c.user.Principal()+" may not describe"))
			continue
		}
		if r.IncludeAuthorizedOperations && g.ErrorCode == 0 {
			g.AuthorizedOperations = c.authorizedOperations(ops.ResourceGroup, g.GroupID)
		}
		response.Groups = append(response.Groups, g)
	}
	for _, id := range denied {
		reject(id, groupDenied, nil)
	}
	return response
}

// seesShareMember is seesMember for a share group.
func (c *call) seesShareMember(ctx context.Context, m *kmsg.ShareGroupDescribeResponseGroupMember) bool {
	bytes := len(m.ClientID)
	for _, t := range m.Assignment.TopicPartitions {
		bytes += 8 * len(t.Partitions)
		if !c.seesTopic(t.Topic) {
			return false
		}
	}
	c.reserve(ctx, 1+len(m.Assignment.TopicPartitions)+len(m.SubscribedTopicNames), bytes)
	return true
}
