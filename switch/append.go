package switchover

import (
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/ops"
)

// Append writes a producer's batch to the leader's local log, and returns the batch's base offset. The batch is committed
// once the high watermark has passed it. Append returns ErrSealed once the switch has begun. It can also return
// ErrNotLeaderOrFollower, ErrOffline, or a storage error.
func (g *Gate) Append(ref ops.LogRef, records int32, payload []byte) (base int64, err error) {
	err = g.withSharedLock(ref, func(p *partition) error {
		if !p.isLeader(g.config.BrokerID) {
			return ErrNotLeaderOrFollower
		}
		if base, err = p.log.Append(p.reg.LeaderEpoch, records, payload); err != nil {
			return err
		}
		return g.advanceHighWatermark(p)
	})
	return base, err
}

// AppendFetched writes batches that the classic fetcher has read from the leader in leaderEpoch, and raises the high
// watermark to the leader's. It returns ErrFencedLeaderEpoch if the role has changed since the fetch began, and
// ErrNotAboveSeal if the batches extend past the seal, into offsets that diskless storage owns.
func (g *Gate) AppendFetched(ref ops.LogRef, leaderEpoch int32, batches []Batch, highWatermark int64) error {
	return g.withSharedLock(ref, func(p *partition) error {
		// A response from a previous leader may hold records that the current leader does not have. Appending them would
		// make this replica diverge.
		if p.isLeader(g.config.BrokerID) || p.reg.LeaderEpoch != leaderEpoch {
			return ErrFencedLeaderEpoch
		}
		if n := len(batches); n > 0 {
			if p.reg.Sealed() && batches[n-1].NextOffset() > p.reg.Seal() {
				end := batches[n-1].NextOffset()
				return fmt.Errorf("%w: a classic batch ends at %d, the seal is %d", ErrNotAboveSeal, end, p.reg.Seal())
			}
			if err := p.log.AppendBatches(batches); err != nil {
				return err
			}
		}
		return p.log.SetHighWatermark(highWatermark)
	})
}

// AppendConsolidated writes diskless records to the local log, and marks them with the leader epoch that distinguishes them
// from classic records. It returns ErrFencedLeaderEpoch if consolidation is not active, and ErrNotAboveSeal if a batch
// begins below the seal.
func (g *Gate) AppendConsolidated(ref ops.LogRef, batches []Batch) error {
	return g.withSharedLock(ref, func(p *partition) error {
		if !p.reg.consolidationActive() {
			return ErrFencedLeaderEpoch
		}
		marked := slices.Clone(batches)
		for i := range marked {
			if marked[i].BaseOffset < p.reg.Seal() {
				return fmt.Errorf("%w: a diskless batch begins at %d, the seal is %d", ErrNotAboveSeal, marked[i].BaseOffset, p.reg.Seal())
			}
			marked[i].Kind = Consolidated
			marked[i].LeaderEpoch = p.reg.consolidationEpoch()
		}
		if err := p.log.AppendBatches(marked); err != nil {
			return err
		}
		// Diskless storage has already committed these records, so they need no acknowledgement from the ISR.
		return p.log.SetHighWatermark(p.log.EndOffset())
	})
}

// WithLog calls fn with the partition's current local log. No directory move or deletion changes the log while fn runs.
// Brokers use it for retention and to find segments to upload.
//
// Records that fn reads may go to remote storage only, never to a client or a follower, because they bypass the checks of
// Read. fn must not call the gate. Role changes of the partition wait until it returns.
func (g *Gate) WithLog(ref ops.LogRef, fn func(LocalLog) error) error {
	return g.withSharedLock(ref, func(p *partition) error { return fn(p.log) })
}

// withSharedLock runs fn with the log lock held shared, so that the role cannot change meanwhile, and then wakes waiting
// reads. It returns an error without calling fn if the partition is unknown, has no registration or local log, or is
// offline.
func (g *Gate) withSharedLock(ref ops.LogRef, fn func(*partition) error) error {
	p, err := g.findPartition(ref)
	if err != nil {
		return err
	}
	defer p.changed.Wake()
	p.mu.RLock()
	defer p.mu.RUnlock()
	if err := p.checkOnline(); err != nil {
		return err
	}
	if p.log == nil {
		return ErrNotLeaderOrFollower
	}
	return fn(p)
}

// advanceHighWatermark raises the high watermark of a partition that this broker leads. If the high watermark moved, it
// wakes waiting reads. The caller holds p.mu.
func (g *Gate) advanceHighWatermark(p *partition) error {
	before := p.log.HighWatermark()
	if err := p.advanceHighWatermark(g.config.BrokerID); err != nil {
		return err
	}
	if p.log.HighWatermark() == before {
		return nil
	}
	p.changed.Wake()
	// The seal can be committed as soon as the high watermark reaches the log end. The partition accepts no writes until
	// then, so do not wait for the next tick.
	if p.reg.Pending() {
		g.wakeCommitLoop()
	}
	return nil
}

// TruncateFollower removes a follower's records from offset on, because they diverge from the log of the leader in
// leaderEpoch. It returns ErrFencedLeaderEpoch if this broker leads or the leader epoch has changed.
func (g *Gate) TruncateFollower(ref ops.LogRef, leaderEpoch int32, offset int64) error {
	return g.withExclusiveLock(ref, func(p *partition) error {
		if p.isLeader(g.config.BrokerID) || p.reg.LeaderEpoch != leaderEpoch {
			return ErrFencedLeaderEpoch
		}
		return p.truncate(offset)
	})
}

// Rebuild restarts a leader's log at the seal, if the log ends below the seal and the prefix is in remote storage. Otherwise
// it changes nothing. logStart and epochs describe the prefix as remote storage has it. Rebuild is the first step of a
// consolidation that Fetchers.StartConsolidation started with rebuild set.
func (g *Gate) Rebuild(ref ops.LogRef, logStart int64, epochs []EpochStart) error {
	return g.withExclusiveLock(ref, func(p *partition) error {
		if p.reg.State != ops.StatePrefixInRemoteStorage || p.log.EndOffset() >= p.reg.Seal() {
			return nil
		}
		if err := p.log.RestartAt(p.reg.Seal(), logStart, epochs); err != nil {
			return err
		}
		return p.log.SetHighWatermark(p.reg.Seal())
	})
}

// withExclusiveLock is like withSharedLock, but holds the log lock exclusively, so fn may remove records or replace the log.
// It refreshes the partition's metrics afterwards.
func (g *Gate) withExclusiveLock(ref ops.LogRef, fn func(*partition) error) error {
	p, err := g.findPartition(ref)
	if err != nil {
		return err
	}
	defer p.changed.Wake()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.checkOnline(); err != nil {
		return err
	}
	if p.log == nil {
		return ErrNotLeaderOrFollower
	}
	defer p.updateMetrics()
	return fn(p)
}
