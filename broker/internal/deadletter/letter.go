package deadletter

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// messages are the values of __dlq.errors.message. Applications compare them, so they are exactly those that Kafka sends.
var messages = map[int8]string{
	ops.DeadLetterRejected:  "Offset rejected by client.",
	ops.DeadLetterExhausted: "Offset delivery count exceeded the threshold.",
}

// content is the key and the value of a record. Either may be null.
type content struct{ key, value []byte }

// letter is the dead letter of one record.
type letter struct {
	offset int64
	of     *Range
	copied *content // nil if it has only headers
}

// batch collects the letters of one record batch.
type batch struct {
	order   *Order
	limits  Limits
	letters []letter
	records []byte // the letters, encoded
}

// add reports whether the batch had room for a letter. The first always goes in, if need be without its copy.
func (b *batch) add(offset int64, of *Range, copied *content) bool {
	l := letter{offset, of, copied}
	if copied != nil && recordbatch.HeaderBytes+len(b.appendLetter(nil, l, 0)) > b.limits.MaxBatchBytes {
		l.copied = nil
	}
	records := b.appendLetter(b.records, l, len(b.letters))
	if len(b.letters) > 0 && recordbatch.HeaderBytes+len(records) > min(b.limits.MaxBatchBytes, fullBatchBytes) {
		return false
	}
	b.letters = append(b.letters, l)
	b.records = records
	return true
}

// dropCopies takes the copies from the letters with these indexes, and reports whether any had one. In a compacted topic a letter can
// grow by that, so the last letters may have to wait for the next batch.
func (b *batch) dropCopies(indexes []int32) (hadCopies bool) {
	letters := b.letters
	for _, i := range indexes {
		hadCopies = hadCopies || letters[i].copied != nil
		letters[i].copied = nil
	}
	if !hadCopies {
		return false
	}
	b.letters = nil
	b.records = nil
	for _, l := range letters {
		if !b.add(l.offset, l.of, l.copied) {
			break
		}
	}
	return true
}

// appendLetter encodes a letter as the record with an index. As in Kafka, it has none of the headers of the original.
func (b *batch) appendLetter(out []byte, l letter, index int) []byte {
	o := b.order
	record := kmsg.Record{OffsetDelta: int32(index), Headers: []kmsg.Header{
		{Key: "__dlq.errors.topic", Value: []byte(o.SourceTopic)},
		{Key: "__dlq.errors.partition", Value: strconv.AppendInt(nil, int64(o.Log.Partition), 10)},
		{Key: "__dlq.errors.offset", Value: strconv.AppendInt(nil, l.offset, 10)},
		{Key: "__dlq.errors.group", Value: []byte(o.Group)},
		{Key: "__dlq.errors.delivery.count", Value: strconv.AppendInt(nil, int64(l.of.DeliveryCount), 10)},
		{Key: "__dlq.errors.message", Value: []byte(messages[l.of.Cause])},
	}}
	if l.copied != nil {
		record.Key = l.copied.key
		record.Value = l.copied.value
	}
	if b.limits.Compacted && record.Key == nil {
		// No letter of another record has this key, and with a value it is no tombstone, so compaction keeps it.
		record.Key = fmt.Appendf(nil, "%s/%d/%d/%s", o.SourceTopic, o.Log.Partition, l.offset, o.Group)
		if record.Value == nil {
			record.Value = []byte{}
		}
	}
	fields := record.AppendTo(nil)[1:] // without the length, which is 0 and so takes one byte
	return append(binary.AppendVarint(out, int64(len(fields))), fields...)
}

// encode gives all letters one time. That of the originals would let retention delete them early.
func (b *batch) encode(now time.Time) recordbatch.Batch {
	count := int32(len(b.letters))
	header := kmsg.RecordBatch{
		Magic: 2, LastOffsetDelta: count - 1, NumRecords: count, FirstTimestamp: now.UnixMilli(), MaxTimestamp: now.UnixMilli(),
		Records: b.records,
	}
	encoded := recordbatch.Batch(header.AppendTo(nil))
	encoded.MakePlain() // which also sets the length and the checksum
	return encoded
}

func (b *batch) receipt() Receipt {
	r := Receipt{Next: b.letters[len(b.letters)-1].offset + 1, Letters: len(b.letters)}
	for _, l := range b.letters {
		if b.order.Copy && l.copied == nil {
			r.NotCopied++
		}
	}
	return r
}
