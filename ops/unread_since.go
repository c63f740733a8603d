package ops

import "github.com/cpnode/cpnode/store"

// The lag of a group in time is the age of its first unread record. Merged batches and committed offsets each keep a
// lower bound of the time at which that was appended.

// noteAppendedFrom has into, which replaces batches from first on, keep the time of their oldest record.
func noteAppendedFrom(tx *store.ReadTx, l *store.Log, first, into *store.Batch) (err error) {
	if tx.Meta().FeatureLevel >= LagLevel {
		into.AppendedFrom, err = tx.AppendedFrom(l, first)
	}
	return err
}

// putOffset writes a committed offset with the time since which it is unread.
func putOffset(tx *store.WriteTx, group uint64, k store.LogKey, row store.GroupOffset) (err error) {
	if tx.Meta().FeatureLevel >= LagLevel {
		if row.UnreadSince, err = unreadSince(&tx.ReadTx, group, k, &row); err != nil {
			return err
		}
	}
	if tx.Meta().FeatureLevel >= GroupPartitionsLevel && !row.Copied() && !row.Source.Tracked {
		if row.Source, err = trackCommit(&tx.ReadTx, group, k, row.Offset); err != nil {
			return err
		}
	}
	return tx.PutGroupOffset(group, k, row)
}

func unreadSince(tx *store.ReadTx, group uint64, k store.LogKey, row *store.GroupOffset) (int64, error) {
	if _, ok, err := tx.LiveLog(k); err != nil || !ok {
		return 0, err
	}
	since, err := appendedSince(tx, k, row.Offset, row.CommittedAt)
	if err != nil || since == row.CommittedAt {
		return since, err
	}
	before, ok, err := tx.GroupOffset(group, k)
	if ok && before.Offset <= row.Offset {
		since = max(since, before.UnreadSince)
	}
	return min(since, row.CommittedAt), err // the clock may have been set back
}

// appendedSince is a time before which the record at an offset was not appended; 0 if the log knows none.
func appendedSince(tx *store.ReadTx, k store.LogKey, offset, nowMs int64) (int64, error) {
	l, ok, err := tx.LiveLog(k)
	if err != nil || !ok {
		return 0, err
	}
	if offset >= l.HighWatermark {
		return nowMs, nil
	}
	batches := tx.Batches(&l, max(0, offset))
	if !batches.Next() || batches.Batch().BaseOffset > offset {
		return 0, batches.Err()
	}
	return tx.AppendedFrom(&l, batches.Batch())
}
