package store

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// A row of the table events records what one log entry changed in topics, brokers and registrations, so that watchers
// can follow those tables:
//
//	key    | index of the log entry 8 |
//	value  | seq varint | changes varint | changes x ( kind 1 | key string | row string ) |
//
// The key and row of a change are encoded as in their own table. A registration's row is preceded by one byte with its
// topic's origin, which is needed to derive its Stage. An empty row means that the topic was deleted, with its
// registrations. An event holds whole rows, not only keys, so that a watcher sees every intermediate value.
//
// Invariant: events are numbered from 1, and the retained ones have consecutive numbers that end at Meta.LastEventSeq.
// Meta also holds how many are retained, and up to which index they were removed. That limit is part of the state, not
// of a node's configuration, so that all replicas remove the same events.

// Kind identifies the table of a RowChange.
type Kind uint8

// Codes on disk are append-only.
const (
	KindTopic        Kind = 1
	KindBroker       Kind = 2
	KindRegistration Kind = 3
)

const (
	// DefaultEventHistory is how many events are retained until SetEventHistory changes it.
	DefaultEventHistory = 100_000
	// maxEventsTrimmed is how many old events one entry may remove. It is above one so that a shortened history reaches
	// its new length, and small so that no entry takes long.
	maxEventsTrimmed = 16
)

// Event holds the changes of the log entry at Index.
type Event struct {
	Index   uint64
	Seq     uint64 // grows by one with each event
	Changes []RowChange
}

// RowChange is a row as a log entry left it. Of TopicRow, Broker and Registration, only the one that matches Kind is
// set.
type RowChange struct {
	Kind      Kind
	Topic     TopicID // of topics and registrations
	Partition int32   // of registrations
	BrokerID  int32   // of brokers

	TopicRow     *Topic // nil if the topic was deleted, with its registrations
	Broker       *Broker
	Registration *Registration
	Origin       Origin // of a registration's topic
}

// rowRef identifies a changed row that belongs in the current entry's event.
type rowRef struct {
	kind    Kind
	log     LogKey // of topics and registrations
	broker  int32
	removed *Broker // the last value of a transient broker whose row was removed
}

// compareRefs orders the changes within an event: by kind, then by broker id or by partition.
func compareRefs(a, b rowRef) int {
	return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.broker, b.broker), a.log.Compare(b.log))
}

func topicRef(id TopicID) rowRef { return rowRef{kind: KindTopic, log: LogKey{Topic: id}} }

// recordChange adds a row to the current entry's event. Every method that writes a topic, broker or registration must
// call it, or watchers miss the change. The rows of a deleted topic are exempt, because its deletion implies them.
func (tx *WriteTx) recordChange(ref rowRef) { tx.changedRows = append(tx.changedRows, ref) }

// SetApplied records the index and term of the log entry that was just applied, and writes the entry's event if it
// changed watched rows. It must be called once for each entry, after the entry's changes.
func (tx *WriteTx) SetApplied(index, term uint64) error {
	refs := tx.changedRows
	tx.changedRows = refs[:0]
	tx.meta.AppliedIndex = index
	tx.meta.AppliedTerm = term
	if len(refs) == 0 || tx.meta.FeatureLevel < eventLevel {
		return nil
	}
	// Sorting and compacting lists each row once. The sort is stable so that the first reference to a row wins: AmendLastEntry
	// appends the old event's references last, and they must not hide a broker's removal.
	slices.SortStableFunc(refs, compareRefs)
	return tx.putEvent(index, slices.CompactFunc(refs, func(a, b rowRef) bool { return compareRefs(a, b) == 0 }))
}

// AmendLastEntry merges the transaction's changes into the event of the last applied entry, so that watchers who replay
// the events see them. It is for changes made outside the Raft log, to a state that no node has served yet.
func (tx *WriteTx) AmendLastEntry() error {
	index := tx.meta.AppliedIndex
	if len(tx.changedRows) == 0 || index <= tx.meta.EventsFrom { // watchers start from the rows, not from this event
		return nil
	}
	last, ok, err := getRow(&tx.ReadTx, bucketEvents, appendID(nil, index), decodeEvent)
	if err != nil {
		return err
	}
	if ok {
		tx.meta.LastEventSeq-- // its event is replaced
	}
	for _, c := range last.Changes {
		if c.Broker != nil {
			tx.recordChange(brokerRef(c.BrokerID, c.Broker))
		} else {
			tx.recordChange(rowRef{kind: c.Kind, log: LogKey{c.Topic, c.Partition}})
		}
	}
	return tx.SetApplied(index, tx.meta.AppliedTerm)
}

// putEvent writes the event of the entry at index with the current values of the referenced rows, and trims the
// history.
func (tx *WriteTx) putEvent(index uint64, refs []rowRef) error {
	tx.meta.LastEventSeq++
	b := binary.AppendUvarint(tx.arena.Buf(64+128*len(refs)), tx.meta.LastEventSeq)
	b = binary.AppendUvarint(b, uint64(len(refs)))
	for _, ref := range refs {
		key, row, err := tx.encodeChange(ref)
		if err != nil {
			return err
		}
		b = append(b, byte(ref.kind))
		b = appendString(appendString(b, string(key)), string(row))
	}
	tx.putRaw(bucketEvents, appendID(nil, index), b)
	return tx.trimEvents()
}

