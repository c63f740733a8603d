package fsm

import (
	"sync"

	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/store"
)

// keptChanges is how far a reader of changes may fall behind: many commits of the largest size.
const keptChanges = 1 << 17

// changes is a ring of the logs that recent transactions wrote. It is not part of the state: a reader that misses
// some is told so, and assumes that every log has changed.
type changes struct {
	mu    sync.Mutex
	ring  []store.LogKey // nil until somebody reads, so that a node without a broker pays nothing
	next  uint64         // position of the next change
	first uint64         // changes below this position are unknown
	index uint64         // of the state that readers see
	grown wake.All
}

// Changes is what happened to logs since a position.
type Changes struct {
	// Logs were written since then: records were appended, deleted or merged, or the topic was created or deleted.
	// A log may be named more than once.
	Logs []store.LogKey
	// Reset says that Logs is incomplete: any log may have changed.
	Reset bool
	// Index is that of a state which has these changes, and which readers see.
	Index uint64
	// Position is where to go on, once More is closed.
	Position uint64
	More     <-chan struct{}
}

// LogChanges returns the changes since a position, appended to buf. Position 0 gives a reset.
func (f *FSM) LogChanges(position uint64, buf []store.LogKey) Changes {
	c := &f.changes
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ring == nil {
		c.ring = make([]store.LogKey, keptChanges)
	}
	since := Changes{Logs: buf, Index: c.index, Position: c.next, More: c.grown.Next()}
	since.Reset = position < c.first || c.next-position > keptChanges
	for ; !since.Reset && position < c.next; position++ {
		since.Logs = append(since.Logs, c.ring[position%keptChanges])
	}
	return since
}

// LogsIndex is that of the last transaction which has changed a log.
func (f *FSM) LogsIndex() uint64 {
	f.changes.mu.Lock()
	defer f.changes.mu.Unlock()
	return f.changes.index
}

// add must follow the commit that makes the changes visible: a reader that is woken looks only once.
func (c *changes) add(index uint64, logs []store.LogKey) {
	if len(logs) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index = index
	if c.ring == nil {
		return
	}
	for _, k := range logs {
		c.ring[c.next%keptChanges] = k
		c.next++
	}
	c.grown.Wake()
}

// reset is for a state that was opened or replaced.
func (c *changes) reset(index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.next++
	c.first = c.next
	c.index = index
	c.grown.Wake()
}
