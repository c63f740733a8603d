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

// ShareOffsets returns the partitions of a share group, by topic id and number; none for any other group. Any broker that
// ServesShareType may ask. Errors are those of the control plane.
func (c *Coordinator) ShareOffsets(ctx context.Context, id string) (all []ops.ShareOffset, err error) {
	for request := (&ops.ListSharePartitionsRequest{GroupID: id, Limit: int64(min(listPageSize, c.limits.Items))}); ; {
		page, err := c.sharePlane.ListSharePartitions(ctx, request)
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

// ResetShareOffsets sets the start offsets of a share group without members, which it creates if need be. It returns one
// code for the whole request, or else one for each partition.
func (c *Coordinator) ResetShareOffsets(ctx context.Context, id string, to []ops.AlterSharePartition) (code int16, each []int16) {
	if id == "" {
		return kerr.InvalidGroupID.Code, nil
	}
	if code := c.createShareGroup(ctx, id); code != 0 {
		return code, nil
	}
	return c.alterEmpty(ctx, id, ops.ShareReset, to)
}

// DeleteShareOffsets forgets partitions of a share group without members. Its results are those of ResetShareOffsets.
func (c *Coordinator) DeleteShareOffsets(ctx context.Context, id string, partitions []ops.AlterSharePartition) (code int16, each []int16) {
	if id == "" {
		return kerr.InvalidGroupID.Code, nil
	}
	return c.alterEmpty(ctx, id, ops.ShareDelete, partitions)
}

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
			c.forget(id, s)
			return s.code, nil
		}
	}
	return 0, each
}
