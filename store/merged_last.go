package store

import "bytes"

// LastMerged is the newest batch of those that were merged n times, n above 0.
func (tx *ReadTx) LastMerged(l *Log, n int) (Batch, bool, error) {
	only := l.level(n)
	c := tx.Batches(&only, only.HighWatermark-1)
	if !c.Next() {
		return Batch{}, false, c.Err()
	}
	return *c.Batch(), true, nil
}

// takeBackLast removes the newest batch of a list for one that begins where it began, in the same
// file, and is no older. The file's count and the timestamp groups can therefore stay.
func (tx *WriteTx) takeBackLast(l *Log) error {
	tx.closeTail(l.ID)
	c := tx.newCursor(bucketBatches)
	if c.seekBlock(l.ID, l.HighWatermark); !c.inList(l.ID) {
		return corrupt(bucketBatches, appendBatchKey(nil, l.ID, l.HighWatermark), "last block of the log is missing")
	}
	payload, err := c.Payload()
	if err != nil {
		return err
	}
	r := newBlockReader(bytes.Clone(c.Key), payload)
	kept := 0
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
