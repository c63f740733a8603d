package raftnode

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/sleep"
)

// Raft learns of a new leader only by storing its term. A node whose disk hangs therefore misses every election, above all the
// one that replaces itself. It can still forward, though, and its broker must do so to hand its clients over. So it asks
// the other members who leads.

// hearsayTimeout bounds one round of questions, which a member that is down must not delay for long.
const hearsayTimeout = 500 * time.Millisecond

// DiskHangs reports whether a write to this node's raft log has taken longer than Config.LeaderSlowDisk.
func (n *Node) DiskHangs() bool { return n.health.diskHangs(time.Now()) }

// followHearsay begins a round of questions while the disk hangs, unless one is in progress.
func (h *health) followHearsay(w *watcher, now time.Time) {
	if !h.diskHangs(now) {
		h.leadership.hearsay.Store(nil)
		return
	}
	if !w.asking.CompareAndSwap(false, true) {
		return
	}
	h.run(func() {
		defer w.asking.Store(false)
		defer sleep.For(h.ctx, hearsayTimeout/2)
		leader := h.members.askWhoLeads()
		if before := h.leadership.hearsay.Load(); leader.id != "" && (before == nil || *before != leader) {
			h.leadership.hearsay.Store(&leader)
			h.leadership.elections.Wake()
		}
	})
}

// askWhoLeads returns the member that says that it leads, in the highest term; the zero value if none does.
func (m *members) askWhoLeads() (leader elected) {
	ctx, cancel := context.WithTimeout(m.ctx, hearsayTimeout)
	defer cancel()
	claims := inParallel(m.others(m.servers()), func(s raft.Server) elected {
		response, err := m.askMember(ctx, s.ID, controlRequest{Verb: verbReport})
		if err != nil || response.Report.Role != roles[raft.Leader] {
			return elected{}
		}
		return elected{s.ID, response.Report.Term}
	})
	for _, claim := range claims {
		if claim.term > leader.term {
			leader = claim
		}
	}
	return leader
}

// known is the leader as raft knows it, unless the others have told of a later one.
func (l *leadership) known() elected {
	_, id := l.raft.LeaderWithID()
	own := elected{id, l.raft.CurrentTerm()}
	if told := l.hearsay.Load(); told != nil && (told.term > own.term || own.id == "") {
		return *told
	}
	return own
}
