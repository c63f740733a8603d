package raftnode

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// manage is the leader's care for its members, until ctx ends: it asks them how
// they are and changes the configuration, one step at a time, as their answers ask
// for. What is left undone when leadership ends, the next leader sees as it is.
func (m *members) manage(ctx context.Context) {
	for {
		m.poll(ctx)
		if sleep.For(ctx, m.config.pollInterval) != nil {
			return
		}
		if _, ok := m.nextChange(); ok {
			m.takeStep(ctx)
		}
	}
}

// takeStep makes the next change. What it is is looked at again once nobody else
// changes the members: a node that was just removed must not be promoted.
func (m *members) takeStep(ctx context.Context) {
	err := m.changeAlone(ctx, func(ctx context.Context) error {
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

// change is one step from a configuration to the next.
type change struct {
	id     raft.ServerID
	reason string
	apply  func(*raft.Raft) raft.IndexFuture
}

func addVoter(id raft.ServerID, addr raft.ServerAddress, reason string) change {
	return change{id, reason, func(r *raft.Raft) raft.IndexFuture { return r.AddVoter(id, addr, 0, changeTimeout) }}
}

func addLearner(id raft.ServerID, addr raft.ServerAddress, reason string) change {
	return change{id, reason, func(r *raft.Raft) raft.IndexFuture { return r.AddNonvoter(id, addr, 0, changeTimeout) }}
}

func removeServer(id raft.ServerID, reason string) change {
	return change{id, reason, func(r *raft.Raft) raft.IndexFuture { return r.RemoveServer(id, 0, changeTimeout) }}
}

// nextChange is what the answers of the members ask for first.
func (m *members) nextChange() (change, bool) {
	servers := m.servers()
	for _, rule := range []func([]raft.Server) (change, bool){m.replaced, m.moved, m.promotable, m.dead} {
		if c, ok := rule(servers); ok {
			return c, true
		}
	}
	return change{}, false
}

// replaced finishes what readmit began. Of two directories under one name the one
// added later stays, unless the other has answered since: what it said before may
// have been just before it was lost.
func (m *members) replaced(servers []raft.Server) (change, bool) {
	for i, old := range servers {
		at := slices.IndexFunc(servers[i+1:], func(s raft.Server) bool { return peer.NameOf(s.ID) == peer.NameOf(old.ID) })
		if at < 0 {
			continue
		}
		added := servers[i+1+at].ID
		switch since := m.polls.of(added).since; {
		case !since.IsZero() && m.polls.of(old.ID).at.After(since):
			return removeServer(added, "the member that it would replace is still reachable"), true
		case !m.reachable(old.ID) && m.outvotes(servers, old.ID):
			return removeServer(old.ID, "replaced by another data directory"), true
		}
	}
	return change{}, false
}

// moved gives a member the address in the configuration at which it says that it is reached,
// and has answered. raft refuses to hold one
// address twice, so two members that swapped theirs keep the old ones in the
// configuration; they are reached by what they say, see addresses.
func (m *members) moved(servers []raft.Server) (change, bool) {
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

func usesAddress(servers []raft.Server, addr string) bool {
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.Address) == addr })
}

// promotable is a learner whose state has caught up.
func (m *members) promotable(servers []raft.Server) (change, bool) {
	for _, s := range servers {
		twice := len(called(servers, peer.NameOf(s.ID))) > 1
		if s.Suffrage != raft.Voter && !twice && m.polls.of(s.ID).caughtUp >= pollsToPromote {
			return addVoter(s.ID, s.Address, "it has caught up"), true
		}
	}
	return change{}, false
}

// minVoters are left by the removal of dead ones: fewer survive no failure.
const minVoters = 3

// dead is a voter that was silent for too long.
func (m *members) dead(servers []raft.Server) (change, bool) {
	limit := m.config.DeadNodeCleanup
	all := voters(servers)
	if limit == 0 || len(all) <= minVoters {
		return change{}, false
	}
	for _, s := range all {
		p := m.polls.of(s.ID)
		last := p.since
		if p.at.After(last) {
			last = p.at
		}
		if s.ID != m.id() && !last.IsZero() && time.Since(last) >= limit && m.outvotes(servers, s.ID) {
			return removeServer(s.ID, "it has been unreachable for "+limit.String()), true
		}
	}
	return change{}, false
}

// changeAlone runs fn, which decides on changes of the members and carries them out,
// while nobody else on this node does: what it decides on stays as it is.
func (m *members) changeAlone(ctx context.Context, fn func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	defer context.AfterFunc(m.ctx, cancel)()
	select {
	case m.changing <- struct{}{}:
		defer func() { <-m.changing }()
	case <-ctx.Done():
		return ops.Errorf(ops.NoLeader, "another membership change is in progress: %v", ctx.Err())
	}
	return fn(ctx)
}

// applyChange makes one change of the configuration, and waits until it is committed.
// It is called within changeAlone.
func (m *members) applyChange(ctx context.Context, c change) error {
	err := await(ctx, func() error { return applyError(c.apply(m.raft).Error()) })
	if err != nil && ctx.Err() != nil {
		return unknown("the configuration may have been changed: %v", err)
	}
	return err
}
