package group

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// Successor is the broker that should take over a group.
type Successor struct {
	BrokerID    int32
	BrokerEpoch int64
}

// Groups move in small batches, because all members of a moved group look up their coordinator at the same time.
const handOverBatchSize, handOverPause = 8, 250 * time.Millisecond

// HandOver transfers each group of this broker to the broker that successorOf returns for the group, if any. Groups move in small batches
// with pauses, because all members of a moved group look up their coordinator at the same time. A group that cannot move without a
// rebalance stays until a later call. Errors come from the control plane.
func (c *Coordinator) HandOver(ctx context.Context, successorOf func(group string) (Successor, bool)) error {
	t := c.current()
	if t == nil {
		return nil
	}
	err := c.eachPage(ctx, func(page []ops.GroupInfo) error {
		rows := slices.DeleteFunc(page, func(g ops.GroupInfo) bool { return g.BrokerID != t.brokerID || g.BrokerEpoch != t.brokerEpoch })
		for len(rows) > 0 {
			var claims []ops.ClaimGroup
			for ; len(rows) > 0 && len(claims) < min(handOverBatchSize, c.limits.Items); rows = rows[1:] {
				if to, ok := successorOf(rows[0].GroupID); ok {
					// Replaces lets the claim take the group from this live broker, but only at the given epoch.
					claims = append(claims, ops.ClaimGroup{GroupID: rows[0].GroupID, BrokerID: to.BrokerID, BrokerEpoch: to.BrokerEpoch,
						IfExists: true, Replaces: rows[0].GroupEpoch})
				}
			}
			if err := t.handOver(claims); err != nil {
				return err
			}
			if len(rows) > 0 && sleep.By(ctx, c.config.Clock, handOverPause) != nil {
				return ctx.Err()
			}
		}
		return nil
	}, api.Stale()) // a stale list is safe: a claim that names an outdated epoch has no effect
	if err != nil {
		return fmt.Errorf("hand consumer groups over: %w", err)
	}
	return nil
}

// handOver suspends groups, and then claims them for their successors (the brokers that take over). The groups must be suspended first,
// because heartbeats are served from memory, so two coordinators would not notice each other. Requests are parked meanwhile. Afterwards
// each group is loaded again, and the row decides which broker is the coordinator.
func (t *term) handOver(claims []ops.ClaimGroup) error {
	claims, suspended := t.suspend(claims)
	if len(claims) == 0 {
		return nil
	}
	defer t.resume(suspended)
	response, err := t.plane.ClaimGroups(t.ctx, &ops.ClaimGroupsRequest{Groups: claims})
	switch {
	case err == nil:
		claims = t.notMoved(claims, response.Groups)
	// The request was certainly not applied, so there is no claim to fence.
	case classifyError(err) != unknownOutcome:
		return err
	}
	// The remaining claims failed or have an unknown outcome. Claim those groups for this broker, so that a delayed claim has no effect.
	t.fenceClaims(claims)
	return err
}

// suspend replaces each group that can move with an unloaded placeholder, which parks requests. The results are the claims for these
// groups, and the placeholders. A group stays if it cannot move without a rebalance, or if its epoch is no longer the epoch that the claim
// replaces.
func (t *term) suspend(claims []ops.ClaimGroup) (kept []ops.ClaimGroup, suspended []*group) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, claim := range claims {
		g := t.groups[claim.GroupID]
		if t.ended || (g != nil && (g.epoch != claim.Replaces || !g.canMove())) {
			continue
		}
		if g != nil {
			g.drop(kerr.NotCoordinator.Code)
		}
		g = newGroup(t, claim.GroupID)
		t.groups[g.id] = g
		kept = append(kept, claim)
		suspended = append(suspended, g)
	}
	return kept, suspended
}

// canMove reports whether everything that the next coordinator needs is stored, so that the group can be handed over without a rebalance.
// An outline is not enough. Pending offset commits do not matter, because each commit is either applied before the claim or rejected.
func (g *group) canMove() bool {
	switch {
	case !g.loaded || g.writes.running || g.writes.failed || g.writes.outline || len(g.pending) > 0:
		return false
	case g.hasSilentMember(g.term.now()): // the next coordinator would restart the member's session timeout
		return false
	case g.consumer != nil:
		return g.consumer.state() == stable || g.consumer.state() == empty
	}
	return g.phase == stable || g.phase == empty
}

// resume loads the groups again after an attempt to hand them over. suspended holds the placeholders that parked requests meanwhile.
func (t *term) resume(suspended []*group) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, g := range suspended {
		if !g.dropped {
			t.load(g)
		}
	}
}

// notMoved returns the claims that failed, and counts the successful claims in the metrics.
func (t *term) notMoved(claims []ops.ClaimGroup, results []ops.ClaimedGroup) (left []ops.ClaimGroup) {
	for i, claim := range claims {
		if results[i].BrokerID == claim.BrokerID {
			t.metrics.handovers.Inc()
		} else {
			left = append(left, claim)
		}
	}
	return left
}

// fenceClaims claims the groups for this broker instead of their successors. The new claim ends the groups' current epochs, so a delayed
// duplicate of the first claim cannot take away a group that this broker serves again.
func (t *term) fenceClaims(claims []ops.ClaimGroup) {
	request := &ops.ClaimGroupsRequest{Groups: slices.Clone(claims)}
	for i := range request.Groups {
		request.Groups[i].BrokerID = t.brokerID
		request.Groups[i].BrokerEpoch = t.brokerEpoch
	}
	for began, retry := t.now(), 0; len(claims) > 0; {
		if _, err := t.plane.ClaimGroups(t.ctx, request); err == nil || t.now().Sub(began) > retryTimeout || !t.backOff(&retry) {
			return
		}
	}
}
