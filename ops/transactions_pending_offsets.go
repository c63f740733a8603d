package ops

import (
	"cmp"

	"github.com/cpnode/cpnode/store"
)

// The offsets of a transactional commit-offsets are pending until their transaction ends.

// committedLater reports whether a coordinator accepted the commit of a after that of b.
func committedLater(a, b *store.GroupOffset) bool {
	return cmp.Or(cmp.Compare(a.GroupEpoch, b.GroupEpoch), cmp.Compare(a.Sequence, b.Sequence)) > 0
}

// pendingRow is a pending offset that a commit is about to write.
type pendingRow struct {
	key    store.PendingKey
	offset store.GroupOffset
}

// executeInTransaction is OffsetCommit.execute for a commit in a transaction. It stores the offsets as pending ones. It checks
// all of them first, so that it writes none if they exceed the transaction's limit.
func (c *OffsetCommit) executeInTransaction(
	tx *store.ReadTx, writeTx *store.WriteTx, group uint64, nowMs int64,
) (response *CommittedOffsets, changes bool, err error) {
	t, code, err := c.checkTransaction(tx)
	if err != nil || code != None {
		return &CommittedOffsets{GroupID: c.GroupID, Error: code}, false, err
	}
	t = withOpenTransaction(t, nowMs)
	var rows []pendingRow
	codes, err := mapItems(c.Offsets, func(o *CommittedOffset) (Code, error) {
		k := store.PendingKey{Group: group, Log: store.LogKey{Topic: o.TopicID, Partition: o.Partition}, ProducerID: c.ProducerID}
		if known, err := hasPartition(tx, k.Log); err != nil || !known {
			return UnknownTopicID, err
		}
		row := c.newRow(o, 0) // commitPending sets the time when the transaction ends
		old, ok, err := tx.PendingOffset(k)
		switch {
		case !ok:
			t.Offsets += o.weight()
		case committedLater(&old, &row), old == row && len(rows) == 0:
			// The stored offset is newer, or this is a retry. An equal row is skipped only while nothing is planned, because an
			// earlier item of this commit may overwrite the same partition.
			return None, nil
		default:
			t.Offsets += max(0, textWeight(row.Metadata)-textWeight(old.Metadata))
		}
		rows = append(rows, pendingRow{k, row})
		return None, err
	})
	if err != nil || t.Offsets > MaxTransactionOffsets {
		return &CommittedOffsets{GroupID: c.GroupID, Error: InvalidCommitOffsetSize}, false, err
	}
	response = &CommittedOffsets{GroupID: c.GroupID, Error: None, Errors: codes}
	if writeTx == nil || len(rows) == 0 {
		return response, len(rows) > 0, nil
	}
	if err := writeTx.PutTransaction(c.TransactionalID, t); err != nil {
		return nil, false, err
	}
	return response, false, each(rows, func(r pendingRow) error { return writeTx.PutPendingOffset(r.key, r.offset) })
}

// checkTransaction returns the row of the commit's transactional id. The code is None if the commit may join its transaction.
func (c *OffsetCommit) checkTransaction(tx *store.ReadTx) (store.Transaction, Code, error) {
	t, code, err := transactionOf(tx, c.TransactionalID, store.ProducerEpoch{ID: c.ProducerID, Epoch: c.ProducerEpoch})
	switch {
	case code == ProducerFenced:
		return t, InvalidProducerEpoch, nil
	case code == None && c.ChecksNumber && c.TransactionNumber != t.Number:
		return t, InvalidTxnState, nil
	case code != None || c.AddsGroup:
		return t, code, err
	}
	if added, err := tx.HasTransactionGroup(c.ProducerID, c.GroupID); err != nil || !added {
		return t, InvalidTxnState, err
	}
	return t, None, nil
}

// hasPending reports whether an open transaction holds an offset of a group.
func hasPending(tx *store.ReadTx, group uint64) (bool, error) {
	var found rowCollector[store.PendingKey]
	err := tx.PendingOfGroup(group, found.add)
	return found.more, err
}

// findPendingPartitions returns those of the named partitions for which the group has a pending offset. If none is named, it
// returns all such partitions, but stops once it has found more than limit.
func findPendingPartitions(tx *store.ReadTx, group uint64, named []LogRef, limit int) (found []LogRef, err error) {
	add := func(k store.PendingKey) bool {
		if p := (LogRef{k.Log.Topic, k.Log.Partition}); len(found) == 0 || found[len(found)-1] != p {
			found = append(found, p)
		}
		return len(named) == 0 && len(found) <= limit
	}
	if len(named) == 0 {
		err = tx.PendingOfGroup(group, add)
	} else {
		err = each(named, func(p LogRef) error { return tx.PendingOfPartition(group, p.key(), add) })
	}
	return found, err
}
