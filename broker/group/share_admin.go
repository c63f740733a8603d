package group

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group/internal/assignor"
	"github.com/cpnode/cpnode/ops"
)

// DescribeShares responds to a ShareGroupDescribe.
func (c *Coordinator) DescribeShares(ctx context.Context, ids []string) []kmsg.ShareGroupDescribeResponseGroup {
	groups := make([]kmsg.ShareGroupDescribeResponseGroup, len(ids))
	for i, d := range c.describeOfType(ctx, ids, ops.ShareGroupType) {
		g := kmsg.NewShareGroupDescribeResponseGroup()
		g.GroupID = d.Group
		g.ErrorCode = d.ErrorCode
		g.ErrorMessage = d.ErrorMessage
		if d.ErrorCode == 0 {
			g.GroupState = d.State
			g.GroupEpoch = d.Epoch
			g.AssignmentEpoch = d.AssignmentEpoch
			g.Assignor = assignor.SimpleName
		}
		for j := range d.Members {
			g.Members = append(g.Members, asShareMember(&d.Members[j]))
		}
		groups[i] = g
	}
	return groups
}

// asShareMember converts a member of a ConsumerGroupDescribe response to a member of a ShareGroupDescribe response.
func asShareMember(m *kmsg.ConsumerGroupDescribeResponseGroupMember) kmsg.ShareGroupDescribeResponseGroupMember {
	d := kmsg.ShareGroupDescribeResponseGroupMember{
		MemberID: m.MemberID, RackID: m.RackID, MemberEpoch: m.MemberEpoch, ClientID: m.ClientID, ClientHost: m.ClientHost,
		SubscribedTopicNames: m.SubscribedTopics,
	}
	for _, t := range m.Assignment.TopicPartitions {
		d.Assignment.TopicPartitions = append(d.Assignment.TopicPartitions,
			kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{
				TopicID: t.TopicID, Topic: t.Topic, Partitions: t.Partitions,
			})
	}
	return d
}

// ShareOffsets returns the partitions of a share group, sorted by topic id and number. The result is empty for any other group. Any broker
// may call ShareOffsets. Errors come from the control plane.
func (c *Coordinator) ShareOffsets(ctx context.Context, id string) (all []ops.ShareOffset, err error) {
	for request := (&ops.ListSharePartitionsRequest{GroupID: id, Limit: int64(min(listPageSize, c.limits.Items))}); ; {
		page, err := c.plane.ListSharePartitions(ctx, request)
		if err != nil {
			return nil, err
		}
		all = append(all, page.Partitions...)
		request.After = page.Next
		if page.Next == "" {
			return all, nil
		}
	}
}

// ResetShareOffsets sets the start offsets of a share group without members, and creates the group if necessary. The result is either one
// error code for the whole request, or one code for each partition.
func (c *Coordinator) ResetShareOffsets(ctx context.Context, id string, to []ops.AlterSharePartition) (code int16, each []int16) {
	if id == "" {
		return kerr.InvalidGroupID.Code, nil
	}
	if code := c.createShareGroup(ctx, id); code != 0 {
		return code, nil
	}
	return c.alterEmpty(ctx, id, ops.ShareReset, to)
}

// DeleteShareOffsets deletes the state of partitions from a share group without members. The results are as for ResetShareOffsets.
func (c *Coordinator) DeleteShareOffsets(ctx context.Context, id string, partitions []ops.AlterSharePartition) (code int16, each []int16) {
	if id == "" {
		return kerr.InvalidGroupID.Code, nil
	}
	return c.alterEmpty(ctx, id, ops.ShareDelete, partitions)
}

// alterEmpty applies an action (reset or delete) to partitions of a share group, once the group is stored without members. The result is
// either one error code for the whole request, or one code for each partition.
func (c *Coordinator) alterEmpty(ctx context.Context, id, action string, partitions []ops.AlterSharePartition) (int16, []int16) {
	s := c.visitExisting(ctx, []string{id}, func(g *group, respond func(adminResult)) {
		if g.isShare() {
			g.whenStoredEmpty(respond)
		} else {
			respond(adminResult{code: kerr.GroupIDNotFound.Code})
		}
	})[0]
	if s.code != 0 {
		return s.code, nil
	}
	codes, err := c.alterShares(ctx, id, s.epoch, action, partitions)
	if err != nil {
		return c.adminWriteFailed(action+" offsets of a share group", err), nil
	}
	each := make([]int16, len(codes))
	for i, code := range codes {
		if code == ops.UnknownTopicOrPartition {
			each[i] = kerr.UnknownTopicOrPartition.Code
		} else if s.code = groupErrors[code]; s.code != 0 {
			// Drop the group from memory if the group is gone or has another coordinator.
			c.forget(id, s)
			return s.code, nil
		}
	}
	return 0, each
}
