package group

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// A share group (KIP-932) is a consumer-type group whose partitions have no owners, so a member gets the target assignment immediately.
// Records are acquired and acknowledged outside this package, on the broker that holds each share partition.

func (g *group) isShare() bool { return g.consumer != nil && g.consumer.share }

// useShareType permanently converts a group without members to a share group.
func (g *group) useShareType(epoch int32) *consumerGroup {
	c := g.useConsumerType(epoch)
	c.share = true
	g.protocolType = ops.ShareGroupType
	g.configure(g.config)
	return c
}

// createShareGroup converts a group that has never been used to a share group. The result is 0 if the group is a share group afterwards,
// and otherwise an error code.
func (c *Coordinator) createShareGroup(ctx context.Context, id string) int16 {
	const unused = 1 << 14 // a marker that is not a Kafka error code
	asCode := func(code int16) int16 { return code }
	// try checks the group under the lock. A share group succeeds, any other existing group fails, and ifUnused decides for the rest.
	try := func(ifUnused func(g *group, reply chan int16)) int16 {
		return callGroup(ctx, c, id, createsGroup, asCode, func(g *group, reply chan int16) {
			switch {
			case g.isShare():
				reply <- 0
			case g.exists():
				reply <- kerr.GroupIDNotFound.Code
			default:
				ifUnused(g, reply)
			}
		})
	}
	// A group with committed offsets counts as used. The offsets are looked up outside the lock, so the group is checked before and after.
	if code := try(func(_ *group, reply chan int16) { reply <- unused }); code != unused {
		return code
	}
	switch have, err := c.withOffsets(ctx, []string{id}); {
	case err != nil:
		return kerr.CoordinatorNotAvailable.Code
	case have[id]:
		return kerr.GroupIDNotFound.Code
	}
	return try(func(g *group, reply chan int16) {
		g.useShareType(1) // as in Kafka, so that the first member gets epoch 2
		g.store(func(code int16) { reply <- code })
	})
}

// ShareHeartbeat responds to a ShareGroupHeartbeat, once the state that the response reports is stored.
func (c *Coordinator) ShareHeartbeat(
	ctx context.Context, client Client, r *kmsg.ShareGroupHeartbeatRequest,
) *kmsg.ShareGroupHeartbeatResponse {
	return c.ShareHeartbeatAs(ctx, client, Viewer{}, r)
}

// ShareHeartbeatAs is like ShareHeartbeat for an authenticated client, whose principal is stored with the member.
func (c *Coordinator) ShareHeartbeatAs(
	ctx context.Context, client Client, who Viewer, r *kmsg.ShareGroupHeartbeatRequest,
) *kmsg.ShareGroupHeartbeatResponse {
	a := c.shareHeartbeat(ctx, client, who, r)
	if a.ErrorCode == kerr.GroupIDNotFound.Code {
		a = heartbeatError(a.ErrorCode, "the group %s is not a share group; use another group.id", r.GroupID)
	}
	response := &kmsg.ShareGroupHeartbeatResponse{
		ErrorCode: a.ErrorCode, ErrorMessage: a.ErrorMessage,
		MemberID: a.MemberID, MemberEpoch: a.MemberEpoch, HeartbeatIntervalMillis: a.HeartbeatIntervalMillis,
	}
	if a.Assignment != nil {
		response.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for _, t := range a.Assignment.Topics {
			response.Assignment.TopicPartitions = append(response.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
	return response
}

// shareHeartbeat handles a ShareGroupHeartbeat like a consumer's heartbeat, and returns a consumer's response. A join creates the share
// group if necessary, and may wait for the member's first target.
func (c *Coordinator) shareHeartbeat(ctx context.Context, client Client, who Viewer, r *kmsg.ShareGroupHeartbeatRequest) *consumerResponse {
	b, rejection := newShareHeartbeatRequest(ctx, client, r)
	if rejection != nil {
		return rejection
	}
	b.viewer = who
	b.keepsViewer = true
	if r.MemberEpoch == joinEpoch {
		if code := c.createShareGroup(ctx, r.GroupID); code != 0 {
			return heartbeatError(code, "")
		}
	}
	result := c.callShareHeartbeat(ctx, b)
	if result.computed != nil {
		return c.firstAssignment(ctx, b, result, c.callShareHeartbeat).response
	}
	return result.response
}

// callShareHeartbeat passes a heartbeat to its share group, and waits for the result.
func (c *Coordinator) callShareHeartbeat(ctx context.Context, b *heartbeatRequest) heartbeatResult {
	return callGroup(ctx, c, b.Group, usesGroup, heartbeatFailure, func(g *group, reply chan heartbeatResult) {
		switch {
		case g.isShare():
			g.consumer.memberHeartbeat(b, reply)
		case g.exists() || b.MemberEpoch == leaveEpoch:
			reply <- heartbeatFailure(kerr.GroupIDNotFound.Code)
		default: // the group was deleted, or is newer than a restored state; Kafka's GROUP_ID_NOT_FOUND would be fatal
			reply <- heartbeatFailure(kerr.UnknownMemberID.Code)
		}
	})
}

// newShareHeartbeatRequest converts a ShareGroupHeartbeat to the heartbeat of a consumer that never has partitions to revoke.
func newShareHeartbeatRequest(
	ctx context.Context, client Client, r *kmsg.ShareGroupHeartbeatRequest,
) (*heartbeatRequest, *consumerResponse) {
	switch {
	case r.MemberEpoch < leaveEpoch:
		return nil, heartbeatError(kerr.InvalidRequest.Code, "MemberEpoch must be -1 or higher")
	case r.MemberEpoch == joinEpoch && len(r.SubscribedTopicNames) == 0:
		return nil, heartbeatError(kerr.InvalidRequest.Code, "SubscribedTopicNames is required to join")
	}
	return newHeartbeatRequest(ctx, client, Viewer{}, &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: r.GroupID, MemberID: r.MemberID, MemberEpoch: r.MemberEpoch, RackID: r.RackID,
		SubscribedTopicNames: r.SubscribedTopicNames, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	})
}

// takeTarget gives a member of a share group its whole target assignment, and reports whether the member's row has changed. Unlike in a
// consumer group (reconcile), partitions have no owners, so nothing is revoked first. c.targeting.epoch is the target's epoch.
func (c *consumerGroup) takeTarget(m *consumerMember) (changed bool) {
	if !m.hasTarget || (m.converged && m.Epoch == c.targeting.epoch) {
		return false
	}
	changed = !m.Assigned.Equal(m.target)
	m.Assigned = m.target
	m.converged = true
	if m.Epoch != c.targeting.epoch {
		m.PreviousEpoch = m.Epoch
		m.Epoch = c.targeting.epoch
		changed = true
	}
	return changed
}
