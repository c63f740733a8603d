package raftnode

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// reconcile runs on the leader until ctx is done. Every pollInterval it polls the members, and makes at most one
// configuration change that their reports call for. Each change is derived from raft's configuration and the polls
// alone, so the next leader can continue where this one stopped.
func (m *members) reconcile(ctx context.Context) {
	for {
		m.startPolls(ctx)
		if sleep.For(ctx, m.config.pollInterval) != nil {
			return
		}
		m.log.CompareWithPeers(m.slowAppendLimit())
		if _, ok := m.nextChange(); ok {
			m.applyNextChange(ctx)
		}
	}
}

// applyNextChange makes the change that nextChange returns, and logs the outcome.
func (m *members) applyNextChange(ctx context.Context) {
	err := m.withMembershipLock(ctx, func(ctx context.Context) error {
		// The change is computed again under the membership lock. An operator may have removed the node since the
		// caller's check, and promoting it would add it back.
		c, ok := m.nextChange()
		if !ok {
			return nil
		}
		err := m.applyChange(ctx, c)
		if err == nil {
			m.logger.Info("changed the cluster membership", "node", peer.NameOf(c.id),
				"instance", peer.InstanceOf(c.id), "reason", c.reason)
			return nil
		}
		return fmt.Errorf("%s, instance %s: %s: %w", peer.NameOf(c.id), peer.InstanceOf(c.id), c.reason, err)
	})
	if err != nil && ctx.Err() == nil {
		m.logger.Warn("cannot change the cluster membership yet", "error", err)
	}
}

// change is a membership change of a single server.
type change struct {
	id     raft.ServerID
	reason string // for the log
	apply  func(*raft.Raft) raft.IndexFuture
}

// addVoter returns the change that promotes a learner, or updates a voter's address.
func addVoter(id raft.ServerID, addr raft.ServerAddress, reason string) change {
	return change{id, reason, func(r *raft.Raft) raft.IndexFuture { return r.AddVoter(id, addr, 0, changeTimeout) }}
}

// addLearner returns the change that adds a non-voting member, or updates a learner's address.
func addLearner(id raft.ServerID, addr raft.ServerAddress, reason string) change {
	return change{id, reason, func(r *raft.Raft) raft.IndexFuture { return r.AddNonvoter(id, addr, 0, changeTimeout) }}
}

// removeServer returns the change that removes a voter or learner.
func removeServer(id raft.ServerID, reason string) change {
	return change{id, reason, func(r *raft.Raft) raft.IndexFuture { return r.RemoveServer(id, 0, changeTimeout) }}
}

// nextChange returns the most urgent membership change that is needed, if any.
func (m *members) nextChange() (change, bool) {
	servers := m.servers()
	for _, rule := range []func([]raft.Server) (change, bool){m.nextReplacement, m.nextAddressUpdate, m.nextPromotion, m.nextDeadRemoval} {
		if c, ok := rule(servers); ok {
			return c, true
		}
	}
	return change{}, false
}

// nextReplacement finishes what readmit began: if two data directories are members under one name, it removes one of
// them. Normally the older one goes, once it is unreachable and a quorum remains without it. But if it has responded
// since the newer one was added, it is not lost, and the newer one goes. Earlier responses do not count, because they
// may date from just before the loss.
func (m *members) nextReplacement(servers []raft.Server) (change, bool) {
	for i, old := range servers {
		at := slices.IndexFunc(servers[i+1:], func(s raft.Server) bool { return peer.NameOf(s.ID) == peer.NameOf(old.ID) })
		if at < 0 {
			continue
		}
		added := servers[i+1+at].ID
		switch since := m.polls.of(added).since; {
		case !since.IsZero() && m.polls.of(old.ID).respondedAt.After(since):
			return removeServer(added, "the member that it would replace is still reachable"), true
		case !m.isReachable(old.ID) && m.hasQuorumWithout(servers, old.ID):
			return removeServer(old.ID, "replaced by another data directory"), true
		}
	}
	return change{}, false
}

