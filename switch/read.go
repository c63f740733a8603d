package switchover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// Consumer is the value of ReadRequest.Replica for a read that does not come from a follower.
const Consumer int32 = -1

// ReadRequest asks for records of one partition.
type ReadRequest struct {
	Ref    ops.LogRef
	Offset int64
	// MaxBytes limits the total payload, but at least one batch is returned if there is one. If it is 0 or less, the earlier
	// partitions of the same fetch have used up the limit, and the result is empty.
	MaxBytes int
	// A read that reaches the end of the readable local records with less than MinBytes waits up to MaxWait for more.
	MinBytes int
	MaxWait  time.Duration
	// Replica is the id of the fetching follower, or Consumer. BrokerEpoch is the follower's own epoch, and LeaderEpoch is
	// the leader epoch that it knows. Both are ignored for a consumer.
	Replica     int32
	BrokerEpoch int64
	LeaderEpoch int32
}

// Tier is the storage that served a read.
type Tier string

// The tiers.
const (
	TierNone     Tier = "" // there was nothing to read
	TierLocal    Tier = "local"
	TierRemote   Tier = "remote"
	TierDiskless Tier = "diskless"
)

// ReadResult holds the records of one read, which all come from one tier. A read stops where its tier ends, and the next
// read continues in the next tier.
type ReadResult struct {
	Batches []Batch // the first one contains the requested offset
	Tier    Tier
	// HighWatermark is the high watermark of the tier. For the prefix of a sealed partition, it is at most the seal.
	HighWatermark int64
	LogStart      int64 // 0 if this broker has no local log

	exhausted bool // the read reached the end of the readable local records
}

// Bytes returns the total size of the payloads.
func (r *ReadResult) Bytes() int {
	n := 0
	for _, b := range r.Batches {
		n += len(b.Payload)
	}
	return n
}

// errPrefixInRemote means that a requested record belongs to a prefix that is in remote storage, so the local log must not
// serve it. readOnce handles it by choosing another tier.
var errPrefixInRemote = errors.New("switchover: the record must not be read from the local log")

// Read returns records from the tier that holds the requested offset. All reads of consumers and followers must use it.
// Below the seal it returns classic records only.
//
// Once the prefix is in remote storage, it is read only from there. If this broker's metadata does not list the offset yet,
// or if a follower asks for it, Read returns ErrNotLeaderOrFollower and queues the deletion of the local prefix again.
//
// Read can also return ErrUnknownPartition, ErrOffline, ErrOffsetOutOfRange, ErrClosed, and errors of ctx, of the tiers and
// of the disk. A follower can get ErrFencedLeaderEpoch, and ErrNotLocal if its offset is only in remote storage.
func (g *Gate) Read(ctx context.Context, r ReadRequest) (ReadResult, error) {
	p, err := g.findPartition(r.Ref)
	if err != nil {
		return ReadResult{}, err
	}
	if r.MaxBytes <= 0 {
		return ReadResult{}, nil
	}
	if r.MaxWait <= 0 || r.MinBytes <= 0 {
		return g.readOnce(ctx, p, &r)
	}
	return g.readWithWait(ctx, p, &r)
}

// readWithWait repeats a local read until it yields MinBytes, or until MaxWait has passed. It discards what it read before
// each wait, because the phase flag may arrive during the wait, after which local records of the prefix must not be
// returned.
func (g *Gate) readWithWait(ctx context.Context, p *partition, r *ReadRequest) (ReadResult, error) {
	timer := g.clock.NewTimer(r.MaxWait)
	defer timer.Stop()
	for {
		// Subscribe before reading, so that an append between the read and the wait is not missed.
		changed := p.changed.Next()
		result, err := g.readOnce(ctx, p, r)
		if err != nil || !result.exhausted || result.Bytes() >= r.MinBytes {
			return result, err
		}
		timedOut := false
		runHook(g.hooks.parked)
		select {
		case <-changed:
		case <-timer.Chan():
			timedOut = true
		case <-g.ctx.Done():
			return ReadResult{}, ErrClosed
		case <-ctx.Done():
			return ReadResult{}, ctx.Err()
		}
		runHook(g.hooks.woken)
		if timedOut {
			return g.readOnce(ctx, p, r)
		}
	}
}

