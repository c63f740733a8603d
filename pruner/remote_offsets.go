package pruner

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/cpnode/cpnode/ops"
)

// ErrTooManyPartitions means that some new partitions of a report were dropped because the table is full. The other
// partitions were accepted.
var ErrTooManyPartitions = errors.New("partition limit reached")

// RemoteOffsets is a [Consolidation] that keeps the offsets reported by brokers in memory. They need not be replicated:
// brokers repeat their reports, so a new leader soon learns every partition. It is safe for concurrent use.
type RemoteOffsets struct {
	mu      sync.Mutex // guards highest; no other lock is taken under it
	highest map[ops.LogRef]int64
	limit   int
}

var _ Consolidation = (*RemoteOffsets)(nil)

// NewRemoteOffsets returns an empty table that holds at most limit partitions.
func NewRemoteOffsets(limit int) *RemoteOffsets {
	return &RemoteOffsets{highest: map[ops.LogRef]int64{}, limit: limit}
}

// Report records the last offsets that tiered storage holds. It ignores an offset that is not above the known one, and
// a negative one, which means that tiered storage holds nothing. The only error is ErrTooManyPartitions.
func (r *RemoteOffsets) Report(offsets []ops.PruneLog) (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, o := range offsets {
		ref := ops.LogRef{TopicID: o.TopicID, Partition: o.Partition}
		known, ok := r.highest[ref]
		switch {
		case o.HighestRemoteOffset < 0 || (ok && o.HighestRemoteOffset <= known):
		case !ok && len(r.highest) >= r.limit:
			err = ErrTooManyPartitions
		default:
			r.highest[ref] = o.HighestRemoteOffset
		}
	}
	return err
}

// ConsolidationActiveFor reports whether an offset was reported for the partition.
func (r *RemoteOffsets) ConsolidationActiveFor(ref ops.LogRef) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.highest[ref]
	return ok
}

// HighestRemoteOffsets returns all reported offsets, sorted by topic id and partition.
func (r *RemoteOffsets) HighestRemoteOffsets(context.Context) ([]ops.PruneLog, error) {
	r.mu.Lock()
	all := make([]ops.PruneLog, 0, len(r.highest))
	for ref, offset := range r.highest {
		all = append(all, ops.PruneLog{TopicID: ref.TopicID, Partition: ref.Partition, HighestRemoteOffset: offset})
	}
	r.mu.Unlock()
	slices.SortFunc(all, func(a, b ops.PruneLog) int {
		return ops.LogRef{TopicID: a.TopicID, Partition: a.Partition}.Compare(ops.LogRef{TopicID: b.TopicID, Partition: b.Partition})
	})
	return all, nil
}

// Gone drops the offset of a partition that the control plane does not have.
func (r *RemoteOffsets) Gone(ref ops.LogRef) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.highest, ref)
}

// Refused drops an offset that was beyond the end of the log, so that a lower, correct one can be reported.
func (r *RemoteOffsets) Refused(ref ops.LogRef) { r.Gone(ref) }
