package store

import "encoding/binary"

// A fence rejects commits of an object key until a given time. It keeps a late commit from referring to an object that has
// been deleted. Each row of fences has exactly one row in the index fence_times, by which fences expire in order.
//
//	fences      | object key ... |                  -> fenced_until
//	fence_times | fenced_until 8 | object key ... | -> nothing

// Fence returns until when (exclusive, Unix ms) commits of an object key are rejected, and whether the key has a fence.
// An expired fence may still have its row, so the caller must compare the time with the clock.
func (tx *ReadTx) Fence(objectKey string) (untilMs int64, ok bool, err error) {
	return getRow(tx, bucketFences, []byte(objectKey), decodeFence)
}

// decodeFence decodes a row of fences.
func decodeFence(key, payload []byte) (untilMs int64, err error) {
	r := rowReader{buf: payload}
	return r.int(), r.done(bucketFences, key)
}

// PutFence fences an object key until the given time, replacing any fence that it has.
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

// Fences calls fn for each fence, in order of expiry, until fn returns false. fn must not change fences.
func (tx *ReadTx) Fences(fn func(objectKey string, untilMs int64) bool) error {
	return tx.scan(bucketFenceTimes, nil, func(key, _ []byte) (bool, error) {
		return fn(string(key[fenceTimeKeyPrefix:]), decodeTime(key)), nil
	})
}
