package fsm

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

var (
	// ErrStopped is wrapped by every error that an FSM returns after it failed to apply an entry or a snapshot.
	ErrStopped = errors.New("the state machine has stopped")
	// ErrApplied is the result of an entry that the state already contains. Its original result is not kept.
	ErrApplied = errors.New("the entry was already applied")
)

// Result is the outcome of one log entry, which raft delivers through the entry's future.
type Result struct {
	Index uint64
	// Value is what the command's Apply returned: the operation's result, or an *ops.Error if the command was rejected
	// and changed nothing.
	Value any
	// Err is set if there is no Value. It is ErrApplied, or wraps ErrStopped.
	Err error
}

// Owner holds the callbacks through which an FSM notifies the node that runs it.
type Owner struct {
	// Stopped is called once, with an error that wraps ErrStopped, when an entry or a snapshot cannot be applied. It
	// must not wait for the FSM's caller.
	Stopped func(error)
	// NoSpace is called with the error when entries cannot be applied for lack of space. It should pause, and then
	// return true to retry or false if the node is closing. It is called with nil when the retries have ended.
	NoSpace func(error) (again bool)
	// Held is called when entries have been answered but their transaction is kept open for more entries. The owner
	// must then call Flush from another goroutine: immediately if urgent is true, which means that a reader is waiting,
	// and otherwise after a short delay. If Held is nil, each batch is committed at once.
	Held func(urgent bool)
	// Committed, if not nil, is called after every commit of a transaction. It must not wait for the FSM's caller.
	Committed func()
	// Cluster, if not nil, returns the cluster's id, which must be the same on all nodes. Each transaction stores it.
	Cluster func() [16]byte
}

// FSM implements raft.BatchingFSM on a store. raft calls Apply, ApplyBatch, Snapshot and Restore one at a time. The
// other methods may be called from any goroutine.
type FSM struct {
	store        *store.Store
	owner        Owner
	onCheckpoint func(index uint64, digest store.Digest)

	// applyMu guards waitingForSpace and held, and with it the open transaction. Everything that changes the state, or needs
	// all answered entries in it, holds applyMu. It is taken before positionMu, changes.mu and the store's locks.
	applyMu         sync.Mutex
	waitingForSpace bool // applyWithRetry has released applyMu and waits for disk space
	held            held

	groupWatcher atomic.Pointer[func([]store.GroupChange)] // see WatchGroups

	// positionMu guards position. No other lock is taken under it.
	positionMu sync.Mutex
	position   Position // of the last entry that was applied or skipped

	// The remaining fields mirror the state, so that they can be read without a lock or a transaction.
	fatal         atomic.Pointer[error] // why the FSM stopped; nil while it runs
	answered      atomic.Uint64         // index of the last entry that was answered
	applied       atomic.Uint64         // index of the last entry that readers see; lags while entries are held
	level         atomic.Uint64         // feature level of the state
	clock         atomic.Int64          // the state's clock as of the last answered entry
	answeredEvent atomic.Uint64         // number of the last event among the answered entries
	visibleEvent  atomic.Uint64         // number of the last event that readers see
	inlineBytes   atomic.Int64          // bytes of inline records that readers see
	accessVersion atomic.Uint64         // version of the users and ACLs that readers see

	quotaVersion        atomic.Int64                  // version of the client quotas that readers see
	shareClientsVersion atomic.Int64                  // version of the client ids of share members that readers see
	lineage             atomic.Pointer[store.Lineage] // that readers see

	moved   wake.All // woken when answered or applied advances, or the FSM stops
	changes changes
}

var _ raft.BatchingFSM = (*FSM)(nil)

// New returns an FSM on s. Its position in the log starts at the newest sync record of s.
func New(s *store.Store, owner Owner) (_ *FSM, err error) {
	f := &FSM{store: s, owner: owner}
	if f.position, err = RecordedPosition(s); err != nil {
		return nil, err
	}
	return f, f.load()
}

// OnCheckpoint sets a function that is called after each checkpoint-digest entry is committed, with the entry's index
// and the digest of the state at that index. It must be set before the first entry, and must not wait for the FSM's
// caller.
func (f *FSM) OnCheckpoint(fn func(index uint64, digest store.Digest)) { f.onCheckpoint = fn }