// encodeChange returns the encoded key and current value of a changed row. The value is empty for a deleted topic.
func (tx *WriteTx) encodeChange(ref rowRef) (key, row []byte, err error) {
	if ref.removed != nil {
		return appendBrokerKey(nil, ref.broker), appendBroker(nil, ref.removed), nil
	}
	if ref.kind == KindBroker {
		broker, _, err := tx.Broker(ref.broker)
		return appendBrokerKey(nil, ref.broker), appendBroker(nil, &broker), err
	}
	t, ok, err := tx.Topic(ref.log.Topic)
	switch {
	case err != nil:
		return nil, nil, err
	case ref.kind == KindRegistration:
		r, _, err := tx.Registration(ref.log)
		return appendLogKey(nil, ref.log), appendRegistration([]byte{byte(t.Origin)}, &r), err
	case ok && !t.Deleted:
		row = appendTopic(nil, &t)
	}
	return ref.log.Topic[:], row, nil
}

// trimEvents removes up to maxEventsTrimmed of the oldest events that exceed the history's length.
func (tx *WriteTx) trimEvents() error {
	if tx.meta.LastEventSeq <= tx.EventHistory() {
		return nil // there cannot be too many, so no read is needed
	}
	for range maxEventsTrimmed {
		var oldest Event
		err := tx.scan(bucketEvents, appendID(nil, tx.meta.EventsFrom+1), func(key, payload []byte) (bool, error) {
			return false, readEvent(key, payload, &oldest, func(Kind, []byte, []byte) error { return nil })
		})
		if err != nil || tx.meta.LastEventSeq-oldest.Seq < tx.EventHistory() {
			return err
		}
		if err := tx.delete(bucketEvents, appendID(nil, oldest.Index)); err != nil {
			return err
		}
		tx.meta.EventsFrom = oldest.Index
	}
	return nil
}

// EventHistory returns how many events the state retains.
func (tx *ReadTx) EventHistory() uint64 { return cmp.Or(tx.meta.EventHistory, DefaultEventHistory) }

// SetEventHistory sets how many events are retained, which must be at least 1. Surplus events are removed gradually, as
// new ones are written.
func (tx *WriteTx) SetEventHistory(events uint64) {
	tx.changes++
	tx.meta.EventHistory = events
}

// Events calls fn for each event with an index above after, oldest first, until fn returns false. Events up to the
// index Meta.EventsFrom are no longer available.
func (tx *ReadTx) Events(after uint64, fn func(*Event) bool) error {
	return tx.scan(bucketEvents, appendID(nil, after+1), func(key, payload []byte) (bool, error) {
		e, err := decodeEvent(key, payload)
		return err == nil && fn(&e), err
	})
}

// decodeEvent decodes a row of events with all of its changes.
func decodeEvent(key, payload []byte) (Event, error) {
	e := Event{}
	err := readEvent(key, payload, &e, func(kind Kind, key, row []byte) error {
		c, err := decodeChange(kind, key, row)
		e.Changes = append(e.Changes, c)
		return err
	})
	return e, err
}

// readEvent decodes an event's index and number into e, and calls fn with each change, still encoded.
func readEvent(key, payload []byte, e *Event, fn func(kind Kind, key, row []byte) error) error {
	if len(key) != eventKeySize {
		return corrupt(bucketEvents, key, "wrong length of key")
	}
	r := rowReader{buf: payload}
	e.Index = decodeID(key)
	e.Seq = r.uint()
	for range r.count() {
		kind := Kind(r.byte())
		rowKey := r.bytes(r.uint())
		row := r.bytes(r.uint())
		if r.bad {
			break
		}
		knownKind := kind >= KindTopic && kind <= KindRegistration
		lacksRow := kind != KindTopic && len(row) == 0 // only a topic can be deleted
		if !knownKind || len(rowKey) != eventKeySizes[kind] || lacksRow {
			return corrupt(bucketEvents, key, "a change that does not decode")
		}
		if err := fn(kind, rowKey, row); err != nil {
			return err
		}
	}
	return r.done(bucketEvents, key)
}

// eventKeySizes are the sizes of the keys in changes, by kind.
var eventKeySizes = [...]int{KindTopic: topicKeySize, KindBroker: brokerKeySize, KindRegistration: logKeySize}

// decodeChange decodes one change that readEvent has validated.
func decodeChange(kind Kind, key, row []byte) (c RowChange, err error) {
	c.Kind = kind
	switch kind {
	case KindTopic:
		c.Topic = TopicID(key)
		if len(row) > 0 {
			c.TopicRow = new(Topic)
			*c.TopicRow, err = decodeTopic(key, row)
		}
	case KindBroker:
		c.BrokerID = decodeBrokerKey(key)
		c.Broker = new(Broker)
		*c.Broker, err = decodeBroker(key, row)
	case KindRegistration:
		k := decodeLogKey(key)
		c.Topic = k.Topic
		c.Partition = k.Partition
		c.Origin = Origin(row[0])
		c.Registration = new(Registration)
		*c.Registration, err = decodeRegistration(key, row[1:])
	}
	return c, err
}
