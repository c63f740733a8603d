package store

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// A row of transaction_logs is one partition of an open transaction. unstable_offsets indexes those that have been
// written to, and gives each log its last stable offset. Both use the log's id, and their rows stay until the
// transaction ends, even if the log is purged before.
//
//	transaction_logs | producer id 8 | log id 8 |  -> topic id, partition, first offset
//	unstable_offsets | log id 8 | first offset 8 | -> producer id
//
// Invariant: a log's row holds the number of its rows in unstable_offsets, and the lowest of their offsets. If that
// offset were too high, read_committed consumers would see uncommitted records.
const (
	transactionLogKeySize = 16
	unstableKeySize       = 16
)

// TransactionLog is a partition that was added to an open transaction.
type TransactionLog struct {
	LogID       uint64
	Key         LogKey
	FirstOffset int64 // Absent until the transaction has written there
}

// logTransactions summarizes a log's transactions in its row, so that a log without any needs no other row to be read
// or written.
type logTransactions struct {
	open      int64 // number of open transactions that have written to the log
	firstOpen int64 // the first offset of the oldest of them; 0 without
	aborts    int64 // number of the log's rows in aborts
}

// LastStableOffset returns the first offset of the oldest open transaction, or the high watermark if none is open. It
// is never below the log start offset.
func (l *Log) LastStableOffset() int64 {
	if l.transactions.open == 0 {
		return l.HighWatermark
	}
	return max(l.transactions.firstOpen, l.LogStartOffset)
}

// HasOpenTransactions reports whether an open transaction has written to the log.
func (l *Log) HasOpenTransactions() bool { return l.transactions.open > 0 }

// TransactionLog returns a log's row in a producer's open transaction, if it was added.
func (tx *ReadTx) TransactionLog(producerID int64, logID uint64) (TransactionLog, bool, error) {
	if tx.meta.Totals.OpenTransactions == 0 {
		return TransactionLog{}, false, nil
	}
	return getRow(tx, bucketTransactionLogs, appendTransactionLogKey(tx.key[:0], producerID, logID), decodeTransactionLog)
}

// TransactionLogs returns the partitions of a producer's open transaction, by topic id and partition.
func (tx *ReadTx) TransactionLogs(producerID int64) (all []TransactionLog, err error) {
	err = tx.scanPrefix(bucketTransactionLogs, appendID(nil, uint64(producerID)), func(key, payload []byte) (bool, error) {
		p, err := decodeTransactionLog(key, payload)
		all = append(all, p)
		return true, err
	})
	slices.SortStableFunc(all, func(a, b TransactionLog) int { return a.Key.Compare(b.Key) })
	return all, err
}

// UnstableOffsets calls fn for each open transaction that has written to a log, in order of first offset, until fn
// returns false.
func (tx *ReadTx) UnstableOffsets(l *Log, fn func(producerID, firstOffset int64) bool) error {
	if !l.HasOpenTransactions() {
		return nil
	}
	from := appendUnstableKey(nil, l.ID, l.transactions.firstOpen)
	return tx.scan(bucketUnstableOffsets, from, func(key, payload []byte) (bool, error) {
		if !bytes.HasPrefix(key, from[:8]) {
			return false, nil
		}
		if len(key) != unstableKeySize || len(payload) != 8 {
			return false, corrupt(bucketUnstableOffsets, key, "row does not decode")
		}
		return fn(int64(decodeID(payload)), int64(decodeID(key[8:]))), nil
	})
}

// AddTransactionLog adds a partition to a producer's open transaction, which must not contain it yet.
func (tx *WriteTx) AddTransactionLog(producerID int64, k LogKey, logID uint64) {
	tx.putNew(bucketTransactionLogs, appendTransactionLogKey(tx.arena.Buf(transactionLogKeySize), producerID, logID),
		appendTransactionLog(tx.arena.Buf(32), k, Absent))
}

// BeginTransactionLog records a transaction's first batch in a log, whether or not AddTransactionLog was called before.
// It modifies l, which the caller must write with PutLog.
func (tx *WriteTx) BeginTransactionLog(producerID int64, k LogKey, l *Log, firstOffset int64) error {
	return tx.beginTransactionLog(producerID, producerID, k, l, firstOffset)
}

// beginTransactionLog implements BeginTransactionLog. keyID is the id in the key of transaction_logs, which differs from producerID
// for a transaction that a migration has copied (transaction_copies.go).
func (tx *WriteTx) beginTransactionLog(keyID, producerID int64, k LogKey, l *Log, firstOffset int64) error {
	tx.changes++
	// Offsets only grow, so a new transaction is the oldest one only if no other is open.
	l.transactions.open++
	if l.transactions.open == 1 {
		l.transactions.firstOpen = firstOffset
	}
	unstableKey := appendUnstableKey(tx.arena.Buf(unstableKeySize), l.ID, firstOffset)
	tx.putRaw(bucketUnstableOffsets, unstableKey, appendID(tx.arena.Buf(8), uint64(producerID)))
	return tx.put(bucketTransactionLogs, appendTransactionLogKey(tx.arena.Buf(transactionLogKeySize), keyID, l.ID),
		appendTransactionLog(tx.arena.Buf(32), k, firstOffset))
}

// EndTransactionLog removes a partition from its transaction, and advances the log's last stable offset if this was its
// oldest open transaction. l is nil if the log was purged. Otherwise it is modified, and the caller must write it with
// PutLog.
func (tx *WriteTx) EndTransactionLog(producerID int64, p TransactionLog, l *Log) error {
	err := tx.delete(bucketTransactionLogs, appendTransactionLogKey(tx.arena.Buf(transactionLogKeySize), producerID, p.LogID))
	if err != nil || p.FirstOffset == Absent {
		return err
	}
	tx.deleteRaw(bucketUnstableOffsets, appendUnstableKey(tx.arena.Buf(unstableKeySize), p.LogID, p.FirstOffset))
	if l == nil {
		return nil
	}
	switch t := &l.transactions; {
	case t.open == 1:
		t.firstOpen = 0
	case t.firstOpen == p.FirstOffset:
		err = tx.UnstableOffsets(l, func(_, next int64) bool {
			t.firstOpen = next
			return false
		})
	}
	l.transactions.open--
	return err
}

// appendTransactionLogKey appends a key of the table transaction_logs.
func appendTransactionLogKey(b []byte, producerID int64, logID uint64) []byte {
	return appendID(appendID(b, uint64(producerID)), logID)
}

// appendUnstableKey appends a key of the table unstable_offsets.
func appendUnstableKey(b []byte, logID uint64, firstOffset int64) []byte {
	return appendID(appendID(b, logID), uint64(firstOffset))
}

// appendTransactionLog encodes a payload of the table transaction_logs.
func appendTransactionLog(b []byte, k LogKey, firstOffset int64) []byte {
	return binary.AppendVarint(appendLogKey(b, k), firstOffset)
}

// decodeTransactionLog reverses appendTransactionLog.
func decodeTransactionLog(key, payload []byte) (TransactionLog, error) {
	if len(key) != transactionLogKeySize || len(payload) < logKeySize {
		return TransactionLog{}, corrupt(bucketTransactionLogs, key, "row does not decode")
	}
	r := rowReader{buf: payload[logKeySize:]}
	p := TransactionLog{LogID: decodeID(key[8:]), Key: decodeLogKey(payload), FirstOffset: r.int()}
	return p, r.done(bucketTransactionLogs, key)
}
