package group

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// Adopt looks after groups that have members and no living coordinator. Where a broker ended
// together with the consumers of a group, nobody would ask for it again: it would have members
// for ever, and its offsets would never expire. A broker calls this now and then, say once a
// minute; several may at a time. Errors are those of the control plane.
func (c *Coordinator) Adopt(ctx context.Context, alive func(brokerID int32, brokerEpoch int64) bool) error {
	t := c.current()
	if t == nil {
		return nil
	}
	err := c.eachPage(ctx, func(page []ops.GroupInfo) error {
		request := &ops.ClaimGroupsRequest{}
		for _, g := range page {
			ours := g.BrokerID == t.brokerID && g.BrokerEpoch == t.brokerEpoch
			switch {
			case g.Members == 0:
			case ours: // after Leave and Serve it may not be in memory
				c.wake(g.GroupID)
			case !alive(g.BrokerID, g.BrokerEpoch):
				request.Groups = append(request.Groups,
					ops.ClaimGroup{GroupID: g.GroupID, BrokerID: t.brokerID, BrokerEpoch: t.brokerEpoch})
			}
		}
		if len(request.Groups) == 0 {
			return nil
		}
		claimed, err := c.plane.ClaimGroups(ctx, request)
		if err != nil {
			return err
		}
		for _, g := range claimed.Groups {
			if g.BrokerID == t.brokerID {
				c.wake(g.GroupID)
			}
		}
		return nil
	}, api.Stale()) // every broker does this, and the claim decides
	if err != nil {
		return fmt.Errorf("adopt consumer groups without a coordinator: %w", err)
	}
	return nil
}

// wake has a group be in memory, where the sessions of its members end.
func (c *Coordinator) wake(id string) { c.enter(id, usesGroup, func(*group, int16) {}) }

// listedAtOnce is how many groups are asked for together.
const listedAtOnce = 1000

// eachPage calls do with all groups that there are, many at a time. do may change the page.
func (c *Coordinator) eachPage(ctx context.Context, do func([]ops.GroupInfo) error, options ...api.Option) error {
	request := &ops.ListGroupsRequest{BrokerID: -1, Limit: int64(min(listedAtOnce, c.limits.Items))}
	for {
		page, err := c.plane.ListGroups(ctx, request, options...)
		if err != nil {
			return err
		}
		if page.More {
			request.After = page.Groups[len(page.Groups)-1].GroupID
		}
		if err := do(page.Groups); err != nil || !page.More {
			return err
		}
	}
}
