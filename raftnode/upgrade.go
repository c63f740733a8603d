package raftnode

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// upgradeWait is how long Upgrade waits for members that do not respond. The last node of a rolling restart may still be
// starting.
const upgradeWait = 5 * time.Second

// Upgrade raises the cluster's feature level to level, or to the highest that this node supports if level is 0. It
// returns the levels before and after. If the cluster already has the level, nothing is logged.
//
// Every member, voter or learner, must respond within a few seconds and support the level. The error is ErrNotLeader,
// one of Propose's, or an *ops.Error with UNSUPPORTED_FEATURE_LEVEL that names the members that are not ready.
func (n *Node) Upgrade(ctx context.Context, level uint64) (from, to uint64, err error) {
	level = cmp.Or(level, n.config.featureLevel)
	if n.leadership.activeTerm() == nil {
		return 0, 0, ErrNotLeader
	}
	// Invariant: every member supports the cluster's level, or it would stop at the first entry that it cannot apply.
	// The membership lock keeps an older node from joining between the check and the commit.
	err = n.members.withMembershipLock(ctx, func(ctx context.Context) error {
		blockers, err := n.members.upgradeBlockers(ctx, level)
		if err != nil {
			return err
		}
		if len(blockers) > 0 {
			return ops.Errorf(ops.UnsupportedFeatureLevel, "level %d: %s", level, strings.Join(blockers, "; "))
		}
		r, err := n.Propose(ctx, &ops.RaiseFeatureLevel{Level: level})
		if err != nil {
			return err
		}
		raised := r.Answer.(ops.FeatureLevelRaised)
		from = raised.From
		to = raised.To
		return nil
	})
	return from, to, err
}

// upgradeBlockers polls all members, and returns a message for each one that does not respond or does not support level.
// It fails if this node loses leadership meanwhile: it could be elected again before its proposal, which would then raise the
// level although no member has been checked.
func (m *members) upgradeBlockers(ctx context.Context, level uint64) (blockers []string, err error) {
	m.pollUntil(ctx, upgradeWait, func(since time.Time) bool {
		blockers = nil
		if m.leadership.activeTerm() == nil {
			err = ErrNotLeader
			return true
		}
		all := true
		for _, s := range m.servers() {
			switch supported, responded := m.supportedLevel(s.ID, since); {
			case !responded:
				all = false
				blockers = append(blockers, m.unreachableAdvice(s.ID))
			case supported < level:
				blockers = append(blockers,
					fmt.Sprintf("%s runs a version that supports feature level %d; upgrade it first", peer.NameOf(s.ID), supported))
			}
		}
		return all
	})
	return blockers, err
}

// supportedLevel returns the highest feature level that a member supports. responded is false unless the member has
// reported it in a poll that began after since.
func (m *members) supportedLevel(id raft.ServerID, since time.Time) (level uint64, responded bool) {
	if id == m.id() {
		return m.config.featureLevel, true
	}
	p := m.polls.of(id)
	if !p.respondedSince(since) {
		return 0, false
	}
	return p.report.FeatureLevel, true
}

// unreachableAdvice returns a message that tells the operator what to do about a member that does not respond.
func (m *members) unreachableAdvice(id raft.ServerID) string {
	name := peer.NameOf(id)
	p := m.polls.of(id)
	for _, s := range m.servers() {
		if s.ID != id && peer.NameOf(s.ID) == name {
			return name + " is being replaced by another data directory; try again once cpnode cluster status shows one " + name
		}
	}
	return fmt.Sprintf(
		"%s is unreachable (%s); check that it is running and reachable, or if it is permanently lost, run: cpnode cluster remove %s",
		name, strings.ReplaceAll(p.problem, "\n", ", "), name)
}
