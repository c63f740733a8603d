package store

import "encoding/binary"

// MergeLevels is how often the same records can be merged. The batches of a log lie in
// lists, one behind the other in the order of offsets: first those that were merged most
// often, last those that never were. A merge takes the oldest batches of one list and adds
// the one that replaces them to the end of the next, so no list changes in the middle, where
// blocks and timestamp groups hang on row numbers.
//
//	| merged 3 times | twice | once | as committed (level 0) |
//
// 3 levels of 32 batches or more into 1 leave less than 1,000 of a year of 1 commit a second.
const MergeLevels = 3

// mergedList is the batches of one level above 0. It has a log id of its own, with which the
// keys of its blocks and timestamp groups begin.
type mergedList struct {
	id          uint64 // 0: there never was a batch
	first, next uint64 // as FirstRow and NextRow
	end         int64  // offset behind the last batch
	open        [groupLevels]timeGroup
}

// mergedLists has the levels from 1 on, with those of compaction last.
type mergedLists [topLevel]mergedList

// level is the log as if the batches of one level were all it has.
func (l *Log) level(n int) Log {
	if n == 0 {
		only := *l
		only.merged = nil
		return only
	}
	if l.merged == nil {
		return Log{}
	}
	m := &l.merged[n-1]
	return Log{ID: m.id, FirstRow: m.first, NextRow: m.next, HighWatermark: m.end, open: m.open}
}

// setLevel takes in what has become of a level. Copies of the log keep what they have.
func (l *Log) setLevel(n int, only *Log) {
	if n == 0 {
		l.FirstRow = only.FirstRow
		l.NextRow = only.NextRow
		l.open = only.open
		return
	}
	var lists mergedLists
	if l.merged != nil {
		lists = *l.merged
	}
	lists[n-1] = mergedList{id: only.ID, first: only.FirstRow, next: only.NextRow, end: only.HighWatermark, open: only.open}
	l.merged = &lists
}

// BatchesOfLevel is how many batches were merged n times, 0 for those that never were.
func (l *Log) BatchesOfLevel(n int) int64 {
	switch {
	case n == 0:
		return int64(l.NextRow - l.FirstRow)
	case l.merged == nil:
		return 0
	}
	return int64(l.merged[n-1].next - l.merged[n-1].first)
}

// LevelBatches is a cursor before the oldest batch that was merged n times, which goes on
// to none that was merged less.
func (tx *ReadTx) LevelBatches(l *Log, n int) BatchCursor {
	only := l.level(n)
	return tx.Batches(&only, 0)
}

// MergeBatches replaces the oldest n batches of a level below MergeLevels, of which there
// must be so many, by one of the next: into, which has their offsets and bytes, gets an id. Files
// are released as by TrimBatches, except the one that into is in. It updates l, which the caller puts.
// Where into begins with the LastMerged of the next level, it replaces that one too.
func (tx *WriteTx) MergeBatches(l *Log, level int, n int64, into Batch, nowMs int64) error {
	from := l.level(level)
	to := l.level(level + 1)
	if to.ID == 0 {
		tx.meta.LastLogID++
		to.ID = tx.meta.LastLogID
	}
	if to.Batches() > 0 && into.BaseOffset < to.HighWatermark {
		if err := tx.takeBackLast(&to); err != nil {
			return err
		}
	}
	oldest := to.Batches() == 0
	for above := level + 2; above <= topLevel; above++ {
		oldest = oldest && l.BatchesOfLevel(above) == 0
	}
	var t Trim
	if _, err := tx.trimLevel(&from, n, func(*Batch) bool { return true }, &t, func(b *Batch) error {
		if b.FileID == into.FileID {
			return nil
		}
		_, err := tx.releaseFile(b, nowMs)
		return err
	}); err != nil {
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

// appendMerged writes the lists as they come in a log's row, with their number, so that
// another release may have more.
func appendMerged(b []byte, lists *mergedLists) []byte {
	if lists == nil {
		return append(b, 0)
	}
	n := MergeLevels // all that 0.2.0 knows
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

func readMerged(r *rowReader) *mergedLists {
	var lists mergedLists
	n := int(r.byte())
	if n == 0 || n > topLevel {
		r.bad = r.bad || n > 0
		return nil
	}
	for i := range lists[:n] {
		m := &lists[i]
		if m.id = r.uint(); m.id == 0 {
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
