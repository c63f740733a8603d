package group

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group/internal/assignor"
	"github.com/cpnode/cpnode/broker/group/internal/partition"
	"github.com/cpnode/cpnode/broker/group/internal/task"
	"github.com/cpnode/cpnode/broker/group/internal/topology"
	"github.com/cpnode/cpnode/ops"
)

type describedStreamsGroup = kmsg.StreamsGroupDescribeResponseGroup

// DescribeStreams responds to a StreamsGroupDescribe.
func (c *Coordinator) DescribeStreams(ctx context.Context, ids []string) []kmsg.StreamsGroupDescribeResponseGroup {
	groups := make([]describedStreamsGroup, len(ids))
	for i, s := range c.visitOfType(ctx, ids, ops.StreamsGroupType, func(c *consumerGroup) adminResult {
		return adminResult{streams: c.streams.describe()}
	}) {
		d := kmsg.NewStreamsGroupDescribeResponseGroup()
		d.Group = ids[i]
		d.ErrorCode = s.code
		d.ErrorMessage = s.message
		if s.code == 0 {
			// s.streams fills in the response from a copy of the group, outside the lock.
			s.streams(&d)
		}
		groups[i] = d
	}
	return groups
}

// describe copies the group, and returns a function that fills in the response. The function can run outside the lock.
func (s *streamsGroup) describe() func(*describedStreamsGroup) {
	head := describedStreamsGroup{State: string(s.reportedState()), Epoch: s.epoch, AssignmentEpoch: s.targeting.epoch}
	members := s.copyMembers()
	t := s.topology
	var partitions map[string]int32
	if s.layout != nil {
		partitions = s.layout.Partitions
	}
	return func(d *describedStreamsGroup) {
		d.State = head.State
		d.Epoch = head.Epoch
		d.AssignmentEpoch = head.AssignmentEpoch
		d.AssignorName = new(assignor.StickyName)
		d.Topology = describedTopology(t, partitions)
		for i := range members {
			d.Members = append(d.Members, members[i].describeTasks())
		}
	}
}

// describedTopology converts a topology for a StreamsGroupDescribe response, and fills in the known partition counts of internal topics.
// Clients require a topology, so a nil topology is described as empty.
func describedTopology(t *topology.Topology, partitions map[string]int32) *kmsg.StreamsGroupDescribeResponseGroupTopology {
	d := &kmsg.StreamsGroupDescribeResponseGroupTopology{Subtopologies: []kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{}}
	if t == nil {
		return d
	}
	sized := func(topics []kmsg.TopicInfo) []kmsg.TopicInfo {
		topics = slices.Clone(topics)
		for i := range topics {
			topics[i].NumPartitions = max(topics[i].NumPartitions, partitions[topics[i].Topic])
		}
		return topics
	}
	d.Epoch = t.Epoch
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		d.Subtopologies = append(d.Subtopologies, kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
			SubtopologyID:           s.SubtopologyID,
			SourceTopics:            s.SourceTopics,
			RepartitionSinkTopics:   s.RepartitionSinkTopics,
			StateChangelogTopics:    sized(s.StateChangelogTopics),
			RepartitionSourceTopics: sized(s.RepartitionSourceTopics),
		})
	}
	return d
}

// describeTasks returns the member's entry in a StreamsGroupDescribe response.
func (m *consumerMember) describeTasks() kmsg.StreamsGroupDescribeResponseGroupMember {
	p := m.Streams
	d := kmsg.StreamsGroupDescribeResponseGroupMember{
		MemberID:         m.ID,
		MemberEpoch:      m.reportedEpoch(),
		InstanceID:       orNull(m.Instance),
		RackID:           orNull(m.Rack),
		ClientID:         m.Client.ID,
		ClientHost:       m.Client.Host,
		TopologyEpoch:    p.TopologyEpoch,
		ProcessID:        p.Process,
		TaskOffsets:      m.offsets.reached,
		TaskEndOffsets:   m.offsets.ends,
		Assignment:       describedTasks(m.Assigned),
		TargetAssignment: describedTasks(m.target),
	}
	if p.HasEndpoint {
		d.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: p.Host, Port: p.Port}
	}
	for i := 0; i+1 < len(p.Tags); i += 2 {
		d.ClientTags = append(d.ClientTags, kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{Key: p.Tags[i], Value: p.Tags[i+1]})
	}
	return d
}

func describedTasks(s partition.Set) kmsg.StreamsAssignment {
	return kmsg.StreamsAssignment{ActiveTasks: task.IDs(s, task.Active), StandbyTasks: task.IDs(s, task.Standby)}
}
