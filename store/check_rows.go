package store

import "encoding/binary"

// topicCheck is a topic with the number of log rows that were found for it.
type topicCheck struct {
	Topic
	counted int64
}

// checkTopics verifies that each live topic is in topic_names, and that each topic in the trash is deleted and indexed.
func (c *checker) checkTopics() {
	c.topics = map[TopicID]*topicCheck{}
	scanDecoded(c, bucketTopics, topicKeySize, decodeTopic, func(key []byte, t Topic) {
		c.topics[TopicID(key)] = &topicCheck{Topic: t}
		if t.InTrash() {
			c.expectIndexRow(bucketTrash, appendTrashKey(nil, t.PurgeAt, TopicID(key)), nil)
		}
		if t.InTrash() && !t.Deleted {
			c.problem("topic %s: is live, and has a purge time", TopicID(key))
		}
		if !t.Deleted {
			c.totals.Topics++
			// The row of a name can point to only one topic, so this also proves that live topics have distinct names.
			c.expectIndexRow(bucketTopicNames, []byte(t.Name), key)
		}
	})
}

// checkFiles verifies that each file's BatchCount equals the number of batches that refer to it, that its state agrees
// with that count, and that it is in the indexes for its state. It also reports batches and inline bytes without a
// file.
func (c *checker) checkFiles() {
	scanDecoded(c, bucketFiles, fileKeySize, decodeFile, func(key []byte, f File) {
		if f.ID > c.meta.LastFileID {
			c.problem("file %d: id is above the last one assigned, %d", f.ID, c.meta.LastFileID)
		}
		if refs := c.refs[f.ID]; refs != f.BatchCount {
			c.problem("file %d: batch_count is %d, counted %d", f.ID, f.BatchCount, refs)
		}
		delete(c.refs, f.ID)
		switch {
		case f.State == FileUploaded && f.BatchCount > 0:
			c.totals.FilesUploaded++
		case f.State == FileDeleting && f.BatchCount == 0:
			c.totals.FilesDeleting++
			c.expectIndexRow(bucketDeletingFiles, appendDeletingKey(nil, f.MarkedForDeletionAt, f.ID), nil)
		case f.State == FileInline && f.BatchCount > 0:
			c.checkInlineFile(&f)
		case f.State == FileGathered && f.BatchCount == 0:
			c.totals.FilesGathered++
			c.expectIndexRow(bucketGatheredFiles, appendDeletingKey(nil, f.MarkedForDeletionAt, f.ID), nil)
		default:
			c.problem("file %d: state %d with batch_count %d", f.ID, f.State, f.BatchCount)
		}
		if f.Reason != FileReasonMarker {
			c.expectIndexRow(bucketFileKeys, []byte(f.ObjectKey), key)
		}
	})
	for _, id := range sortedKeys(c.inline) {
		c.problem("file %d: has bytes in the state, and is not inline", id)
	}
	for _, id := range sortedKeys(c.refs) {
		c.problem("file %d is missing, %d batches refer to it", id, c.refs[id])
	}
}

// checkReplays verifies that each replay decodes and has a file.
func (c *checker) checkReplays() {
	c.scan(bucketReplays, fileKeySize, func(key, payload []byte) error {
		c.totals.Replays++
		if !c.hasRow(bucketFiles, key) {
			c.problem("replay of file %d: the file is missing", decodeID(key))
		}
		_, err := decodeReplay(key, payload)
		return err
	})
}

// checkProducers verifies that each producer state decodes and belongs to a log, not to one of its merged lists.
func (c *checker) checkProducers() {
	c.scan(bucketProducers, producerKeySize, func(key, payload []byte) error {
		c.totals.ProducerStates++
		logID, id := decodeProducerKey(key)
		list := c.lists[logID]
		if list == nil || c.logByKey[list.key] != list {
			c.problem("producer %d of log %d: the log is missing", id, logID)
		}
		_, err := decodeProducer(key, payload)
		return err
	})
}

// checkFences verifies that each fence decodes and is in fence_times.
func (c *checker) checkFences() {
	c.scan(bucketFences, 0, func(key, payload []byte) error {
		c.totals.Fences++
		until, n := binary.Varint(payload)
		if n != len(payload) {
			return corrupt(bucketFences, key, "row does not decode")
		}
		c.expectIndexRow(bucketFenceTimes, appendFenceTimeKey(nil, until, string(key)), nil)
		return nil
	})
}
