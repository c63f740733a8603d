package store

import (
	"bytes"
	"encoding/binary"
	"math"
)

// Log compaction adds two lists in front of the merged ones (see MergeLevels), so that it too never changes a list in
// the middle. A pass cuts batches from the front of the other lists, and appends the records that it keeps to its own
// list. When the pass ends, its list becomes the clean list. In offset order:
//
//	| of the running pass | clean | merged 3 times | twice | once | as committed |
//	                              |<----------------- dirty ------------------->|
const (
	levelClean = MergeLevels + 1
	levelPass  = MergeLevels + 2
	topLevel   = levelPass
)

// AllRead is the value of Compaction.Unread if a pass could read every batch.
const AllRead = math.MaxInt64

// MaxHorizons bounds Compaction.Horizons.
const MaxHorizons = 16

// Compaction is the compaction state in a log's row.
type Compaction struct {
	CleanBytes  int64 `json:"clean_bytes"`  // size of the batches in the clean list and the pass's list
	CompactedAt int64 `json:"compacted_at"` // when the last pass ended; 0 before the first
	// DirtySince is when the oldest dirty batch was committed, if merging has since given that batch a later time; else
	// 0.
	DirtySince int64 `json:"dirty_since"`
	// AbortsFrom is the lowest offset at which an abort marker still matters. No aborted record remains below it.
	AbortsFrom int64 `json:"aborts_from"`
	// Unread is the lowest offset that the last pass could not read. The next pass collects keys from there on again.
	Unread int64 `json:"unread"`
	// Horizons increase in offset and do not decrease in time. They are never changed in place.
	Horizons []Horizon      `json:"horizons"`
	Pass     CompactionPass `json:"pass"`
}

// Horizon records that all records deleted by tombstones below the offset Below had been removed at the time At.
type Horizon struct {
	Below int64 `json:"below"`
	At    int64 `json:"at"`
}

// CompactionPass is the state of the running pass. Between passes only Number is kept.
type CompactionPass struct {
	// Number changes whenever a worker begins the pass or takes it over. RenewedAt is when the worker last renewed its
	// lease, DueSince is since when the pass was due, and End is the offset at which it ends.
	Number    int64 `json:"number"`
	Running   bool  `json:"running"`
	RenewedAt int64 `json:"renewed_at"`
	DueSince  int64 `json:"due_since"`
	End       int64 `json:"end"`
	// ExpiredBelow is the offset below which the pass removes tombstones.
	ExpiredBelow int64 `json:"expired_below"`
	// TombstonesEnd is the offset after the last tombstone that the pass has kept so far, or 0 if it has kept none.
	TombstonesEnd int64 `json:"tombstones_end"`
	Unread        int64 `json:"unread"`
}

// Compaction returns a copy of the log's compaction state.
func (l *Log) Compaction() Compaction {
	if l.compaction == nil {
		return Compaction{Unread: AllRead}
	}
	return *l.compaction
}

// SetCompaction replaces the log's compaction state; the caller must write l with PutLog. c.CleanBytes must be
// unchanged from what Compaction returned, because this package maintains it.
func (l *Log) SetCompaction(c Compaction) { l.compaction = &c }

// DirtyBytes returns the size of the batches that no pass has compacted.
func (l *Log) DirtyBytes() int64 { return l.ByteSize - l.Compaction().CleanBytes }

// CleanEnd returns the offset after the clean list, which holds the batches of the last pass that the running pass has
// not rewritten yet. It returns 0 if that list is empty.
func (l *Log) CleanEnd() int64 {
	if l.BatchesOfLevel(levelClean) == 0 {
		return 0
	}
	return l.merged[levelClean-1].end
}

// addCleanBytes adds n, which may be negative, to Compaction.CleanBytes.
func (l *Log) addCleanBytes(n int64) {
	c := l.Compaction()
	c.CleanBytes += n
	l.SetCompaction(c)
}

// DirtyBatches returns a cursor before the oldest batch that no pass has compacted.
func (tx *ReadTx) DirtyBatches(l *Log) BatchCursor { return tx.batchesUpTo(l, 0, MergeLevels) }

