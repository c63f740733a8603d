package group

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
)

// adminResult is the result for one group of an admin request.
type adminResult struct {
	code  int16
	epoch int64
	// exists is true if the group certainly exists. A row without members may be left over from a rejected request or an earlier release.
	// Such a group exists only if it has committed offsets.
	exists    bool
	described kmsg.DescribeGroupsResponseGroup
	consumer  func(*kmsg.ConsumerGroupDescribeResponseGroup)
	streams   func(*describedStreamsGroup)
	message   *string // the error message for code
}

// visitExisting calls visit, and then sets GROUP_ID_NOT_FOUND for the groups that do not exist, as admin requests require.
func (c *Coordinator) visitExisting(ctx context.Context, ids []string, inspect func(g *group, respond func(adminResult))) []adminResult {
	all := c.visit(ctx, ids, inspect)
	c.markDeleted(ctx, ids, all)
	c.markMissing(ctx, ids, all)
	return all
}

// visit calls inspect with each group, under the lock, and collects the results. inspect may call respond later. visit queues only one
// batch of groups for loading at a time, so that the groups of other clients are not starved.
func (c *Coordinator) visit(ctx context.Context, ids []string, inspect func(g *group, respond func(adminResult))) []adminResult {
	all := make([]adminResult, 0, len(ids))
	for batch := range slices.Chunk(ids, loadBatchSize) {
		replies := make([]chan adminResult, len(batch))
		for i, id := range batch {
			replies[i] = make(chan adminResult, 1)
			c.withGroup(id, usesGroup, func(g *group, code int16) {
				if code != 0 {
					replies[i] <- adminResult{code: code}
					return
				}
				inspect(g, func(s adminResult) {
					// Admin requests need to know whether the group certainly exists, and the epoch that fences their writes.
					s.exists = g.exists()
					s.epoch = g.epoch
					replies[i] <- s
				})
			})
		}
		for _, reply := range replies {
			all = append(all, await(ctx, reply, func(code int16) adminResult { return adminResult{code: code} }))
		}
	}
	return all
}

// markDeleted replaces NOT_COORDINATOR with GROUP_ID_NOT_FOUND for groups without a row. Such a group has no coordinator, but a client that
// has just deleted a group still sends requests to the old coordinator. all holds the result for each of ids, and is updated in place.
func (c *Coordinator) markDeleted(ctx context.Context, ids []string, all []adminResult) {
	var at []int
	var unknown []string
	for i := range all {
		if all[i].code == kerr.NotCoordinator.Code && c.current() != nil {
			at = append(at, i)
			unknown = append(unknown, ids[i])
		}
	}
	// If the read fails, NOT_COORDINATOR stays, so the client looks up the coordinator and retries.
	_, _ = c.describeRows(ctx, unknown, func(i int, row *ops.DescribedGroup) {
		if row.Error == ops.GroupIDNotFound {
			all[at[i]].code = kerr.GroupIDNotFound.Code
		}
	})
}

// markMissing sets GROUP_ID_NOT_FOUND for groups that have a row, but neither members nor offsets. all holds the result for each of ids,
// and is updated in place. The offsets are looked up only for groups that do not certainly exist.
func (c *Coordinator) markMissing(ctx context.Context, ids []string, all []adminResult) {
	var unsure []string
	for i := range all {
		if all[i].code == 0 && !all[i].exists {
			unsure = append(unsure, ids[i])
		}
	}
	have, err := c.withOffsets(ctx, unsure)
	for i := range all {
		switch {
		case all[i].code != 0 || all[i].exists:
		case err != nil:
			all[i].code = kerr.CoordinatorNotAvailable.Code
		case !have[ids[i]]:
			all[i].code = kerr.GroupIDNotFound.Code
		}
	}
}

// withOffsets reports which of the groups have committed offsets. The offsets decide whether a group exists if the group's row shows no
// other use, because a rejected request can leave a row behind.
func (c *Coordinator) withOffsets(ctx context.Context, ids []string) (map[string]bool, error) {
	have := map[string]bool{}
	const size = 100 // small, because the response includes the offsets
	_, err := split.Each(ids, min(size, c.limits.Items), func(_ int, batch []string) error {
		request := &ops.GetOffsetsRequest{}
		for _, id := range batch {
			request.Groups = append(request.Groups, ops.GroupPartitions{GroupID: id})
		}
		reply, err := c.plane.GetOffsets(ctx, request)
		if len(batch) == 1 && ops.HasCode(err, ops.RequestTooLarge) { // the group has more offsets than fit in a response
			have[batch[0]] = true
			return nil
		}
		if err != nil {
			return err
		}
		for _, g := range reply.Groups {
			have[g.GroupID] = len(g.Offsets) > 0
		}
		return nil
	})
	if err != nil {
		c.config.Logger.Warn("kafka: cannot look up which consumer groups exist", "error", err)
	}
	return have, err
}

// Describe responds to a DescribeGroups.
func (c *Coordinator) Describe(ctx context.Context, r *kmsg.DescribeGroupsRequest) *kmsg.DescribeGroupsResponse {
	a := kmsg.NewPtrDescribeGroupsResponse()
	for i, s := range c.visitExisting(ctx, r.Groups, func(g *group, respond func(adminResult)) {
		if g.consumer != nil { // so that clients try ConsumerGroupDescribe
			respond(adminResult{code: kerr.GroupIDNotFound.Code})
		} else {
			respond(adminResult{described: g.describe()})
		}
	}) {
		d := s.described
		if s.code != 0 {
			d = kmsg.NewDescribeGroupsResponseGroup()
			d.ErrorCode = s.code
		}
		d.Group = r.Groups[i]
		if s.code == kerr.GroupIDNotFound.Code {
			d.State = "Dead"
			// Before version 6, the state Dead alone reports a missing group.
			if r.Version < 6 {
				d.ErrorCode = 0
			} else {
				d.ErrorMessage = new("Group " + d.Group + " not found.")
			}
		}
		a.Groups = append(a.Groups, d)
	}
	return a
}

// describe returns the group's entry in a DescribeGroups response. The entry includes the members' metadata only while the group is stable,
// and their assignments only once the assignments are stored.
func (g *group) describe() kmsg.DescribeGroupsResponseGroup {
	d := kmsg.NewDescribeGroupsResponseGroup()
	d.State = string(g.phase)
	d.ProtocolType = g.protocolType
	if g.phase == stable {
		d.Protocol = g.protocol
	}
	for _, m := range g.sorted() {
		each := kmsg.DescribeGroupsResponseGroupMember{
			MemberID: m.id, InstanceID: m.instance, ClientID: m.client.ID, ClientHost: m.client.Host,
		}
		if g.phase == stable {
			each.ProtocolMetadata = m.metadata(g.protocol)
		}
		// In CompletingRebalance, assigned means that the leader's assignment has arrived but is not stored yet.
		if g.phase != completing || !g.assigned {
			each.MemberAssignment = m.assignment
		}
		d.Members = append(d.Members, each)
	}
	return d
}
