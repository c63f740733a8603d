package raftnode

import (
	"sync/atomic"
	"time"
)

// readers is when somebody last read or waited for the logs of this node's state. A follower without any needs no
// notice of each commit, which is a quarter of what a small one costs: it learns of it with the next entries, or within
// two CommitTimeouts.
type readers struct {
	at     atomic.Int64  // time since opened
	index  atomic.Uint64 // of the last change of a log by then
	opened time.Time
}

// readersStay is how long a reader counts after it has read.
const readersStay = 2 * time.Second

// NoteReader has the leader tell this node of commits at once, from its next poll on. Moved and LogChanges call it.
func (n *Node) NoteReader() {
	n.readers.at.Store(int64(time.Since(n.readers.opened)))
	n.readers.index.Store(n.fsm.LogsIndex())
}

// unread is false until a log changes, because a reader may wait for that however long.
func (n *Node) unread() bool {
	r := &n.readers
	return r.index.Load() != n.fsm.LogsIndex() && time.Since(r.opened)-time.Duration(r.at.Load()) >= readersStay
}