// BatchesAhead returns a cursor before the oldest batch that the running pass has not rewritten yet.
func (tx *ReadTx) BatchesAhead(l *Log) BatchCursor { return tx.batchesUpTo(l, 0, levelClean) }

// LastCompacted returns the newest batch that the running pass has written, and whether there is one.
func (tx *ReadTx) LastCompacted(l *Log) (Batch, bool, error) { return tx.LastMerged(l, levelPass) }

// Rewrite is one step of a compaction pass: it replaces the first batches of BatchesAhead with one batch.
type Rewrite struct {
	Whole int64 // how many batches are removed entirely
	// Part is how many bytes are removed from the front of the following batch, up to the offset after Into. The rest
	// of that batch stays in its list.
	Part int64
	// Into is the new batch; RewriteBatches assigns its id. If it starts where LastCompacted starts, it replaces that
	// batch too.
	Into Batch
	// Stays means that Into has the same bytes as the one batch that it replaces, so that batch's file is not released.
	Stays bool
}

// RewriteBatches applies a Rewrite that the caller has validated. The removed batches release their files as in
// TrimBatches. It modifies l, which the caller must write with PutLog.
func (tx *WriteTx) RewriteBatches(l *Log, r Rewrite, nowMs int64) error {
	if err := tx.removeRewritten(l, r, nowMs); err != nil {
		return err
	}
	to := l.level(levelPass)
	switch {
	case to.ID == 0:
		tx.meta.LastLogID++
		to.ID = tx.meta.LastLogID
	case to.Batches() == 0:
		to = Log{ID: to.ID} // reset the empty list, whose timestamp groups describe earlier offsets
	case r.Into.BaseOffset < to.HighWatermark:
		last, _, err := tx.LastCompacted(l)
		if err == nil {
			err = tx.removeLastBatch(&to)
		}
		if err != nil {
			return err
		}
		to.ByteSize = -last.ByteSize
	}
	// to is a temporary view that started with a ByteSize of 0, so after the append its ByteSize is the net change.
	to.HighWatermark = r.Into.BaseOffset
	if err := tx.AppendBatch(&to, r.Into, r.Into.LastOffset-r.Into.BaseOffset+1); err != nil {
		return err
	}
	if to.Batches() == 1 {
		l.EarliestBatchTimestamp = r.Into.Timestamp()
	}
	l.ByteSize += to.ByteSize
	l.addCleanBytes(to.ByteSize)
	l.setLevel(levelPass, &to)
	return nil
}

// removeRewritten removes the batches and bytes that a Rewrite replaces, from the clean list and then from the dirty
// ones.
func (tx *WriteTx) removeRewritten(l *Log, r Rewrite, nowMs int64) error {
	release := func(b *Batch) (err error) {
		if !r.Stays {
			_, err = tx.releaseFile(b, nowMs)
		}
		return err
	}
	for n := levelClean; n >= 0 && (r.Whole > 0 || r.Part > 0); n-- {
		list := l.level(n)
		t := Trim{}
		if list.Batches() == 0 {
			continue
		}
		if _, err := tx.trimLevel(&list, r.Whole, func(*Batch) bool { return true }, &t, release); err != nil {
			return err
		}
		r.Whole -= t.Batches
		if r.Part > 0 && list.Batches() > 0 {
			if err := tx.truncateFirstBatch(&list, r.Into.LastOffset+1, r.Part, nowMs); err != nil {
				return err
			}
			t.Bytes += r.Part
			r.Part = 0
		}
		l.setLevel(n, &list)
		l.ByteSize -= t.Bytes
		if n == levelClean {
			l.addCleanBytes(-t.Bytes)
		}
	}
	return nil
}

