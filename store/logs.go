package store

import "bytes"

// A row of logs is one partition. deleted_logs is the purge queue, ordered by the time at which a log entered it.
//
//	logs         | topic id 16 | partition 4 |                -> Log
//	deleted_logs | deleted_at 8 | topic id 16 | partition 4 | -> nothing
//
// Invariants: every log has a topic, which counts it in Topic.Logs. A log is soft-deleted exactly if its topic is. A
// soft-deleted log is in deleted_logs, under its DeletedAt, unless its topic is in the trash.

// Log returns the row of a partition, live or soft-deleted, and whether it exists.
func (tx *ReadTx) Log(k LogKey) (Log, bool, error) { return readRow(tx, &tx.logs, k) }

// LiveLog is like Log, but treats a soft-deleted log as missing. That is how a deleted topic disappears for clients at
// once, although its batches remain until they are purged.
func (tx *ReadTx) LiveLog(k LogKey) (Log, bool, error) {
	l, ok, err := readRow(tx, &tx.logs, k)
	if err != nil || !ok || l.Deleted {
		return Log{}, false, err
	}
	return l, true, nil
}

// Logs calls fn for each log, live or soft-deleted, in key order from the key from on, until fn returns false.
func (tx *ReadTx) Logs(from LogKey, fn func(LogKey, *Log) (bool, error)) error {
	return scanRows(tx, &tx.logs, appendLogKey(nil, from), 0, func(key []byte, l *Log) (bool, error) {
		return fn(decodeLogKey(key), l)
	})
}

// LogsOfTopic calls fn for each log of the topic with a partition above after, in order of partition, until fn returns
// false. An after of -1 starts with the first partition.
func (tx *ReadTx) LogsOfTopic(id TopicID, after int32, fn func(LogKey, *Log) (bool, error)) error {
	var room [logKeySize]byte
	return scanRows(tx, &tx.logs, appendLogKey(room[:0], LogKey{id, after + 1}), topicKeySize, func(key []byte, l *Log) (bool, error) {
		return fn(decodeLogKey(key), l)
	})
}

// NewLog returns the row of an empty log whose start offset is start and whose first diskless offset is disklessStart.
func NewLog(start, disklessStart int64) Log {
	return Log{LogStartOffset: start, HighWatermark: disklessStart, DisklessStartOffset: disklessStart, RemoteLogStartOffset: Absent}
}

// CreateLog assigns l its internal id, writes it, and counts it in its topic. The topic must exist, and the log must
// not.
func (tx *WriteTx) CreateLog(k LogKey, l Log) error {
	t, err := readReferencedRow(&tx.ReadTx, &tx.topics, k.Topic, bucketTopics, k.Topic[:], "topic of a new log is missing")
	if err != nil {
		return err
	}
	t.Logs++
	tx.recordChange(topicRef(k.Topic))
	if err := writeRow(tx, &tx.topics, k.Topic, t); err != nil {
		return err
	}
	lineage, err := tx.Lineage()
	if err != nil {
		return err
	}
	l.beginEpoch(lineage.LeaderEpoch) // a client may know the partition from the part of the log that a restore lost
	tx.meta.LastLogID++
	l.ID = tx.meta.LastLogID
	tx.meta.Totals.LiveLogs++
	return tx.PutLog(k, l)
}

// PutLog writes the row of a log, and adds its key to ChangedLogs. A new log must be written with CreateLog instead.
func (tx *WriteTx) PutLog(k LogKey, l Log) error {
	tx.changedLogs = append(tx.changedLogs, k)
	return writeRow(tx, &tx.logs, k, l)
}

// ChangedLogs returns the keys of the logs that the transaction has written, possibly with duplicates. It may be called
// after Commit.
func (tx *WriteTx) ChangedLogs() []LogKey { return tx.changedLogs }

// queueForPurge marks a log as deleted at nowMs and adds it to the purge queue. The caller writes the log's row.
func (tx *WriteTx) queueForPurge(k LogKey, l *Log, nowMs int64) {
	l.Deleted = true
	l.DeletedAt = nowMs
	tx.putRaw(bucketDeletedLogs, appendDeletedLogKey(tx.arena.Buf(deletedLogKeySize), nowMs, k), nil)
}

// DeletedLog is an entry of the purge queue. Logs are purged in order of DeletedAt, and then of Key.
type DeletedLog struct {
	DeletedAt int64
	Key       LogKey
}

// DeletedLogs calls fn for each entry of the purge queue after the given one, or from the start if after is nil, until
// fn returns false. fn must not drop logs. Logs whose topic is in the trash are not in the queue.
func (tx *ReadTx) DeletedLogs(after *DeletedLog, fn func(DeletedLog) bool) error {
	var room [deletedLogKeySize]byte
	start := room[:0]
	if after != nil {
		start = appendDeletedLogKey(start, after.DeletedAt, after.Key)
	}
	return tx.scan(bucketDeletedLogs, start, func(key, _ []byte) (bool, error) {
		if bytes.Equal(key, start) {
			return true, nil
		}
		return fn(DeletedLog{DeletedAt: decodeTime(key), Key: decodeLogKey(key[8:])}), nil
	})
}

// DropLog is the last step of purging a log: it removes the log's row and its entry in the purge queue, and with a
// topic's last log also the topic's row. The log must be soft-deleted, and have no batches, producer states or aborts
// left.
func (tx *WriteTx) DropLog(k LogKey) error {
	l, ok, err := tx.Log(k)
	if err != nil {
		return err
	}
	// Batches are found only through this row, and aborts are removed only while it exists. Dropping it too early would leak
	// them, and the objects of those batches, for ever.
	if !ok || !l.Deleted || l.Batches() != 0 || l.HasAborts() {
		return corrupt(bucketLogs, appendLogKey(nil, k), "log to drop is live, missing or not empty")
	}
	if err := tx.delete(bucketDeletedLogs, appendDeletedLogKey(tx.arena.Buf(deletedLogKeySize), l.DeletedAt, k)); err != nil {
		return err
	}
	if err := removeRow(tx, &tx.logs, k); err != nil {
		return err
	}
	tx.meta.Totals.DeletedLogs--
	t, err := readReferencedRow(&tx.ReadTx, &tx.topics, k.Topic, bucketTopics, k.Topic[:], "topic of a dropped log is missing")
	if err != nil {
		return err
	}
	t.Logs--
	if t.Logs == 0 {
		return removeRow(tx, &tx.topics, k.Topic)
	}
	return writeRow(tx, &tx.topics, k.Topic, t)
}
