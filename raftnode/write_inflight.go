package raftnode

import (
	"sync"

	"github.com/cpnode/cpnode/ops"
)

// inFlight bounds entries that raft has not answered yet, also those that nobody
// waits for any more.
type inFlight struct {
	maxEntries int
	maxBytes   int64

	mu      sync.Mutex
	entries int
	bytes   int64
	added   uint64        // entries so far
	drained chan struct{} // nil until close; closed when nothing is in flight
}

// add counts an entry and numbers it. The later ones of a write are let through:
// their refusal would leave it half done.
func (f *inFlight) add(bytes int, later bool) (number uint64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.drained != nil {
		return 0, errShuttingDown
	}
	if !later && (f.entries >= f.maxEntries || f.bytes+int64(bytes) > f.maxBytes) {
		return 0, ops.Errorf(ops.Overloaded, "%d log entries of %d bytes are in flight", f.entries, f.bytes)
	}
	f.entries++
	f.bytes += int64(bytes)
	f.added++
	return f.added, nil
}

// latest is the number of the latest entry.
func (f *inFlight) latest() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.added
}

func (f *inFlight) any() bool {
	entries, _ := f.now()
	return entries > 0
}

// now is what is in flight at this moment.
func (f *inFlight) now() (entries int, bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.entries, f.bytes
}

func (f *inFlight) remove(bytes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.entries--
	f.bytes -= int64(bytes)
	if f.drained != nil && f.entries == 0 {
		close(f.drained)
	}
}

// close refuses what comes; the result is closed when nothing is in flight.
func (f *inFlight) close() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.drained == nil {
		f.drained = make(chan struct{})
		if f.entries == 0 {
			close(f.drained)
		}
	}
	return f.drained
}
