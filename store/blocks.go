package store

import (
	"encoding/binary"

	"github.com/cpnode/cpnode/store/internal/engine"
)

// A row of the table batches is a block: up to blockRows consecutive batches of one log, each encoded as its difference
// from the previous one. A batch then takes about 20 bytes instead of 60 to 70, a read of ten batches decodes one or
// two rows, and a delete removes 32 at a time.
//
//	key    | log id 8 | base offset 8 |
//	block  | base offset of the first retained batch | batch ... | CRC-32C 4 |
//	batch  | batch id (delta) | last offset - base offset | file id (delta)
//	       | byte offset | byte size | magic 1 | timestamp type 1
//	       | log append timestamp (delta) | batch max timestamp - log append timestamp |
//
// A batch with AppendedFrom is prefixed with | 0 | log append timestamp - appended from |. The 0 is unambiguous because
// no two batches have the same id, so an id delta is never 0.
//
// Integers are varints. Deltas are relative to the previous batch in the block, or to zero for the first. Base offsets
// are not stored, because each batch starts where the previous one ended. The key holds the base offset of the first
// batch that the block ever held. It does not change when batches are cut from the front, so a cut rewrites only the
// value. A block is closed when the row number of the next batch is a multiple of blockRows, so a block never straddles
// a timestamp group (see times.go).
const blockRows = 32

// appendBlockBatch appends the encoding of batch x, which follows prev in its block.
func appendBlockBatch(b []byte, prev, x *Batch) []byte {
	if x.AppendedFrom != 0 {
		b = binary.AppendVarint(append(b, 0), x.LogAppendTimestamp-x.AppendedFrom)
	}
	b = binary.AppendVarint(b, int64(x.ID-prev.ID))
	b = binary.AppendUvarint(b, uint64(x.LastOffset-x.BaseOffset))
	b = binary.AppendVarint(b, int64(x.FileID-prev.FileID))
	b = binary.AppendVarint(b, x.ByteOffset)
	b = binary.AppendVarint(b, x.ByteSize)
	b = append(b, byte(x.Magic), byte(x.TimestampType))
	b = binary.AppendVarint(b, x.LogAppendTimestamp-prev.LogAppendTimestamp)
	return binary.AppendVarint(b, x.BatchMaxTimestamp-x.LogAppendTimestamp)
}

// blockReader decodes the batches of one block in order.
type blockReader struct {
	rowReader
	key   []byte
	batch Batch // the batch that was decoded last
}

// newBlockReader returns a reader before the first batch of a block. It starts with a pseudo batch that ends just
// before the block's base offset.
func newBlockReader(key, payload []byte) blockReader {
	r := blockReader{buf: payload, key: key}
	r.batch.LastOffset = r.int() - 1
	return r
}

// next decodes the next batch into r.batch. It returns false at the end of the block or on corrupt data; see err.
func (r *blockReader) next() bool {
	if r.bad || len(r.buf) == 0 {
		return false
	}
	b := &r.batch // still the previous batch, to which the deltas are added
	hasAppendedFrom := r.buf[0] == 0
	span := int64(0)
	if hasAppendedFrom {
		r.byte()
		span = r.int()
	}
	step := r.int()
	b.ID += uint64(step)
	b.BaseOffset = b.LastOffset + 1
	b.LastOffset = b.BaseOffset + int64(r.uint())
	b.FileID += uint64(r.int())
	b.ByteOffset = r.int()
	b.ByteSize = r.int()
	b.Magic = int8(r.byte())
	b.TimestampType = int8(r.byte())
	b.LogAppendTimestamp += r.int()
	b.BatchMaxTimestamp = b.LogAppendTimestamp + r.int()
	b.AppendedFrom = 0
	if hasAppendedFrom {
		b.AppendedFrom = b.LogAppendTimestamp - span
	}
	if b.LastOffset < b.BaseOffset || step == 0 {
		r.bad = true
	}
	return !r.bad
}

func (r *blockReader) err() error {
	if r.bad {
		return corrupt(bucketBatches, r.key, "block does not decode")
	}
	return nil
}

// tailSpareBytes is the spare capacity of a tail's buffer, enough for a few more batches without reallocation.
const tailSpareBytes = 128