// load initializes the FSM's mirrored values from the store. It fails if the state has a feature level that this
// release does not support.
func (f *FSM) load() error {
	return f.store.View(func(tx *store.ReadTx) error {
		if err := ops.Supported(tx.Meta().FeatureLevel); err != nil {
			return err
		}
		access, err := tx.Access()
		if err != nil {
			return err
		}
		lineage, err := tx.Lineage()
		if err != nil {
			return err
		}
		quotas, err := tx.QuotaTotals()
		if err != nil {
			return err
		}
		sharers, err := tx.ShareClientsVersion()
		if err != nil {
			return err
		}
		f.shareClientsVersion.Store(sharers)
		f.quotaVersion.Store(quotas.Version)
		f.lineage.Store(&lineage)
		f.accessVersion.Store(access.Version)
		f.level.Store(tx.Meta().FeatureLevel)
		f.clock.Store(tx.Meta().LastClockMs)
		f.answeredEvent.Store(tx.Meta().LastEventSeq)
		f.visibleEvent.Store(tx.Meta().LastEventSeq)
		f.answered.Store(tx.Meta().AppliedIndex)
		f.advanceApplied(tx.Meta().AppliedIndex)
		f.changes.reset(tx.Meta().AppliedIndex)
		return nil
	})
}

// Apply applies one entry.
func (f *FSM) Apply(entry *raft.Log) any { return f.ApplyBatch([]*raft.Log{entry})[0] }

// ApplyBatch applies entries and returns a Result for each. Configuration entries only advance the index. An answered
// entry is durable in the Raft log, but readers may not see it before Wait or Flush returns.
func (f *FSM) ApplyBatch(entries []*raft.Log) []any {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	results := make([]any, len(entries))
	err := f.Err()
	if err == nil {
		err = f.applyEntries(entries, results)
	}
	if err != nil {
		for i, entry := range entries {
			results[i] = Result{Index: entry.Index, Err: err}
		}
	}
	return results
}

// applyEntries applies entries in the open transaction, fills in their results, and commits the transaction if it is
// full. The caller holds applyMu.
func (f *FSM) applyEntries(entries []*raft.Log, results []any) error {
	if entries[len(entries)-1].Index <= f.answered.Load() {
		for i, entry := range entries {
			results[i] = Result{Index: entry.Index, Err: ErrApplied}
		}
		f.trackPosition(entries)
		return nil
	}
	f.held.add(entries)
	if err := f.applyWithRetry(results); err != nil {
		return err
	}
	f.trackPosition(entries)
	f.answered.Store(max(f.answered.Load(), entries[len(entries)-1].Index))
	f.moved.Wake()
	if len(f.held.entries) > 0 {
		f.owner.Held(false)
	}
	return nil
}

// applyWithRetry applies the held entries, and commits them unless the transaction stays open for more. While the disk is
// full it retries until the owner gives up, because leaving an entry out would make this replica diverge. The caller holds
// applyMu.
func (f *FSM) applyWithRetry(results []any) error {
	for waited := false; ; waited = true {
		err := f.runOrRollback(func() error {
			if err := f.applyHeld(results); err != nil {
				return err
			}
			keepOpen := f.owner.Held != nil && !f.held.isFull()
			if keepOpen {
				return nil
			}
			return f.commit()
		})
		if !store.NoSpace(err) {
			if waited {
				f.owner.NoSpace(nil)
			}
			return err
		}
		// The lock is released during the wait so that others can take a sync point, which may be what frees the space.
		// They must not commit the held entries, whose results this call has yet to fill in; waitingForSpace makes
		// flush do nothing.
		f.waitingForSpace = true
		f.applyMu.Unlock()
		again := f.owner.NoSpace(err)
		f.applyMu.Lock()
		f.waitingForSpace = false
		if !again {
			err = fmt.Errorf("%w: entry %d was not applied: %w", ErrStopped, f.held.entries[0].Index, err)
			f.setFatal(err)
			return err
		}
	}
}

// Flush commits the open transaction, so that readers see all answered entries. After an error that satisfies
// store.NoSpace nothing is lost, and Flush may be retried.
func (f *FSM) Flush() error {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	return f.flush()
}

// flush is Flush for a caller that holds applyMu.
func (f *FSM) flush() error {
	if err := f.Err(); err != nil {
		return err
	}
	if len(f.held.entries) == 0 || f.waitingForSpace {
		return nil
	}
	return f.runOrRollback(func() error {
		if err := f.applyHeld(nil); err != nil {
			return err
		}
		return f.commit()
	})
}

// Close flushes the held entries. A stopped FSM discards them instead, which is safe because they are in the Raft log.
func (f *FSM) Close() error {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	defer f.held.rollback()
	if f.Err() != nil {
		return nil
	}
	return f.flush()
}

// runOrRollback calls do, which works on the open transaction. If do fails, the transaction is rolled back, and the
// held entries are kept so that a retry can apply them again. Any error but a lack of space stops the FSM.
func (f *FSM) runOrRollback(do func() error) error {
	err := f.recoverPanic(do)
	if err == nil {
		return nil
	}
	f.held.rollback()
	if store.NoSpace(err) {
		return err
	}
	return f.stop(err)
}

