package store

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
)

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

// seekBlock moves to the block of a list that holds offset or, when offset lies below all
// blocks, to its first one.
func (c *cursor) seekBlock(id uint64, offset int64) {
	want := appendBatchKey(c.tx.key[:0], id, offset)
	c.SeekFloor(want, want[:8])
}

// inList says whether the cursor is at a block of that list.
func (c *cursor) inList(id uint64) bool { return len(c.Key) == batchKeySize && decodeID(c.Key) == id }

// BatchCursor walks the batches of one log in offset order:
//
//	c := tx.Batches(&log, from)
//	for c.Next() { use(c.Batch()) }
//	if err := c.Err(); err != nil { ... }
//
// A transaction has one such position: making another cursor ends this one.
type BatchCursor struct {
	tx     *ReadTx
	cursor *cursor
	lists  [topLevel + 1]uint64 // ids of the lists to read, the present one first; 0: no more
	from   int64
	block  blockReader
	err    error
}

// Batches is a cursor before the first batch with LastOffset >= from.
func (tx *ReadTx) Batches(l *Log, from int64) BatchCursor { return tx.batchesUpTo(l, from, topLevel) }

// batchesUpTo is Batches without the lists above a level.
func (tx *ReadTx) batchesUpTo(l *Log, from int64, level int) BatchCursor {
	bc := BatchCursor{tx: tx, from: from}
	if l.Batches() == 0 || from >= l.HighWatermark {
		return bc
	}
	n := 0
	if l.merged != nil {
		for i := level - 1; i >= 0; i-- {
			if m := &l.merged[i]; m.next > m.first && from < m.end {
				bc.lists[n] = m.id
				n++
			}
		}
	}
	if l.NextRow > l.FirstRow {
		bc.lists[n] = l.ID
	}
	if tx.batches.tx == nil {
		tx.batches = tx.newCursor(bucketBatches)
	}
	bc.cursor = &tx.batches
	bc.seek()
	return bc
}

// seek moves to the block of the present list that holds the first offset asked for.
func (bc *BatchCursor) seek() {
	id := bc.lists[0]
	if id == 0 {
		bc.cursor = nil
		return
	}
	if w := bc.tx.write; w != nil {
		w.flushTail(w.cache.tails[id])
	}
	bc.cursor.seekBlock(id, bc.from)
	bc.open()
}

// open reads a block or, where the list has ended, goes on with the next list.
func (bc *BatchCursor) open() {
	if !bc.cursor.inList(bc.lists[0]) {
		copy(bc.lists[:], bc.lists[1:])
		bc.lists[topLevel] = 0
		bc.seek()
		return
	}
	payload, err := bc.cursor.Payload()
	if err != nil {
		bc.err = err
		bc.cursor = nil
		return
	}
	bc.block = newBlockReader(bc.cursor.Key, payload)
}

// Next moves to the next batch; false at the end or on damage.
func (bc *BatchCursor) Next() bool {
	for bc.cursor != nil {
		for bc.block.next() {
			if bc.block.batch.LastOffset >= bc.from {
				return true
			}
		}
		if bc.err = bc.block.err(); bc.err != nil {
			bc.cursor = nil
			return false
		}
		bc.cursor.Next()
		bc.open()
	}
	return false
}

// Batch is the batch that Next moved to, valid until the next call of Next.
func (bc *BatchCursor) Batch() *Batch { return &bc.block.batch }

// Err is the damage that ended the walk, nil at a plain end.
func (bc *BatchCursor) Err() error { return bc.err }

// Trim says what TrimBatches removed.
type Trim struct {
	Batches     int64
	Bytes       int64
	FilesMarked int64 // files that lost their last batch
}

