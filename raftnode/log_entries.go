package raftnode

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/store"
)

// ErrCompacted is returned for an entry that the log no longer holds.
var ErrCompacted = errors.New("the entry has been removed from the Raft log")

// Now is the clock that stamps this node's entries.
func (n *Node) Now() time.Time { return n.config.Now() }

// Committed returns the state's metadata, including all acknowledged writes. On any node but the leader it returns
// ErrNotLeader.
//
// Up to the returned AppliedIndex, Entry returns only committed entries, even after leadership has ended. A follower's
// state gives no such guarantee: it may have come from a snapshot while the log still holds entries that were never
// committed.
func (n *Node) Committed(ctx context.Context) (meta store.Meta, err error) {
	err = n.viewAcknowledged(ctx)(func(tx *store.ReadTx) error { meta = tx.Meta(); return nil })
	if err == nil && n.raft.State() != raft.Leader {
		err = ErrNotLeader
	}
	return meta, err
}

// Entry reads one entry of this node's log: see Committed. Its data may be shared with raft, and must not be modified.
func (n *Node) Entry(index uint64, entry *raft.Log) error {
	first, err := n.log.FirstIndex()
	if err == nil && (first == 0 || index < first) { // GetLog may return a placeholder for the entry before the first
		return ErrCompacted
	}
	if err == nil {
		*entry = raft.Log{} // a decoder would reuse the shared data of the previous entry
		err = n.cachedLog.GetLog(index, entry)
	}
	if errors.Is(err, raft.ErrLogNotFound) {
		return ErrCompacted
	}
	return err
}
