package raftnode

import (
	"sync"

	"github.com/cpnode/cpnode/ops"
)

// inFlight counts and bounds the proposed entries for which raft has no result yet, including those whose callers have
// stopped waiting.
type inFlight struct {
	maxEntries int
	maxBytes   int64

	// mu guards the fields below. No other lock is taken under it.
	mu      sync.Mutex
	entries int
	bytes   int64
	added   uint64        // total number of entries ever added
	drained chan struct{} // nil until close is called; then closed when nothing is in flight
}

// add counts an entry of the given size, and returns its sequence number. It returns OVERLOADED beyond the limits,
// except for a continuation, whose rejection would leave a write partly applied. After close, it rejects all entries.
func (f *inFlight) add(bytes int, isContinuation bool) (number uint64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.drained != nil {
		return 0, errShuttingDown
	}
	if !isContinuation && (f.entries >= f.maxEntries || f.bytes+int64(bytes) > f.maxBytes) {
		return 0, ops.Errorf(ops.Overloaded, "%d log entries of %d bytes are in flight", f.entries, f.bytes)
	}
	f.entries++
	f.bytes += int64(bytes)
	f.added++
	return f.added, nil
}

// latest returns the sequence number of the last entry that was added.
func (f *inFlight) latest() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.added
}

// any reports whether an entry is in flight.
func (f *inFlight) any() bool {
	entries, _ := f.usage()
	return entries > 0
}

// usage returns the number and total size of the entries in flight.
func (f *inFlight) usage() (entries int, bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.entries, f.bytes
}

// remove ends the accounting of an entry that add accepted.
func (f *inFlight) remove(bytes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.entries--
	f.bytes -= int64(bytes)
	// add rejects entries once drained is set, so the count reaches zero only once, and the channel is closed only once.
	if f.drained != nil && f.entries == 0 {
		close(f.drained)
	}
}

// close makes add reject all further entries. It returns a channel that is closed when nothing is in flight.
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
