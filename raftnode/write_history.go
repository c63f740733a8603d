package raftnode

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Raft cannot notice that all nodes have started on older copies of their data directories, but the archive can. With Config.AwaitOwner,
// a node therefore proposes no write of a client until the archiver has called AdmitWrites.

// admissionTimeout bounds how long a write waits for AdmitWrites.
const admissionTimeout = 10 * time.Second

// historyGate holds the archiver's verdict on this node's log.
type historyGate struct {
	admitted chan struct{} // closed by AdmitWrites
	admit    func()
	waiting  atomic.Int32
	isForked atomic.Bool // set by MarkForked
}

func newHistoryGate(awaitsArchiver bool) *historyGate {
	g := &historyGate{admitted: make(chan struct{})}
	g.admit = sync.OnceFunc(func() { close(g.admitted) })
	if !awaitsArchiver {
		g.admit()
	}
	return g
}

// AdmitWrites releases the writes that wait because of Config.AwaitOwner. The admission lasts until the node stops.
func (n *Node) AdmitWrites() { n.history.admit() }

// AdmitsWrites reports whether AdmitWrites has been called, or is not needed.
func (n *Node) AdmitsWrites() bool {
	select {
	case <-n.history.admitted:
		return true
	default:
		return false
	}
}

// MarkForked makes Lineage report a fork until the node stops. Unlike a log entry, the mark takes effect immediately, and at every feature
// level.
func (n *Node) MarkForked() { n.history.isForked.Store(true) }

// Lineage returns the row that records whether the state was restored and who owns the archive. It needs no transaction. The result
// is read-only after MarkForked, and for a cluster that an earlier release left unclaimed.
func (n *Node) Lineage() store.Lineage {
	l := n.fsm.Lineage()
	switch {
	case n.history.isForked.Load() && l.Archive != store.ArchiveEnded:
		l.Archive, l.Other = store.ArchiveReadOnly, store.ForkedOwner
	case l.Unclaimed():
		l.Archive = store.ArchiveReadOnly
	}
	return l
}

var errHistoryUnknown = ops.Errorf(ops.NoLeader, "the leader has not yet compared its state with the archive in the object store")

// awaitAdmission blocks until this node may propose op. The nodes' own operations do not wait, because they record the verdict.
func (n *Node) awaitAdmission(ctx context.Context, op *ops.Operation) error {
	if op.IsInternal() {
		return nil
	}
	if !n.AdmitsWrites() {
		defer n.history.waiting.Add(-1)
		ctx, cancel := context.WithTimeout(ctx, admissionTimeout)
		defer cancel()
		if n.history.waiting.Add(1) > maxWaiting || wake.Wait(ctx, n.history.admitted) != nil {
			return errHistoryUnknown
		}
	}
	// A restored cluster that has not found the owner of its prefix may turn out to be read-only.
	isOwnerUnknown := n.config.AwaitOwner && n.fsm.Lineage().Archive == store.ArchiveRestored
	if isOwnerUnknown && ops.WriteRefusal(store.Lineage{Archive: store.ArchiveReadOnly}, op) != nil {
		return errHistoryUnknown
	}
	return nil
}
