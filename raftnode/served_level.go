package raftnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/store"
)

// A node opens, replays and replicates a state of any feature level, and votes. But it serves only from ops.PreviousFeatureLevel on:
// below that level it is not ready, and it is never an active leader.

// emptyLevel is the feature level of an empty state.
const emptyLevel = 1

// isNewCluster reports whether neither a leader has set the state's feature level, nor a client has written to the state.
func isNewCluster(m store.Meta) bool { return m.LastClockMs == 0 && m.FeatureLevel == emptyLevel }

func (n *Node) meta() (m store.Meta, err error) {
	err = n.view(func(tx *store.ReadTx) error { m = tx.Meta(); return nil })
	return m, err
}

// checkServedLevel returns an error with the remedy if the state's feature level is too low to serve.
func (n *Node) checkServedLevel() error {
	level := n.fsm.FeatureLevel()
	if level >= n.config.servedLevel {
		return nil
	}
	if m, err := n.meta(); err == nil && isNewCluster(m) {
		return errors.New("the leader has not set the feature level of the new cluster yet")
	}
	return n.levelTooLow(level)
}

func (n *Node) levelTooLow(level uint64) error {
	return problem.LevelTooLow.Errorf("the cluster is at feature level %d, and this release requires level %d: run cpnode cluster "+
		"upgrade; if a node or a broker runs a release before 0.8.0, upgrade or stop it first", level, n.config.servedLevel)
}

// logUnservedLevel logs the remedy once if the feature level keeps this node from being ready. /readyz shows its reason only to
// authenticated clients. The function returns when the level is served.
func (n *Node) logUnservedLevel() {
	for n.fsm.FeatureLevel() < n.config.servedLevel && sleep.For(n.ctx, maintenanceRetry) == nil {
		if err := n.Ready(); problem.CodeOf(err, "") == problem.LevelTooLow {
			n.logger.Error("this node is not ready", "reason", err)
			return
		}
	}
}

// whyNotActive returns the reason why this node is the leader in raft, but not the active leader yet.
func (n *Node) whyNotActive() error {
	if blocker := n.levelBlocker.Load(); blocker != nil && n.fsm.FeatureLevel() < n.config.servedLevel {
		return *blocker
	}
	return errors.New("this node is assuming leadership")
}

// ensureServedLevel runs before the leader becomes active. It starts a new cluster at the highest feature level that all responding
// members support, and raises an old cluster to the lowest level that this release serves.
//
// Otherwise only an operator raises the level, even if no client has written anything yet, because nodes must be able to roll back to
// the previous release. A member that is down does not delay the raise. If that member runs an older release, it stops when it returns.
func (n *Node) ensureServedLevel(ctx context.Context) error {
	if n.fsm.FeatureLevel() >= n.config.servedLevel {
		return nil
	}
	m, err := n.meta()
	if err != nil {
		return err
	}
	oldest, supported := n.members.oldestMember(ctx)
	if supported < n.config.servedLevel {
		return n.yieldToOlder(ctx, oldest, supported)
	}
	n.levelBlocker.Store(nil)
	if isNewCluster(m) {
		return n.raiseLevel(ctx, supported)
	}
	if err := n.raiseLevel(ctx, n.config.servedLevel); err != nil {
		return err
	}
	raised := ops.FeatureLevelRaised{From: m.FeatureLevel, To: n.config.servedLevel}
	n.logger.Warn("raised the feature level to the lowest that this release serves",
		"from", raised.From, "to", raised.To, "effects", raised.Effects())
	return nil
}

// yieldToOlder handles a member that prevents the raise. That member can still serve at the cluster's level, so it gets the leadership
// if it is a voter. The result is never nil.
func (n *Node) yieldToOlder(ctx context.Context, older raft.Server, supported uint64) error {
	blocker := problem.LevelTooLow.Errorf("node %s supports only feature level %d, and this release requires level %d; upgrade or stop "+
		"that node", peer.NameOf(older.ID), supported, n.config.servedLevel)
	n.levelBlocker.Store(&blocker)
	var transferErr error
	if older.Suffrage == raft.Voter {
		transferErr = n.members.transferTo(ctx, older.ID)
	}
	sleep.For(ctx, maintenanceRetry)
	return errors.Join(blocker, transferErr)
}

// raiseLevel bypasses Propose, which rejects writes until the leader is active. The entry is stamped with time 0, so that the cluster
// clock of a new cluster starts with the first client request.
func (n *Node) raiseLevel(ctx context.Context, level uint64) error {
	return await(ctx, func() error {
		beginning := func() int64 { return 0 }
		_, err := ops.Run(&ops.RaiseFeatureLevel{Level: level}, n.config.Settings, n.view, beginning, func(cmd ops.Command) (any, error) {
			entry, err := ops.Encode(cmd, 0)
			if err != nil {
				return nil, err
			}
			o := n.apply(entry, false)
			return o.result.Value, o.err
		})
		if err != nil {
			return fmt.Errorf("raise the feature level to %d: %w", level, err)
		}
		return nil
	})
}

// oldestMember returns the lowest feature level that this node or a responding member supports. member is zero unless another member
// supports less than this node.
func (m *members) oldestMember(ctx context.Context) (member raft.Server, level uint64) {
	m.pollUntil(ctx, pollTimeout, func(since time.Time) bool {
		all := true
		member, level = raft.Server{}, m.config.featureLevel
		for _, s := range m.servers() {
			supported, responded := m.supportedLevel(s.ID, since)
			all = all && responded
			if responded && supported < level {
				member, level = s, supported
			}
		}
		return all
	})
	return member, level
}
