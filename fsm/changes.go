package fsm

import (
	"sync"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/store"
)

// changeRingSize is how many changes a reader may fall behind before it gets a reset. It holds many commits of the
// largest size.
const changeRingSize = 1 << 17

// changes is a ring buffer of the keys of the logs that recent transactions wrote. Brokers read it to wake waiting
// fetches. It is not replicated state: a reader that has missed changes gets a reset, and assumes that every log has
// changed.
type changes struct {
	// mu guards the fields below. It may be taken while FSM.applyMu is held, and no other lock of the FSM is taken
	// under it.
	mu    sync.Mutex
	ring  []store.LogKey // nil until somebody reads, so that a node without a broker pays nothing
	next  uint64         // position of the next change
	first uint64         // changes below this position are unknown
	index uint64         // applied index of the last transaction that changed a log
	grown wake.All
}

// Changes lists the logs that changed since a position in the FSM's buffer of changes.
type Changes struct {
	// Logs were written since then: records were appended, deleted or merged, or the topic was created or deleted.
	// A log may be named more than once.
	Logs []store.LogKey
	// Reset says that Logs is incomplete: any log may have changed.
	Reset bool
	// Index is the applied index of a state that includes these changes and is visible to readers.
	Index uint64
	// Position is the argument for the next call of LogChanges. More is closed when there are further changes.
	Position uint64
	More     <-chan struct{}
}

// LogChanges returns the changes since a position, appended to buf. Position 0 gives a reset.
func (f *FSM) LogChanges(position uint64, buf []store.LogKey) Changes {
	c := &f.changes
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ring == nil {
		c.ring = make([]store.LogKey, changeRingSize)
	}
	since := Changes{Logs: buf, Index: c.index, Position: c.next, More: c.grown.Next()}
	since.Reset = position < c.first || c.next-position > changeRingSize
	for ; !since.Reset && position < c.next; position++ {
		since.Logs = append(since.Logs, c.ring[position%changeRingSize])
	}
	return since
}

// LogsIndex returns the applied index of the last transaction that changed a log.
func (f *FSM) LogsIndex() uint64 {
	f.changes.mu.Lock()
	defer f.changes.mu.Unlock()
	return f.changes.index
}

// add records the logs that a transaction changed, and wakes the readers. It must be called after the commit: a woken
// reader reads the state only once, and would miss changes that are not visible yet.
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
		c.ring[c.next%changeRingSize] = k
		c.next++
	}
	c.grown.Wake()
}

// reset invalidates every reader's position, after the state was opened or replaced by a snapshot.
func (c *changes) reset(index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.next++
	c.first = c.next
	c.index = index
	c.grown.Wake()
}