// recoverPanic calls do and converts a panic into an error, because bbolt panics on some kinds of corruption.
func (f *FSM) recoverPanic(do func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return do()
}

// applyHeld applies the held entries that are not in the open transaction yet, and begins a transaction if none is
// open. After a rollback that means all held entries; applying is deterministic, so those that were already answered
// have the same effect again. results receives the results of the last len(results) held entries. Every batch of
// entries passes through f.held, even if no transaction is kept open afterwards.
func (f *FSM) applyHeld(results []any) (err error) {
	h := &f.held
	if h.tx == nil {
		if h.tx, err = f.store.Begin(); err != nil {
			return err
		}
		if f.owner.Cluster != nil {
			h.tx.SetClusterID(f.owner.Cluster())
		}
		h.level = h.tx.Meta().FeatureLevel
		h.done = 0
		h.checkpoints = h.checkpoints[:0]
	}
	for ; h.done < len(h.entries); h.done++ {
		r, err := applyOne(h.tx, h.entries[h.done])
		if err != nil {
			return fmt.Errorf("entry %d: %w", h.entries[h.done].Index, err)
		}
		if i := h.done - (len(h.entries) - len(results)); i >= 0 {
			results[i] = r
		}
		if c, ok := r.Value.(ops.Checkpoint); ok {
			h.checkpoints = append(h.checkpoints, checkpoint{r.Index, c.Digest})
		}
	}
	f.level.Store(h.tx.Meta().FeatureLevel)
	f.clock.Store(h.tx.Meta().LastClockMs)
	f.answeredEvent.Store(h.tx.Meta().LastEventSeq)
	return nil
}

// commit commits the open transaction, and then publishes the new state's index and versions to readers.
func (f *FSM) commit() error {
	h := &f.held
	access, err := h.tx.Access()
	if err != nil {
		return err
	}
	lineage, err := h.tx.Lineage()
	if err != nil {
		return err
	}
	quotas, err := h.tx.QuotaTotals()
	if err != nil {
		return err
	}
	sharers, err := h.tx.ShareClientsVersion()
	if err != nil {
		return err
	}
	tx := h.tx
	h.tx = nil
	events := tx.Meta().LastEventSeq
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("entries %d to %d: %w", h.entries[0].Index, h.entries[len(h.entries)-1].Index, err)
	}
	// A commit normally stays in memory until the next sync point, and a killed node gets it back only when raft
	// commits those entries again, which needs a quorum. Three changes must hold even on a node that restarts alone, so
	// they are written to the file now. Otherwise the node could admit a user whose access was revoked, keep serving
	// after its cluster has ended, or be opened by a release that is too old for its feature level.
	newLineage := lineage != f.Lineage()
	if newLineage {
		f.lineage.Store(new(lineage))
	}
	accessChanged := f.accessVersion.Swap(access.Version) != access.Version
	clusterEnded := newLineage && lineage.Archive == store.ArchiveEnded
	levelChanged := tx.Meta().FeatureLevel != h.level
	if accessChanged || clusterEnded || levelChanged {
		if err := f.store.WriteAll(); err != nil && !store.NoSpace(err) {
			return err
		}
	}
	f.quotaVersion.Store(quotas.Version)
	f.shareClientsVersion.Store(sharers)
	f.visibleEvent.Store(events)
	f.inlineBytes.Store(tx.Meta().Totals.InlineBytes)
	// The applied index advances after the versions above, so a reader that has waited for an index sees their new
	// values.
	f.advanceApplied(h.entries[len(h.entries)-1].Index)
	f.changes.add(tx.Meta().AppliedIndex, tx.ChangedLogs())
	f.reportGroups(tx.ChangedGroups())
	for _, c := range h.checkpoints {
		if f.onCheckpoint != nil {
			f.onCheckpoint(c.index, c.digest)
		}
	}
	h.reset()
	if f.owner.Committed != nil {
		f.owner.Committed()
	}
	return nil
}

// applyOne applies an entry and records its index in the same transaction, or skips an entry that the state already
// contains. Because data and index commit together, no crash can make an entry take effect twice.
func applyOne(tx *store.WriteTx, entry *raft.Log) (Result, error) {
	r := Result{Index: entry.Index}
	if entry.Index <= tx.Meta().AppliedIndex {
		r.Err = ErrApplied
		return r, nil
	}
	tx.BeginEntry(entry.Index)
	var err error
	r.Value, err = applyCommand(tx, entry)
	if err != nil {
		return r, err
	}
	return r, tx.SetApplied(entry.Index, entry.Term)
}

