package store

import "slices"

// inlineCheck is what the state holds of one inline file.
type inlineCheck struct {
	logs  []LogKey
	bytes int64
}

// checkInline reads what batches and files are then compared with.
func (c *checker) checkInline() {
	c.inline = map[uint64]*inlineCheck{}
	c.scan(bucketInlineFiles, fileKeySize, func(key, payload []byte) error {
		logs, err := decodeInlineLogs(key, payload)
		c.inline[decodeID(key)] = &inlineCheck{logs: logs}
		return err
	})
	c.scan(bucketInlineBytes, chunkKeySize, func(key, payload []byte) error {
		id, number := decodeChunkKey(key)
		f := c.inline[id]
		cut := smallChunks
		if number >= firstLargeChunk {
			cut = largeChunks
		}
		if f == nil || f.bytes != (number-cut.first)*cut.bytes || int64(len(payload)) > cut.bytes {
			return corrupt(bucketInlineBytes, key, "the chunk does not continue an inline file")
		}
		f.bytes += int64(len(payload))
		return nil
	})
}

// checkInlineBatch finds a batch that could not be read, or would never be gathered.
func (c *checker) checkInlineBatch(l *logCheck, b *Batch, bad func(string)) {
	switch f := c.inline[b.FileID]; {
	case f == nil:
	case b.ByteOffset < 0 || b.ByteSize > f.bytes-b.ByteOffset:
		bad("lies outside of its inline file")
	case c.logByKey[l.key] != l || !slices.Contains(f.logs, l.key):
		bad("is inline where nothing gathers it")
	}
}

func (c *checker) checkInlineFile(f *File) {
	c.totals.FilesInline++
	c.totals.InlineBytes += f.Size
	if held := c.inline[f.ID]; held == nil || held.bytes != f.storedBytes() {
		c.problem("file %d: is inline, and its %d bytes are not there", f.ID, f.Size)
	}
	delete(c.inline, f.ID)
}
