package raftnode

import (
	"time"

	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/store"
)

// flushDelay is how long answered entries wait for others to share their
// transaction, unless somebody waits to read them: stale reads of followers see them
// that much later. A commit takes a fifth less processor time than with 10 ms; 50 ms
// would save a few per cent more.
const flushDelay = 20 * time.Millisecond

// flusher ends the state machine's open transaction in time, where each one is synced.
type flusher struct {
	held, urgent chan struct{} // of one element
	stop         chan struct{} // closed when raft has ended
}

func newFlusher() flusher {
	return flusher{make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{})}
}

// hold is fsm.Owner's Held.
func (f flusher) hold(urgent bool) {
	ch := f.held
	if urgent {
		ch = f.urgent
	}
	wake.One(ch)
}

// flushState runs until raft has ended, which is later than the node's context: what
// raft waits for when it ends can itself wait for the open transaction.
func (n *Node) flushState() {
	wait := n.health.retryOnNoSpace("entries", &n.health.space.apply)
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
		for err := n.fsm.Flush(); store.NoSpace(err) && wait(err); {
			if err = n.fsm.Flush(); err == nil {
				wait(nil)
			}
		}
	}
}
