package store

// Topic is the row of a topic id, live or soft-deleted.
func (tx *ReadTx) Topic(id TopicID) (Topic, bool, error) { return tx.topics.read(tx, id) }

// TopicByName is the id of the live topic of that name.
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

// Topics calls fn for each topic with an id above after, in order of id, until
// it returns false. The zero id is below all topics.
func (tx *ReadTx) Topics(after TopicID, fn func(TopicID, *Topic) (bool, error)) error {
	return tx.topics.scan(tx, after[:], 0, func(key []byte, t *Topic) (bool, error) {
		if len(key) != topicKeySize {
			return false, corrupt(bucketTopics, key, "not a topic id")
		}
		if TopicID(key) == after {
			return true, nil
		}
		return fn(TopicID(key), t)
	})
}

// PutTopic writes the row of a live topic. The name of an existing one must not change.
func (tx *WriteTx) PutTopic(id TopicID, t Topic) error {
	_, known, err := tx.Topic(id)
	if err != nil {
		return err
	}
	if !known {
		tx.meta.Totals.Topics++
		tx.putRaw(bucketTopicNames, []byte(t.Name), id[:])
	}
	tx.changed(topicRef(id))
	return tx.topics.write(tx, id, t)
}

// SoftDeleteTopic stamps the live logs of a live topic, drops its registrations,
// frees its name, and returns how many logs it stamped. It touches no batch. A topic
// without logs goes at once: no purge would ever come by.
func (tx *WriteTx) SoftDeleteTopic(id TopicID, nowMs int64) (int64, error) {
	t, ok, err := tx.Topic(id)
	if err != nil || !ok || t.Deleted {
		return 0, err
	}
	if err := tx.retire(id, &t, nowMs); err != nil {
		return 0, err
	}
	if err := tx.dropRegistrations(id, t.Origin); err != nil {
		return 0, err
	}
	t.Registrations = 0
	if t.Logs == 0 {
		return 0, tx.topics.remove(tx, id)
	}
	return t.Logs, tx.rewriteTopic(id, t, func(k LogKey, l *Log) { tx.queueForPurge(k, l, nowMs) })
}

// retire frees the name of a live topic, and counts it and its logs as deleted. The caller writes their rows.
func (tx *WriteTx) retire(id TopicID, t *Topic, nowMs int64) error {
	t.Deleted = true
	t.DeletedAt = nowMs
	tx.meta.Totals.Topics--
	tx.meta.Totals.LiveLogs -= t.Logs
	tx.meta.Totals.DeletedLogs += t.Logs
	tx.changed(topicRef(id))
	return tx.delete(bucketTopicNames, []byte(t.Name))
}
