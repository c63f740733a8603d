package ops

import (
	"cmp"

	"github.com/cpnode/cpnode/store"
)

// tableWaitMs is how long retention and compaction wait for a table below feature level 13. From that level on, the wait has no limit.
const tableWaitMs = 24 * 3_600_000

// tableWait says which batches of a partition are kept for its table. The zero value keeps none.
type tableWait struct {
	enabledAt int64 // 0 if the partition has no table, or a paused one
	next      int64 // the first offset that the table does not have
	isLimited bool  // the wait ends after tableWaitMs
}

func tableWaitOf(tx *store.ReadTx, k store.LogKey) (tableWait, error) {
	id, t, exists, err := tableOfTopic(tx, k.Topic)
	if err != nil || !exists || t.EnabledAt == 0 {
		return tableWait{}, err
	}
	offset, err := tx.TableOffset(id, k.Partition)
	return tableWait{t.EnabledAt, offset.Next, !rulesOf(tx).waitsForTablesWithoutLimit()}, err
}

// keeps reports whether b must stay because the table does not have all its records.
func (w tableWait) keeps(b *store.Batch, nowMs int64) bool {
	return w.keepsBelow(b.LastOffset+1, b.LogAppendTimestamp, nowMs)
}

// keepsBelow is keeps for the records below end, which were appended by appendedAt.
func (w tableWait) keepsBelow(end, appendedAt, nowMs int64) bool {
	hasExpired := w.isLimited && nowMs >= timeAfter(max(appendedAt, w.enabledAt), tableWaitMs)
	return w.enabledAt != 0 && end > w.next && !hasExpired
}

// withGap returns o with the offsets from its position up to end counted as passed. None is counted twice. The offset gaps in epochs
// never had records that a table could miss, and do not count.
func withGap(o store.TableOffset, end int64, epochs store.LeaderEpochs) store.TableOffset {
	from := max(o.Next, o.GapTo)
	passed := end - from - epochs.GapOffsets(from, end)
	if passed <= 0 {
		return o
	}
	if from > o.GapTo {
		o.GapFrom = from
	}
	o.Passed += passed
	o.GapTo = end
	return o
}

// noteCompactedAhead records a gap if a compaction pass is about to take records that the partition's table does not have.
func noteCompactedAhead(tx *store.WriteTx, k store.LogKey, l *store.Log, end int64) error {
	id, exists, err := tx.TableOfTopic(k.Topic)
	if err != nil || !exists {
		return err
	}
	offset, err := tx.TableOffset(id, k.Partition)
	passed := withGap(offset, end, offsetGapsOf(&tx.ReadTx, l))
	if err != nil || passed == offset {
		return err
	}
	return tx.PutTableOffset(id, k.Partition, passed)
}

// keepTablePendingSince stores the append time of the first record that the partition's table lacks, if the batch into is about to
// merge that record with earlier records. Otherwise the table's lag would count from the first record of the merged batch.
func keepTablePendingSince(tx *store.WriteTx, k store.LogKey, l *store.Log, into *store.Batch) error {
	if !rulesOf(&tx.ReadTx).keepsTablePendingTimes() {
		return nil
	}
	id, exists, err := tx.TableOfTopic(k.Topic)
	if err != nil || !exists {
		return err
	}
	offset, err := tx.TableOffset(id, k.Partition)
	if err != nil || offset.Next <= into.BaseOffset || offset.Next > into.LastOffset {
		return err
	}
	since, err := pendingSince(&tx.ReadTx, l, offset.Next, offset.PendingSince)
	if err != nil || since == offset.PendingSince {
		return err
	}
	offset.PendingSince = since
	return tx.PutTableOffset(id, k.Partition, offset)
}

// pendingSince returns a lower bound for the append time of the record at an offset. stored is the bound that an earlier merge has kept.
func pendingSince(tx *store.ReadTx, l *store.Log, offset, stored int64) (int64, error) {
	const longAgo = 1 // if compaction has left no batch there, the offsets are long overdue
	c := tx.Batches(l, offset)
	if !c.Next() {
		return longAgo, c.Err()
	}
	b := c.Batch()
	since := cmp.Or(b.AppendedFrom, b.LogAppendTimestamp, longAgo)
	if offset <= b.BaseOffset {
		return since, nil
	}
	return max(since, stored), nil
}
