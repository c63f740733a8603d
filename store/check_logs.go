package store

import (
	"maps"
	"slices"
)

// logCheck recounts one list of a log's batches from its blocks.
type logCheck struct {
	key LogKey
	Log
	row    uint64 // number of the next batch
	first  Batch  // the oldest one
	next   int64  // base offset of the next one, once there was one
	bytes  int64
	lastID uint64                 // batch id of the one before
	groups [groupLevels]timeGroup // over the retained batches of the group that row falls in
	merged []*logCheck            // of the log itself: the lists of its merged batches, the latest first
	clean  bool                   // it is a list of compaction

	countedTransactions logTransactions
}

func (c *checker) checkLogs() {
	c.lists, c.logByKey = map[uint64]*logCheck{}, map[LogKey]*logCheck{}
	scanDecoded(c, bucketLogs, logKeySize, decodeLog, func(key []byte, l Log) {
		k := decodeLogKey(key)
		c.logByKey[k] = c.checkList(k, l)
		for n := 1; n <= topLevel && l.merged != nil; n++ {
			if list := l.level(n); list.ID != 0 {
				check := c.checkList(k, list)
				check.clean = n > MergeLevels
				c.logByKey[k].merged = append(c.logByKey[k].merged, check)
			}
		}
		if l.LogStartOffset > l.HighWatermark || l.LogStartOffset < 0 {
			c.problem("log %s-%d: log_start_offset %d, high_watermark %d", k.Topic, k.Partition, l.LogStartOffset, l.HighWatermark)
		}
		if l.RemoteCleaned > c.meta.Doubt.Index+1 {
			c.problem("log %s-%d: remote storage was confirmed after index %d, the state was restored at %d", k.Topic, k.Partition, l.RemoteCleaned-1, c.meta.Doubt.Index)
		}
		c.checkLogOfTopic(k, &l)
		c.checkLeaderEpochs(k, &l)
	})
	for _, id := range slices.SortedFunc(maps.Keys(c.topics), TopicID.Compare) {
		if t := c.topics[id]; t.counted != t.Logs || (t.Deleted && t.Logs == 0) {
			c.problem("topic %s: counts %d logs, has %d", id, t.Logs, t.counted)
		}
	}
}

// checkList begins the recount of one list of batches.
func (c *checker) checkList(k LogKey, l Log) *logCheck {
	if other := c.lists[l.ID]; other != nil || l.ID == 0 || l.ID > c.meta.LastLogID {
		c.problem("log %s-%d: id %d is used twice or was never assigned", k.Topic, k.Partition, l.ID)
	}
	if l.FirstRow > l.NextRow {
		c.problem("log %s-%d: first row %d, next row %d", k.Topic, k.Partition, l.FirstRow, l.NextRow)
	}
	c.lists[l.ID] = &logCheck{key: k, Log: l, row: l.FirstRow}
	return c.lists[l.ID]
}

func (c *checker) checkLogOfTopic(k LogKey, l *Log) {
	if l.Deleted {
		c.totals.DeletedLogs++
	} else {
		c.totals.LiveLogs++
	}
	t := c.topics[k.Topic]
	if l.Deleted && (t == nil || !t.InTrash()) {
		c.expect(bucketDeletedLogs, appendDeletedLogKey(nil, l.DeletedAt, k), nil)
	}
	if t == nil {
		c.problem("log %s-%d: the topic is missing", k.Topic, k.Partition)
		return
	}
	t.counted++
	c.checkCopy(k, l, t.Migration)
	if t.Deleted != l.Deleted {
		c.problem("log %s-%d: deleted %t, its topic %t", k.Topic, k.Partition, l.Deleted, t.Deleted)
	}
}

func (c *checker) checkBatches() {
	c.refs = map[uint64]int64{}
	c.scan(bucketBatches, batchKeySize, func(key, payload []byte) error {
		logID, base := decodeBatchKey(key)
		l := c.lists[logID]
		if l == nil {
			return corrupt(bucketBatches, key, "the log is missing")
		}
		r := newBlockReader(key, payload)
		first := l.row == l.FirstRow // block of the log, whose front may be cut
		if !first && l.row%blockRows != 0 {
			return corrupt(bucketBatches, key, "the previous block is not full")
		}
		n := 0
		for ; r.next(); n++ {
			if n == 0 && (base > r.batch.BaseOffset || (!first && base != r.batch.BaseOffset)) {
				return corrupt(bucketBatches, key, "the key is not the block's first offset")
			}
			if n > 0 && l.row%blockRows == 0 {
				return corrupt(bucketBatches, key, "the block overlaps the next one")
			}
			c.checkBatch(l, &r.batch)
		}
		if n == 0 && !r.bad {
			return corrupt(bucketBatches, key, "the block is empty")
		}
		return r.err()
	})
	for _, id := range sortedKeys(c.lists) {
		c.checkEnd(c.lists[id])
	}
	for _, k := range slices.SortedFunc(maps.Keys(c.logByKey), LogKey.Compare) {
		c.checkLists(c.logByKey[k])
	}
}

