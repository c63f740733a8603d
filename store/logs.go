package store

import "bytes"

// Log is the row of a partition, live or soft-deleted.
func (tx *ReadTx) Log(k LogKey) (Log, bool, error) { return tx.logs.read(tx, k) }

// LiveLog is the row of a partition that is not soft-deleted: for every
// operation but purge the others do not exist.
func (tx *ReadTx) LiveLog(k LogKey) (Log, bool, error) {
	l, ok, err := tx.logs.read(tx, k)
	if err != nil || !ok || l.Deleted {
		return Log{}, false, err
	}
	return l, true, nil
}

// LogsOfTopic calls fn for each log of the topic with a partition above after,
// in order of partition, until it returns false; -1 is below all partitions.
func (tx *ReadTx) LogsOfTopic(id TopicID, after int32, fn func(LogKey, *Log) (bool, error)) error {
	var room [logKeySize]byte
	return tx.logs.scan(tx, appendLogKey(room[:0], LogKey{id, after + 1}), topicKeySize, func(key []byte, l *Log) (bool, error) {
		return fn(decodeLogKey(key), l)
	})
}

// NewLog is the row of a log without batches that begins at start and has its
// high watermark at disklessStart.
func NewLog(start, disklessStart int64) Log {
	return Log{LogStartOffset: start, HighWatermark: disklessStart, DisklessStartOffset: disklessStart, RemoteLogStartOffset: Absent}
}

// CreateLog gives l an internal id and writes it. Its topic must have a row; the
// partition must not.
func (tx *WriteTx) CreateLog(k LogKey, l Log) error {
	t, err := tx.topics.referred(&tx.ReadTx, k.Topic, bucketTopics, k.Topic[:], "topic of a new log is missing")
	if err != nil {
		return err
	}
	t.Logs++
	tx.changed(topicRef(k.Topic))
	if err := tx.topics.write(tx, k.Topic, t); err != nil {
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

// PutLog writes the row of an existing live log.
func (tx *WriteTx) PutLog(k LogKey, l Log) error {
	tx.changedLogs = append(tx.changedLogs, k)
	return tx.logs.write(tx, k, l)
}

// ChangedLogs are the logs that the transaction has written, some more than once. It may be called after Commit.
func (tx *WriteTx) ChangedLogs() []LogKey { return tx.changedLogs }

// queueForPurge soft-deletes a log, whose row the caller puts, and has it wait from nowMs on.
func (tx *WriteTx) queueForPurge(k LogKey, l *Log, nowMs int64) {
	l.Deleted = true
	l.DeletedAt = nowMs
	tx.putRaw(bucketDeletedLogs, appendDeletedLogKey(tx.arena.Buf(deletedLogKeySize), nowMs, k), nil)
}

// DeletedLog names a soft-deleted log; the order of purging is that of
// (DeletedAt, Key).
type DeletedLog struct {
	DeletedAt int64
	Key       LogKey
}

// DeletedLogs calls fn for each soft-deleted log after the given one (nil: from
// the oldest), oldest delete first, until it returns false. fn must not purge.
// Logs in the trash are not among them.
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

// DropLog removes a soft-deleted log that has no batches, producer
// states or aborts left, and with the last log of a topic the topic's row.
func (tx *WriteTx) DropLog(k LogKey) error {
	l, ok, err := tx.Log(k)
	if err != nil {
		return err
	}
	if !ok || !l.Deleted || l.Batches() != 0 || l.HasAborts() {
		return corrupt(bucketLogs, appendLogKey(nil, k), "log to drop is live, missing or not empty")
	}
	if err := tx.delete(bucketDeletedLogs, appendDeletedLogKey(tx.arena.Buf(deletedLogKeySize), l.DeletedAt, k)); err != nil {
		return err
	}
	if err := tx.logs.remove(tx, k); err != nil {
		return err
	}
	tx.meta.Totals.DeletedLogs--
	t, err := tx.topics.referred(&tx.ReadTx, k.Topic, bucketTopics, k.Topic[:], "topic of a dropped log is missing")
	if err != nil {
		return err
	}
	if t.Logs--; t.Logs == 0 {
		return tx.topics.remove(tx, k.Topic)
	}
	return tx.topics.write(tx, k.Topic, t)
}