// applyCommand decodes and runs the operation in an entry. A rejected operation is a value; an error stops the FSM.
func applyCommand(tx *store.WriteTx, entry *raft.Log) (any, error) {
	switch entry.Type {
	case raft.LogConfiguration: // raft keeps configurations itself
		return nil, nil
	case raft.LogCommand:
		e, err := ops.Decode(entry.Data)
		if err != nil {
			return nil, err
		}
		return ops.Apply(tx, e)
	default:
		return nil, fmt.Errorf("unexpected entry of type %s", entry.Type)
	}
}

// stop stops the FSM and notifies the owner, unless it has stopped already. It returns the first failure.
func (f *FSM) stop(err error) error {
	err = fmt.Errorf("%w: %w", ErrStopped, err)
	if f.setFatal(err) {
		f.owner.Stopped(err)
	}
	return f.Err()
}

// End stops the FSM without notifying the owner. The caller uses it when the entry at index without was not passed to
// the FSM, since applying later entries would make this replica diverge.
func (f *FSM) End(without uint64, err error) {
	f.setFatal(fmt.Errorf("%w: entry %d was not applied: %w", ErrStopped, without, err))
}

// setFatal makes the FSM reject everything with err and wakes all waiters. It reports whether err is the first failure.
func (f *FSM) setFatal(err error) bool {
	first := f.fatal.CompareAndSwap(nil, &err)
	if first {
		f.moved.Wake()
	}
	return first
}

// Err returns why the FSM has stopped, or nil while it runs.
func (f *FSM) Err() error {
	if err := f.fatal.Load(); err != nil {
		return *err
	}
	return nil
}

// Applied returns the index of the last entry that readers see.
func (f *FSM) Applied() uint64 { return f.applied.Load() }

// Answered returns the index of the last entry whose result was returned to raft. Applied catches up at the next
// commit.
func (f *FSM) Answered() uint64 { return f.answered.Load() }

// FeatureLevel returns the state's feature level, which decides what operations may be logged.
func (f *FSM) FeatureLevel() uint64 { return f.level.Load() }

// AccessVersion returns store.Access.Version as readers see it. It advances before Applied does.
func (f *FSM) AccessVersion() uint64 { return f.accessVersion.Load() }

// QuotaVersion returns store.QuotaTotals.Version as readers see it.
func (f *FSM) QuotaVersion() int64 { return f.quotaVersion.Load() }

// ShareClientsVersion returns store.ReadTx.ShareClientsVersion as readers see it.
func (f *FSM) ShareClientsVersion() int64 { return f.shareClientsVersion.Load() }

// Lineage returns the row that records whether the state was restored and who owns the archive, as readers see it.
func (f *FSM) Lineage() store.Lineage { return *f.lineage.Load() }

// InlineBytes returns the size of the inline records that readers see, which is as of the last committed store transaction.
func (f *FSM) InlineBytes() int64 { return f.inlineBytes.Load() }

// ClockMs returns the state's clock in Unix ms.
func (f *FSM) ClockMs() int64 { return f.clock.Load() }

// advanceApplied raises the index that readers see, and wakes those that wait for it.
func (f *FSM) advanceApplied(index uint64) {
	if index > f.applied.Load() {
		f.applied.Store(index)
		f.moved.Wake()
	}
}

// Wait blocks until readers see the entry at index. It returns early with ctx's error, or with the reason why the FSM
// has stopped. If the entry is only held, Wait asks the owner to flush at once.
func (f *FSM) Wait(ctx context.Context, index uint64) error {
	for f.applied.Load() < index {
		moved := f.moved.Next() // subscribe before checking again, so that no wake-up is missed
		if f.applied.Load() >= index {
			return nil
		}
		if err := f.Err(); err != nil {
			return err
		}
		if f.answered.Load() >= index && f.owner.Held != nil {
			f.owner.Held(true)
		}
		if err := wake.Wait(ctx, moved); err != nil {
			return err
		}
	}
	return nil
}

// Events returns the number of the last store.Event among the answered entries. While it is unchanged, so are all
// topics, brokers and registrations.
func (f *FSM) Events() uint64 { return f.answeredEvent.Load() }

// AwaitEvents blocks until readers see an event with a number above seq. It returns early with ctx's error, or with the
// reason why the FSM has stopped. Unlike Wait it does not request a flush, because watchers are not urgent.
func (f *FSM) AwaitEvents(ctx context.Context, seq uint64) error {
	for {
		moved := f.moved.Next()
		if f.visibleEvent.Load() > seq {
			return nil
		}
		if err := f.Err(); err != nil {
			return err
		}
		if err := wake.Wait(ctx, moved); err != nil {
			return err
		}
	}
}

// Moved returns a channel that is closed when Answered or Applied next advances, or the FSM stops.
func (f *FSM) Moved() <-chan struct{} { return f.moved.Next() }
