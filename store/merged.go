package store

import "encoding/binary"

// MergeLevels is how many times the same records can be merged.
//
// A log's batches are kept in several lists, one for each level, where the level is how often they were merged. A merge
// cuts the oldest batches from one list and appends their replacement to the list of the next level. No list ever gains
// or loses a batch in the middle, which would shift the row numbers on which blocks and timestamp groups are based. The
// lists cover consecutive ranges of offsets, in this order:
//
//	| merged 3 times | twice | once | as committed (level 0) |
//
// With 32 or more batches merged into one at each of 3 levels, a year of one commit a second leaves fewer than 1,000
// batches.
const MergeLevels = 3

// mergedList describes the list of one level above 0. It has its own log id, with which the keys of its blocks and
// timestamp groups begin.
type mergedList struct {
	id          uint64 // 0 if the list never had a batch
	first, next uint64 // row numbers, like Log.FirstRow and Log.NextRow
	end         int64  // offset after the last batch
	open        [groupLevels]timeGroup
}

// mergedLists holds the list of level n at index n-1. The last two are the lists of compaction.
type mergedLists [topLevel]mergedList

// level returns the list of level n as a Log of its own, so that the code for appending, trimming and searching works
// on any list. Above level 0 only the id, row numbers, end offset and timestamp groups are set. setLevel stores changes
// back.
func (l *Log) level(n int) Log {
	if n == 0 {
		list := *l
		list.merged = nil
		return list
	}
	if l.merged == nil {
		return Log{}
	}
	m := &l.merged[n-1]
	return Log{ID: m.id, FirstRow: m.first, NextRow: m.next, HighWatermark: m.end, open: m.open, epochs: l.epochs}
}

// setLevel stores a list that was obtained from level and then modified. It copies l.merged first, because other copies
// of the log share it.
func (l *Log) setLevel(n int, list *Log) {
	if n == 0 {
		l.FirstRow = list.FirstRow
		l.NextRow = list.NextRow
		l.open = list.open
		return
	}
	var lists mergedLists
	if l.merged != nil {
		lists = *l.merged
	}
	lists[n-1] = mergedList{id: list.ID, first: list.FirstRow, next: list.NextRow, end: list.HighWatermark, open: list.open}
	l.merged = &lists
}

// BatchesOfLevel returns how many batches are in the list of level n. Level 0 holds those that were never merged.
func (l *Log) BatchesOfLevel(n int) int64 {
	switch {
	case n == 0:
		return int64(l.NextRow - l.FirstRow)
	case l.merged == nil:
		return 0
	}
	return int64(l.merged[n-1].next - l.merged[n-1].first)
}

// LevelBatches returns a cursor over only the batches of level n.
func (tx *ReadTx) LevelBatches(l *Log, n int) BatchCursor {
	list := l.level(n)
	return tx.Batches(&list, 0)
}

// MergeBatches replaces the oldest n batches of a level below MergeLevels with the single batch into, on the next
// level. The level must have n batches, and into must cover their offsets and bytes; it is assigned an id. If into
// starts where the next level's LastMerged starts, it replaces that batch too.
//
// The removed batches release their files as in TrimBatches, except for a batch in the same file as into. It modifies
// l, which the caller must write with PutLog.
func (tx *WriteTx) MergeBatches(l *Log, level int, n int64, into Batch, nowMs int64) error {
	from := l.level(level)
	to := l.level(level + 1)
	if to.ID == 0 {
		tx.meta.LastLogID++
		to.ID = tx.meta.LastLogID
	}
	if to.Batches() > 0 && into.BaseOffset < to.HighWatermark {
		if err := tx.removeLastBatch(&to); err != nil {
			return err
		}
	}
	// If into becomes the log's first batch, the log's earliest timestamp must follow it.
	oldest := to.Batches() == 0
	for above := level + 2; above <= topLevel; above++ {
		oldest = oldest && l.BatchesOfLevel(above) == 0
	}
	var t Trim
	release := func(b *Batch) error {
		if b.FileID == into.FileID {
			return nil
		}
		_, err := tx.releaseFile(b, nowMs)
		return err
	}
	if _, err := tx.trimLevel(&from, n, func(*Batch) bool { return true }, &t, release); err != nil {
		return err
	}
	to.HighWatermark = into.BaseOffset
	if err := tx.AppendBatch(&to, into, into.LastOffset-into.BaseOffset+1); err != nil {
		return err
	}
	if oldest {
		l.EarliestBatchTimestamp = into.Timestamp()
	}
	l.setLevel(level, &from)
	l.setLevel(level+1, &to)
	return nil
}

// appendMerged encodes the lists for a log's row. Their number comes first, so that another release can have more.
func appendMerged(b []byte, lists *mergedLists) []byte {
	if lists == nil {
		return append(b, 0)
	}
	n := MergeLevels // as many as release 0.2.0 can read
	if lists[levelClean-1].id != 0 || lists[levelPass-1].id != 0 {
		n = topLevel
	}
	b = append(b, byte(n))
	for i := range lists[:n] {
		m := &lists[i]
		b = binary.AppendUvarint(b, m.id)
		if m.id == 0 {
			continue
		}
		b = binary.AppendUvarint(binary.AppendUvarint(b, m.first), m.next)
		b = binary.AppendVarint(b, m.end)
		for _, g := range m.open {
			b = appendTimeGroup(b, g)
		}
	}
	return b
}

// readMerged reverses appendMerged. It returns nil for a log without merged lists.
func readMerged(r *rowReader) *mergedLists {
	var lists mergedLists
	n := int(r.byte())
	if n == 0 || n > topLevel {
		r.bad = r.bad || n > 0
		return nil
	}
	for i := range lists[:n] {
		m := &lists[i]
		m.id = r.uint()
		if m.id == 0 {
			continue
		}
		m.first = r.uint()
		m.next = r.uint()
		m.end = r.int()
		for g := range m.open {
			m.open[g] = readTimeGroup(r)
		}
	}
	return &lists
}
