package ops

import "github.com/cpnode/cpnode/store"

// A group's lag in time is the age of its first unread record. Merging loses the append times of single batches, so both merged
// batches and committed offsets store a lower bound for that time.

// keepAppendedFrom stores the append time of the oldest record of first in into, which replaces the batches from first on.
func keepAppendedFrom(tx *store.ReadTx, l *store.Log, first, into *store.Batch) (err error) {
	if rulesOf(tx).boundsLag() {
		into.AppendedFrom, err = tx.AppendedFrom(l, first)
	}
	return err
}

// putOffset stores a committed offset. It first fills in the derived fields that the feature level has: since when the next
// record has been unread, and what is known about the source of a migration.
func putOffset(tx *store.WriteTx, group uint64, k store.LogKey, row store.GroupOffset) error {
	level := rulesOf(&tx.ReadTx)
	if !level.boundsLag() {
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
	if level.migratesGroupsByPartition() && !row.Copied() && !row.Source.Tracked {
		if row.Source, err = trackCommit(&tx.ReadTx, group, k, &l, row.Offset); err != nil {
			return err
		}
	}
	return tx.PutGroupOffset(group, k, row)
}

// unreadSince returns a lower bound for the append time of the record at row.Offset. If the group has not moved backwards, the
// bound of its previous commit still holds, and may be tighter than that of a merged batch.
func unreadSince(tx *store.ReadTx, group uint64, k store.LogKey, l *store.Log, row *store.GroupOffset) (int64, error) {
	since, err := earliestAppendTimeInLog(tx, l, row.Offset, row.CommittedAt)
	if err != nil || since == row.CommittedAt {
		return since, err
	}
	before, ok, err := tx.GroupOffset(group, k)
	if ok && before.Offset <= row.Offset {
		since = max(since, before.UnreadSince)
	}
	return min(since, row.CommittedAt), err // the clock may have been set back
}

// earliestAppendTime returns a lower bound for the append time of the record at offset. That is nowMs if the record does not exist yet.
// It is 0 if the log has no batch for it, or if that batch was merged below feature level 7.
func earliestAppendTime(tx *store.ReadTx, k store.LogKey, offset, nowMs int64) (int64, error) {
	l, ok, err := tx.LiveLog(k)
	if err != nil || !ok {
		return 0, err
	}
	return earliestAppendTimeInLog(tx, &l, offset, nowMs)
}

// earliestAppendTimeInLog is like earliestAppendTime, for a live log whose row has already been read.
func earliestAppendTimeInLog(tx *store.ReadTx, l *store.Log, offset, nowMs int64) (int64, error) {
	if offset >= l.HighWatermark {
		return nowMs, nil
	}
	batches := tx.Batches(l, max(0, offset))
	if !batches.Next() || batches.Batch().BaseOffset > offset {
		return 0, batches.Err()
	}
	return tx.AppendedFrom(l, batches.Batch())
}
