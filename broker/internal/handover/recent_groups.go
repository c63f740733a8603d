package handover

import (
	"hash/maphash"
	"sync"
)

// maxRecentGroups is how many groups a recentGroups remembers at least. It holds up to twice as many.
const maxRecentGroups = 1 << 16

var recentGroupsSeed = maphash.MakeSeed()

// recentGroups is a bounded set of groups, by the hashes of their IDs. When the newer generation is full, the older one is
// dropped. The zero value is empty.
type recentGroups struct {
	// mu guards both generations. No other lock is taken while it is held.
	mu           sync.RWMutex
	newer, older map[uint64]bool
}

func (r *recentGroups) add(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.newer == nil || len(r.newer) >= maxRecentGroups {
		r.older = r.newer
		r.newer = map[uint64]bool{}
	}
	r.newer[maphash.String(recentGroupsSeed, id)] = true
}

func (r *recentGroups) has(id string) bool {
	hash := maphash.String(recentGroupsSeed, id)
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.newer[hash] || r.older[hash]
}
