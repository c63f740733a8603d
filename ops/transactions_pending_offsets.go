package ops

import (
	"cmp"

	"github.com/cpnode/cpnode/store"
)

// The offsets of a transactional commit-offsets are pending until their transaction ends.

// committedLater reports whether a coordinator took the commit of a after that of b.
func committedLater(a, b *store.GroupOffset) bool {
	return cmp.Or(cmp.Compare(a.GroupEpoch, b.GroupEpoch), cmp.Compare(a.Sequence, b.Sequence)) > 0
}

// pendingRow is an offset that a commit is about to write.
type pendingRow struct {
	key    store.PendingKey
	offset store.GroupOffset
}

// pend is carryOut for a commit in a transaction. It writes all of its offsets or none.
func (c *OffsetCommit) pend(tx *store.ReadTx, to *store.WriteTx, group uint64, nowMs int64) (answer *CommittedOffsets, changes bool, err error) {
	t, code, err := c.transaction(tx)
	if err != nil || code != None {
		return &CommittedOffsets{GroupID: c.GroupID, Error: code}, false, err
	}
	t = opened(t, nowMs)
	var rows []pendingRow
	codes, err := answerEach(c.Offsets, func(o *CommittedOffset) (Code, error) {
		k := store.PendingKey{Group: group, Log: store.LogKey{Topic: o.TopicID, Partition: o.Partition}, ProducerID: c.ProducerID}
		if known, err := hasPartition(tx, k.Log); err != nil || !known {
			return UnknownTopicID, err
		}
		row := c.row(o, 0) // it gets the time of the end
		old, ok, err := tx.PendingOffset(k)
		switch {
		case !ok:
			t.Offsets += o.weight()
		case committedLater(&old, &row), old == row && len(rows) == 0:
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
	answer = &CommittedOffsets{GroupID: c.GroupID, Error: None, Errors: codes}
	if to == nil || len(rows) == 0 {
		return answer, len(rows) > 0, nil
	}
	if err := to.PutTransaction(c.TransactionalID, t); err != nil {
		return nil, false, err
	}
	return answer, false, each(rows, func(r pendingRow) error { return to.PutPendingOffset(r.key, r.offset) })
}

// transaction returns the row of the commit's transactional id, or why the commit cannot join its transaction.
func (c *OffsetCommit) transaction(tx *store.ReadTx) (store.Transaction, Code, error) {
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
	var found firstRows[store.PendingKey]
	err := tx.PendingOfGroup(group, found.add)
	return found.more, err
}

// pendingPartitions returns those of a group's partitions that have a pending offset, or all that have if none is named.
// It stops once it has more than most.
func pendingPartitions(tx *store.ReadTx, group uint64, named []LogRef, most int) (found []LogRef, err error) {
	add := func(k store.PendingKey) bool {
		if p := (LogRef{k.Log.Topic, k.Log.Partition}); len(found) == 0 || found[len(found)-1] != p {
			found = append(found, p)
		}
		return len(named) == 0 && len(found) <= most
	}
	if len(named) == 0 {
		err = tx.PendingOfGroup(group, add)
	} else {
		err = each(named, func(p LogRef) error { return tx.PendingOfPartition(group, p.key(), add) })
	}
	return found, err
}
