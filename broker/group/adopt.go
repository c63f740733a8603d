package group

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// Adopt claims the groups that have members but no live coordinator. If a broker stopped together with the consumers of a group, no request
// would load the group again. The members would then stay forever, and the offsets would never expire. A broker calls Adopt periodically,
// for example once a minute, and several brokers may do so concurrently. Errors come from the control plane.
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
			case ours: // after Leave and Serve, the group may not be in memory
				c.ensureLoaded(g.GroupID)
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
				c.ensureLoaded(g.GroupID)
			}
		}
		return nil
	}, api.Stale()) // a stale list is safe, because the claim decides between brokers
	if err != nil {
		return fmt.Errorf("adopt consumer groups without a coordinator: %w", err)
	}
	return nil
}

// ensureLoaded loads a group, so that the sessions of its members can time out.
func (c *Coordinator) ensureLoaded(id string) { c.withGroup(id, usesGroup, func(*group, int16) {}) }

// listPageSize is the maximum number of groups that one request lists.
const listPageSize = 1000

// eachPage lists all groups of the cluster, and calls do with each page. do may modify the page.
func (c *Coordinator) eachPage(ctx context.Context, do func([]ops.GroupInfo) error, options ...api.Option) error {
	request := &ops.ListGroupsRequest{BrokerID: -1, Limit: int64(min(listPageSize, c.limits.Items))}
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
