package ops

import "github.com/cpnode/cpnode/store"

// A batch is judged against its transaction when it is committed, not when a broker receives it: it may wait in any
// broker's buffer while the transaction ends. In transaction version 1 the next transaction has the same epoch, so only
// its number tells them apart.

// membership is what a transactional batch finds of its transaction.
type membership struct {
	transaction store.Transaction
	added       bool // its partition
	written     bool // to that partition
}

// admit decides whether a batch may enter the log as far as transactions go.
func admit(tx *store.ReadTx, l *store.Log, b *CommitBatch) (m membership, outcome byte, err error) {
	if b.TransactionalID == "" && (!l.HasOpenTransactions() || b.ProducerID < 0) {
		return m, outcomeAccepted, nil
	}
	p, added, err := tx.TransactionLog(b.ProducerID, l.ID)
	m.added = added
	m.written = added && p.FirstOffset != store.Absent
	switch {
	case err != nil || (b.TransactionalID == "" && m.written):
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

// join notes an accepted batch in its transaction, before it gets its offsets. It writes at once, unlike the rest of the
// plan, so that later batches of the commit find it.
func (m *membership) join(tx *store.WriteTx, part *commitPart, b *CommitBatch, nowMs int64) error {
	if b.TransactionalID == "" || m.written {
		return nil
	}
	if !m.added {
		t := opened(m.transaction, nowMs)
		t.Partitions++
		if err := tx.PutTransaction(b.TransactionalID, t); err != nil {
			return err
		}
	}
	return tx.BeginTransactionLog(b.ProducerID, part.key, &part.log, part.next)
}
