package store

// A row of topics is one topic id, live or soft-deleted.
//
//	topics      | topic id 16 | -> Topic
//	topic_names | name ... |    -> topic id
//
// Invariant: topic_names has exactly one row for each live topic. A deleted topic's name can therefore be reused at once,
// under a new id, while the old topic is still being purged.

// Topic returns the row of a topic id, live or soft-deleted, and whether it exists.
func (tx *ReadTx) Topic(id TopicID) (Topic, bool, error) { return readRow(tx, &tx.topics, id) }

// TopicByName returns the id of the live topic with that name, and whether there is one.
func (tx *ReadTx) TopicByName(name string) (id TopicID, ok bool, err error) {
	payload, ok, err := tx.get(bucketTopicNames, []byte(name))
	if err != nil || !ok {
		return id, false, err
	}
	if err := id.UnmarshalBinary(payload); err != nil {
		return id, false, corrupt(bucketTopicNames, []byte(name), "not a topic id")
	}
	return id, true, nil
}

// Topics calls fn for each topic, live or soft-deleted, with an id above after, in order of id, until fn returns false.
// The zero id is below all topics.
func (tx *ReadTx) Topics(after TopicID, fn func(TopicID, *Topic) (bool, error)) error {
	return scanRows(tx, &tx.topics, after[:], 0, func(key []byte, t *Topic) (bool, error) {
		if len(key) != topicKeySize {
			return false, corrupt(bucketTopics, key, "not a topic id")
		}
		if TopicID(key) == after {
			return true, nil
		}
		return fn(TopicID(key), t)
	})
}

// PutTopic creates or updates a live topic. The name of a new topic must be free, and that of an existing one must not
// change.
func (tx *WriteTx) PutTopic(id TopicID, t Topic) error {
	_, known, err := tx.Topic(id)
	if err != nil {
		return err
	}
	if !known {
		tx.meta.Totals.Topics++
		tx.putRaw(bucketTopicNames, []byte(t.Name), id[:])
	}
	tx.recordChange(topicRef(id))
	return writeRow(tx, &tx.topics, id, t)
}

// SoftDeleteTopic deletes a live topic without touching its batches, so its cost depends only on the number of
// partitions. It frees the topic's name, removes its registrations, and marks its logs as deleted and queues them for
// the purger. It returns the number of those logs, or 0 if the topic is missing or already deleted.
func (tx *WriteTx) SoftDeleteTopic(id TopicID, nowMs int64) (int64, error) {
	t, ok, err := tx.Topic(id)
	if err != nil || !ok || t.Deleted {
		return 0, err
	}
	if err := tx.markTopicDeleted(id, &t, nowMs); err != nil {
		return 0, err
	}
	if err := tx.dropRegistrations(id, t.Origin); err != nil {
		return 0, err
	}
	t.Registrations = 0
	// A topic's row is normally removed with its last log. Without logs the purger would never visit it.
	if t.Logs == 0 {
		return 0, removeRow(tx, &tx.topics, id)
	}
	return t.Logs, tx.rewriteTopic(id, t, func(k LogKey, l *Log) { tx.queueForPurge(k, l, nowMs) })
}

// markTopicDeleted marks t as deleted, frees its name, and moves it and its logs from the live totals to the deleted
// ones. The caller writes the rows of the topic and its logs.
func (tx *WriteTx) markTopicDeleted(id TopicID, t *Topic, nowMs int64) error {
	t.Deleted = true
	t.DeletedAt = nowMs
	tx.meta.Totals.Topics--
	tx.meta.Totals.LiveLogs -= t.Logs
	tx.meta.Totals.DeletedLogs += t.Logs
	tx.recordChange(topicRef(id))
	return tx.delete(bucketTopicNames, []byte(t.Name))
}
