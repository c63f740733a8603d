package fsm

import (
	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/store"
)

// held is the open transaction and the entries in it, which are answered but not yet committed to the store.
//
// The cost of a transaction depends on the pages that it changes, and consecutive entries mostly change the same pages.
// One transaction for many batches of entries writes those pages once. The entries are in the Raft log, so a
// transaction that is lost loses no data.
type held struct {
	tx          *store.WriteTx // nil before the first entry and after a rollback; all entries are then applied anew
	entries     []*raft.Log
	done        int    // how many of the entries are applied in tx
	level       uint64 // feature level when tx began
	bytes       int    // total size of the entries
	checkpoints []checkpoint
}

// checkpoint is the digest of the state at an index. It is reported once that state is committed.
type checkpoint struct {
	index  uint64
	digest store.Digest
}

// A transaction is committed when it reaches any of these limits. They bound its memory, and how long its commit delays
// the next entries.
const (
	maxHeldEntries = 256
	maxHeldBytes   = 4 << 20
	maxHeldChanges = 4096 // rows
)

func (h *held) add(entries []*raft.Log) {
	h.entries = append(h.entries, entries...)
	for _, entry := range entries {
		h.bytes += len(entry.Data)
	}
}

func (h *held) isFull() bool {
	return len(h.entries) >= maxHeldEntries || h.bytes >= maxHeldBytes || h.tx.Changes() >= maxHeldChanges
}

// rollback undoes the open transaction and keeps the entries.
func (h *held) rollback() {
	if h.tx != nil {
		h.tx.Rollback()
		h.tx = nil
	}
}

// reset drops the entries after their transaction was committed.
func (h *held) reset() {
	clear(h.entries)
	h.entries = h.entries[:0]
	h.done = 0
	h.bytes = 0
}
