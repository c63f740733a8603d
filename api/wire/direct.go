package wire

import (
	"bytes"
	"reflect"

	"github.com/vmihailenco/msgpack/v5/msgpcode"

	"github.com/cpnode/cpnode/internal/packedint"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// The batches of commits and their results are most of what nodes send each other, so they have direct code beside the reflection. It knows
// only the usual value, in the very bytes of msgpack that Append writes for it. All else goes to the general code, and so do all errors.
// FuzzDirect holds the two against each other.

// directWalks each visit the fields of one type that are always written, in their order.
var directWalks = map[reflect.Type]func(w *walk, pointer any){
	reflect.TypeFor[ops.CommitBatch]():    walkCommitBatch,
	reflect.TypeFor[ops.CommittedBatch](): walkCommittedBatch,
}

func walkCommitBatch(w *walk, pointer any) {
	b := pointer.(*ops.CommitBatch)
	w.require(!b.BeginsProducer && b.TransactionalID == "" && !b.AddsPartition && !b.ChecksNumber && b.TransactionNumber == 0)
	w.topicID(&b.TopicID)
	walkInteger(w, &b.Partition)
	walkInteger(w, &b.Magic)
	walkInteger(w, &b.ByteOffset)
	walkInteger(w, &b.ByteSize)
	walkInteger(w, &b.BaseOffset)
	walkInteger(w, &b.LastOffset)
	walkInteger(w, &b.TimestampType)
	walkInteger(w, &b.BatchMaxTimestamp)
	walkInteger(w, &b.ProducerID)
	walkInteger(w, &b.ProducerEpoch)
	walkInteger(w, &b.BaseSequence)
	walkInteger(w, &b.LastSequence)
}

func walkCommittedBatch(w *walk, pointer any) {
	b := pointer.(*ops.CommittedBatch)
	w.topicID(&b.TopicID)
	walkInteger(w, &b.Partition)
	walkConstant(w, &b.Error, ops.None, encodedNone)
	walkInteger(w, &b.AssignedBaseOffset)
	walkInteger(w, &b.LogAppendTime)
	walkInteger(w, &b.LogStartOffset)
	walkConstant(w, &b.Duplicate, false, encodedFalse)
}

var (
	encodedNone  = append([]byte{msgpcode.FixedStrLow | byte(len(ops.None))}, ops.None...)
	encodedFalse = []byte{msgpcode.False}
)

// purpose is what a walk does with each field.
type purpose uint8

const (
	toCheck purpose = iota
	toAppend
	toDecode
)

// walk is one pass over the fields of a value. Their names and bounds come from the plan.
type walk struct {
	purpose purpose
	fields  []field // that are left
	data    []byte  // what has been appended, or what is left to decode
	isUsual bool

	// Adjacent batches mostly have one topic, whose text is then made or parsed only once.
	lastTopic    store.TopicID
	encodedTopic []byte
}

// run walks over v. It returns what has become of data, or false if the value is not usual.
func (w *walk) run(purpose purpose, p *plan, v reflect.Value, data []byte) (_ []byte, isUsual bool) {
	w.purpose = purpose
	w.fields = p.fields
	w.data = data
	w.isUsual = true
	w.literal(p.usualHead)
	p.direct(w, v.Addr().Interface())
	data = w.data
	w.data = nil
	return data, w.isUsual
}

func (w *walk) require(isUsual bool) { w.isUsual = w.isUsual && isUsual }

// literal appends bytes, or expects them.
func (w *walk) literal(encoded []byte) {
	switch w.purpose {
	case toAppend:
		w.data = append(w.data, encoded...)
	case toDecode:
		var found bool
		w.data, found = bytes.CutPrefix(w.data, encoded)
		w.require(found)
	}
}

// name passes the name of the next field, and returns that field.
func (w *walk) name() *field {
	f := &w.fields[0]
	w.fields = w.fields[1:]
	w.literal(f.encoded[Msgpack])
	return f
}

func walkInteger[T int8 | int16 | int32 | int64](w *walk, value *T) {
	f := w.name()
	switch w.purpose {
	case toAppend:
		w.data = packedint.Append(w.data, int64(*value))
	case toDecode:
		n, size := packedint.Usual(w.data)
		w.data = w.data[size:]
		*value = T(n)
		w.require(size > 0 && int64(*value) == n)
	}
	w.require(int64(*value) >= f.min)
}

// walkConstant is for a field that has only one usual value.
func walkConstant[T comparable](w *walk, value *T, usual T, encoded []byte) {
	w.name()
	w.literal(encoded)
	if w.purpose == toDecode {
		*value = usual
	}
	w.require(*value == usual)
}

func (w *walk) topicID(id *store.TopicID) {
	const headBytes, textBytes = 2, 36
	w.name()
	switch {
	case w.purpose == toAppend && (w.encodedTopic == nil || *id != w.lastTopic):
		w.noteTopic(*id, textBytes)
	case w.purpose == toDecode && (w.encodedTopic == nil || !bytes.HasPrefix(w.data, w.encodedTopic)):
		isValid := len(w.data) >= headBytes+textBytes && id.UnmarshalText(w.data[headBytes:][:textBytes]) == nil
		w.require(isValid)
		w.noteTopic(*id, textBytes)
	}
	w.literal(w.encodedTopic)
	if w.purpose == toDecode {
		*id = w.lastTopic
	}
}

func (w *walk) noteTopic(id store.TopicID, textBytes byte) {
	w.lastTopic = id
	w.encodedTopic, _ = id.AppendText(append(w.encodedTopic[:0], msgpcode.Str8, textBytes)) // it never fails
}
