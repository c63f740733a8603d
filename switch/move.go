package switchover

import (
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/ops"
)

// ErrNoMove means that the partition has no directory move in progress or, from StartMove, that it already has one.
var ErrNoMove = errors.New("switchover: no such directory move")

// MoveState is the outcome of one step of a directory move.
type MoveState int

// After MoveCopying, the caller runs the next step at once. After MoveWaiting, it runs the next step after a pause.
// MovePromoted ends the move.
const (
	MoveCopying MoveState = iota
	MoveWaiting
	MovePromoted
)

// StartMove begins to move a partition to another log directory. future is an empty log in that directory, which MoveStep
// fills. The gate owns it until the move ends.
func (g *Gate) StartMove(ref ops.LogRef, future LocalLog) error {
	return g.withExclusiveLock(ref, func(p *partition) error {
		if p.future != nil {
			return fmt.Errorf("%w: %s-%d is already being moved", ErrNoMove, ref.TopicID, ref.Partition)
		}
		p.future = future
		return nil
	})
}

// CancelMove ends a move whose future log has not been promoted, and returns that log for the caller to remove.
func (g *Gate) CancelMove(ref ops.LogRef) (future LocalLog, err error) {
	err = g.withExclusiveLock(ref, func(p *partition) error {
		if p.future == nil {
			return ErrNoMove
		}
		future = p.future
		p.future = nil
		return nil
	})
	return future, err
}

// MoveStep copies about maxBytes to the future log. If the future log has caught up, MoveStep promotes it instead: it
// becomes the partition's log, and the caller must close and remove the replaced one.
//
// Once the prefix is in remote storage, a future log that still holds a record of the prefix is not promoted, whatever the
// current log holds. MoveStep then returns MoveWaiting.
//
// Calls for one partition must not overlap. A storage error may come from either log.
func (g *Gate) MoveStep(ref ops.LogRef, maxBytes int) (state MoveState, replaced LocalLog, err error) {
	copied := false
	err = g.withSharedLock(ref, func(p *partition) (err error) {
		copied, err = p.copyToFuture(maxBytes)
		return err
	})
	if err != nil || copied {
		return MoveCopying, nil, err
	}
	highest := g.deps.Remote.HighestOffset(ref)
	copying := g.deps.Remote.Copying(ref)
	runHook(g.hooks.promoting)
	err = g.withExclusiveLock(ref, func(p *partition) (err error) {
		state, replaced, err = p.promoteFuture(highest, copying)
		return err
	})
	return state, replaced, err
}

// copyToFuture copies the next batches to the future log, and reports whether it made progress. The caller holds mu shared.
func (p *partition) copyToFuture(maxBytes int) (copied bool, err error) {
	if p.future == nil {
		return false, ErrNoMove
	}
	from := p.future.EndOffset()
	limit := p.log.EndOffset()
	if start := p.log.LocalLogStartOffset(); from < start {
		base, err := firstBatchOffset(p.log)
		if err != nil {
			return false, err
		}
		if from < base {
			// The current log does not hold these offsets, so the future log skips them.
			return true, p.future.RestartAt(base, min(base, p.log.LogStartOffset()), p.log.Epochs())
		}
		from = start
	}
	if from >= limit {
		return false, nil
	}
	if seal := p.reg.Seal(); from < seal {
		limit = min(limit, seal)
	} else if from == seal {
		// Start a new segment at the seal. A segment with records on both sides could not be deleted with the prefix, and
		// would block the promotion.
		if err := p.future.Roll(); err != nil {
			return false, err
		}
	}
	batches, err := p.log.Read(from, limit, maxBytes)
	if err == nil && len(batches) == 0 { // the next batch spans the seal
		batches, err = p.log.Read(from, p.log.EndOffset(), 1)
	}
	if err != nil {
		return false, err
	}
	return true, p.future.AppendBatches(batches)
}

// firstBatchOffset returns the base offset of the log's first batch, which may be below the local log start offset. For an
// empty log it returns the local log start offset.
func firstBatchOffset(log LocalLog) (int64, error) {
	start := log.LocalLogStartOffset()
	first, err := log.Read(start, log.EndOffset(), 1)
	if err != nil || len(first) == 0 {
		return start, err
	}
	return first[0].BaseOffset, nil
}

// promoteFuture replaces the current log with the future log, and returns the replaced log. It does so only if the future
// log has caught up, and holds no records of a prefix that is in remote storage. highest and copying come from RemoteLog.
// The caller holds mu exclusively.
func (p *partition) promoteFuture(highest int64, copying bool) (MoveState, LocalLog, error) {
	switch {
	case p.future == nil:
		return MoveCopying, nil, ErrNoMove
	case p.future.EndOffset() < p.log.EndOffset():
		// Records were appended after the last copy, before the exclusive lock was taken.
		return MoveCopying, nil, nil
	}
	// The future log may have copied the prefix before the current log's copy was deleted. Promoting it would bring back
	// records that are no longer trusted, with no deletion queued for them.
	if p.reg.State == ops.StatePrefixInRemoteStorage {
		if !p.mustKeepPrefix(copying) {
			if err := deleteUploadedPrefix(p.future, p.reg.Seal(), highest); err != nil {
				return MoveWaiting, nil, err
			}
		}
		if holdsPrefix(p.future, p.reg.Seal()) {
			return MoveWaiting, nil, nil
		}
	}
	if err := p.copyStateToFuture(); err != nil {
		return MoveWaiting, nil, err
	}
	replaced := p.log
	p.log = p.future
	p.future = nil
	return MovePromoted, replaced, nil
}

// copyStateToFuture gives the future log the state that is not copied with the records: the high watermark, the log start
// offset, and whether the log is sealed.
func (p *partition) copyStateToFuture() error {
	if err := p.future.SetHighWatermark(p.log.HighWatermark()); err != nil {
		return err
	}
	if err := p.future.SetLogStart(p.log.LogStartOffset()); err != nil {
		return err
	}
	if p.reg.State == ops.StateClassic {
		return p.future.Unseal()
	}
	return p.future.Seal()
}
