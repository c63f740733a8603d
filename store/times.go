package store

import (
	"encoding/binary"
	"math"
)

// The table batch_times finds a batch by timestamp without reading the whole partition. A row is a timestamp group: the
// largest timestamp among 256 (level 0) or 65,536 (level 1) consecutive batches of one list.
//
//	batch_times | log id 8 | level 1 | row number / group size 8 | -> timeGroup
//
// The group that is being filled is kept in the log's row, so an append writes no further row until the group is full.
// Removing batches from the front does not update their group. Its maximum is then only an upper bound, so a search for
// the exact maximum reads that group's batches.
const groupLevels = 2

// groupSizes is how many batches a group of each level holds.
var groupSizes = [groupLevels]uint64{256, 65536}

// timeGroup is the largest batch timestamp of a group and the base offset of
// its first batch.
type timeGroup struct {
	max  int64
	base int64
}

func appendTimeGroup(b []byte, g timeGroup) []byte {
	return binary.AppendVarint(binary.AppendVarint(b, g.max), g.base)
}

func readTimeGroup(r *rowReader) timeGroup { return timeGroup{max: r.int(), base: r.int()} }

func decodeTimeGroup(key, payload []byte) (timeGroup, error) {
	r := rowReader{buf: payload}
	return readTimeGroup(&r), r.done(bucketBatchTimes, key)
}

// addToTimeGroups adds b, whose row number is l.NextRow, to the open group of each level. A group that b completes is
// written to batch_times.
func (tx *WriteTx) addToTimeGroups(l *Log, b *Batch) {
	for level, size := range groupSizes {
		g := &l.open[level]
		if l.NextRow%size == 0 {
			*g = timeGroup{max: b.Timestamp(), base: b.BaseOffset}
		}
		g.max = max(g.max, b.Timestamp())
		if (l.NextRow+1)%size != 0 {
			continue
		}
		key := appendBatchTimeKey(tx.arena.Buf(batchTimeKeySize), l.ID, level, l.NextRow/size)
		tx.putRaw(bucketBatchTimes, key, appendTimeGroup(tx.arena.Buf(32), *g))
	}
}

// dropTimeGroups removes the groups that lost their last batch when the list's first row number advanced from first to
// l.FirstRow.
func (tx *WriteTx) dropTimeGroups(l *Log, first uint64) error {
	for level, size := range groupSizes {
		for g := first / size; g < l.FirstRow/size; g++ {
			if err := tx.delete(bucketBatchTimes, appendBatchTimeKey(tx.arena.Buf(batchTimeKeySize), l.ID, level, g)); err != nil {
				return err
			}
		}
	}
	return nil
}

// timeGroupAt returns group g of a level, from the log's row if it is still open and otherwise from batch_times. The
// group must have a retained batch.
func (tx *ReadTx) timeGroupAt(l *Log, level int, g uint64) (timeGroup, error) {
	if g == l.NextRow/groupSizes[level] {
		return l.open[level], nil
	}
	key := appendBatchTimeKey(tx.key[:0], l.ID, level, g)
	tg, ok, err := getRow(tx, bucketBatchTimes, key, decodeTimeGroup)
	if err == nil && !ok {
		err = corrupt(bucketBatchTimes, key, "row is missing")
	}
	return tg, err
}

// groupRows returns the retained row numbers [from, to) of group g of a level.
func (l *Log) groupRows(level int, g uint64) (from, to uint64) {
	size := groupSizes[level]
	return max(l.FirstRow, g*size), min(l.NextRow, (g+1)*size)
}

// FirstBatchAtOrAfter returns the first batch, in offset order, whose timestamp is at least ms, and whether there is
// one. In each list it descends into at most one group of each level, plus the first group if that has lost batches.
// It skips the row of an offset gap, whose timestamp is the time of the restore and serves only retention.
func (tx *ReadTx) FirstBatchAtOrAfter(l *Log, ms int64) (Batch, bool, error) {
	for n := topLevel; n >= 0; n-- {
		list := l.level(n)
		if b, ok, err := tx.firstAtOrAfter(&list, groupLevels-1, list.FirstRow, list.NextRow, ms); ok || err != nil {
			return b, ok, err
		}
	}
	return Batch{}, false, nil
}

