package switchover

import (
	"sync"
	"sync/atomic"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

// partition is the gate's state for one partition on this broker.
type partition struct {
	ref ops.LogRef
	// roleMu serializes role changes, including the starting and stopping of fetchers. It is taken before mu. Reads,
	// appends, fetches and deletions never take it.
	roleMu sync.Mutex
	// mu is the log lock. It guards log, future, reg, offlineReason and the two warned flags. It is held shared to read and
	// append. It is held exclusively to take a role, truncate, delete the prefix and promote a future log. It is taken after
	// roleMu and before progress.mu.
	mu            sync.RWMutex
	log           LocalLog      // nil if this broker has no replica
	future        LocalLog      // nil unless a directory move is in progress
	reg           *Registration // nil before the first Apply; replaced as a whole, never modified
	offlineReason string        // why this broker does not serve the partition, or ""
	// loggedOfflineReason is the offlineReason that was logged last. roleMu guards it.
	loggedOfflineReason string
	warnedPrefixKept    bool // the warning that the prefix is kept was logged
	warnedSpansSeal     bool // the warning that a segment spans the seal was logged

	progress followerProgress
	changed  wake.All // wakes the reads that wait for more records
	commits  [commitKinds]retryState

	// These are atomic copies, so that metrics can be collected without mu, whose holder may be waiting for a disk.
	state       atomic.Pointer[ops.PartitionState]
	prefixBytes atomic.Int64
}

func newPartition(ref ops.LogRef) *partition { return &partition{ref: ref} }

// isLeader reports whether the broker brokerID has the local log and leads the partition. The caller holds mu.
func (p *partition) isLeader(brokerID int32) bool {
	return p.reg != nil && p.log != nil && p.reg.Leader == brokerID
}

// advanceHighWatermark raises the high watermark as far as the followers' progress allows, if this broker leads. It does
// nothing for a diskless partition, whose consolidated records are already committed when they are written. The caller holds
// mu.
func (p *partition) advanceHighWatermark(brokerID int32) error {
	if !p.isLeader(brokerID) || p.reg.State.Diskless() {
		return nil
	}
	return p.progress.advanceHighWatermark(p.log, p.reg, brokerID)
}

// checkOnline returns an error if the partition has no registration or is offline. The caller holds mu.
func (p *partition) checkOnline() error {
	switch {
	case p.reg == nil:
		return ErrNotLeaderOrFollower
	case p.offlineReason != "":
		return &offlineError{p.ref, p.offlineReason}
	}
	return nil
}

// detachLogs clears the partition's registration and logs, and returns the logs. A request that still holds a pointer to the
// partition then fails in checkOnline.
func (p *partition) detachLogs() (log, future LocalLog) {
	p.mu.Lock()
	defer p.mu.Unlock()
	log = p.log
	future = p.future
	p.log = nil
	p.future = nil
	p.reg = nil
	return log, future
}

// status returns the partition's Status, except for DeletionQueued. It takes mu shared.
func (p *partition) status(brokerID int32) Status {
	p.mu.RLock()
	defer p.mu.RUnlock()
	s := Status{Leader: p.isLeader(brokerID), Offline: p.offlineReason}
	if p.reg != nil {
		s.State = p.reg.State
	}
	if p.log != nil {
		s.LogStart = p.log.LogStartOffset()
		s.LocalLogStart = p.log.LocalLogStartOffset()
		s.HighWatermark = p.log.HighWatermark()
		s.End = p.log.EndOffset()
	}
	return s
}

// updateMetrics refreshes the atomic copies of the state and of the local prefix's size. It does nothing if this broker has
// no replica. The caller holds mu.
func (p *partition) updateMetrics() {
	if p.reg == nil || p.log == nil {
		return
	}
	state := p.reg.State
	bytes := int64(0)
	if p.reg.Sealed() {
		for _, s := range p.log.Segments() {
			if s.Base < p.reg.Seal() {
				bytes += s.Bytes
			}
		}
	}
	p.state.Store(&state)
	p.prefixBytes.Store(bytes)
}
