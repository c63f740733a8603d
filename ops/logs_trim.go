package ops

import (
	"cmp"
	"math"

	"github.com/cpnode/cpnode/store"
)

// firstBatch returns the oldest batch of a log, and whether it has one.
func firstBatch(tx *store.ReadTx, l *store.Log) (store.Batch, bool, error) {
	c := tx.Batches(l, 0)
	if !c.Next() {
		return store.Batch{}, false, c.Err()
	}
	return *c.Batch(), true, nil
}

// firstOffset returns the base offset of the oldest batch of a log, or the high watermark if it has none.
func firstOffset(tx *store.ReadTx, l *store.Log) (int64, error) {
	b, ok, err := firstBatch(tx, l)
	if err != nil || !ok {
		return l.HighWatermark, err
	}
	return b.BaseOffset, nil
}

// capOrUnlimited converts a client's limit, in which 0 means none, to a number that can be counted down.
func capOrUnlimited(limit int64) int64 { return cmp.Or(limit, math.MaxInt64) }

// trimResult is the result of an entry that removes batches from the front of one log: pruneLog or retainLog.
type trimResult struct {
	exists     bool  // the log exists and is not deleted
	outOfRange bool  // the requested offset is not below the high watermark
	blocked    bool  // pruning waits for an operator: see pruneHold
	logStart   int64 // the log start offset afterwards
	batches    int64 // batches removed
	bytes      int64 // their size
	more       bool  // more batches are ready to be removed
}

// errorCode returns the error to report for the partition, or None.
func (t *trimResult) errorCode() Code {
	switch {
	case !t.exists:
		return UnknownTopicOrPartition
	case t.outOfRange:
		return OffsetOutOfRange
	}
	return None
}

// trimProgress tracks the entries that trim one log. pruneSteps and retentionSteps embed it.
type trimProgress struct {
	rowsPerEntry int64      // batches that one entry may remove
	capLeft      int64      // batches that the client's cap still allows to remove
	total        trimResult // the latest result, with batches and bytes summed over all entries
}

// Took records an entry's result. The partition is finished when no removable batch is left, or the client's cap is used up.
func (s *trimProgress) Took(result any) bool {
	t := result.(trimResult)
	s.capLeft -= t.batches
	s.add(t)
	return !t.more || s.capLeft <= 0
}

// add makes t the latest result, and carries the sums over to it.
func (s *trimProgress) add(t trimResult) {
	t.batches += s.total.batches
	t.bytes += s.total.bytes
	s.total = t
}

// requestClock fixes the time for a request that takes several entries. All of them measure ages against the same instant, so the
// cutoff does not move while the request runs.
type requestClock struct {
	startMs    int64 // the time of the first call of asOf
	hasStartMs bool

	proposerMs    int64 // the proposer's clock at the first read; it may be behind the state's
	hasProposerMs bool
}

// setProposerClock records the proposer's clock. Only the first call has an effect.
func (c *requestClock) setProposerClock(ms int64) {
	if !c.hasProposerMs {
		c.proposerMs = ms
		c.hasProposerMs = true
	}
}

// asOf returns the nowMs of its first call.
func (c *requestClock) asOf(nowMs int64) int64 {
	if !c.hasStartMs {
		c.startMs = nowMs
		c.hasStartMs = true
	}
	return c.startMs
}