// readOnce reads from the tier that currently holds the offset, without waiting for new records. It reads remote and
// diskless storage after the log lock is released, so that a slow network cannot block a role change.
func (g *Gate) readOnce(ctx context.Context, p *partition, r *ReadRequest) (ReadResult, error) {
	remoteEnd := g.deps.Remote.HighestOffset(r.Ref) + 1
	result, reg, err := g.readLocal(p, r, remoteEnd)
	if errors.Is(err, errPrefixInRemote) || (r.Replica == Consumer && errors.Is(err, ErrNotLocal)) {
		if result.Tier, err = reg.fallbackTier(r, remoteEnd); err != nil && g.deletions.add(r.Ref) {
			g.logger.Info("read rejected: only the remote copy of the prefix is authoritative, and this broker's metadata "+
				"does not list it yet; the local remainder of the prefix is due for deletion",
				"topic", r.Ref.TopicID.String(), "partition", r.Ref.Partition, "offset", r.Offset,
				"remote_end", remoteEnd, "replica", r.Replica)
		}
	}
	if err == nil && result.Tier == TierRemote {
		result, err = g.readRemote(ctx, r, reg, result)
	}
	if err != nil {
		return ReadResult{}, err
	}
	if result.Tier == TierDiskless {
		result.Batches, result.HighWatermark, err = g.deps.Diskless.Read(ctx, r.Ref, r.Offset, r.MaxBytes)
	}
	return result, err
}

// fallbackTier returns the tier that serves an offset which the local log cannot serve. It returns ErrNotLeaderOrFollower if
// no tier is known to have the offset yet, or if the reader is a follower, because followers replicate only from the
// leader's local log.
func (r *Registration) fallbackTier(read *ReadRequest, remoteEnd int64) (Tier, error) {
	switch {
	case read.Replica != Consumer:
		return TierNone, ErrNotLeaderOrFollower
	case read.Offset < remoteEnd:
		return TierRemote, nil
	case r.ownedByDiskless(read.Offset):
		return TierDiskless, nil
	}
	return TierNone, ErrNotLeaderOrFollower
}

// readRemote fills result from remote storage. If the offset turns out to belong to diskless storage, it returns no batches
// and sets the tier to TierDiskless, which the caller then reads.
func (g *Gate) readRemote(ctx context.Context, r *ReadRequest, reg *Registration, result ReadResult) (ReadResult, error) {
	batches, err := g.deps.Remote.Read(ctx, r.Ref, r.Offset, r.MaxBytes)
	if err != nil {
		return ReadResult{}, err
	}
	// Remote storage can hold classic records at or above the seal, if they were uploaded before an operator set a lower
	// seal. Diskless storage has assigned those offsets to other records, so the classic ones must not be returned.
	if reg.ownedByDiskless(r.Offset) && len(batches) > 0 && batches[0].Kind == Classic {
		result.Tier = TierDiskless
		return result, nil
	}
	// A read that starts in the prefix stops at the seal, even if MaxBytes allows more.
	if reg.Sealed() && r.Offset < reg.Seal() {
		for i := range batches {
			if batches[i].BaseOffset >= reg.Seal() {
				batches = batches[:i]
				break
			}
		}
	}
	result.Tier = TierRemote
	result.Batches = batches
	return result, nil
}

// readLocal decides which tier holds the offset, and reads the records if that is the local log. It also returns the
// registration on which the decision was based.
func (g *Gate) readLocal(p *partition, r *ReadRequest, remoteEnd int64) (ReadResult, *Registration, error) {
	// The decision, the read and the check of its result must all see the same registration and the same log. Otherwise the
	// phase flag could arrive between them, and an untrusted local record would be returned. Role changes, deletions of the
	// prefix and promotions of a future log take this lock exclusively.
	p.mu.RLock()
	defer p.mu.RUnlock()
	if err := p.checkOnline(); err != nil {
		return ReadResult{}, nil, err
	}
	result, limit, err := g.locate(p, r, remoteEnd)
	if err != nil || result.Tier != TierLocal {
		return result, p.reg, err
	}
	runHook(g.hooks.reading)
	if limit <= r.Offset {
		result.exhausted = true
		return result, p.reg, nil
	}
	result.Batches, err = p.log.Read(r.Offset, limit, r.MaxBytes)
	if err == nil {
		err = p.reg.checkLocalBatches(result.Batches)
	}
	last := len(result.Batches) - 1
	result.exhausted = last < 0 || result.Batches[last].NextOffset() >= limit
	return result, p.reg, err
}

// checkLocalBatches returns errPrefixInRemote if any batch that was read from a local log begins in a prefix that is in
// remote storage. This catches a batch that spans the seal, which a read at or above the seal can return.
func (r *Registration) checkLocalBatches(batches []Batch) error {
	for i := range batches {
		if r.ClassicPrefixOffsetInRemoteStorage(batches[i].BaseOffset) {
			return errPrefixInRemote
		}
	}
	return nil
}

// locate chooses the tier for a read. For the local tier, it also returns the offset at which the read must stop. remoteEnd
// is the first offset that this broker's remote storage metadata does not list. The caller holds p.mu.
func (g *Gate) locate(p *partition, r *ReadRequest, remoteEnd int64) (result ReadResult, limit int64, err error) {
	if p.log != nil {
		result.LogStart = p.log.LogStartOffset()
	}
	switch {
	case r.Offset < 0:
		return ReadResult{}, 0, fmt.Errorf("%w: %d is negative", ErrOffsetOutOfRange, r.Offset)
	case p.reg.ClassicPrefixOffsetInRemoteStorage(r.Offset):
		return p.locatePrefix(r, result)
	case r.Replica != Consumer:
		return g.locateForFollower(p, r, result)
	case p.reg.ownedByDiskless(r.Offset):
		return p.locateDiskless(r, remoteEnd, result)
	}
	return g.locateClassic(p, r, remoteEnd, result)
}

