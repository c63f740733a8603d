package store

import "encoding/binary"

// Fence is until when (exclusive, Unix ms) commits of an object key are refused.
// An expired fence may still have its row: compare with the clock.
func (tx *ReadTx) Fence(objectKey string) (untilMs int64, ok bool, err error) {
	return getRow(tx, bucketFences, []byte(objectKey), decodeFence)
}

func decodeFence(key, payload []byte) (untilMs int64, err error) {
	r := rowReader{buf: payload}
	return r.int(), r.done(bucketFences, key)
}

// PutFence fences an object key until the given time, whatever was set before.
func (tx *WriteTx) PutFence(objectKey string, untilMs int64) error {
	if err := tx.DropFence(objectKey); err != nil {
		return err
	}
	tx.changes++
	tx.meta.Totals.Fences++
	tx.putNew(bucketFences, []byte(objectKey), binary.AppendVarint(tx.arena.Buf(16), untilMs))
	tx.putRaw(bucketFenceTimes, appendFenceTimeKey(nil, untilMs, objectKey), nil)
	return nil
}

// DropFence removes the fence of an object key, if it has one.
func (tx *WriteTx) DropFence(objectKey string) error {
	until, ok, err := tx.Fence(objectKey)
	if err != nil || !ok {
		return err
	}
	tx.changes++
	tx.meta.Totals.Fences--
	if err := tx.delete(bucketFences, []byte(objectKey)); err != nil {
		return err
	}
	return tx.delete(bucketFenceTimes, appendFenceTimeKey(nil, until, objectKey))
}

// Fences calls fn for each fence, first to end first, until it returns false.
// fn must not change fences.
func (tx *ReadTx) Fences(fn func(objectKey string, untilMs int64) bool) error {
	return tx.scan(bucketFenceTimes, nil, func(key, _ []byte) (bool, error) {
		return fn(string(key[fenceTimeKeyPrefix:]), decodeTime(key)), nil
	})
}
