package store

// Group offsets that open transactions hold, and their index by producer.
//
//	pending_offsets     | group 8 | topic id 16 | partition 4 | producer id 8 |
//	transaction_offsets | producer id 8 | group 8 | topic id 16 | partition 4 |
const pendingKeySize = groupOffsetKeySize + 8

// PendingKey names an offset that becomes the group's if the producer's transaction commits.
type PendingKey struct {
	Group      uint64
	Log        LogKey
	ProducerID int64
}

// PendingOffset returns such an offset.
func (tx *ReadTx) PendingOffset(k PendingKey) (GroupOffset, bool, error) {
	return getRow(tx, bucketPendingOffsets, appendPendingKey(tx.key[:0], k), decodeGroupOffset)
}

// PendingOfGroup calls fn for each pending offset of a group, in order of partition, until it returns false. fn must
// not write.
func (tx *ReadTx) PendingOfGroup(group uint64, fn func(PendingKey) bool) error {
	return tx.scanPending(bucketPendingOffsets, appendID(nil, group), decodePendingKey, fn)
}

// PendingOfPartition is PendingOfGroup for one partition.
func (tx *ReadTx) PendingOfPartition(group uint64, k LogKey, fn func(PendingKey) bool) error {
	return tx.scanPending(bucketPendingOffsets, appendGroupOffsetKey(nil, groupOffsetKey{group, k}), decodePendingKey, fn)
}

// PendingOfProducer is PendingOfGroup for the offsets of one transaction.
func (tx *ReadTx) PendingOfProducer(producerID int64, fn func(PendingKey) bool) error {
	return tx.scanPending(bucketTransactionOffsets, appendID(nil, uint64(producerID)), decodeTransactionOffsetKey, fn)
}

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

// PutPendingOffset writes an offset of an open transaction.
func (tx *WriteTx) PutPendingOffset(k PendingKey, o GroupOffset) error {
	tx.changes++
	tx.putRaw(bucketTransactionOffsets, appendTransactionOffsetKey(tx.arena.Buf(pendingKeySize), k), nil)
	return tx.put(bucketPendingOffsets, appendPendingKey(tx.arena.Buf(pendingKeySize), k), appendGroupOffset(tx.arena.Buf(64), &o))
}

// DropPendingOffset removes one, which must exist.
func (tx *WriteTx) DropPendingOffset(k PendingKey) error {
	tx.changes++
	tx.deleteRaw(bucketTransactionOffsets, appendTransactionOffsetKey(tx.arena.Buf(pendingKeySize), k))
	return tx.delete(bucketPendingOffsets, appendPendingKey(tx.arena.Buf(pendingKeySize), k))
}

func appendPendingKey(b []byte, k PendingKey) []byte {
	return appendID(appendGroupOffsetKey(b, groupOffsetKey{k.Group, k.Log}), uint64(k.ProducerID))
}

func decodePendingKey(b []byte) PendingKey {
	k := decodeGroupOffsetKey(b)
	return PendingKey{k.group, k.log, int64(decodeID(b[groupOffsetKeySize:]))}
}

func appendTransactionOffsetKey(b []byte, k PendingKey) []byte {
	return appendGroupOffsetKey(appendID(b, uint64(k.ProducerID)), groupOffsetKey{k.Group, k.Log})
}

func decodeTransactionOffsetKey(b []byte) PendingKey {
	k := decodeGroupOffsetKey(b[8:])
	return PendingKey{k.group, k.log, int64(decodeID(b))}
}
