package store

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
)

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

// seekBlock moves to the block of list id that holds offset, or to the list's first block if offset is below all
// blocks.
func (c *cursor) seekBlock(id uint64, offset int64) {
	want := appendBatchKey(c.tx.key[:0], id, offset)
	c.SeekFloor(want, want[:8])
}

// inList reports whether the cursor is at a block of list id.
func (c *cursor) inList(id uint64) bool { return len(c.Key) == batchKeySize && decodeID(c.Key) == id }

// BatchCursor iterates over the batches of one log in offset order, across all of its lists (see MergeLevels):
//
//	c := tx.Batches(&log, from)
//	for c.Next() { use(c.Batch()) }
//	if err := c.Err(); err != nil { ... }
//
// All BatchCursors of a transaction share one underlying cursor, so creating another one invalidates this one.
type BatchCursor struct {
	tx     *ReadTx
	cursor *cursor
	lists  [topLevel + 1]uint64 // ids of the lists still to read, the current one first; 0 ends them
	from   int64
	block  blockReader
	err    error
}

// Batches returns a cursor that is positioned before the first batch with LastOffset >= from.
func (tx *ReadTx) Batches(l *Log, from int64) BatchCursor { return tx.batchesUpTo(l, from, topLevel) }

// batchesUpTo is like Batches, but omits the lists above the given level.
func (tx *ReadTx) batchesUpTo(l *Log, from int64, level int) BatchCursor {
	bc := BatchCursor{tx: tx, from: from}
	if l.Batches() == 0 || from >= l.HighWatermark {
		return bc
	}
	n := 0
	// Higher levels hold lower offsets, so reading the lists from the highest level down yields offset order.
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

// seek moves to the block of the current list that holds bc.from, or ends the iteration if no list is left.
func (bc *BatchCursor) seek() {
	id := bc.lists[0]
	if id == 0 {
		bc.cursor = nil
		return
	}
	// The writer keeps a list's last block in memory. The underlying cursor sees it only after it is flushed.
	if w := bc.tx.write; w != nil {
		w.flushTail(w.cache.tails[id])
	}
	bc.cursor.seekBlock(id, bc.from)
	bc.openBlock()
}

// openBlock starts decoding the block at the cursor. If the current list has ended, it continues with the next list.
func (bc *BatchCursor) openBlock() {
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

// Next advances to the next batch. It returns false at the end, or on corrupt data, which Err then reports.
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
		bc.openBlock()
	}
	return false
}

// Batch returns the current batch. It is valid until the next call of Next.
func (bc *BatchCursor) Batch() *Batch { return &bc.block.batch }

// Err returns the error that ended the iteration, or nil if it reached the end.
func (bc *BatchCursor) Err() error { return bc.err }

// Trim counts what TrimBatches removed.
type Trim struct {
	Batches     int64
	Bytes       int64
	FilesMarked int64 // files that lost their last batch and were marked for deletion; inline files are not counted
}

// TrimBatches removes the oldest batches of l, at most limit, and stops at the first for which drop returns false. Retention,
// pruning and purging are all built on it. Each removed batch releases its file; a file that loses its last batch is marked for
// deletion at nowMs, or has its content dropped at once if it is inline.
//
// It updates the size, row numbers and earliest timestamp in l, but not its offsets. The caller must set those and
// write l with PutLog.
func (tx *WriteTx) TrimBatches(l *Log, nowMs, limit int64, drop func(*Batch) bool) (Trim, error) {
	var t Trim
	if l.Batches() == 0 || limit <= 0 {
		return t, nil
	}
	// The oldest batches are in the highest list. A lower list is trimmed only once the higher ones are empty, so the
	// retained offsets stay contiguous.
	for n := topLevel; n >= 0; n-- {
		list := l.level(n)
		if list.Batches() == 0 {
			continue
		}
		before := t.Bytes
		first, err := tx.trimLevel(&list, limit-t.Batches, drop, &t, func(b *Batch) error {
			marked, err := tx.releaseFile(b, nowMs)
			if marked {
				t.FilesMarked++
			}
			return err
		})
		if err != nil || t.Batches == 0 {
			return t, err
		}
		l.setLevel(n, &list)
		if n > MergeLevels {
			l.addCleanBytes(before - t.Bytes)
		}
		if list.Batches() > 0 {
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

// trimLevel removes the oldest batches of one list, at most limit, as long as drop returns true. l is the list as Log.level
// returns it. It calls release for each removed batch, adds it to t, and takes it out of the digest and the totals. It returns
// the first batch that remains.
func (tx *WriteTx) trimLevel(
	l *Log, limit int64, drop func(*Batch) bool, t *Trim, release func(*Batch) error,
) (first Batch, err error) {
	// The cached last block may be among those that are cut. Kept in the cache, it would bring removed batches back
	// with the next append.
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
	return rest.first, tx.dropTimeGroups(l, before)
}

// remainingBlock is the first block that remains after batches were cut from a list. key and payload are nil if the
// block lost no batch and need not be rewritten.
type remainingBlock struct {
	first   Batch
	key     []byte
	payload []byte
}

// cutFront finds the batches that trimLevel removes, and calls onRemove for each. It writes no block, because the bucket
// must not change under its cursor. It returns the keys of the blocks that are removed whole, and the first remaining block.
func (tx *WriteTx) cutFront(
	l *Log, limit int64, drop func(*Batch) bool, onRemove func(*Batch) error,
) (whole [][]byte, rest remainingBlock, err error) {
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
					rest.payload = tx.encodeRemainder(&r, len(payload))
				}
				return whole, rest, nil
			}
			cut = true
			limit--
			if err := onRemove(&r.batch); err != nil {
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

// encodeRemainder encodes r's current batch and all that follow it as a block. size is an estimate of the result's
// length.
func (tx *WriteTx) encodeRemainder(r *blockReader, size int) []byte {
	b := binary.AppendVarint(tx.arena.Buf(size+64), r.batch.BaseOffset)
	var prev Batch
	for more := true; more; more = r.next() {
		b = appendBlockBatch(b, &prev, &r.batch)
		prev = r.batch
	}
	return b
}
