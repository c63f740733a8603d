package group

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
)

// seen is one group in an administrator's request.
type seen struct {
	code  int16
	epoch int64
	// sure says that the group exists. A row without members may be a mere name, left by a refused
	// request or an earlier release; then the group exists if it has offsets.
	sure      bool
	described kmsg.DescribeGroupsResponseGroup
	consumer  func(*kmsg.ConsumerGroupDescribeResponseGroup)
}

// see is visit for administrators, who are told which groups do not exist.
func (c *Coordinator) see(ctx context.Context, ids []string, look func(g *group, tell func(seen))) []seen {
	all := c.visit(ctx, ids, look)
	c.deleted(ctx, ids, all)
	c.missing(ctx, ids, all)
	return all
}

// visit calls look with each group, under the lock, and collects its answers. look may answer
// later. Only one batch of groups waits to be loaded, so that other clients' groups get their turn.
func (c *Coordinator) visit(ctx context.Context, ids []string, look func(g *group, tell func(seen))) []seen {
	all := make([]seen, 0, len(ids))
	for batch := range slices.Chunk(ids, loadedAtOnce) {
		answers := make([]chan seen, len(batch))
		for i, id := range batch {
			answers[i] = make(chan seen, 1)
			c.enter(id, usesGroup, func(g *group, code int16) {
				if code != 0 {
					answers[i] <- seen{code: code}
					return
				}
				look(g, func(s seen) {
					s.epoch, s.sure = g.epoch, g.exists()
					answers[i] <- s
				})
			})
		}
		for _, answer := range answers {
			all = append(all, await(ctx, answer, func(code int16) seen { return seen{code: code} }))
		}
	}
	return all
}

// deleted answers GROUP_ID_NOT_FOUND for groups without a row. Nobody coordinates those, and a
// client that has just deleted a group asks its old coordinator again.
func (c *Coordinator) deleted(ctx context.Context, ids []string, all []seen) {
	var at []int
	var unknown []string
	for i := range all {
		if all[i].code == kerr.NotCoordinator.Code && c.current() != nil {
			at, unknown = append(at, i), append(unknown, ids[i])
		}
	}
	// After an error the client looks for the coordinator, and asks again.
	_, _ = c.describeRows(ctx, unknown, func(i int, row *ops.DescribedGroup) {
		if row.Error == ops.GroupIDNotFound {
			all[at[i]].code = kerr.GroupIDNotFound.Code
		}
	})
}

// missing answers GROUP_ID_NOT_FOUND for groups that are mere names.
func (c *Coordinator) missing(ctx context.Context, ids []string, all []seen) {
	var unsure []string
	for i := range all {
		if all[i].code == 0 && !all[i].sure {
			unsure = append(unsure, ids[i])
		}
	}
	have, err := c.withOffsets(ctx, unsure)
	for i := range all {
		switch {
		case all[i].code != 0 || all[i].sure:
		case err != nil:
			all[i].code = kerr.CoordinatorNotAvailable.Code
		case !have[ids[i]]:
			all[i].code = kerr.GroupIDNotFound.Code
		}
	}
}

// withOffsets are those of some groups that have committed anything.
func (c *Coordinator) withOffsets(ctx context.Context, ids []string) (map[string]bool, error) {
	have := map[string]bool{}
	const size = 100 // their offsets are read too
	_, err := split.Each(ids, min(size, c.limits.Items), func(_ int, batch []string) error {
		request := &ops.GetOffsetsRequest{}
		for _, id := range batch {
			request.Groups = append(request.Groups, ops.GroupPartitions{GroupID: id})
		}
		answer, err := c.plane.GetOffsets(ctx, request)
		if len(batch) == 1 && ops.HasCode(err, ops.RequestTooLarge) { // more offsets than an answer holds
			have[batch[0]] = true
			return nil
		}
		if err != nil {
			return err
		}
		for _, g := range answer.Groups {
			have[g.GroupID] = len(g.Offsets) > 0
		}
		return nil
	})
	if err != nil {
		c.config.Logger.Warn("kafka: cannot look up which consumer groups exist", "error", err)
	}
	return have, err
}

// Describe answers a DescribeGroups.
func (c *Coordinator) Describe(ctx context.Context, r *kmsg.DescribeGroupsRequest) *kmsg.DescribeGroupsResponse {
	a := kmsg.NewPtrDescribeGroupsResponse()
	for i, s := range c.see(ctx, r.Groups, func(g *group, tell func(seen)) {
		if g.consumer != nil { // so that clients try ConsumerGroupDescribe
			tell(seen{code: kerr.GroupIDNotFound.Code})
		} else {
			tell(seen{described: g.describe()})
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

// describe is the group as administrators see it. It tells what members said only while the
// protocol is settled, and their assignments only once they are stored.
func (g *group) describe() kmsg.DescribeGroupsResponseGroup {
	d := kmsg.NewDescribeGroupsResponseGroup()
	d.State, d.ProtocolType = string(g.phase), g.protocolType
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
		if g.phase != completing || !g.assigned {
			each.MemberAssignment = m.assignment
		}
		d.Members = append(d.Members, each)
	}
	return d
}
