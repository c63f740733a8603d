package store

import "encoding/binary"

// A topic remembers the erasures of its tables, so that a later table does not convert the erased records again.
//
//	iceberg_erasures | topic id 16 | sequence number 8 | -> TopicErasure

const erasureKeySize = topicKeySize + 8

// ErasureKey identifies a TopicErasure. A later erasure of a topic has a higher sequence number.
type ErasureKey struct {
	Topic    TopicID
	Sequence uint64
}

// TopicErasure is an erasure whose records the topic may still have. An erasure without digests is a floor: a new table begins at Ends.
type TopicErasure struct {
	TableErasure
	// TableID is the table for which the erasure was requested, and is the salt of the digests. Number is the erasure's number there.
	TableID TableID
	Number  int64
	Config  map[string]string // the table's configs at that time
}

// IsFloor reports whether the erasure stands for older erasures whose digests did not fit into the state.
func (e *TopicErasure) IsFloor() bool { return e.Digests == "" }

// Size returns the size of the erasure's row in bytes.
func (e *TopicErasure) Size() int { return erasureKeySize + len(appendTopicErasure(nil, e)) }

// ErasuresOfTopic calls fn for each erasure of a topic, oldest first, until fn returns false.
func (tx *ReadTx) ErasuresOfTopic(topic TopicID, fn func(ErasureKey, *TopicErasure) (bool, error)) error {
	return tx.scanPrefix(bucketIcebergErasures, topic[:], func(key, payload []byte) (bool, error) {
		e, err := decodeTopicErasure(key, payload)
		if err != nil {
			return false, err
		}
		return fn(decodeErasureKey(key), &e)
	})
}

// HasErasures reports whether a topic remembers any erasure.
func (tx *ReadTx) HasErasures(topic TopicID) (found bool, _ error) {
	err := tx.scanPrefix(bucketIcebergErasures, topic[:], func(_, _ []byte) (bool, error) {
		found = true
		return false, nil
	})
	return found, err
}

// NextTopicWithErasures returns the topic with the lowest id above after that remembers an erasure, or the zero id.
func (tx *ReadTx) NextTopicWithErasures(after TopicID) (next TopicID, _ error) {
	from := append(after[:], 0xff) // no sequence number begins with this byte
	err := tx.scan(bucketIcebergErasures, from, func(key, _ []byte) (bool, error) {
		copy(next[:], key)
		return false, nil
	})
	return next, err
}

// PutTopicErasure creates or replaces an erasure of a topic.
func (tx *WriteTx) PutTopicErasure(k ErasureKey, e *TopicErasure) error {
	tx.changes++
	return tx.put(bucketIcebergErasures, appendErasureKey(nil, k), appendTopicErasure(nil, e))
}

// RemoveTopicErasure removes an erasure of a topic.
func (tx *WriteTx) RemoveTopicErasure(k ErasureKey) error {
	tx.changes++
	return tx.delete(bucketIcebergErasures, appendErasureKey(nil, k))
}

func appendErasureKey(b []byte, k ErasureKey) []byte {
	return binary.BigEndian.AppendUint64(append(b, k.Topic[:]...), k.Sequence)
}

func decodeErasureKey(key []byte) ErasureKey {
	return ErasureKey{TopicID(key[:topicKeySize]), binary.BigEndian.Uint64(key[topicKeySize:])}
}

func appendTopicErasure(b []byte, e *TopicErasure) []byte {
	b = appendInts(append(b, e.TableID[:]...), e.Number)
	return appendTableErasure(appendConfig(b, e.Config), &e.TableErasure)
}

func decodeTopicErasure(key, payload []byte) (e TopicErasure, _ error) {
	if len(key) != erasureKeySize {
		return e, corrupt(bucketIcebergErasures, key, "wrong length of key")
	}
	r := rowReader{buf: payload}
	copy(e.TableID[:], r.bytes(topicKeySize))
	e.Number = r.int()
	e.Config = r.config()
	e.TableErasure = r.tableErasure()
	return e, r.done(bucketIcebergErasures, key)
}

func erasureOfKey(key []byte) values {
	k := decodeErasureKey(key)
	return values{"topic_id": k.Topic, "sequence": k.Sequence}
}

// topicErasureValues decodes a payload of the table iceberg_erasures for a dump. It omits the digests, from which short values could be
// guessed.
func topicErasureValues(key, payload []byte) (values, error) {
	e, err := decodeTopicErasure(key, payload)
	return values{
		"table_id": e.TableID, "number": e.Number, "config": e.Config, "requested_at": e.RequestedAt, "columns": e.Columns,
		"digest_bytes": int64(len(e.Digests)), "ends": e.Ends,
	}, err
}

// checkTopicErasures verifies that each row of iceberg_erasures decodes. An erasure may outlive its topic until the next purge.
func (c *checker) checkTopicErasures() {
	c.scan(bucketIcebergErasures, erasureKeySize, func(key, payload []byte) error {
		_, err := decodeTopicErasure(key, payload)
		return err
	})
}
