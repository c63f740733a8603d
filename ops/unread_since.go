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
	return tx.PutGroupOffset(group, k, row)
}

func unreadSince(tx *store.ReadTx, group uint64, k store.LogKey, row *store.GroupOffset) (int64, error) {
	l, ok, err := tx.LiveLog(k)
	if err != nil || !ok {
		return 0, err
	}
	if row.Offset >= l.HighWatermark {
		return row.CommittedAt, nil
	}
	var since int64
	if batches := tx.Batches(&l, max(0, row.Offset)); !batches.Next() {
		err = batches.Err()
	} else if b := batches.Batch(); b.BaseOffset <= row.Offset {
		since, err = tx.AppendedFrom(&l, b)
	}
	if err != nil {
		return 0, err
	}
	before, ok, err := tx.GroupOffset(group, k)
	if ok && before.Offset <= row.Offset {
		since = max(since, before.UnreadSince)
	}
	return min(since, row.CommittedAt), err // the clock may have been set back
}
