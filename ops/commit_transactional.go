package ops

import "github.com/cpnode/cpnode/store"

// A batch is checked against its transaction when it is committed, and not when a broker receives it, because the transaction may
// end while the batch waits in a broker's buffer. In transaction version 1, the next transaction has the same producer epoch, so
// only the transaction number keeps a late batch from joining it.

// txnMembership describes how a batch's partition relates to the open transaction of its producer.
type txnMembership struct {
	transaction store.Transaction
	added       bool // the partition has been added to the transaction
	written     bool // the transaction has already written to the partition
}

// checkTransaction returns outcomeAccepted if the rules of transactions allow b to be appended to l, and otherwise the reason to
// reject it. It writes nothing.
func checkTransaction(tx *store.ReadTx, l *store.Log, b *CommitBatch) (m txnMembership, outcome byte, err error) {
	// The common case needs no read: a batch outside a transaction, whose producer cannot have one open in this log.
	if b.TransactionalID == "" && (!l.HasOpenTransactions() || b.ProducerID < 0) {
		return m, outcomeAccepted, nil
	}
	p, added, err := tx.TransactionLog(b.ProducerID, l.ID)
	m.added = added
	m.written = added && p.FirstOffset != store.Absent
	switch {
	case err != nil || (b.TransactionalID == "" && m.written):
		// A producer must not write non-transactional batches into the range of its open transaction.
		return m, outcomeInvalidTxnState, err
	case b.TransactionalID == "":
		return m, outcomeAccepted, nil
	}
	var code Code
	m.transaction, code, err = transactionOf(tx, b.TransactionalID, store.ProducerEpoch{ID: b.ProducerID, Epoch: b.ProducerEpoch})
	switch {
	case code == ProducerFenced:
		return m, outcomeInvalidEpoch, nil
	case code != None:
		return m, outcomeProducerIDMapping, err
	case b.ChecksNumber && b.TransactionNumber != m.transaction.Number:
		return m, outcomeInvalidTxnState, nil
	case !m.added && !b.AddsPartition:
		return m, outcomeInvalidTxnState, nil
	case !m.added && m.transaction.Partitions >= MaxTransactionPartitions:
		return m, outcomeTooManyPartitions, nil
	}
	return m, outcomeAccepted, nil
}

// join records the first batch of a transaction in a partition, adding the partition if necessary. It must run before the batch
// gets its offsets, because part.nextOffset becomes the transaction's first offset. Unlike the rest of the plan it writes
// immediately, so that checkTransaction sees the change for later batches of the same commit.
func (m *txnMembership) join(tx *store.WriteTx, part *commitPartition, b *CommitBatch, nowMs int64) error {
	if b.TransactionalID == "" || m.written {
		return nil
	}
	if !m.added {
		t := withOpenTransaction(m.transaction, nowMs)
		t.Partitions++
		if err := tx.PutTransaction(b.TransactionalID, t); err != nil {
			return err
		}
	}
	return tx.BeginTransactionLog(b.ProducerID, part.key, &part.log, part.nextOffset)
}
