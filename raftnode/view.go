package raftnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Level is the consistency level of a read.
type Level int

const (
	// Linearizable reads see every write that was acknowledged, by any node, before they began. Only the leader serves
	// them.
	Linearizable Level = iota
	// Stale reads see this node's local state. On the leader, that includes all writes that it has acknowledged.
	Stale
)

// String returns the level's name in the API.
func (l Level) String() string {
	if l == Stale {
		return "stale"
	}
	return "linearizable"
}

// ReadOptions specifies the consistency of a read.
type ReadOptions struct {
	Level Level
	// MinIndex makes a stale read wait until the entry at that index is applied. Passing a write's Result.Index gives
	// read-your-writes consistency.
	MinIndex uint64
	// MaxStaleness makes a stale read wait until the state is at most that old. 0 means no limit.
	MaxStaleness time.Duration
}

// ReadInfo describes the state that a read saw.
type ReadInfo struct {
	AppliedIndex uint64
	// Staleness is the time since this node's state last had everything that the leader had reported as committed, or
	// Unknown if it never had. On the leader it is 0, unless the state is behind the leader's own commit index.
	Staleness time.Duration
}

// Unknown is the staleness of a node that has not heard from a leader.
const Unknown = time.Duration(-1)

// staleRetry is how often a read that waits for MaxStaleness checks again.
const staleRetry = 5 * time.Millisecond

// View waits until the state satisfies o, and then calls fn in a read transaction. The error is fn's, ctx's,
// ErrNotLeader, or an *ops.Error with SHUTTING_DOWN, NODE_CORRUPT, or NOT_CAUGHT_UP if the wait exceeded ReadTimeout.
func (n *Node) View(ctx context.Context, o ReadOptions, fn func(*store.ReadTx) error) (ReadInfo, error) {
	info, err := n.awaitConsistency(ctx, o)
	n.metrics.countRead(o.Level, err)
	if err != nil {
		return ReadInfo{}, err
	}
	err = n.view(func(tx *store.ReadTx) error {
		info.AppliedIndex = tx.Meta().AppliedIndex
		return fn(tx)
	})
	return info, err
}

// awaitConsistency blocks until this node's state is as fresh as o requires, for at most ReadTimeout. For a stale read, it returns
// the staleness of the state in info.
func (n *Node) awaitConsistency(ctx context.Context, o ReadOptions) (info ReadInfo, err error) {
	if err := n.checkServing(); err != nil {
		return info, err
	}
	if err := n.repair.checkStateAvailable(); err != nil {
		return info, err
	}
	wait, cancel := context.WithTimeout(ctx, n.config.ReadTimeout)
	defer cancel()
	if o.Level == Linearizable {
		err = n.awaitReadIndex(wait)
	} else {
		info.Staleness, err = n.awaitFresh(wait, o)
	}
	if err != nil {
		err = n.readError(ctx, err)
	}
	return info, err
}

// awaitReadIndex blocks until the state contains every write that was acknowledged before the call. It obtains a
// confirmed read index from the confirmer, and waits until that is applied.
func (n *Node) awaitReadIndex(ctx context.Context) error {
	r, err := n.confirmer.awaitRound(ctx)
	if err != nil {
		return err
	}
	if err := n.fsm.Wait(ctx, n.lastFSMIndex(r.commit)); err != nil {
		return err
	}
	// The wait may have been long. A node that has learned meanwhile that it was deposed does not serve the read.
	if !n.leadership.stillLeads(r.leaderTerm) {
		return ErrNotLeader
	}
	return nil
}

// awaitFresh blocks until the state has reached o.MinIndex and is no older than o.MaxStaleness. It returns the
// staleness.
func (n *Node) awaitFresh(ctx context.Context, o ReadOptions) (time.Duration, error) {
	if o.MinIndex > 0 || o.MaxStaleness > 0 {
		n.NoteReader()
	}
	// Every read waits for at least the first entry, which each cluster has. An empty state would report all of the
	// cluster's topics as unknown.
	least := max(1, o.MinIndex)
	if n.leadership.activeTerm() != nil {
		// A client that wrote through this node expects to see that write here.
		least = max(least, n.fsm.Answered())
	}
	if err := n.fsm.Wait(ctx, least); err != nil {
		return 0, err
	}
	for {
		stale := n.Staleness()
		if o.MaxStaleness == 0 || (stale != Unknown && stale <= o.MaxStaleness) {
			return stale, nil
		}
		if err := sleep.For(ctx, staleRetry); err != nil {
			return stale, err
		}
	}
}

// Staleness returns an upper bound on the age of this node's state: see ReadInfo.
func (n *Node) Staleness() time.Duration { return n.health.staleness() }

// staleness implements Node.Staleness. On the active leader it also records the current commit index, as AppendEntries
// RPCs do on a follower.
func (h *health) staleness() time.Duration {
	if h.leadership.activeTerm() != nil && h.freshness.recordCommit(h.raft.CommitIndex()) {
		return 0
	}
	return h.freshness.staleness()
}

// hasApplied reports whether the state contains everything up to a commit index that a leader reported.
func (h *health) hasApplied(commit uint64) bool {
	// lastFSMIndex relies on the types of the local entries. That is only valid up to this node's own commit index:
	// beyond it, the log may hold entries of a deposed leader.
	return h.raft.CommitIndex() >= commit && h.fsm.Applied() >= h.lastFSMIndex(commit)
}

// viewAcknowledged returns a reader whose transactions see every write that this node has acknowledged. With StateSyncAlways, the
// state machine acknowledges an entry while its transaction is still open, so the reader may have to wait for that to be committed.
// By default no transaction is kept open. It does not confirm leadership.
func (n *Node) viewAcknowledged(ctx context.Context) ops.Reader {
	return func(fn func(*store.ReadTx) error) error {
		wait, cancel := context.WithTimeout(ctx, n.config.ReadTimeout)
		defer cancel()
		if err := n.fsm.Wait(wait, n.fsm.Answered()); err != nil {
			return n.readError(ctx, err)
		}
		return n.view(fn)
	}
}

// readError converts the error that ended a read's wait to the error for the client. ctx is the caller's context,
// without ReadTimeout, which distinguishes a cancellation from a timeout.
func (n *Node) readError(ctx context.Context, err error) error {
	var opsErr *ops.Error
	switch {
	case errors.As(err, &opsErr):
		return err
	case n.Err() != nil:
		return corruptError(n.Err())
	case ctx.Err() != nil:
		return fmt.Errorf("read: %w", ctx.Err())
	default:
		return ops.Errorf(ops.NotCaughtUp, "this node's state, at index %d, did not catch up within %s",
			n.fsm.Applied(), n.config.ReadTimeout)
	}
}

// ViewNow calls fn with the local state as it is, even if that is empty. It does not wait.
func (n *Node) ViewNow(fn func(*store.ReadTx) error) error { return n.view(fn) }

// QuotaVersion returns store.QuotaTotals.Version as ViewNow would show it, at the cost of an atomic load.
func (n *Node) QuotaVersion() int64 { return n.fsm.QuotaVersion() }

// ShareClientsVersion returns store.ReadTx.ShareClientsVersion as ViewNow would show it, at the cost of an atomic load.
func (n *Node) ShareClientsVersion() int64 { return n.fsm.ShareClientsVersion() }

// AccessVersion returns store.Access.Version as ViewNow would show it, at the cost of an atomic load.
func (n *Node) AccessVersion() uint64 { return n.fsm.AccessVersion() }
