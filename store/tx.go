package store

import (
	"bytes"

	"github.com/cpnode/cpnode/store/internal/arena"
	"github.com/cpnode/cpnode/store/internal/engine"
)

// ReadTx is a consistent view of the state. One goroutine may use it at a time. It should be short-lived, because pages
// that are freed while it is open cannot be reused.
type ReadTx struct {
	kv      engine.Tx
	batches cursor // shared by all BatchCursors; created on first use
	meta    Meta
	key     [64]byte // scratch space for the key of a point read; the next read overwrites it
	write   *WriteTx // the enclosing write transaction, or nil

	topics    table[TopicID, Topic]
	logs      table[LogKey, Log]
	files     table[uint64, File]
	producers table[producerKey, Producer]

	brokers       table[int32, Broker]
	registrations table[LogKey, Registration]

	groups       table[string, Group]
	groupOffsets table[groupOffsetKey, GroupOffset]

	transactions table[string, Transaction]

	usage      table[uint64, Usage]
	usageState table[struct{}, usageState]
}

// WriteTx changes the state, and its reads see its own changes. After an error from any of its methods it must be
// rolled back, because part of a change may already be staged.
type WriteTx struct {
	ReadTx
	store       *Store // nil once it has ended
	arena       *arena.Arena
	cache       *cache
	changes     uint64   // see Changes
	entry       uint64   // see BeginEntry
	changedRows []rowRef // the watched rows that the current entry has changed
	changedLogs []LogKey

	changedGroups []GroupChange
}

type producerKey struct {
	logID      uint64
	producerID int64
}

// init sets up the typed tables and reads the meta row. tx.kv must be open.
func (tx *ReadTx) init() error {
	tx.topics = table[TopicID, Topic]{bucket: bucketTopics, appendRow: appendTopic, decode: decodeTopic,
		appendKey: func(b []byte, id TopicID) []byte { return append(b, id[:]...) }}
	tx.logs = table[LogKey, Log]{bucket: bucketLogs, appendRow: appendLog, decode: decodeLog, appendKey: appendLogKey}
	tx.files = table[uint64, File]{bucket: bucketFiles, appendRow: appendFile, decode: decodeFile, appendKey: appendID}
	tx.producers = table[producerKey, Producer]{bucket: bucketProducers, appendRow: appendProducer, decode: decodeProducer,
		appendKey: func(b []byte, k producerKey) []byte { return appendProducerKey(b, k.logID, k.producerID) }}
	tx.brokers = table[int32, Broker]{bucket: bucketBrokers, appendRow: appendBroker, decode: decodeBroker, appendKey: appendBrokerKey}
	tx.registrations = table[LogKey, Registration]{bucket: bucketRegistrations, appendRow: appendRegistration, decode: decodeRegistration,
		appendKey: appendLogKey}
	tx.groups = table[string, Group]{bucket: bucketGroups, appendRow: appendGroup, decode: decodeGroup, appendKey: appendGroupKey}
	tx.groupOffsets = table[groupOffsetKey, GroupOffset]{bucket: bucketGroupOffsets, appendRow: appendGroupOffset,
		decode: decodeGroupOffset, appendKey: appendGroupOffsetKey}
	tx.transactions = table[string, Transaction]{bucket: bucketTransactions, appendRow: appendTransaction, decode: decodeTransaction,
		appendKey: func(b []byte, id string) []byte { return append(b, id...) }}
	tx.usage = table[uint64, Usage]{bucket: bucketFileUsage, appendRow: appendUsage, decode: decodeUsage, appendKey: appendID}
	tx.usageState = table[struct{}, usageState]{bucket: bucketFileUsage, appendRow: appendUsageState, decode: decodeUsageState,
		appendKey: func(b []byte, _ struct{}) []byte { return append(b, metaKey...) }}
	payload, ok, err := tx.get(bucketMeta, metaKey)
	if err != nil {
		return err
	}
	if !ok {
		return corrupt(bucketMeta, metaKey, "row is missing")
	}
	tx.meta, err = decodeMeta(payload)
	return err
}

// Meta returns the applied index, clock, counters, digest and totals. In a write transaction the digest lacks rows that
// are still staged; WriteTx.Digest includes them.
func (tx *ReadTx) Meta() Meta { return tx.meta }

// get returns the checksum-verified payload of a row, bypassing staged rows. The payload is valid until the transaction
// ends or writes the row.
func (tx *ReadTx) get(b bucket, key []byte) (payload []byte, ok bool, err error) {
	return tx.kv.Get(int(b), key)
}

// cursor iterates over the rows of one bucket.
type cursor struct {
	engine.Cursor
	tx *ReadTx
}

func (tx *ReadTx) newCursor(b bucket) cursor { return cursor{tx.kv.Cursor(int(b)), tx} }

// getRow is like get, but decodes the payload.
func getRow[V any](tx *ReadTx, b bucket, key []byte, decode func(key, payload []byte) (V, error)) (v V, ok bool, err error) {
	payload, ok, err := tx.get(b, key)
	if err != nil || !ok {
		return v, false, err
	}
	v, err = decode(key, payload)
	return v, err == nil, err
}

