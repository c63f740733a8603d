package group

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
)

// As in Kafka, a group is created by the first request that joins the group or commits an offset. Until then the group has no row, and uses
// no memory between requests.

// Placement decides which broker coordinates a group that has no row, or whose coordinator is gone. Brokers may briefly disagree, in which
// case the first claim wins.
type Placement interface {
	// Placed returns a function that reports whether a group is placed on this broker.
	Placed(ctx context.Context) func(group string) bool
}

// serveUnstored handles groups without a row. A group that is placed on another broker is dropped. Of the rest, the groups that a parked
// request wants to create are returned. Any other group is served as an empty group, and then dropped.
func (t *term) serveUnstored(groups []*group) (wanted []*group) {
	placed := t.config.Placement.Placed(t.ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, g := range groups {
		switch {
		case g.dropped:
		case !placed(g.id):
			g.drop(kerr.NotCoordinator.Code)
		case g.createIfMissing:
			wanted = append(wanted, g)
		default:
			g.serveParked()
			g.drop(0) // another broker may create the group at any time
		}
	}
	return wanted
}

// create creates the rows of groups with this broker as their coordinator, unless another broker has just created them.
func (t *term) create(groups []*group) {
	done, err := split.Each(groups, t.limits.Items, func(_ int, batch []*group) error { return t.claim(batch, false) })
	if err != nil {
		t.notLoaded(groups[done:], fmt.Errorf("create them: %w", err))
	}
}

// claim tries to make this broker the coordinator of groups, in one request. With ifExists, the claim creates no rows.
func (t *term) claim(groups []*group, ifExists bool) error {
	request := &ops.ClaimGroupsRequest{}
	for _, g := range groups {
		request.Groups = append(request.Groups,
			ops.ClaimGroup{GroupID: g.id, BrokerID: t.brokerID, BrokerEpoch: t.brokerEpoch, IfExists: ifExists})
	}
	claimed, err := t.plane.ClaimGroups(t.ctx, request)
	if err == nil {
		t.claimed(groups, claimed.Groups)
	}
	return err
}

// claimed handles the results of claims. Each group is queued for loading again, unless another broker coordinates the group.
// GroupIDNotFound means that the row is gone, so the group is then loaded as a group without a row.
func (t *term) claimed(groups []*group, claims []ops.ClaimedGroup) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, g := range groups {
		switch {
		case g.dropped:
		case claims[i].Error == ops.GroupIDNotFound, t.isCoordinator(claims[i].BrokerID, claims[i].BrokerEpoch):
			t.unloaded = append(t.unloaded, g)
		default: // another broker coordinates the group, or this broker is fenced
			g.drop(kerr.NotCoordinator.Code)
		}
	}
}
