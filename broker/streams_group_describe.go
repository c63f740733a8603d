package broker

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// topologyDescriptionNotStored is what Kafka reports without a plugin that keeps the drawings of topologies (KIP-1331).
const topologyDescriptionNotStored = 1

func (b *Broker) streamsGroupDescribe(
	ctx context.Context, c *call, r *kmsg.StreamsGroupDescribeRequest,
) *kmsg.StreamsGroupDescribeResponse {
	response := kmsg.NewPtrStreamsGroupDescribeResponse()
	reject := func(id string, code int16, why *string) {
		g := kmsg.NewStreamsGroupDescribeResponseGroup()
		g.Group = id
		g.ErrorCode = code
		g.ErrorMessage = why
		response.Groups = append(response.Groups, g)
	}
	allowed, denied := c.splitGroups(distinct(r.Groups, identity))
	for _, g := range b.groups.DescribeStreams(ctx, allowed) {
		if g.ErrorCode != 0 {
			reject(g.Group, g.ErrorCode, g.ErrorMessage)
			continue
		}
		if !c.seesTopology(ctx, g.Topology) {
			reject(g.Group, topicDenied, message("the group has topics that "+c.user.Principal()+" may not describe"))
			continue
		}
		for i := range g.Members {
			c.reserveStreamsMember(ctx, &g.Members[i])
		}
		if r.IncludeAuthorizedOperations {
			g.AuthorizedOperations = c.authorizedOperations(ops.ResourceGroup, g.Group)
		}
		if r.IncludeTopologyDescription {
			g.TopologyDescriptionStatus = topologyDescriptionNotStored
		}
		response.Groups = append(response.Groups, g)
	}
	for _, id := range denied {
		reject(id, groupDenied, nil)
	}
	return response
}

// seesTopology reports whether the client may describe all topics of a topology, and reserves the memory to send it.
func (c *call) seesTopology(ctx context.Context, t *kmsg.StreamsGroupDescribeResponseGroupTopology) bool {
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		names := slices.Concat(s.SourceTopics, s.RepartitionSinkTopics)
		for _, info := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			names = append(names, info.Topic)
		}
		if slices.ContainsFunc(names, func(name string) bool { return !c.seesTopic(name) }) {
			return false
		}
		c.reserve(ctx, 1+len(names), 0)
	}
	return true
}

func (c *call) reserveStreamsMember(ctx context.Context, m *kmsg.StreamsGroupDescribeResponseGroupMember) {
	const offsetBytes = 16
	tasks := slices.Concat(m.Assignment.ActiveTasks, m.Assignment.StandbyTasks,
		m.TargetAssignment.ActiveTasks, m.TargetAssignment.StandbyTasks)
	bytes := len(m.ClientID) + len(m.ProcessID) + offsetBytes*(len(m.TaskOffsets)+len(m.TaskEndOffsets))
	for _, t := range tasks {
		bytes += 8 * len(t.Partitions)
	}
	c.reserve(ctx, 1+len(tasks)+len(m.ClientTags), bytes)
}