// tail is the writer's in-memory copy of a list's last block, while that block is not full. Readers share the payload's
// bytes, so the payload may only be appended to, never modified.
type tail struct {
	key     [batchKeySize]byte
	payload []byte
	last    Batch // the newest batch in the block, from which the next delta is taken
	dirty   bool  // payload has batches that the engine does not have yet
	hint    engine.Hint
}

// openTail returns the block to which the next batch of l is appended, from the cache or else from the table. It
// returns nil if that batch starts a new block.
func (tx *WriteTx) openTail(l *Log) (*tail, error) {
	if l.BatchesOfLevel(0) == 0 || l.NextRow%blockRows == 0 {
		return nil, nil
	}
	if t := tx.cache.tails[l.ID]; t != nil {
		return t, nil
	}
	if t := tx.cache.olderTails[l.ID]; t != nil {
		tx.cache.putTail(l.ID, t)
		return t, nil
	}
	c := tx.newCursor(bucketBatches)
	c.seekBlock(l.ID, l.HighWatermark)
	if !c.inList(l.ID) {
		return nil, corrupt(bucketBatches, appendBatchKey(nil, l.ID, l.HighWatermark), "last block of the log is missing")
	}
	payload, err := c.Payload()
	if err != nil {
		return nil, err
	}
	r := newBlockReader(c.Key, payload)
	for r.next() { // decodes up to the last batch
	}
	if err := r.err(); err != nil {
		return nil, err
	}
	t := &tail{payload: append(make([]byte, 0, len(payload)+tailSpareBytes), payload...), last: r.batch}
	copy(t.key[:], c.Key)
	tx.cache.putTail(l.ID, t)
	return t, nil
}

// AppendBatch appends b to the log. It assigns b's id and the given number of offsets, starting at the high watermark,
// and updates the digest, the totals and the timestamp groups. It does not count b in its file's BatchCount; the caller
// does that with CreateFile or ExtendFile. It modifies l, which the caller must write with PutLog.
func (tx *WriteTx) AppendBatch(l *Log, b Batch, offsets int64) error {
	tx.meta.LastBatchID++
	b.ID = tx.meta.LastBatchID
	b.BaseOffset = l.HighWatermark
	b.LastOffset = l.HighWatermark + offsets - 1
	t, err := tx.openTail(l)
	if err != nil {
		return err
	}
	if t == nil {
		t = &tail{payload: binary.AppendVarint(make([]byte, 0, tailSpareBytes), b.BaseOffset)}
		appendBatchKey(t.key[:0], l.ID, b.BaseOffset)
		tx.cache.putTail(l.ID, t)
	}
	t.payload = appendBlockBatch(t.payload, &t.last, &b)
	if !t.dirty {
		tx.cache.dirtyTails = append(tx.cache.dirtyTails, t)
	}
	t.last = b
	t.dirty = true
	tx.meta.Digest.add(batchHash(l.ID, &b))
	tx.meta.Totals.Batches++

	if l.Batches() == 0 {
		l.EarliestBatchTimestamp = b.Timestamp()
	}
	l.HighWatermark = b.LastOffset + 1
	l.ByteSize += b.ByteSize
	tx.addToTimeGroups(l, &b)
	l.NextRow++
	if l.NextRow%blockRows == 0 {
		tx.closeTail(l.ID)
	}
	return nil
}

// flushTail hands a dirty tail to the engine, so that cursors see its batches. t may be nil.
func (tx *WriteTx) flushTail(t *tail) {
	if t != nil && t.dirty {
		t.dirty = false
		tx.kv.Extend(int(bucketBatches), t.key[:], t.payload, &t.hint)
	}
}

// closeTail flushes the last block of a list and drops it from the cache, because it is full or about to be rewritten.
func (tx *WriteTx) closeTail(id uint64) {
	tx.flushTail(tx.cache.tails[id])
	delete(tx.cache.tails, id)
	delete(tx.cache.olderTails, id)
}

// flushTails flushes every tail that the transaction has appended to.
func (tx *WriteTx) flushTails() {
	for _, t := range tx.cache.dirtyTails {
		tx.flushTail(t)
	}
	tx.cache.dirtyTails = tx.cache.dirtyTails[:0]
}
