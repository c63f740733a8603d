package raftnode

import (
	"sync/atomic"
	"time"
)

// readActivity records when someone last read, or waited for, the partition logs in this node's state. A follower without readers
// does not need a notice of each Raft commit. Those notices account for a quarter of the cost of a small write. Such a follower
// learns the commit index with the next entries, or within two CommitTimeouts.
type readActivity struct {
	at     atomic.Int64  // time of the last read, as a duration since opened
	index  atomic.Uint64 // index of the last change to a partition log at that time
	opened time.Time
}

// readerIdleTimeout is how long a reader counts as present after its last read.
const readerIdleTimeout = 2 * time.Second

// NoteReader records that this node has a reader. From its next poll on, the leader then notifies this node of commits at once. Code
// that reads or waits for partition logs calls it.
func (n *Node) NoteReader() {
	n.readers.at.Store(int64(time.Since(n.readers.opened)))
	n.readers.index.Store(n.fsm.LogsIndex())
}

// hasNoReaders reports whether a partition log has changed since the last read, and that read is at least
// readerIdleTimeout ago. Time alone is not enough, because a reader may wait arbitrarily long for the next change.
func (n *Node) hasNoReaders() bool {
	r := &n.readers
	return r.index.Load() != n.fsm.LogsIndex() && time.Since(r.opened)-time.Duration(r.at.Load()) >= readerIdleTimeout
}
