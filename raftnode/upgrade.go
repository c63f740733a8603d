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
	"github.com/cpnode/cpnode/store"
)

// upgradeWait is how long Upgrade waits for members that do not answer: the last one of a
// rolling restart may be starting.
const upgradeWait = 5 * time.Second

// Upgrade raises the cluster's feature level, 0 for the one that this node's release
// supports, once every member, voter or learner, answers and supports it; where the
// cluster has it, nothing is logged. A member that does not answer is waited for, for
// some seconds. From is the level before, to the one after.
// Errors: ErrNotLeader; *ops.Error with UNSUPPORTED_FEATURE_LEVEL, which names the
// members that are not ready, or those of Propose.
func (n *Node) Upgrade(ctx context.Context, level uint64) (from, to uint64, err error) {
	level = cmp.Or(level, n.config.featureLevel)
	if n.leadership.leading() == nil {
		return 0, 0, ErrNotLeader
	}
	// Nobody joins meanwhile who was not asked.
	err = n.members.changeAlone(ctx, func(ctx context.Context) error {
		if lag := n.members.notReadyFor(ctx, level); len(lag) > 0 {
			return ops.Errorf(ops.UnsupportedFeatureLevel, "level %d: %s", level, strings.Join(lag, "; "))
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

// notReadyFor asks all members which level they support, and says for whom that has to wait.
// It says nothing once this node no longer leads.
func (m *members) notReadyFor(ctx context.Context, level uint64) (lag []string) {
	m.askNow(ctx, upgradeWait, func(since time.Time) bool {
		lag = nil
		if m.leadership.leading() == nil {
			return true
		}
		all := true
		for _, s := range m.servers() {
			switch supported, said := m.supports(s.ID, since); {
			case !said:
				all = false
				lag = append(lag, m.silence(s.ID))
			case supported < level:
				lag = append(lag,
					fmt.Sprintf("%s runs a version that supports feature level %d; upgrade it first", peer.NameOf(s.ID), supported))
			}
		}
		return all
	})
	return lag
}

// supports is the highest feature level that a member supports, if it has said so since.
func (m *members) supports(id raft.ServerID, since time.Time) (level uint64, said bool) {
	if id == m.id() {
		return m.config.featureLevel, true
	}
	p := m.polls.of(id)
	if !p.answered(since) {
		return 0, false
	}
	return p.report.FeatureLevel, true
}

// silence says what is to be done about a member that does not answer.
func (m *members) silence(id raft.ServerID) string {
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

// firstLevel is that of a state before its cluster has begun.
const firstLevel = 1

// beginLevel has a new cluster begin at the highest feature level that this node and all members
// that answer support. It runs before this node takes writes.
//
// Any later level is for operators to raise, also where nobody has written anything yet: while
// a new release is rolled out, nodes must be able to go back.
func (n *Node) beginLevel(ctx context.Context) error {
	var m store.Meta
	if err := n.view(func(tx *store.ReadTx) error { m = tx.Meta(); return nil }); err != nil {
		return err
	}
	if m.LastClockMs != 0 || m.FeatureLevel != firstLevel {
		return nil
	}
	level := n.members.commonLevel(ctx)
	return await(ctx, func() error {
		// At time 0: the cluster's clock begins with what clients ask for.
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
			return fmt.Errorf("start at feature level %d: %w", level, err)
		}
		return nil
	})
}

// commonLevel is the highest level that this node and all members that answer support.
func (m *members) commonLevel(ctx context.Context) (level uint64) {
	m.askNow(ctx, askTimeout, func(since time.Time) bool {
		all := true
		level = m.config.featureLevel
		for _, s := range m.servers() {
			if supported, said := m.supports(s.ID, since); said {
				level = min(level, supported)
			} else {
				all = false
			}
		}
		return all
	})
	return level
}
