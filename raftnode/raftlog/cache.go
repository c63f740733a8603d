package raftlog

import (
	"sync"

	"github.com/hashicorp/raft"
)

// These are the limits of a Cache. raft's own LogCache limits only the number of entries, which is not enough when
// entries carry records.
const (
	cachedEntries = 2048
	cachedBytes   = 16 << 20
)

// Cache is a Store that keeps its newest entries in memory. Those are read right after they are written: for replication
// on the leader, and for the state machine on a follower.
type Cache struct {
	*Store
	// mu guards newest and bytes. It is never held while calling the Store.
	mu     sync.RWMutex
	newest []raft.Log // consecutive entries, oldest first
	bytes  int        // total size of their data
}

// GetLog implements raft.LogStore.
func (c *Cache) GetLog(index uint64, entry *raft.Log) error {
	if c.find(index, entry) {
		return nil
	}
	return c.Store.GetLog(index, entry)
}

// find copies the cached entry at index into entry, and reports whether there was one.
func (c *Cache) find(index uint64, entry *raft.Log) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if len(c.newest) == 0 || index < c.newest[0].Index || index > c.newest[len(c.newest)-1].Index {
		return false
	}
	*entry = c.newest[index-c.newest[0].Index]
	return true
}

// StoreLog implements raft.LogStore.
func (c *Cache) StoreLog(entry *raft.Log) error { return c.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (c *Cache) StoreLogs(entries []*raft.Log) error {
	if err := c.Store.StoreLogs(entries); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, entry := range entries {
		if n := len(c.newest); n > 0 && entry.Index != c.newest[n-1].Index+1 {
			c.newest = nil
			c.bytes = 0
		}
		c.newest = append(c.newest, *entry)
		c.bytes += len(entry.Data)
	}
	for len(c.newest) > cachedEntries || c.bytes > cachedBytes {
		c.bytes -= len(c.newest[0].Data)
		c.newest[0] = raft.Log{} // lets the entry's data be garbage collected
		c.newest = c.newest[1:]
	}
	return nil
}

// DeleteRange implements raft.LogStore. It empties the cache first, so that no deleted entry is served from it.
func (c *Cache) DeleteRange(first, last uint64) error {
	c.mu.Lock()
	c.newest = nil
	c.bytes = 0
	c.mu.Unlock()
	return c.Store.DeleteRange(first, last)
}
