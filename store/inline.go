package store

import (
	"encoding/binary"
	"slices"
)

// An inline file has no object. Its bytes are stored in the state, in chunks, until its last batch is flushed to an
// object ("gathered") or deleted. Its row then stays for a while, so that a retry of its commit is still recognized.
//
//	inline_files   | file id 8 |                          -> the keys of the logs that got batches in it
//	inline_bytes   | file id 8 | chunk number 4 |         -> a chunk of its content
//	gathered_files | when it was gathered 8 | file id 8 | -> nothing
//
// Invariant: a file has rows in the first two tables exactly while its state is FileInline, and in the third exactly
// while it is FileGathered. A large file has large chunks, which are numbered from firstLargeChunk.
const (
	chunkKeySize = fileKeySize + 4
	// chunkBytes lets four rows fill a page of 4 KiB. bbolt never splits a leaf of four rows, and rewrites the whole
	// leaf if it overflows its page.
	chunkBytes = 984
	// largeChunkBytes keeps the per-row overhead of large files low. Such rows are usually removed before they are
	// written to the state file.
	largeChunkBytes = 16<<10 - 64
	firstLargeChunk = 1 << 31
)

// chunking describes how a file's content is split: the number of its first chunk, and the size of each.
type chunking struct{ first, bytes int64 }

var smallChunks, largeChunks = chunking{0, chunkBytes}, chunking{firstLargeChunk, largeChunkBytes}

// count returns how many chunks hold size bytes.
func (c chunking) count(size int64) int64 { return (size + c.bytes - 1) / c.bytes }

// chunkingOf returns the chunking of an inline file. It probes for the first small chunk, because that is the cheaper
// one to read.
func (tx *ReadTx) chunkingOf(fileID uint64) (chunking, error) {
	_, small, err := tx.get(bucketInlineBytes, appendChunkKey(tx.key[:0], fileID, 0))
	if small {
		return smallChunks, err
	}
	return largeChunks, err
}

// appendChunkKey appends a key of the table inline_bytes.
func appendChunkKey(b []byte, fileID uint64, number int64) []byte {
	return binary.BigEndian.AppendUint32(appendID(b, fileID), uint32(number))
}

func decodeChunkKey(key []byte) (fileID uint64, number int64) {
	return decodeID(key), int64(binary.BigEndian.Uint32(key[fileKeySize:]))
}

// CreateInlineFile is like CreateFile, for a file whose content is stored in the state. logs are the logs that have
// batches in it. The content of a file without batches is not stored.
func (tx *WriteTx) CreateInlineFile(f File, p Replay, content []byte, logs []LogKey) {
	f.State = FileInline
	f.Size = int64(len(content))
	if f.BatchCount == 0 {
		tx.markGathered(&f, f.CommittedAt)
	} else {
		tx.putInline(&f, content, logs)
	}
	tx.putFile(&f, &p)
}

// MarkerBytes is the size of Kafka's control batch that ends a transaction.
const MarkerBytes = 78

// CreateMarkerFile writes the inline file for the markers that end a transaction, one in each of logs. id must come
// from NextFileID. The markers share one copy of the bytes, but the file's size counts each, because each is flushed to
// an object separately. No client retries this commit, so the file has no object key and no replay, and is removed with
// its last batch.
func (tx *WriteTx) CreateMarkerFile(id uint64, nowMs int64, marker *[MarkerBytes]byte, logs []LogKey) {
	f := File{ID: id, Format: 1, Reason: FileReasonMarker, State: FileInline, UploaderBrokerID: -1, CommittedAt: nowMs,
		Size: MarkerBytes * int64(len(logs)), BatchCount: int64(len(logs))}
	tx.putInline(&f, marker[:], logs)
	tx.putFileRow(&f)
}

// storedBytes returns how many bytes of an inline file are in inline_bytes.
func (f *File) storedBytes() int64 {
	if f.Reason == FileReasonMarker {
		return MarkerBytes
	}
	return f.Size
}

// putInline writes an inline file's list of logs and its chunks, and adds the file to the totals.
func (tx *WriteTx) putInline(f *File, content []byte, logs []LogKey) {
	id := f.ID
	tx.meta.Totals.FilesInline++
	tx.meta.Totals.InlineBytes += f.Size
	row := tx.arena.Buf(len(logs) * logKeySize)
	for _, k := range logs {
		row = appendLogKey(row, k)
	}
	tx.putNew(bucketInlineFiles, appendID(tx.arena.Buf(fileKeySize), id), row)
	c := smallChunks
	if len(content) > 4*chunkBytes && tx.meta.FeatureLevel >= largeChunkLevel {
		c = largeChunks
	}
	number := c.first
	for chunk := range slices.Chunk(content, int(c.bytes)) {
		tx.putNew(bucketInlineBytes, appendChunkKey(tx.arena.Buf(chunkKeySize), id, number), chunk)
		number++
	}
}

