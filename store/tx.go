package store

import (
	"bytes"

	"github.com/cpnode/cpnode/store/internal/arena"
	"github.com/cpnode/cpnode/store/internal/engine"
)

// ReadTx reads one consistent state. It is used by one goroutine at a time, and
// short: while it is open, pages that are freed are not used again.
type ReadTx struct {
	kv      engine.Tx
	batches cursor // of BatchCursor, made once
	meta    Meta
	key     [64]byte // room for the key of a point read
	write   *WriteTx // the transaction this is part of, nil for a plain read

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

// WriteTx changes the state. Its reads see its own changes. After an error from
// any of its methods it must be rolled back: part of a change may be staged.
type WriteTx struct {
	ReadTx
	store       *Store // nil once it has ended
	arena       *arena.Arena
	cache       *cache
	changes     uint64
	entry       uint64   // see BeginEntry
	changedRows []rowRef // by the present entry
	changedLogs []LogKey
}

type producerKey struct {
	logID      uint64
	producerID int64
}

// init fills tx in place, since its parts point at each other.
func (tx *ReadTx) init() error {
	tx.topics = table[TopicID, Topic]{bucket: bucketTopics, appendRow: appendTopic, decode: decodeTopic,
		appendKey: func(b []byte, id TopicID) []byte { return append(b, id[:]...) }}
	tx.logs = table[LogKey, Log]{bucket: bucketLogs, appendRow: appendLog, decode: decodeLog, appendKey: appendLogKey}
	tx.files = table[uint64, File]{bucket: bucketFiles, appendRow: appendFile, decode: decodeFile, appendKey: appendID}
	tx.producers = table[producerKey, Producer]{bucket: bucketProducers, appendRow: appendProducer, decode: decodeProducer,
		appendKey: func(b []byte, k producerKey) []byte { return appendProducerKey(b, k.logID, k.producerID) }}
	tx.brokers = table[int32, Broker]{bucket: bucketBrokers, appendRow: appendBroker, decode: decodeBroker, appendKey: appendBrokerKey}
	tx.registrations = table[LogKey, Registration]{bucket: bucketRegistrations, appendRow: appendRegistration, decode: decodeRegistration, appendKey: appendLogKey}
	tx.groups = table[string, Group]{bucket: bucketGroups, appendRow: appendGroup, decode: decodeGroup, appendKey: appendGroupKey}
	tx.groupOffsets = table[groupOffsetKey, GroupOffset]{bucket: bucketGroupOffsets, appendRow: appendGroupOffset, decode: decodeGroupOffset, appendKey: appendGroupOffsetKey}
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

// Meta is the applied index, clock, counters, digest and totals. In a write
// transaction the digest and totals include what was flushed so far.
func (tx *ReadTx) Meta() Meta { return tx.meta }

// get is the checked payload of a row, valid as long as the transaction and
// until the row is written.
func (tx *ReadTx) get(b bucket, key []byte) (payload []byte, ok bool, err error) {
	return tx.kv.Get(int(b), key)
}

// cursor iterates over the rows of one bucket.
type cursor struct {
	engine.Cursor
	tx *ReadTx
}

func (tx *ReadTx) newCursor(b bucket) cursor { return cursor{tx.kv.Cursor(int(b)), tx} }

// getRow is get, decoded.
func getRow[V any](tx *ReadTx, b bucket, key []byte, decode func(key, payload []byte) (V, error)) (v V, ok bool, err error) {
	payload, ok, err := tx.get(b, key)
	if err != nil || !ok {
		return v, false, err
	}
	v, err = decode(key, payload)
	return v, err == nil, err
}

// scan calls fn for each row of a bucket from a key on until it returns false. What
// is staged must have been written.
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

// scanPrefix is scan of the rows whose keys begin with a prefix.
func (tx *ReadTx) scanPrefix(b bucket, prefix []byte, fn func(key, payload []byte) (bool, error)) error {
	return tx.scan(b, prefix, func(key, payload []byte) (bool, error) {
		if !bytes.HasPrefix(key, prefix) {
			return false, nil
		}
		return fn(key, payload)
	})
}

// put writes a row.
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

// putRaw writes a row that the digest does not count, or counts elsewhere.
func (tx *WriteTx) putRaw(b bucket, key, payload []byte) {
	tx.kv.Put(int(b), key, payload, nil)
}

// putNew is put of a logical row that is not there, without the search for an old one.
func (tx *WriteTx) putNew(b bucket, key, payload []byte) {
	tx.meta.Digest.add(rowHash(b, key, payload))
	tx.putRaw(b, key, payload)
}

// delete removes a row, which must exist.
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

func (tx *WriteTx) deleteRaw(b bucket, key []byte) {
	tx.kv.Delete(int(b), key)
}

// Changes counts the rows that were changed so far: an entry that leaves it as it
// was changed nothing.
func (tx *WriteTx) Changes() uint64 { return tx.changes }

// SetClock moves the state's clock forward: an earlier time is ignored.
func (tx *WriteTx) SetClock(ms int64) { tx.meta.LastClockMs = max(tx.meta.LastClockMs, ms) }

// SetClockBack moves the state's clock back, and never forward. It is no change of a row.
func (tx *WriteTx) SetClockBack(ms int64) { tx.meta.LastClockMs = min(tx.meta.LastClockMs, ms) }

// SetFeatureLevel sets the level of what may be logged and of how rows are written.
func (tx *WriteTx) SetFeatureLevel(level uint64) {
	tx.changes++
	if tx.meta.FeatureLevel < EventLevel && (tx.meta.LastLogID > 0 || tx.meta.Totals.Topics > 0) {
		tx.meta.EventsFrom = tx.meta.AppliedIndex // what is there came without events
	}
	tx.meta.FeatureLevel = level
}

// SetTierDoubt puts what remote storage lists of all present topics in doubt.
func (tx *WriteTx) SetTierDoubt(d TierDoubt) {
	tx.changes++
	tx.meta.Doubt = d
}

// Digest is that of the state with all that the transaction has done so far, where
// Meta shows what was flushed.
func (tx *WriteTx) Digest() (Digest, error) {
	tx.flush()
	return tx.meta.Digest, nil
}

// SetClusterID names the cluster that the state belongs to.
func (tx *WriteTx) SetClusterID(id [16]byte) { tx.meta.ClusterID = id }

// flush writes all that is staged.
func (tx *WriteTx) flush() {
	tx.flushTails()
	tx.topics.flush(tx)
	tx.logs.flush(tx)
	tx.files.flush(tx)
	tx.producers.flush(tx)
	tx.brokers.flush(tx)
	tx.registrations.flush(tx)
	tx.groups.flush(tx)
	tx.groupOffsets.flush(tx)
	tx.transactions.flush(tx)
	tx.usage.flush(tx)
	tx.usageState.flush(tx)
}
