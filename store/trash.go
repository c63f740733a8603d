package store

import "errors"

// A topic in the trash is soft-deleted and whole: its logs are not in deleted_logs, so no purge
// finds them, whatever a clock says. It leaves the trash by UndeleteTopic or ReleaseTopic.

// InTrash says that the topic is deleted and can be brought back.
func (t *Topic) InTrash() bool { return t.PurgeAt != 0 }

// Trash calls fn for each topic in the trash, earliest purge time first, until it returns false.
// fn must not write.
func (tx *ReadTx) Trash(fn func(id TopicID, purgeAt int64) bool) error {
	return tx.scan(bucketTrash, nil, func(key, _ []byte) (bool, error) {
		if len(key) != trashKeySize {
			return false, corrupt(bucketTrash, key, "wrong length of key")
		}
		return fn(TopicID(key[8:]), decodeTime(key)), nil
	})
}

// LogsInTrash is how many of the soft-deleted logs are in the trash. It reads a row for each of their topics.
func (tx *ReadTx) LogsInTrash() (logs int64, err error) {
	var topicErr error
	err = tx.Trash(func(id TopicID, _ int64) bool {
		var t Topic
		t, _, topicErr = tx.Topic(id)
		logs += t.Logs
		return topicErr == nil
	})
	return logs, errors.Join(err, topicErr)
}

// TrashTopic soft-deletes a live topic that has logs and no registrations, frees its name, and
// keeps it from the purge. t is its row; purgeAt must not be 0.
func (tx *WriteTx) TrashTopic(id TopicID, t Topic, nowMs, purgeAt int64) error {
	if err := tx.retire(id, &t, nowMs); err != nil {
		return err
	}
	t.PurgeAt = purgeAt
	tx.putRaw(bucketTrash, appendTrashKey(nil, purgeAt, id), nil)
	return tx.rewriteTopic(id, t, func(_ LogKey, l *Log) {
		l.Deleted = true
		l.DeletedAt = nowMs
	})
}

// UndeleteTopic makes a topic in the trash live again, under a name that must be free. t is its row.
func (tx *WriteTx) UndeleteTopic(id TopicID, t Topic, name string) error {
	if err := tx.delete(bucketTrash, appendTrashKey(nil, t.PurgeAt, id)); err != nil {
		return err
	}
	tx.putRaw(bucketTopicNames, []byte(name), id[:])
	t.Name = name
	t.Deleted = false
	t.DeletedAt = 0
	t.PurgeAt = 0
	tx.meta.Totals.Topics++
	tx.meta.Totals.LiveLogs += t.Logs
	tx.meta.Totals.DeletedLogs -= t.Logs
	tx.changed(topicRef(id))
	return tx.rewriteTopic(id, t, func(_ LogKey, l *Log) {
		l.Deleted = false
		l.DeletedAt = 0
	})
}

// ReleaseTopic hands a topic in the trash over to the purge, which is final. t is its row. Its logs
// wait from nowMs on, while the topic keeps when it was deleted.
func (tx *WriteTx) ReleaseTopic(id TopicID, t Topic, nowMs int64) error {
	if err := tx.delete(bucketTrash, appendTrashKey(nil, t.PurgeAt, id)); err != nil {
		return err
	}
	t.PurgeAt = 0
	return tx.rewriteTopic(id, t, func(k LogKey, l *Log) { tx.queueForPurge(k, l, nowMs) })
}

// rewriteTopic writes the row of a topic, and each of its logs as change leaves it.
func (tx *WriteTx) rewriteTopic(id TopicID, t Topic, change func(LogKey, *Log)) error {
	var keys []LogKey
	var logs []Log
	err := tx.LogsOfTopic(id, -1, func(k LogKey, l *Log) (bool, error) {
		logs = append(logs, *l)
		keys = append(keys, k)
		return true, nil
	})
	if err != nil {
		return err
	}
	for i, k := range keys {
		change(k, &logs[i])
		if err := tx.PutLog(k, logs[i]); err != nil {
			return err
		}
	}
	return tx.topics.write(tx, id, t)
}
