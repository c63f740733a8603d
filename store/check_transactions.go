package store

import (
	"maps"
	"slices"
)

// openCheck is an open transaction with the numbers of rows that were found for it.
type openCheck struct {
	Transaction
	id                          string
	partitions, groups, offsets int64
}

// checkTransactions verifies that every partition, group and pending offset belongs to an open transaction, and that
// the counts in the rows of transactions and logs match those rows.
func (c *checker) checkTransactions() {
	open := c.checkTransactionalIDs()
	// of returns a producer's open transaction. If there is none, it reports that and returns a placeholder.
	of := func(b bucket, producerID int64) *openCheck {
		if open[producerID] == nil {
			c.problem("bucket %s: producer %d has no open transaction", b, producerID)
			return &openCheck{}
		}
		return open[producerID]
	}
	scanDecoded(c, bucketTransactionLogs, transactionLogKeySize, decodeTransactionLog, func(key []byte, p TransactionLog) {
		if id := int64(decodeID(key)); id < 0 {
			c.checkCopiedTransaction(^id, p)
			return
		}
		of(bucketTransactionLogs, int64(decodeID(key))).partitions++
		c.checkTransactionLog(key[:8], p)
	})
	c.scan(bucketTransactionGroups, 0, func(key, _ []byte) error {
		if len(key) < transactionGroupKeyPrefix {
			return corrupt(bucketTransactionGroups, key, "wrong length of key")
		}
		of(bucketTransactionGroups, int64(decodeID(key))).groups++
		return nil
	})
	scanDecoded(c, bucketPendingOffsets, pendingKeySize, decodeGroupOffset, func(key []byte, _ GroupOffset) {
		k := decodePendingKey(key)
		of(bucketPendingOffsets, k.ProducerID).offsets++
		c.expectIndexRow(bucketTransactionOffsets, appendTransactionOffsetKey(nil, k), nil)
		if !c.groups[k.Group] {
			c.problem("pending offset of group %d in %s-%d: there is no such group", k.Group, k.Log.Topic, k.Log.Partition)
		}
	})
	for _, producerID := range sortedKeys(open) {
		if t := open[producerID]; t.partitions != t.Partitions || t.groups != t.Groups || t.offsets > t.Offsets {
			c.problem("transaction %q: counts %d partitions, %d groups and %d offsets, has %d, %d and %d",
				t.id, t.Partitions, t.Groups, t.Offsets, t.partitions, t.groups, t.offsets)
		}
	}
	c.checkAborts()
	for _, k := range slices.SortedFunc(maps.Keys(c.logByKey), LogKey.Compare) {
		if l := c.logByKey[k]; l.transactions != l.countedTransactions {
			c.reportMismatch(l, "open transactions, first open offset and aborts", l.transactions, l.countedTransactions)
		}
	}
}

// checkTransactionalIDs verifies that no two transactional ids share a producer id, and that open transactions are
// indexed. It returns the open transactions by producer id.
func (c *checker) checkTransactionalIDs() map[int64]*openCheck {
	open := map[int64]*openCheck{}
	producers := map[int64]bool{}
	scanDecoded(c, bucketTransactions, 0, decodeTransaction, func(key []byte, t Transaction) {
		c.totals.Transactions++
		if producers[t.Producer.ID] || t.Producer.ID < 0 || t.Producer.Epoch < 0 {
			c.problem("transaction %q: producer %d at epoch %d is invalid or used twice", key, t.Producer.ID, t.Producer.Epoch)
		}
		producers[t.Producer.ID] = true
		if t.Open() {
			c.totals.OpenTransactions++
			c.expectIndexRow(bucketOpenTransactions, appendOpenTransactionKey(nil, t.StartedAt, string(key)), nil)
			open[t.Producer.ID] = &openCheck{Transaction: t, id: string(key)}
		}
	})
	return open
}

// checkTransactionLog verifies that a transaction which has written to a log is in unstable_offsets, and counts it for
// the log.
func (c *checker) checkTransactionLog(producerID []byte, p TransactionLog) {
	if p.FirstOffset == Absent {
		return
	}
	c.expectIndexRow(bucketUnstableOffsets, appendUnstableKey(nil, p.LogID, p.FirstOffset), producerID)
	l := c.logByKey[p.Key]
	if l == nil || l.ID != p.LogID { // purged
		return
	}
	if p.FirstOffset >= l.HighWatermark {
		c.problem("log %s-%d: a transaction begins at %d, beyond its end", p.Key.Topic, p.Key.Partition, p.FirstOffset)
	}
	t := &l.countedTransactions
	t.open++
	if t.open == 1 || p.FirstOffset < t.firstOpen {
		t.firstOpen = p.FirstOffset
	}
}

// checkAborts verifies that each aborted transaction's marker lies within an existing log, and counts it for that log.
func (c *checker) checkAborts() {
	scanDecoded(c, bucketAborts, abortKeySize, decodeAbort, func(key []byte, a Abort) {
		c.totals.Aborts++
		k := decodeLogKey(key)
		if l := c.logByKey[k]; l != nil && a.LastOffset < l.HighWatermark {
			l.countedTransactions.aborts++
			return
		}
		c.problem("log %s-%d: is missing, or ends before its abort marker at %d", k.Topic, k.Partition, a.LastOffset)
	})
}
