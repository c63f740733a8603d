package store

import "bytes"

// checkUsage verifies the rows of file_usage, their index and their totals. Recounting a file's bytes goes through the
// normal read path, so that step is skipped if earlier checks found problems.
func (c *checker) checkUsage() {
	var tx ReadTx
	whole := c.report.Problems == nil && tx.initFromFile(c.tx) == nil
	var stored, counted usageState
	c.scan(bucketFileUsage, 0, func(key, payload []byte) (err error) {
		if bytes.Equal(key, metaKey) {
			stored, err = decodeUsageState(key, payload)
			return err
		}
		u, err := decodeUsage(key, payload)
		if err != nil || len(key) != fileKeySize {
			return corrupt(bucketFileUsage, key, "row does not decode")
		}
		counted.add(&u, 1)
		c.index[bucketFilePlaces] += u.chunks
		if d := u.deadFileEntry(decodeID(key)); d.ID != 0 {
			c.expectIndexRow(bucketDeadFiles, d.key(), nil)
		}
		if !whole {
			return nil
		}
		return c.recountFile(&tx, decodeID(key), &u)
	})
	if stored.bytes != counted.bytes || stored.files != counted.files {
		c.problem("bytes of objects: stored %+v of %d files, counted %+v of %d", stored.bytes, stored.files, counted.bytes, counted.files)
	}
}

// recountFile verifies that a file's Usage agrees with its state, and that its places lead to all of its batches.
func (c *checker) recountFile(tx *ReadTx, id uint64, u *Usage) error {
	f, ok, err := tx.File(id)
	if err != nil {
		return err
	}
	if !ok || !f.State.HasObject() || u.deleting != (f.State == FileDeleting) {
		c.problem("file %d: its usage is recorded for another state", id)
	}
	var batches, live int64
	err = tx.BatchesInFile(id, func(_ LogKey, _ *Log, b *Batch) error {
		batches++
		live += b.ByteSize
		return nil
	})
	if err == nil && u.counted && (batches != f.BatchCount || live != u.Live || u.Size != f.Size) {
		c.problem("file %d: has %d batches and %d live bytes, its places lead to %d and %d", id, f.BatchCount, u.Live, batches, live)
	}
	return err
}
