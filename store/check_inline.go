package store

import "slices"

// inlineCheck is what the tables inline_files and inline_bytes hold for one file.
type inlineCheck struct {
	logs  []LogKey
	bytes int64
}

// checkInline collects the logs and the stored size of each inline file, for the checks of batches and files. It
// verifies that the chunks of a file are contiguous.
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

// checkInlineBatch verifies a batch that is in an inline file. The batch must lie within the file's bytes, or it could
// not be read. It must be unmerged and in one of the file's logs, or it would never be flushed to an object.
func (c *checker) checkInlineBatch(l *logCheck, b *Batch, bad func(string)) {
	switch f := c.inline[b.FileID]; {
	case f == nil:
	case b.ByteOffset < 0 || b.ByteSize > f.bytes-b.ByteOffset:
		bad("is outside its inline file")
	case c.logByKey[l.key] != l || !slices.Contains(f.logs, l.key):
		bad("is inline where nothing gathers it")
	}
}

// checkInlineFile counts an inline file, and verifies that all of its bytes are stored.
func (c *checker) checkInlineFile(f *File) {
	c.totals.FilesInline++
	c.totals.InlineBytes += f.Size
	if held := c.inline[f.ID]; held == nil || held.bytes != f.storedBytes() {
		c.problem("file %d: is inline, and its %d bytes are not there", f.ID, f.Size)
	}
	delete(c.inline, f.ID)
}
