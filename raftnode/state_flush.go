package raftnode

import (
	"time"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/store"
)

// flushDelay is how long applied entries wait for more entries to share their transaction, unless a reader is waiting
// for them. Stale reads on followers see them that much later. A commit takes a fifth less CPU time than with 10 ms; 50
// ms would save a few percent more.
const flushDelay = 20 * time.Millisecond

// flusher holds the signals for flushState, which commits the state machine's open transaction. Transactions are only
// kept open with StateSyncAlways, where each one costs an fsync.
type flusher struct {
	held, urgent chan struct{} // capacity one; a transaction is open, or a reader waits for it
	stop         chan struct{} // closed when raft has shut down
}

func newFlusher() flusher {
	return flusher{make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{})}
}

// hold implements fsm.Owner.Held: it schedules a flush, without delay if urgent is set.
func (f flusher) hold(urgent bool) {
	ch := f.held
	if urgent {
		ch = f.urgent
	}
	wake.One(ch)
}

// flushState commits the open transaction flushDelay after it was reported, or at once if a reader is waiting. It runs
// until raft has shut down, which is after the node's context is cancelled, because raft's shutdown can wait for that
// transaction.
func (n *Node) flushState() {
	wait := n.health.retryOnNoSpace("entries", &n.health.space.applyBlocked)
	for {
		select {
		case <-n.flusher.urgent:
		case <-n.flusher.held:
			select {
			case <-n.flusher.urgent:
			case <-time.After(flushDelay):
			case <-n.flusher.stop:
				return
			}
		case <-n.flusher.stop:
			return
		}
		// A flush that finds no space loses nothing, and is retried until it succeeds or the node stops.
		for err := n.fsm.Flush(); store.NoSpace(err) && wait(err); {
			if err = n.fsm.Flush(); err == nil {
				wait(nil)
			}
		}
	}
}