// firstAtOrAfter searches the row numbers [from, to) of one list. It skips the groups of the given level whose maximum
// is below ms, and descends into the others.
func (tx *ReadTx) firstAtOrAfter(l *Log, level int, from, to uint64, ms int64) (Batch, bool, error) {
	size := groupSizes[level]
	for g := from / size; from < to && g <= (to-1)/size; g++ {
		tg, err := tx.timeGroupAt(l, level, g)
		if err != nil {
			return Batch{}, false, err
		}
		if tg.max < ms {
			continue
		}
		var b Batch
		var ok bool
		if level > 0 {
			lo, hi := l.groupRows(level, g)
			b, ok, err = tx.firstAtOrAfter(l, level-1, lo, hi, ms)
		} else {
			b, ok, err = tx.scanGroup(l, g, tg, ms)
		}
		if ok || err != nil {
			return b, ok, err
		}
	}
	return Batch{}, false, nil
}

// scanGroup reads the batches of group g of level 0, and returns the first whose timestamp is at least ms.
func (tx *ReadTx) scanGroup(l *Log, g uint64, tg timeGroup, ms int64) (Batch, bool, error) {
	from, to := l.groupRows(0, g)
	c := tx.Batches(l, tg.base)
	for row := from; row < to && c.Next(); row++ {
		if b := c.Batch(); b.Timestamp() >= ms && !l.LeaderEpochs().IsGapRow(b) {
			return *b, true, nil
		}
	}
	return Batch{}, false, c.Err()
}

// MaxTimestampBatch returns the first batch, in offset order, that has the log's largest timestamp. It returns false if
// the log has no batches other than the rows of offset gaps.
func (tx *ReadTx) MaxTimestampBatch(l *Log) (Batch, bool, error) {
	if l.Batches() == 0 {
		return Batch{}, false, nil
	}
	top := int64(math.MinInt64)
	for n := range topLevel + 1 {
		list := l.level(n)
		if list.Batches() == 0 {
			continue
		}
		listMax, err := tx.maxTimestamp(&list, groupLevels-1, list.FirstRow, list.NextRow)
		if err != nil {
			return Batch{}, false, err
		}
		top = max(top, listMax)
	}
	return tx.FirstBatchAtOrAfter(l, top)
}

// maxTimestamp returns the exact largest timestamp of the row numbers [from, to). It uses the stored maximum of a group
// that has all its batches, and descends into one that has lost some or that has an offset gap.
func (tx *ReadTx) maxTimestamp(l *Log, level int, from, to uint64) (int64, error) {
	size := groupSizes[level]
	top := int64(math.MinInt64)
	for g := from / size; g <= (to-1)/size; g++ {
		tg, err := tx.timeGroupAt(l, level, g)
		if err != nil {
			return 0, err
		}
		if tg.max <= top {
			continue
		}
		lo, hi := l.groupRows(level, g)
		hasGap, err := tx.groupHasGap(l, level, g, tg)
		switch {
		case err != nil:
		case lo == g*size && !hasGap: // the group has lost no batch
		case level > 0:
			tg.max, err = tx.maxTimestamp(l, level-1, lo, hi)
		default:
			tg.max, err = tx.maxOfRows(l, tg, hi-lo)
		}
		if err != nil {
			return 0, err
		}
		top = max(top, tg.max)
	}
	return top, nil
}

// groupHasGap reports whether group g of a level, whose row is tg, covers a part of an offset gap.
func (tx *ReadTx) groupHasGap(l *Log, level int, g uint64, tg timeGroup) (bool, error) {
	epochs := l.LeaderEpochs()
	hasLaterGap := epochs.GapOffsets(tg.base, l.HighWatermark) > 0
	if isLast := (g+1)*groupSizes[level] >= l.NextRow; isLast || !hasLaterGap {
		return hasLaterGap, nil
	}
	next, err := tx.timeGroupAt(l, level, g+1)
	return epochs.GapOffsets(tg.base, next.base) > 0, err
}

// maxOfRows returns the largest timestamp of the first rows retained batches of a group, by reading them.
func (tx *ReadTx) maxOfRows(l *Log, tg timeGroup, rows uint64) (int64, error) {
	top := int64(math.MinInt64)
	c := tx.Batches(l, tg.base)
	for ; rows > 0 && c.Next(); rows-- {
		if b := c.Batch(); !l.LeaderEpochs().IsGapRow(b) {
			top = max(top, b.Timestamp())
		}
	}
	return top, c.Err()
}