func (c *checker) checkBatch(l *logCheck, b *Batch) {
	bad := func(what string) {
		c.problem("log %s-%d, batch at %d: %s", l.key.Topic, l.key.Partition, b.BaseOffset, what)
	}
	if l.row == l.FirstRow {
		l.first = *b
	} else if b.BaseOffset != l.next {
		bad("does not follow the one before")
	}
	if b.ID <= l.lastID || b.ID > c.meta.LastBatchID {
		bad("has an id that is out of order or was never assigned")
	}
	c.checkInlineBatch(l, b, bad)
	c.digest.add(batchHash(l.ID, b))
	c.totals.Batches++
	c.refs[b.FileID]++
	l.bytes += b.ByteSize
	l.next = b.LastOffset + 1
	l.lastID = b.ID
	for level, size := range groupSizes {
		c.checkTime(l, level, size, b)
	}
	l.row++
}

// checkTime adds the batch to its group of a level and, when it is the last of
// the group, compares the group with its row.
func (c *checker) checkTime(l *logCheck, level int, size uint64, b *Batch) {
	g := &l.groups[level]
	if l.row%size == 0 || l.row == l.FirstRow {
		*g = timeGroup{max: b.Timestamp(), base: b.BaseOffset}
	}
	g.max = max(g.max, b.Timestamp())
	if (l.row+1)%size != 0 {
		return
	}
	key := appendBatchTimeKey(nil, l.ID, level, l.row/size)
	payload, ok := c.indexRow(bucketBatchTimes, key)
	if !ok {
		return
	}
	stored, err := decodeTimeGroup(key, payload)
	if err != nil {
		c.problem("%v", err)
		return
	}
	c.compareGroup(l, level, l.row/size, stored)
}

// compareGroup compares a stored group with the recounted one. A group that lost
// batches may have kept a larger maximum and an earlier base, and one whose first batch was cut the latter.
func (c *checker) compareGroup(l *logCheck, level int, group uint64, stored timeGroup) {
	counted := l.groups[level]
	whole := l.FirstRow <= group*groupSizes[level]
	if l.FirstRow == group*groupSizes[level] {
		stored.base = max(stored.base, counted.base)
	}
	if (whole && stored == counted) || (!whole && stored.max >= counted.max && stored.base <= counted.base) {
		return
	}
	c.problem("log %s-%d, group %d of level %d: stored %+v, counted %+v", l.key.Topic, l.key.Partition, group, level, stored, counted)
}

// checkEnd compares what the blocks of a list added up to with its part of the log's row.
func (c *checker) checkEnd(l *logCheck) {
	if l.row != l.NextRow {
		c.differs(l, "next row", l.NextRow, l.row)
	}
	if l.row == l.FirstRow {
		return
	}
	if l.next != l.HighWatermark {
		c.differs(l, "high_watermark", l.HighWatermark, l.next)
	}
	for level, size := range groupSizes {
		if l.row%size != 0 {
			c.compareGroup(l, level, l.row/size, l.open[level])
		}
	}
}

func (c *checker) differs(l *logCheck, what string, stored, counted any) {
	c.problem("log %s-%d: %s is %v, counted %v", l.key.Topic, l.key.Partition, what, stored, counted)
}

// checkLists compares what the lists of a log add up to with its row, and how they join.
func (c *checker) checkLists(l *logCheck) {
	bytes := int64(0)
	follows := l.HighWatermark
	var oldest *logCheck
	cleanBytes := int64(0)
	for _, list := range append([]*logCheck{l}, l.merged...) {
		if bytes += list.bytes; list.clean {
			cleanBytes += list.bytes
		}
		if list.row == list.FirstRow {
			continue
		}
		if list != l && list.next != follows {
			c.differs(l, "offset behind merged batches", list.next, follows)
		}
		follows = list.first.BaseOffset
		oldest = list
	}
	if bytes != l.ByteSize {
		c.differs(l, "byte_size", l.ByteSize, bytes)
	}
	c.checkCompaction(l, cleanBytes)
	if oldest == nil {
		return
	}
	bad := func(what string) {
		c.problem("log %s-%d, batch at %d: %s", l.key.Topic, l.key.Partition, oldest.first.BaseOffset, what)
	}
	if oldest.first.LastOffset < l.LogStartOffset {
		bad("ends before log_start_offset")
	}
	if oldest.first.Timestamp() != l.EarliestBatchTimestamp {
		bad("does not have the log's earliest timestamp")
	}
}
