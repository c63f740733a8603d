package store

import (
	"bytes"
	"encoding/binary"
)

// LevelOf is how often the batch that covers an offset was merged; above MergeLevels for a compacted one.
func (l *Log) LevelOf(offset int64) int {
	for n := topLevel; n > 0; n-- {
		if l.BatchesOfLevel(n) > 0 && offset < l.merged[n-1].end {
			return n
		}
	}
	return 0
}

// MoveBatch has a batch lie elsewhere, which may change its size. into has its id, offsets and timestamps, so it keeps its
// place in its list. The old file is released as by TrimBatches. It updates l, which the caller puts.
func (tx *WriteTx) MoveBatch(l *Log, into Batch, nowMs int64) error {
	level := l.LevelOf(into.BaseOffset)
	list := l.level(level).ID
	tx.closeTail(list)
	c := tx.newCursor(bucketBatches)
	if c.seekBlock(list, into.BaseOffset); !c.inList(list) {
		return corrupt(bucketBatches, appendBatchKey(nil, list, into.BaseOffset), "block of a batch to move is missing")
	}
	payload, err := c.Payload()
	if err != nil {
		return err
	}
	r := newBlockReader(bytes.Clone(c.Key), payload)
	block := binary.AppendVarint(tx.arena.Buf(len(payload)+tailRoom), r.batch.LastOffset+1)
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
		return corrupt(bucketBatches, r.key, "block does not decode, or lacks the batch to move")
	}
	tx.putRaw(bucketBatches, r.key, block)
	tx.meta.Digest.sub(batchHash(list, &old))
	tx.meta.Digest.add(batchHash(list, &into))
	if l.ByteSize += into.ByteSize - old.ByteSize; level > MergeLevels {
		l.addCleanBytes(into.ByteSize - old.ByteSize)
	}
	_, err = tx.releaseFile(&old, nowMs)
	return err
}
