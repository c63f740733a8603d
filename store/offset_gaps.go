package store

import (
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

// A restore or recovery can lose the end of a log. The log then continues after an offset gap: a range of offsets without records, which
// covers every offset that the lost records can have had. The log holds the gap as empty record batches, like a range that compaction has
// emptied, and merging and compaction treat those batches like any others.
//
// The history of leader epochs remembers where the gaps are, so a gap needs no format of its own. A restore that begins the epoch n gives
// its gap the epoch n-1. No other two epochs of a log are consecutive numbers: see leaderepoch.Next.

// MinOffsetGap is the size of the smallest offset gap.
const MinOffsetGap = 1 << 20

// OffsetGap is the range of offsets from From up to To that a restore has skipped. The range is empty if the restore made no gap.
type OffsetGap struct{ From, To int64 }

// isGap reports whether the epoch at an index holds an offset gap. Releases before 0.9.0 began consecutive epochs if the clock was wrong,
// so the size is checked too. Even so, the result alone must never decide that a record is skipped.
func (h LeaderEpochs) isGap(i int) bool {
	if i < 0 || i+1 >= len(h) {
		return false
	}
	return h[i+1].Epoch == h[i].Epoch+1 && h[i+1].StartOffset-h[i].StartOffset >= MinOffsetGap
}

// Gaps returns the offset gaps in ascending order.
func (h LeaderEpochs) Gaps() (gaps []OffsetGap) {
	for i := range h {
		if h.isGap(i) {
			gaps = append(gaps, OffsetGap{h[i].StartOffset, h[i+1].StartOffset})
		}
	}
	return gaps
}

// GapOffsets returns how many of the offsets from from up to to are in offset gaps.
func (h LeaderEpochs) GapOffsets(from, to int64) (offsets int64) {
	for i := range h {
		if h.isGap(i) {
			offsets += max(0, min(to, h[i+1].StartOffset)-max(from, h[i].StartOffset))
		}
	}
	return offsets
}

// IsGapRow reports whether the row b has only the empty record batches of an offset gap. A row with a record is larger than those
// batches, so a caller may skip the row.
func (h LeaderEpochs) IsGapRow(b *Batch) bool {
	offsets := b.LastOffset + 1 - b.BaseOffset
	headers := (offsets-1)/recordbatch.MaxOffsets + 1
	return b.ByteSize == headers*recordbatch.HeaderBytes && h.GapOffsets(b.BaseOffset, b.LastOffset+1) == offsets
}

// SkipGap returns the end of the offset gap that contains an offset, or else the offset itself.
func (h LeaderEpochs) SkipGap(offset int64) int64 {
	for i := range h {
		if h.isGap(i) && h[i].StartOffset <= offset {
			offset = max(offset, h[i+1].StartOffset)
		}
	}
	return offset
}

// OffsetBefore returns the offset that is n offsets before end, if the offsets in gaps are not counted. The result can be negative.
func (h LeaderEpochs) OffsetBefore(end, n int64) int64 {
	offset := end - n
	for i := range slices.Backward(h) {
		if h.isGap(i) && h[i].StartOffset < end && offset < h[i+1].StartOffset {
			offset -= min(end, h[i+1].StartOffset) - h[i].StartOffset
		}
	}
	return offset
}

// Restores returns the epochs that restores and recoveries have begun, which are all epochs except the epochs of gaps.
func (h LeaderEpochs) Restores() (epochs []int32) {
	for i, e := range h {
		if !h.isGap(i) {
			epochs = append(epochs, e.Epoch)
		}
	}
	return epochs
}

// GapOf returns the gap of the restore that began an epoch. From is the log's end offset at that restore. If the log got no records in the
// epoch, the result is the gap of the next restore. ok is false if the log has neither the epoch nor a later one.
func (h LeaderEpochs) GapOf(epoch int32) (_ OffsetGap, ok bool) {
	for i, e := range h {
		switch {
		case e.Epoch < epoch || h.isGap(i):
		case h.isGap(i - 1):
			return OffsetGap{h[i-1].StartOffset, e.StartOffset}, true
		default:
			return OffsetGap{e.StartOffset, e.StartOffset}, true
		}
	}
	return OffsetGap{}, false
}

// OffsetsOutsideGaps returns how many of the offsets from from up to to are not in an offset gap. Record counts and lags use it.
func (l *Log) OffsetsOutsideGaps(from, to int64) int64 {
	return max(0, to-from) - l.LeaderEpochs().GapOffsets(from, to)
}

// AppendOffsetGap appends the row b, whose empty record batches cover the given number of offsets, and records the gap in the log's
// epochs. offsets must be at least MinOffsetGap, and the log must have no rows in its latest epoch: see BeginLeaderEpoch. If the log
// already ends with a gap, that gap grows. The caller must write l with PutLog.
func (tx *WriteTx) AppendOffsetGap(l *Log, b Batch, offsets int64) error {
	h := slices.Clone(l.LeaderEpochs())
	latest := h.Latest()
	if len(h) == 0 || latest.StartOffset != l.HighWatermark {
		return corrupt(bucketLogs, nil, "an offset gap must be the first row of a new leader epoch")
	}
	if err := tx.AppendBatch(l, b, offsets); err != nil {
		return err
	}
	if !h.isGap(len(h) - 2) {
		h[len(h)-1].Epoch--
		h = append(h, latest)
	}
	h[len(h)-1].StartOffset = l.HighWatermark
	l.epochs = new(h.bounded())
	return nil
}