// TrimBatches removes the oldest batches of l, at most limit, while drop says
// so, and marks files that lost their last batch with nowMs. It updates l, which
// the caller puts, but leaves the log's offsets to the caller.
func (tx *WriteTx) TrimBatches(l *Log, nowMs, limit int64, drop func(*Batch) bool) (Trim, error) {
	var t Trim
	if l.Batches() == 0 || limit <= 0 {
		return t, nil
	}
	for n := topLevel; n >= 0; n-- {
		only := l.level(n)
		if only.Batches() == 0 {
			continue
		}
		before := t.Bytes
		first, err := tx.trimLevel(&only, limit-t.Batches, drop, &t, func(b *Batch) error {
			marked, err := tx.releaseFile(b, nowMs)
			if marked {
				t.FilesMarked++
			}
			return err
		})
		if err != nil || t.Batches == 0 {
			return t, err
		}
		l.setLevel(n, &only)
		if n > MergeLevels {
			l.addCleanBytes(before - t.Bytes)
		}
		if only.Batches() > 0 {
			l.EarliestBatchTimestamp = first.Timestamp()
			break
		}
	}
	l.ByteSize -= t.Bytes
	if l.Batches() == 0 {
		l.EarliestBatchTimestamp = 0
	}
	return t, nil
}

// trimLevel removes the oldest batches of one list, at most limit, while drop says so, and
// calls release for each. It adds them to t, and returns the first batch that is left.
func (tx *WriteTx) trimLevel(l *Log, limit int64, drop func(*Batch) bool, t *Trim, release func(*Batch) error) (first Batch, err error) {
	tx.closeTail(l.ID)
	cut := int64(0)
	whole, rest, err := tx.cutFront(l, limit, drop, func(b *Batch) error {
		cut++
		t.Bytes += b.ByteSize
		tx.meta.Digest.sub(batchHash(l.ID, b))
		return release(b)
	})
	t.Batches += cut
	if err != nil || cut == 0 {
		return rest.first, err
	}
	for _, k := range whole {
		tx.deleteRaw(bucketBatches, k)
	}
	if rest.key != nil {
		tx.putRaw(bucketBatches, rest.key, rest.payload)
	}
	tx.meta.Totals.Batches -= cut
	before := l.FirstRow
	l.FirstRow += uint64(cut)
	return rest.first, tx.dropTimes(l, before)
}

// cutBlock is the first block that remains after a cut; key is nil when it
// remains as it is.
type cutBlock struct {
	first   Batch
	key     []byte
	payload []byte
}

// cutFront walks the batches that go and calls gone for each. It returns the
// keys of blocks to delete and the block to rewrite.
func (tx *WriteTx) cutFront(l *Log, limit int64, drop func(*Batch) bool, gone func(*Batch) error) (whole [][]byte, rest cutBlock, err error) {
	c := tx.newCursor(bucketBatches)
	for c.Seek(appendID(tx.key[:0], l.ID)); c.inList(l.ID); c.Next() {
		k := c.Key
		payload, err := c.Payload()
		if err != nil {
			return nil, rest, err
		}
		r := newBlockReader(k, payload)
		cut := false
		for r.next() {
			if limit == 0 || !drop(&r.batch) {
				rest.first = r.batch
				if cut {
					rest.key = append(tx.arena.Buf(batchKeySize), k...)
					rest.payload = tx.remainder(&r, len(payload))
				}
				return whole, rest, nil
			}
			cut = true
			limit--
			if err := gone(&r.batch); err != nil {
				return nil, rest, err
			}
		}
		if err := r.err(); err != nil {
			return nil, rest, err
		}
		whole = append(whole, append(tx.arena.Buf(batchKeySize), k...))
	}
	return whole, rest, nil
}

// remainder encodes the batches from r's present one on as a block of their own.
func (tx *WriteTx) remainder(r *blockReader, size int) []byte {
	b := binary.AppendVarint(tx.arena.Buf(size+64), r.batch.BaseOffset)
	var prev Batch
	for more := true; more; more = r.next() {
		b = appendBlockBatch(b, &prev, &r.batch)
		prev = r.batch
	}
	return b
}
