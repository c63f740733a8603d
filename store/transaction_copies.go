package store

// A copied transaction is one whose records a migration has copied from another Kafka cluster. It has no transactional id, and its
// producer id was issued by another cluster. Its row in transaction_logs is under the complement of that id, which is negative, so
// that no transaction of this cluster finds it.

// OpenTransactions returns the number of open transactions that have written to the log.
func (l *Log) OpenTransactions() int64 { return l.transactions.open }

// BeginCopiedTransaction opens a transaction for a transactional batch that a migration copied to offset, unless the
// producer has one open already. It modifies l, which the caller must write with PutLog.
func (tx *WriteTx) BeginCopiedTransaction(producerID int64, k LogKey, l *Log, offset int64) error {
	if _, open, err := tx.copiedTransaction(producerID, l); err != nil || open {
		return err
	}
	return tx.beginTransactionLog(^producerID, producerID, k, l, offset)
}

// EndCopiedTransaction ends a producer's copied transaction and returns its first offset, or Absent if the producer has
// none open. It modifies l, which the caller must write with PutLog.
func (tx *WriteTx) EndCopiedTransaction(producerID int64, l *Log) (firstOffset int64, err error) {
	p, open, err := tx.copiedTransaction(producerID, l)
	if err != nil || !open {
		return Absent, err
	}
	return p.FirstOffset, tx.EndTransactionLog(^producerID, p, l)
}

// copiedTransaction returns the open copied transaction of a source's producer in a log, and whether there is one.
func (tx *ReadTx) copiedTransaction(producerID int64, l *Log) (TransactionLog, bool, error) {
	if !l.HasOpenTransactions() {
		return TransactionLog{}, false, nil
	}
	return getRow(tx, bucketTransactionLogs, appendTransactionLogKey(tx.key[:0], ^producerID, l.ID), decodeTransactionLog)
}

// checkCopiedTransaction verifies that an open copied transaction is in a live log that is still being copied.
func (c *checker) checkCopiedTransaction(producerID int64, p TransactionLog) {
	if l := c.logByKey[p.Key]; l == nil || l.Deleted || l.copy == nil || l.copy.Seal != Absent {
		c.problem("log %s-%d: has a copied transaction open, and is not an unsealed copy", p.Key.Topic, p.Key.Partition)
	}
	c.checkTransactionLog(appendID(nil, uint64(producerID)), p)
}
