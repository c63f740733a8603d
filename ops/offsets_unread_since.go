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
func putOffset(tx *store.WriteTx, group uint64, k store.LogKey, row store.GroupOffset) error {
	level := tx.Meta().FeatureLevel
	if level < LagLevel {
		return tx.PutGroupOffset(group, k, row)
	}
	l, live, err := tx.LiveLog(k)
	if err != nil {
		return err
	}
	row.UnreadSince = 0
	if live {
		if row.UnreadSince, err = unreadSince(&tx.ReadTx, group, k, &l, &row); err != nil {
			return err
		}
	}
	if level >= GroupPartitionsLevel && !row.Copied() && !row.Source.Tracked {
		if row.Source, err = trackCommit(&tx.ReadTx, group, k, &l, row.Offset); err != nil {
			return err
		}
	}
	return tx.PutGroupOffset(group, k, row)
}

func unreadSince(tx *store.ReadTx, group uint64, k store.LogKey, l *store.Log, row *store.GroupOffset) (int64, error) {
	since, err := appendedSinceIn(tx, l, row.Offset, row.CommittedAt)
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
	return appendedSinceIn(tx, &l, offset, nowMs)
}

// appendedSinceIn is appendedSince for a live log that was read already.
func appendedSinceIn(tx *store.ReadTx, l *store.Log, offset, nowMs int64) (int64, error) {
	if offset >= l.HighWatermark {
		return nowMs, nil
	}
	batches := tx.Batches(l, max(0, offset))
	if !batches.Next() || batches.Batch().BaseOffset > offset {
		return 0, batches.Err()
	}
	return tx.AppendedFrom(l, batches.Batch())
}