// nextAddressUpdate returns a change that updates a member's address in the configuration. The member must both
// advertise the new address and have responded at it. raft rejects duplicate addresses, so two members that have swapped
// theirs keep the old ones in the configuration. They are still reached: see addresses.
func (m *members) nextAddressUpdate(servers []raft.Server) (change, bool) {
	for _, s := range servers {
		addr := m.advertised
		if s.ID != m.id() {
			p := m.polls.of(s.ID)
			if p.report == nil || p.report.Addr != p.addr {
				continue
			}
			addr = p.addr
		}
		if addr == string(s.Address) || usesAddress(servers, addr) {
			continue
		}
		if s.Suffrage == raft.Voter {
			return addVoter(s.ID, raft.ServerAddress(addr), "its address is "+addr), true
		}
		return addLearner(s.ID, raft.ServerAddress(addr), "its address is "+addr), true
	}
	return change{}, false
}

// usesAddress reports whether one of servers has addr in the configuration.
func usesAddress(servers []raft.Server, addr string) bool {
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.Address) == addr })
}

// nextPromotion returns a change that promotes a learner whose state has caught up.
func (m *members) nextPromotion(servers []raft.Server) (change, bool) {
	for _, s := range servers {
		// A learner is not promoted while the directory that it replaces is still a member. One node would count as two
		// voters, one of them dead, which raises the quorum without adding fault tolerance.
		hasPredecessor := len(serversNamed(servers, peer.NameOf(s.ID))) > 1
		hasCaughtUp := m.polls.of(s.ID).caughtUpCount >= pollsToPromote && m.isReplicating(s)
		if s.Suffrage != raft.Voter && !hasPredecessor && hasCaughtUp {
			return addVoter(s.ID, s.Address, "it has caught up"), true
		}
	}
	return change{}, false
}

// minVoters is how many voters the removal of dead ones always leaves. A smaller cluster tolerates no failure.
const minVoters = 3

// nextDeadRemoval returns a change that removes a voter which has been unreachable for Config.DeadNodeCleanup, if a
// quorum remains without it. The time counts only from when this leader began polling.
func (m *members) nextDeadRemoval(servers []raft.Server) (change, bool) {
	limit := m.config.DeadNodeCleanup
	all := voters(servers)
	if limit == 0 || len(all) <= minVoters {
		return change{}, false
	}
	for _, s := range all {
		p := m.polls.of(s.ID)
		last := p.since
		if p.respondedAt.After(last) {
			last = p.respondedAt
		}
		isDead := !last.IsZero() && time.Since(last) >= limit
		if s.ID != m.id() && isDead && m.hasQuorumWithout(servers, s.ID) {
			return removeServer(s.ID, "it has been unreachable for "+limit.String()), true
		}
	}
	return change{}, false
}

// withMembershipLock calls fn while holding changeLock, so that no other goroutine on this node changes the
// configuration between fn's checks and its changes. changeTimeout bounds the wait for the lock and fn together.
func (m *members) withMembershipLock(ctx context.Context, fn func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	defer context.AfterFunc(m.ctx, cancel)()
	select {
	case m.changeLock <- struct{}{}:
		defer func() { <-m.changeLock }()
	case <-ctx.Done():
		return ops.Errorf(ops.NoLeader, "another membership change is in progress: %v", ctx.Err())
	}
	return fn(ctx)
}

// applyChange submits one configuration change, and waits until it is committed. If ctx is done first, it returns
// OUTCOME_UNKNOWN. The caller must hold the membership lock.
func (m *members) applyChange(ctx context.Context, c change) error {
	err := await(ctx, func() error { return applyError(c.apply(m.raft).Error()) })
	if err != nil && ctx.Err() != nil {
		return outcomeUnknown("the configuration may have been changed: %v", err)
	}
	return err
}
