package store

import (
	"bytes"
	"encoding/binary"
)

// LevelOf returns the level of the list that covers an offset: how often its batch was merged, or a value above
// MergeLevels if it was compacted.
func (l *Log) LevelOf(offset int64) int {
	for n := topLevel; n > 0; n-- {
		if l.BatchesOfLevel(n) > 0 && offset < l.merged[n-1].end {
			return n
		}
	}
	return 0
}

// MoveBatch points an existing batch at another file and byte range, whose size may differ. into must have the batch's
// id, offsets and timestamps, so that it keeps its position in its list. The old file is released as in TrimBatches. It
// modifies l, which the caller must write with PutLog.
func (tx *WriteTx) MoveBatch(l *Log, into Batch, nowMs int64) error {
	level := l.LevelOf(into.BaseOffset)
	list := l.level(level).ID
	tx.closeTail(list)
	c := tx.newCursor(bucketBatches)
	c.seekBlock(list, into.BaseOffset)
	if !c.inList(list) {
		return corrupt(bucketBatches, appendBatchKey(nil, list, into.BaseOffset), "block of a batch to move is missing")
	}
	payload, err := c.Payload()
	if err != nil {
		return err
	}
	r := newBlockReader(bytes.Clone(c.Key), payload)
	// The whole block is encoded again, because the following batch is stored as a delta from the moved one.
	block := binary.AppendVarint(tx.arena.Buf(len(payload)+tailSpareBytes), r.batch.LastOffset+1)
	var old, prev Batch
	for r.next() {
		b := r.batch
		if b.ID == into.ID {
			old = b
			b = into
		}
		block = appendBlockBatch(block, &prev, &b)
		prev = b
	}
	if r.bad || old.ID == 0 {
		return corrupt(bucketBatches, r.key, "block does not decode, or is missing the batch to move")
	}
	tx.putRaw(bucketBatches, r.key, block)
	tx.meta.Digest.sub(batchHash(list, &old))
	tx.meta.Digest.add(batchHash(list, &into))
	l.ByteSize += into.ByteSize - old.ByteSize
	if level > MergeLevels {
		l.addCleanBytes(into.ByteSize - old.ByteSize)
	}
	_, err = tx.releaseFile(&old, nowMs)
	return err
}