// scan calls fn for each row of a bucket, in key order starting at from, until fn returns false. It does not see staged
// rows; scanRows flushes those first.
func (tx *ReadTx) scan(b bucket, from []byte, fn func(key, payload []byte) (bool, error)) error {
	c := tx.newCursor(b)
	for c.Seek(from); c.Key != nil; c.Next() {
		payload, err := c.Payload()
		if err != nil {
			return err
		}
		if more, err := fn(c.Key, payload); err != nil || !more {
			return err
		}
	}
	return nil
}

// scanPrefix is like scan, for the rows whose keys begin with prefix.
func (tx *ReadTx) scanPrefix(b bucket, prefix []byte, fn func(key, payload []byte) (bool, error)) error {
	return tx.scan(b, prefix, func(key, payload []byte) (bool, error) {
		if !bytes.HasPrefix(key, prefix) {
			return false, nil
		}
		return fn(key, payload)
	})
}

// put creates or replaces a row, and updates the digest if the bucket is logical.
func (tx *WriteTx) put(b bucket, key, payload []byte) error {
	if bucketTable[b].logical {
		old, ok, err := tx.get(b, key)
		if err != nil {
			return err
		}
		if ok {
			tx.meta.Digest.sub(rowHash(b, key, old))
		}
		tx.meta.Digest.add(rowHash(b, key, payload))
	}
	tx.putRaw(b, key, payload)
	return nil
}

// putRaw writes a row without updating the digest. It is for rows that are not logical, and for blocks, whose batches
// the caller hashes one by one.
func (tx *WriteTx) putRaw(b bucket, key, payload []byte) {
	tx.kv.Put(int(b), key, payload, nil)
}

// putNew is like put for a logical row that is known not to exist, and saves the lookup. If the row did exist, its old
// hash would stay in the digest.
func (tx *WriteTx) putNew(b bucket, key, payload []byte) {
	tx.meta.Digest.add(rowHash(b, key, payload))
	tx.putRaw(b, key, payload)
}

// delete removes a row, and updates the digest if the bucket is logical. A missing row is corruption.
func (tx *WriteTx) delete(b bucket, key []byte) error {
	old, ok, err := tx.get(b, key)
	if err != nil {
		return err
	}
	if !ok {
		return corrupt(b, key, "row to delete is missing")
	}
	if bucketTable[b].logical {
		tx.meta.Digest.sub(rowHash(b, key, old))
	}
	tx.deleteRaw(b, key)
	return nil
}

// deleteRaw removes a row without updating the digest or checking that the row exists.
func (tx *WriteTx) deleteRaw(b bucket, key []byte) {
	tx.kv.Delete(int(b), key)
}

// Changes returns a counter of the rows that the transaction has changed. An entry that leaves it the same has changed
// nothing.
func (tx *WriteTx) Changes() uint64 { return tx.changes }

// SetClock advances the state's clock to ms. An earlier time is ignored.
func (tx *WriteTx) SetClock(ms int64) { tx.meta.LastClockMs = max(tx.meta.LastClockMs, ms) }

// SetClockBack sets the state's clock back to ms. A later time is ignored. It does not count in Changes.
func (tx *WriteTx) SetClockBack(ms int64) { tx.meta.LastClockMs = min(tx.meta.LastClockMs, ms) }

// SetFeatureLevel sets the feature level, which decides what operations may be logged and how rows are written.
func (tx *WriteTx) SetFeatureLevel(level uint64) {
	tx.changes++
	if tx.meta.FeatureLevel < eventLevel && (tx.meta.LastLogID > 0 || tx.meta.Totals.Topics > 0) {
		tx.meta.EventsFrom = tx.meta.AppliedIndex // the existing rows have no events, so watchers cannot replay from before here
	}
	tx.meta.FeatureLevel = level
}

// SetTierDoubt records that the state was restored, so that remote storage is not trusted for the topics that it has.
func (tx *WriteTx) SetTierDoubt(d TierDoubt) {
	tx.changes++
	tx.meta.Doubt = d
}

// Digest flushes the staged rows, and returns the digest of the state with all of the transaction's changes so far.
func (tx *WriteTx) Digest() (Digest, error) {
	tx.flush()
	return tx.meta.Digest, nil
}

// SetClusterID sets the id of the cluster that the state belongs to.
func (tx *WriteTx) SetClusterID(id [16]byte) { tx.meta.ClusterID = id }

// flush writes all staged rows and dirty tails to the engine.
func (tx *WriteTx) flush() {
	tx.flushTails()
	flushRows(tx, &tx.topics)
	flushRows(tx, &tx.logs)
	flushRows(tx, &tx.files)
	flushRows(tx, &tx.producers)
	flushRows(tx, &tx.brokers)
	flushRows(tx, &tx.registrations)
	flushRows(tx, &tx.groups)
	flushRows(tx, &tx.groupOffsets)
	flushRows(tx, &tx.transactions)
	flushRows(tx, &tx.usage)
	flushRows(tx, &tx.usageState)
}