// truncateFirstBatch removes size bytes from the front of a list's first batch, which then starts at offset. The batch
// keeps its file, in which those bytes become dead.
func (tx *WriteTx) truncateFirstBatch(l *Log, offset, size, nowMs int64) error {
	tx.closeTail(l.ID)
	c := tx.newCursor(bucketBatches)
	c.Seek(appendID(tx.key[:0], l.ID))
	if !c.inList(l.ID) {
		return corrupt(bucketBatches, appendID(nil, l.ID), "first block of the log is missing")
	}
	payload, err := c.Payload()
	if err != nil {
		return err
	}
	r := newBlockReader(bytes.Clone(c.Key), payload)
	if !r.next() {
		return corrupt(bucketBatches, r.key, "block does not decode")
	}
	b := &r.batch
	fileID := r.batch.FileID
	tx.meta.Digest.sub(batchHash(l.ID, b))
	b.BaseOffset = offset
	b.ByteOffset += size
	b.ByteSize -= size
	tx.meta.Digest.add(batchHash(l.ID, b))
	tx.putRaw(bucketBatches, r.key, tx.encodeRemainder(&r, len(payload)))
	if err := r.err(); err != nil {
		return err
	}
	return tx.recordDeadBytes(fileID, size, false, nowMs)
}

// EndPass makes the running pass's list the clean list, by swapping the two. The pass must have rewritten all of the
// old clean list, so that CleanEnd is 0.
func (l *Log) EndPass() {
	clean := l.level(levelClean)
	written := l.level(levelPass)
	l.setLevel(levelClean, &written)
	l.setLevel(levelPass, &clean)
}

// appendCompaction appends a log's compaction state to its row. nil is written as a single -1 in the place of CleanBytes, so that
// later fields of the row can follow.
func appendCompaction(b []byte, c *Compaction) []byte {
	if c == nil {
		return appendInts(b, Absent)
	}
	b = appendInts(b, c.CleanBytes, c.CompactedAt, c.DirtySince, c.AbortsFrom, AllRead-c.Unread)
	b = binary.AppendUvarint(b, uint64(len(c.Horizons)))
	for _, h := range c.Horizons {
		b = appendInts(b, h.Below, h.At)
	}
	p := &c.Pass
	b = binary.AppendVarint(b, p.Number)
	b = appendBool(b, p.Running)
	if p.Running {
		b = appendInts(b, p.RenewedAt, p.DueSince, p.End, p.ExpiredBelow, p.TombstonesEnd, AllRead-p.Unread)
	}
	return b
}

// readCompaction reverses appendCompaction. Unread is stored as its distance from AllRead, so that the usual value
// takes one byte.
func readCompaction(r *rowReader) *Compaction {
	cleanBytes := r.int()
	if cleanBytes == Absent {
		return nil
	}
	c := &Compaction{CleanBytes: cleanBytes, CompactedAt: r.int(), DirtySince: r.int(), AbortsFrom: r.int(), Unread: AllRead - r.int()}
	for range r.count() {
		c.Horizons = append(c.Horizons, Horizon{r.int(), r.int()})
	}
	p := &c.Pass
	p.Number = r.int()
	p.Running = r.byte() == 1
	if p.Running {
		p.RenewedAt = r.int()
		p.DueSince = r.int()
		p.End = r.int()
		p.ExpiredBelow = r.int()
		p.TombstonesEnd = r.int()
		p.Unread = AllRead - r.int()
	}
	return c
}

// checkCompaction verifies a log's compaction state. cleanBytes is the recomputed size of its two compaction lists.
func (c *checker) checkCompaction(l *logCheck, cleanBytes int64) {
	state := l.Compaction()
	if state.CleanBytes != cleanBytes {
		c.reportMismatch(l, "clean_bytes", state.CleanBytes, cleanBytes)
	}
	if !state.Pass.Running && l.BatchesOfLevel(levelPass) > 0 {
		c.problem("log %s-%d: has batches of a compaction pass, and none is running", l.key.Topic, l.key.Partition)
	}
	before := Horizon{At: math.MinInt64}
	for i, h := range state.Horizons {
		// The horizons are limited in number, ascend in offset, never go back in time, and lie within the log.
		if i >= MaxHorizons || h.Below <= before.Below || h.At < before.At || h.Below > l.HighWatermark {
			c.problem("log %s-%d: the tombstone horizon at offset %d is out of order", l.key.Topic, l.key.Partition, h.Below)
		}
		before = h
	}
}
