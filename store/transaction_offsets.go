package store

// A row of pending_offsets is a group offset that an open transaction has written but not yet committed.
// transaction_offsets has exactly one row for each, ordered by producer, so that ending a transaction finds its
// offsets.
//
//	pending_offsets     | group 8 | topic id 16 | partition 4 | producer id 8 |
//	transaction_offsets | producer id 8 | group 8 | topic id 16 | partition 4 |
const pendingKeySize = groupOffsetKeySize + 8

// PendingKey identifies an offset that becomes the group's committed offset if the producer's transaction commits.
type PendingKey struct {
	Group      uint64
	Log        LogKey
	ProducerID int64
}

// PendingOffset returns a pending offset, and whether it exists.
func (tx *ReadTx) PendingOffset(k PendingKey) (GroupOffset, bool, error) {
	return getRow(tx, bucketPendingOffsets, appendPendingKey(tx.key[:0], k), decodeGroupOffset)
}

// PendingOfGroup calls fn for each pending offset of a group, in order of topic id and partition, until fn returns
// false. fn must not write.
func (tx *ReadTx) PendingOfGroup(group uint64, fn func(PendingKey) bool) error {
	return tx.scanPending(bucketPendingOffsets, appendID(nil, group), decodePendingKey, fn)
}

// PendingOfPartition is like PendingOfGroup, for one partition.
func (tx *ReadTx) PendingOfPartition(group uint64, k LogKey, fn func(PendingKey) bool) error {
	return tx.scanPending(bucketPendingOffsets, appendGroupOffsetKey(nil, groupOffsetKey{group, k}), decodePendingKey, fn)
}

// PendingOfProducer is like PendingOfGroup, for the offsets of one producer's transaction.
func (tx *ReadTx) PendingOfProducer(producerID int64, fn func(PendingKey) bool) error {
	return tx.scanPending(bucketTransactionOffsets, appendID(nil, uint64(producerID)), decodeTransactionOffsetKey, fn)
}

// scanPending calls fn with the decoded keys that have a prefix in one of the two tables. Without open transactions
// both are empty, so it reads nothing.
func (tx *ReadTx) scanPending(b bucket, prefix []byte, decode func([]byte) PendingKey, fn func(PendingKey) bool) error {
	if tx.meta.Totals.OpenTransactions == 0 {
		return nil
	}
	return tx.scanPrefix(b, prefix, func(key, _ []byte) (bool, error) {
		if len(key) != pendingKeySize {
			return false, corrupt(b, key, "wrong length of key")
		}
		return fn(decode(key)), nil
	})
}

// PutPendingOffset writes a pending offset and its index row.
func (tx *WriteTx) PutPendingOffset(k PendingKey, o GroupOffset) error {
	tx.changes++
	tx.putRaw(bucketTransactionOffsets, appendTransactionOffsetKey(tx.arena.Buf(pendingKeySize), k), nil)
	return tx.put(bucketPendingOffsets, appendPendingKey(tx.arena.Buf(pendingKeySize), k), appendGroupOffset(tx.arena.Buf(64), &o))
}

// DropPendingOffset removes a pending offset, which must exist, and its index row.
func (tx *WriteTx) DropPendingOffset(k PendingKey) error {
	tx.changes++
	tx.deleteRaw(bucketTransactionOffsets, appendTransactionOffsetKey(tx.arena.Buf(pendingKeySize), k))
	return tx.delete(bucketPendingOffsets, appendPendingKey(tx.arena.Buf(pendingKeySize), k))
}

// appendPendingKey appends a key of the table pending_offsets.
func appendPendingKey(b []byte, k PendingKey) []byte {
	return appendID(appendGroupOffsetKey(b, groupOffsetKey{k.Group, k.Log}), uint64(k.ProducerID))
}

func decodePendingKey(b []byte) PendingKey {
	k := decodeGroupOffsetKey(b)
	return PendingKey{k.group, k.log, int64(decodeID(b[groupOffsetKeySize:]))}
}

// appendTransactionOffsetKey appends a key of the table transaction_offsets.
func appendTransactionOffsetKey(b []byte, k PendingKey) []byte {
	return appendGroupOffsetKey(appendID(b, uint64(k.ProducerID)), groupOffsetKey{k.Group, k.Log})
}

func decodeTransactionOffsetKey(b []byte) PendingKey {
	k := decodeGroupOffsetKey(b[8:])
	return PendingKey{k.group, k.log, int64(decodeID(b))}
}
