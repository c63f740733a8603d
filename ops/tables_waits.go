package ops

import "github.com/cpnode/cpnode/store"

// tableWaitMs is how long retention and compaction wait for a table.
const tableWaitMs = 24 * 3_600_000

// tableWait says which batches of a partition are kept for its table. The zero value keeps none.
type tableWait struct {
	enabledAt int64 // 0 if the partition has no table, or a paused one
	next      int64 // the first offset that the table does not have
}

func tableWaitOf(tx *store.ReadTx, k store.LogKey) (tableWait, error) {
	id, t, exists, err := tableOfTopic(tx, k.Topic)
	if err != nil || !exists || t.EnabledAt == 0 {
		return tableWait{}, err
	}
	offset, err := tx.TableOffset(id, k.Partition)
	return tableWait{t.EnabledAt, offset.Next}, err
}

// keeps reports whether the table lacks records of b, and has had less than a day to read them.
func (w tableWait) keeps(b *store.Batch, nowMs int64) bool {
	return w.keepsBelow(b.LastOffset+1, b.LogAppendTimestamp, nowMs)
}

// keepsBelow is keeps for the records below end, which were appended by appendedAt.
func (w tableWait) keepsBelow(end, appendedAt, nowMs int64) bool {
	return w.enabledAt != 0 && end > w.next && nowMs < timeAfter(max(appendedAt, w.enabledAt), tableWaitMs)
}

// withGap returns o with the offsets from its position up to end counted as passed. None is counted twice.
func withGap(o store.TableOffset, end int64) store.TableOffset {
	from := max(o.Next, o.GapTo)
	if from >= end {
		return o
	}
	if from > o.GapTo {
		o.GapFrom = from
	}
	o.Passed += end - from
	o.GapTo = end
	return o
}

// noteCompactedAhead records a gap if a compaction pass is about to take records that the partition's table does not have.
func noteCompactedAhead(tx *store.WriteTx, k store.LogKey, end int64) error {
	id, exists, err := tx.TableOfTopic(k.Topic)
	if err != nil || !exists {
		return err
	}
	offset, err := tx.TableOffset(id, k.Partition)
	if err != nil || withGap(offset, end) == offset {
		return err
	}
	return tx.PutTableOffset(id, k.Partition, withGap(offset, end))
}
