package group

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
)

// As in Kafka, a group is created by the first request that joins it or commits to it. Until then it has no row, and
// takes no memory between requests.

// Placement says which broker coordinates a group that has no row. Brokers may disagree for a moment: the first claim wins.
type Placement interface {
	// Placed returns a function that reports whether this broker is that coordinator.
	Placed(ctx context.Context) func(group string) bool
}

// serveUnstored responds to the requests for groups without a row, and returns the groups that must be created first.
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
			g.drop(0) // another broker may create it at any time
		}
	}
	return wanted
}

// create claims groups and loads them again, which shows which broker won the claim.
func (t *term) create(groups []*group) {
	done, err := split.Each(groups, t.limits.Items, func(_ int, batch []*group) error {
		request := &ops.ClaimGroupsRequest{}
		for _, g := range batch {
			request.Groups = append(request.Groups, ops.ClaimGroup{GroupID: g.id, BrokerID: t.brokerID, BrokerEpoch: t.brokerEpoch})
		}
		claimed, err := t.plane.ClaimGroups(t.ctx, request)
		if err == nil {
			t.claimed(batch, claimed.Groups)
		}
		return err
	})
	if err != nil {
		t.notLoaded(groups[done:], fmt.Errorf("create them: %w", err))
	}
}

func (t *term) claimed(groups []*group, claims []ops.ClaimedGroup) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, g := range groups {
		switch {
		case g.dropped:
		case claims[i].Error != ops.None: // this broker is fenced
			g.drop(kerr.NotCoordinator.Code)
		default:
			t.unloaded = append(t.unloaded, g)
		}
	}
}
