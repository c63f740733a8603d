package store

import "bytes"

// LastMerged returns the newest batch of level n, which must be above 0, and whether there is one.
func (tx *ReadTx) LastMerged(l *Log, n int) (Batch, bool, error) {
	list := l.level(n)
	c := tx.Batches(&list, list.HighWatermark-1)
	if !c.Next() {
		return Batch{}, false, c.Err()
	}
	return *c.Batch(), true, nil
}

// removeLastBatch removes the newest batch of a list, so that the caller can append a longer one in its place. The
// replacement must start at the same offset, be in the same file, and not have an older timestamp. That is why neither
// the file's reference count nor the timestamp groups are changed here.
func (tx *WriteTx) removeLastBatch(l *Log) error {
	tx.closeTail(l.ID)
	c := tx.newCursor(bucketBatches)
	c.seekBlock(l.ID, l.HighWatermark)
	if !c.inList(l.ID) {
		return corrupt(bucketBatches, appendBatchKey(nil, l.ID, l.HighWatermark), "last block of the log is missing")
	}
	payload, err := c.Payload()
	if err != nil {
		return err
	}
	r := newBlockReader(bytes.Clone(c.Key), payload)
	kept := 0 // length of the block without its last batch
	for r.next() && len(r.buf) > 0 {
		kept = len(payload) - len(r.buf)
	}
	if err := r.err(); err != nil {
		return err
	}
	if kept == 0 {
		tx.deleteRaw(bucketBatches, r.key)
	} else {
		tx.putRaw(bucketBatches, r.key, payload[:kept])
	}
	tx.meta.Digest.sub(batchHash(l.ID, &r.batch))
	tx.meta.Totals.Batches--
	l.NextRow--
	return nil
}
