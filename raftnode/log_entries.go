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

// Lineage returns the lineage row of this node's state, without a transaction.
func (n *Node) Lineage() store.Lineage { return n.fsm.Lineage() }

// Now is the clock that stamps this node's entries.
func (n *Node) Now() time.Time { return n.config.Now() }

// Committed returns the head of the state, with all acknowledged writes, on the leader, and ErrNotLeader elsewhere.
// Up to its AppliedIndex, Entry returns only committed entries, even after leadership has ended. A follower's state gives
// no such promise: it may have come from a snapshot while its log still holds entries that were never committed.
func (n *Node) Committed(ctx context.Context) (meta store.Meta, err error) {
	err = n.viewAnswered(ctx)(func(tx *store.ReadTx) error { meta = tx.Meta(); return nil })
	if err == nil && n.raft.State() != raft.Leader {
		err = ErrNotLeader
	}
	return meta, err
}

// Entry reads one entry of this node's log: see Committed. Its data may be shared with raft, and must not be modified.
func (n *Node) Entry(index uint64, entry *raft.Log) error {
	first, err := n.log.FirstIndex()
	if err == nil && (first == 0 || index < first) { // the log keeps a stand-in for the entry before its first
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
