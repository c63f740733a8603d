package group

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group/internal/assignor"
	"github.com/cpnode/cpnode/broker/group/internal/partition"
	"github.com/cpnode/cpnode/ops"
)

// DescribeConsumers responds to a ConsumerGroupDescribe. A classic group is reported as not found, so that clients try DescribeGroups.
func (c *Coordinator) DescribeConsumers(ctx context.Context, ids []string) []kmsg.ConsumerGroupDescribeResponseGroup {
	return c.describeOfType(ctx, ids, ops.ConsumerGroupType)
}

// describeOfType describes the groups of one kind: consumer groups or share groups. Any other group is reported as not found.
func (c *Coordinator) describeOfType(ctx context.Context, ids []string, kind string) []kmsg.ConsumerGroupDescribeResponseGroup {
	groups := make([]kmsg.ConsumerGroupDescribeResponseGroup, len(ids))
	for i, s := range c.visitOfType(ctx, ids, kind, func(c *consumerGroup) adminResult { return adminResult{consumer: c.describe()} }) {
		d := kmsg.NewConsumerGroupDescribeResponseGroup()
		d.Group = ids[i]
		d.ErrorCode = s.code
		d.ErrorMessage = s.message
		if s.code == 0 {
			// s.consumer fills in the response from a copy of the group, outside the lock.
			s.consumer(&d)
		}
		groups[i] = d
	}
	return groups
}

// visitOfType calls inspect with the groups of one type, under the lock. Any other group gets an error with a message.
func (c *Coordinator) visitOfType(ctx context.Context, ids []string, kind string, inspect func(*consumerGroup) adminResult) []adminResult {
	all := c.visitExisting(ctx, ids, func(g *group, respond func(adminResult)) {
		if g.consumer == nil || g.consumer.kind() != kind {
			respond(adminResult{code: kerr.GroupIDNotFound.Code})
		} else {
			respond(inspect(g.consumer))
		}
	})
	for i, id := range ids {
		switch s := &all[i]; {
		case id == "":
			s.code = kerr.InvalidGroupID.Code
		case s.code == kerr.GroupIDNotFound.Code && !s.exists:
			s.message = new("Group " + id + " not found.")
		case s.code == kerr.GroupIDNotFound.Code:
			s.message = new("Group " + id + " is not a " + kind + " group.")
		}
	}
	return all
}

// copyMembers returns copies of the members, oldest first, for use outside the lock.
func (c *consumerGroup) copyMembers() []consumerMember {
	members := make([]consumerMember, 0, len(c.members))
	for _, m := range c.sorted() {
		members = append(members, *m)
	}
	return members
}

// describe copies the group, and returns a function that fills in the response. The function can run outside the lock.
func (c *consumerGroup) describe() func(*kmsg.ConsumerGroupDescribeResponseGroup) {
	state := c.reportedState()
	epoch := c.epoch
	targeted := c.targeting.epoch
	members := c.copyMembers()
	return func(d *kmsg.ConsumerGroupDescribeResponseGroup) {
		votes := map[string]int{}
		for i := range members {
			d.Members = append(d.Members, members[i].describe())
			votes[members[i].Assignor]++
		}
		d.AssignorName = assignor.Preferred(votes)
		d.AssignmentEpoch = targeted
		d.Epoch = epoch
		d.State = string(state)
	}
}

// describe returns the member's entry in a ConsumerGroupDescribe response. MemberType is 0 for the classic protocol, and 1 for the consumer
// protocol.
func (m *consumerMember) describe() kmsg.ConsumerGroupDescribeResponseGroupMember {
	d := kmsg.ConsumerGroupDescribeResponseGroupMember{
		MemberID:             m.ID,
		InstanceID:           orNull(m.Instance),
		RackID:               orNull(m.Rack),
		MemberEpoch:          m.reportedEpoch(),
		ClientID:             m.Client.ID,
		ClientHost:           m.Client.Host,
		SubscribedTopics:     m.Topics,
		SubscribedTopicRegex: new(m.Regex),
		Assignment:           describedSet(m.Assigned),
		TargetAssignment:     describedSet(m.target),
	}
	if m.Classic == nil {
		d.MemberType = 1
	}
	return d
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func describedSet(s partition.Set) (a kmsg.Assignment) {
	for t, partitions := range s.Topics() {
		a.TopicPartitions = append(a.TopicPartitions,
			kmsg.AssignmentTopicPartition{TopicID: t.ID, Topic: t.Name, Partitions: partitions.Numbers()})
	}
	return a
}

// CheckFetches returns an error code for each group of an OffsetFetch, which is 0 if this broker coordinates the group. If a request names
// a member of a group that uses the consumer or the streams protocol, the request must also carry the member's current epoch.
func (c *Coordinator) CheckFetches(ctx context.Context, groups []*kmsg.OffsetFetchRequestGroup) []int16 {
	ids := make([]string, len(groups))
	byID := make(map[string]*kmsg.OffsetFetchRequestGroup, len(groups))
	for i, r := range groups {
		ids[i] = r.Group
		byID[r.Group] = r
	}
	codes := make([]int16, len(groups))
	check := func(g *group, respond func(adminResult)) { respond(adminResult{code: g.checkFetch(byID[g.id])}) }
	for i, s := range c.visit(ctx, ids, check) {
		codes[i] = s.code
	}
	return codes
}

// checkFetch validates the member id and member epoch of an OffsetFetch, and returns 0 or the error code. A request without them passes.
func (g *group) checkFetch(r *kmsg.OffsetFetchRequestGroup) int16 {
	// A share group has no committed offsets. As in Kafka, a fetch is not an error, because tools fetch the offsets of every listed group.
	if g.consumer == nil || g.isShare() || (text(r.MemberID) == "" && r.MemberEpoch < 0) {
		return 0
	}
	switch m := g.consumer.members[text(r.MemberID)]; {
	case m == nil:
		return kerr.UnknownMemberID.Code
	case m.reportedEpoch() == r.MemberEpoch:
		return 0
	case m.Classic != nil:
		return kerr.IllegalGeneration.Code
	}
	return kerr.StaleMemberEpoch.Code
}