// dropInline removes the content of an inline file that has lost its last batch.
func (tx *WriteTx) dropInline(f *File) error {
	tx.meta.Totals.FilesInline--
	tx.meta.Totals.InlineBytes -= f.Size
	c, err := tx.chunkingOf(f.ID)
	if err != nil {
		return err
	}
	for i := range c.count(f.storedBytes()) {
		if err := tx.delete(bucketInlineBytes, appendChunkKey(tx.arena.Buf(chunkKeySize), f.ID, c.first+i)); err != nil {
			return err
		}
	}
	return tx.delete(bucketInlineFiles, appendID(tx.arena.Buf(fileKeySize), f.ID))
}

// markGathered moves an inline file to the state FileGathered, and indexes it by that time. The caller writes the row.
func (tx *WriteTx) markGathered(f *File, nowMs int64) {
	f.State = FileGathered
	f.MarkedForDeletionAt = nowMs
	tx.meta.Totals.FilesGathered++
	tx.putRaw(bucketGatheredFiles, appendDeletingKey(tx.arena.Buf(deletingKeySize), nowMs, f.ID), nil)
}

// IsInline reports whether the bytes of a batch are stored in the state rather than in an object.
func (tx *ReadTx) IsInline(b *Batch) (bool, error) {
	if tx.meta.Totals.FilesInline == 0 {
		return false, nil
	}
	_, ok, err := tx.get(bucketInlineFiles, appendID(tx.key[:0], b.FileID))
	return ok, err
}

// AppendInline appends the bytes of an inline batch to dst.
func (tx *ReadTx) AppendInline(dst []byte, b *Batch) ([]byte, error) {
	c, err := tx.chunkingOf(b.FileID)
	if err != nil {
		return nil, err
	}
	dst = slices.Grow(dst, int(b.ByteSize))
	for at, end := b.ByteOffset, b.ByteOffset+b.ByteSize; at < end; {
		key := appendChunkKey(tx.key[:0], b.FileID, c.first+at/c.bytes)
		chunk, _, err := tx.get(bucketInlineBytes, key)
		if err != nil {
			return nil, err
		}
		from := at % c.bytes
		n := min(end-at, int64(len(chunk))-from)
		if n <= 0 {
			return nil, corrupt(bucketInlineBytes, key, "bytes of a batch are missing")
		}
		dst = append(dst, chunk[from:from+n]...)
		at += n
	}
	return dst, nil
}

// InlineFiles calls fn for each inline file, oldest first, until fn returns false. logs are the logs that had batches
// in the file when it was committed.
func (tx *ReadTx) InlineFiles(fn func(f *File, logs []LogKey) bool) error {
	return tx.scan(bucketInlineFiles, nil, func(key, payload []byte) (bool, error) {
		logs, err := decodeInlineLogs(key, payload)
		if err != nil {
			return false, err
		}
		f, err := readReferencedRow(tx, &tx.files, decodeID(key), bucketInlineFiles, key, "file is missing")
		return err == nil && fn(&f, logs), err
	})
}

// OldestInline returns the inline file that was committed first, or a File with the ID 0 if there is none.
func (tx *ReadTx) OldestInline() (oldest File, err error) {
	err = tx.InlineFiles(func(f *File, _ []LogKey) bool {
		oldest = *f
		return false
	})
	return oldest, err
}

// decodeInlineLogs decodes a row of inline_files, which lists at least one log.
func decodeInlineLogs(key, payload []byte) ([]LogKey, error) {
	if len(payload) == 0 || len(payload)%logKeySize != 0 {
		return nil, corrupt(bucketInlineFiles, key, "row does not decode")
	}
	logs := make([]LogKey, 0, len(payload)/logKeySize)
	for k := range slices.Chunk(payload, logKeySize) {
		logs = append(logs, decodeLogKey(k))
	}
	return logs, nil
}

// GatheredFiles is like DeletingFiles, for files in the state FileGathered.
func (tx *ReadTx) GatheredFiles(beforeMs int64, fn func(*File) bool) error {
	return tx.markedFiles(bucketGatheredFiles, beforeMs, fn)
}
