package store

import (
	"maps"
	"slices"
)

// logCheck accumulates what the blocks of one list of batches contain, for comparison with the log's row.
type logCheck struct {
	key LogKey
	Log
	row    uint64 // row number of the next batch
	first  Batch  // the oldest batch
	next   int64  // the base offset that the next batch must have
	bytes  int64
	lastID uint64                 // id of the previous batch
	groups [groupLevels]timeGroup // recomputed from the retained batches of the groups that contain row
	merged []*logCheck            // only for level 0: the log's other lists, newest offsets first
	clean  bool                   // the list belongs to compaction

	countedTransactions logTransactions
}

// checkLogs verifies each log's row and its relation to its topic, and prepares a logCheck for each list of batches.
func (c *checker) checkLogs() {
	c.lists = map[uint64]*logCheck{}
	c.logByKey = map[LogKey]*logCheck{}
	scanDecoded(c, bucketLogs, logKeySize, decodeLog, func(key []byte, l Log) {
		k := decodeLogKey(key)
		c.logByKey[k] = c.startListCheck(k, l)
		for n := 1; n <= topLevel && l.merged != nil; n++ {
			if list := l.level(n); list.ID != 0 {
				check := c.startListCheck(k, list)
				check.clean = n > MergeLevels
				c.logByKey[k].merged = append(c.logByKey[k].merged, check)
			}
		}
		if l.LogStartOffset > l.HighWatermark || l.LogStartOffset < 0 {
			c.problem("log %s-%d: log_start_offset %d, high_watermark %d", k.Topic, k.Partition, l.LogStartOffset, l.HighWatermark)
		}
		if l.RemoteCleaned > c.meta.Doubt.Index+1 {
			c.problem("log %s-%d: remote storage was confirmed after index %d, the state was restored at %d",
				k.Topic, k.Partition, l.RemoteCleaned-1, c.meta.Doubt.Index)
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

// startListCheck verifies the id and row numbers of one list of batches, and registers a logCheck for it.
func (c *checker) startListCheck(k LogKey, l Log) *logCheck {
	if other := c.lists[l.ID]; other != nil || l.ID == 0 || l.ID > c.meta.LastLogID {
		c.problem("log %s-%d: id %d is used twice or was never assigned", k.Topic, k.Partition, l.ID)
	}
	if l.FirstRow > l.NextRow {
		c.problem("log %s-%d: first row %d, next row %d", k.Topic, k.Partition, l.FirstRow, l.NextRow)
	}
	c.lists[l.ID] = &logCheck{key: k, Log: l, row: l.FirstRow}
	return c.lists[l.ID]
}

// checkLogOfTopic counts a log, and verifies that its topic exists and agrees on being deleted. A deleted log must be
// in the purge queue, unless its topic is in the trash.
func (c *checker) checkLogOfTopic(k LogKey, l *Log) {
	if l.Deleted {
		c.totals.DeletedLogs++
	} else {
		c.totals.LiveLogs++
	}
	t := c.topics[k.Topic]
	if l.Deleted && (t == nil || !t.InTrash()) {
		c.expectIndexRow(bucketDeletedLogs, appendDeletedLogKey(nil, l.DeletedAt, k), nil)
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

// checkBatches decodes every block, verifies the block boundaries and each batch, and then compares the sums with the
// logs' rows.
func (c *checker) checkBatches() {
	c.refs = map[uint64]int64{}
	c.scan(bucketBatches, batchKeySize, func(key, payload []byte) error {
		logID, base := decodeBatchKey(key)
		l := c.lists[logID]
		if l == nil {
			return corrupt(bucketBatches, key, "the log is missing")
		}
		r := newBlockReader(key, payload)
		first := l.row == l.FirstRow // the list's first block, which may have lost batches at its front
		if !first && l.row%blockRows != 0 {
			return corrupt(bucketBatches, key, "the previous block is not full")
		}
		n := 0
		for ; r.next(); n++ {
			// A block's key is the base offset of its first batch. Only the first block's may be lower, since trimming does not
			// change the key.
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
		c.checkListEnd(c.lists[id])
	}
	for _, k := range slices.SortedFunc(maps.Keys(c.logByKey), LogKey.Compare) {
		c.checkLists(c.logByKey[k])
	}
}

// checkBatch verifies that a batch continues its list in offset and id, and adds it to the digest, the totals and its
// file's reference count.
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

// checkTime adds a batch to its timestamp group of one level. If the batch completes the group, it compares the group
// with its row in batch_times.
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
	payload, ok := c.requireIndexRow(bucketBatchTimes, key)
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

// compareGroup compares a stored timestamp group with the recomputed one. Removing batches does not update a group, so
// one that lost batches may have a larger maximum and an earlier base offset. One whose first batch was only truncated
// by compaction may have an earlier base offset.
func (c *checker) compareGroup(l *logCheck, level int, group uint64, stored timeGroup) {
	counted := l.groups[level]
	whole := l.FirstRow <= group*groupSizes[level]
	if l.FirstRow == group*groupSizes[level] {
		stored.base = max(stored.base, counted.base)
	}
	isExact := whole && stored == counted
	isValidBound := !whole && stored.max >= counted.max && stored.base <= counted.base
	if isExact || isValidBound {
		return
	}
	c.problem("log %s-%d, group %d of level %d: stored %+v, counted %+v", l.key.Topic, l.key.Partition, group, level, stored, counted)
}

// checkListEnd compares the end of a list's last block with the next row number, end offset and open timestamp groups
// in the log's row.
func (c *checker) checkListEnd(l *logCheck) {
	if l.row != l.NextRow {
		c.reportMismatch(l, "next row", l.NextRow, l.row)
	}
	if l.row == l.FirstRow {
		return
	}
	if l.next != l.HighWatermark {
		c.reportMismatch(l, "high_watermark", l.HighWatermark, l.next)
	}
	for level, size := range groupSizes {
		if l.row%size != 0 {
			c.compareGroup(l, level, l.row/size, l.open[level])
		}
	}
}

// reportMismatch reports a field of a log's row that differs from its recomputed value.
func (c *checker) reportMismatch(l *logCheck, what string, stored, counted any) {
	c.problem("log %s-%d: %s is %v, counted %v", l.key.Topic, l.key.Partition, what, stored, counted)
}

// checkLists verifies that the lists of a log join without gaps in their offsets, and that the log's size, start offset
// and earliest timestamp agree with them.
func (c *checker) checkLists(l *logCheck) {
	bytes := int64(0)
	follows := l.HighWatermark
	var oldest *logCheck
	cleanBytes := int64(0)
	for _, list := range append([]*logCheck{l}, l.merged...) {
		bytes += list.bytes
		if list.clean {
			cleanBytes += list.bytes
		}
		if list.row == list.FirstRow {
			continue
		}
		if list != l && list.next != follows {
			c.reportMismatch(l, "offset behind merged batches", list.next, follows)
		}
		follows = list.first.BaseOffset
		oldest = list
	}
	if bytes != l.ByteSize {
		c.reportMismatch(l, "byte_size", l.ByteSize, bytes)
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
