package group

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/split"
)

// An orphan is a group whose coordinator is gone. Like a group without a row, an orphan belongs to the broker that Placement selects. The
// selected broker lists the group, and claims the group at the first request. Exporters rely on this, because they query the broker that
// listed a group, and never send FindCoordinator.

// claimOrphans handles groups whose rows name another coordinator. The groups that are placed on this broker are claimed, and the others
// are dropped. A claim has no effect while the other coordinator is alive.
func (t *term) claimOrphans(groups []*group) {
	groups = t.keepPlaced(groups)
	// With ifExists, the claim does not recreate a group that has been deleted meanwhile.
	const ifExists = true
	done, err := split.Each(groups, t.limits.Items, func(_ int, batch []*group) error { return t.claim(batch, ifExists) })
	if err != nil {
		t.notLoaded(groups[done:], fmt.Errorf("take them over: %w", err))
	}
}

// keepPlaced returns the groups that are placed on this broker, and drops the others.
func (t *term) keepPlaced(groups []*group) (kept []*group) {
	placed := t.config.Placement.Placed(t.ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, g := range groups {
		switch {
		case g.dropped:
		case t.ended || !placed(g.id):
			g.drop(kerr.NotCoordinator.Code)
		default:
			kept = append(kept, g)
		}
	}
	return kept
}
