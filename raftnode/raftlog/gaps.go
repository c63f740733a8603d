package raftlog

import (
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// gaps is the set of log indexes that raft never passes to the state machine: its no-ops and barriers, one or two for
// each term. With it, the applied index that corresponds to a commit index can be found without reading the log.
type gaps struct {
	// mu guards indexes. No other lock is taken under it. add releases it between its steps, which is safe because raft
	// appends from one goroutine.
	mu      sync.RWMutex
	indexes []uint64 // ascending
}

// add records an entry that is being appended. It first drops any gaps at or after its index, which belong to
// overwritten entries.
func (g *gaps) add(entry *raft.Log) {
	hidden := entry.Type != raft.LogCommand && entry.Type != raft.LogConfiguration
	g.mu.RLock()
	n := len(g.indexes)
	after := n == 0 || g.indexes[n-1] < entry.Index
	g.mu.RUnlock()
	if after && !hidden {
		return
	}
	g.dropFrom(entry.Index)
	if hidden {
		g.mu.Lock()
		g.indexes = append(g.indexes, entry.Index)
		g.mu.Unlock()
	}
}

// dropTo removes the indexes up to and including index.
func (g *gaps) dropTo(index uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	n, found := slices.BinarySearch(g.indexes, index)
	if found {
		n++
	}
	g.indexes = slices.Delete(g.indexes, 0, n)
}

// dropFrom removes the indexes from index on.
func (g *gaps) dropFrom(index uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	n, _ := slices.BinarySearch(g.indexes, index)
	g.indexes = g.indexes[:n]
}

// lastSeen returns the highest index at or below index that is not a gap.
func (g *gaps) lastSeen(index uint64) uint64 {
	g.mu.RLock()
	defer g.mu.RUnlock()
	n, hidden := slices.BinarySearch(g.indexes, index)
	for ; hidden && n >= 0 && g.indexes[n] == index; n-- {
		index--
	}
	return index
}