// locatePrefix handles an offset in a prefix that is in remote storage. It always returns an error: ErrOffsetOutOfRange
// below the log start offset, and otherwise errPrefixInRemote with a result that holds the offsets for the response.
func (p *partition) locatePrefix(r *ReadRequest, result ReadResult) (ReadResult, int64, error) {
	if r.Offset < result.LogStart {
		return ReadResult{}, 0, outOfRange(r.Offset, result.LogStart, p.reg.Seal())
	}
	result.HighWatermark = p.reg.Seal()
	return result, 0, errPrefixInRemote
}

// locateDiskless chooses the tier for a consumer's read of a diskless offset. It prefers the consolidated copy in the local
// log, then remote storage, and then diskless storage.
func (p *partition) locateDiskless(r *ReadRequest, remoteEnd int64, result ReadResult) (ReadResult, int64, error) {
	switch {
	case r.Offset < result.LogStart:
		return ReadResult{}, 0, outOfRange(r.Offset, result.LogStart, max(remoteEnd, p.log.EndOffset()))
	case p.log != nil && p.reg.consolidationActive() && p.log.LocalLogStartOffset() <= r.Offset && r.Offset < p.log.EndOffset():
		result.Tier = TierLocal
		result.HighWatermark = p.log.EndOffset()
		return result, p.log.EndOffset(), nil
	case r.Offset < remoteEnd:
		result.Tier = TierRemote
		result.HighWatermark = remoteEnd
		return result, 0, nil
	}
	result.Tier = TierDiskless
	return result, 0, nil
}

// locateClassic chooses the tier for a consumer's read of a classic offset before the phase flag. Only the leader and the
// ISR serve such reads. They read from the local log up to the high watermark, and from remote storage below the local log
// start offset.
func (g *Gate) locateClassic(p *partition, r *ReadRequest, remoteEnd int64, result ReadResult) (ReadResult, int64, error) {
	brokerID := g.config.BrokerID
	if p.log == nil || (!p.isLeader(brokerID) && !p.reg.inISR(brokerID)) {
		return ReadResult{}, 0, ErrNotLeaderOrFollower
	}
	start := p.log.LocalLogStartOffset()
	end := p.log.EndOffset()
	result.HighWatermark = p.classicHighWatermark()
	switch {
	case r.Offset < result.LogStart || r.Offset > end:
		return ReadResult{}, 0, outOfRange(r.Offset, result.LogStart, end)
	case r.Offset >= start:
		result.Tier = TierLocal
		return result, result.HighWatermark, nil
	case r.Offset < remoteEnd:
		result.Tier = TierRemote
		return result, 0, nil
	}
	return ReadResult{}, 0, ErrNotLeaderOrFollower
}

// locateForFollower validates a follower's fetch, records its progress, and raises the high watermark accordingly. The
// follower may read up to the end of the classic records. A follower at the seal gets no more records, and counts as caught
// up.
func (g *Gate) locateForFollower(p *partition, r *ReadRequest, result ReadResult) (ReadResult, int64, error) {
	switch {
	case !p.isLeader(g.config.BrokerID) || p.reg.State == ops.StateBornDiskless:
		return ReadResult{}, 0, ErrNotLeaderOrFollower
	case r.LeaderEpoch != p.reg.LeaderEpoch:
		return ReadResult{}, 0, ErrFencedLeaderEpoch
	}
	end := p.log.EndOffset()
	atSeal := p.reg.Sealed() && r.Offset == p.reg.Seal()
	if atSeal || (p.reg.Sealed() && end > p.reg.Seal()) {
		end = p.reg.Seal()
	}
	if r.Offset < result.LogStart || r.Offset > end {
		return ReadResult{}, 0, outOfRange(r.Offset, result.LogStart, end)
	}
	p.progress.recordFetch(r.Replica, r.BrokerEpoch, r.Offset, end, g.clock.Now())
	if err := g.advanceHighWatermark(p); err != nil {
		return ReadResult{}, 0, err
	}
	result.Tier = TierLocal
	result.HighWatermark = p.classicHighWatermark()
	if atSeal {
		result.HighWatermark = end
	}
	return result, end, nil
}

// classicHighWatermark returns the high watermark of the classic records, which never exceeds the seal. The caller holds mu,
// and p.log must not be nil.
func (p *partition) classicHighWatermark() int64 {
	if p.reg.Sealed() {
		return min(p.log.HighWatermark(), p.reg.Seal())
	}
	return p.log.HighWatermark()
}

func outOfRange(offset, start, end int64) error {
	return fmt.Errorf("%w: %d is not in [%d, %d]", ErrOffsetOutOfRange, offset, start, end)
}
