package ops

import (
	"bytes"
	"reflect"

	"github.com/vmihailenco/msgpack/v5/msgpcode"

	"github.com/cpnode/cpnode/internal/base/packedint"
)

// Most of the Raft log is the batches of commits, so those have direct code beside the reflection of entry_codec.go. It knows only the
// usual batch, which has none of the later fields, and leaves all else to the general code. FuzzDirectBatches compares the two.

var commitBatchesType = reflect.TypeFor[[]CommitBatch]()

// usualBatchFields is the number of fields of a usual batch.
const usualBatchFields = 13

// usualBatchHead precedes the bytes of the topic ID, which is the first field.
var usualBatchHead = []byte{msgpcode.FixedArrayLow | usualBatchFields, msgpcode.Bin8, 16}

func (b *CommitBatch) hasLaterFields() bool {
	return b.BeginsProducer || b.TransactionalID != "" || b.AddsPartition || b.ChecksNumber || b.TransactionNumber != 0
}

// commitBatches writes the elements of a list.
func (w logWriter) commitBatches(batches []CommitBatch) (err error) {
	const longestBatch = 128
	encoded := make([]byte, 0, longestBatch)
	for i := 0; i < len(batches) && err == nil; i++ {
		if b := &batches[i]; b.hasLaterFields() {
			err = w.structure(reflect.ValueOf(b).Elem(), usualBatchFields)
		} else {
			_, err = w.Writer().Write(appendUsualBatch(encoded, b))
		}
	}
	return err
}

func appendUsualBatch(dst []byte, b *CommitBatch) []byte {
	dst = append(dst, usualBatchHead...)
	dst = append(dst, b.TopicID[:]...)
	for _, n := range [...]int64{
		int64(b.Partition), int64(b.Magic), b.ByteOffset, b.ByteSize, b.BaseOffset, b.LastOffset, int64(b.TimestampType),
		b.BatchMaxTimestamp, b.ProducerID, int64(b.ProducerEpoch), int64(b.BaseSequence), int64(b.LastSequence),
	} {
		dst = packedint.Append(dst, n)
	}
	return dst
}

// commitBatches reads the elements of a list.
func (r *logReader) commitBatches(batches []CommitBatch) (err error) {
	for i := 0; i < len(batches) && err == nil; i++ {
		if b := &batches[i]; !r.in.usualBatch(b) {
			err = r.structure(reflect.ValueOf(b).Elem(), usualBatchFields)
		}
	}
	return err
}

// usualBatch reads a usual batch, and else nothing. It may change the first fields of b in either case.
func (in *input) usualBatch(b *CommitBatch) bool {
	rest, ok := bytes.CutPrefix(in.data[in.at:], usualBatchHead)
	if !ok {
		return false
	}
	rest = rest[copy(b.TopicID[:], rest):]
	ok = cutInt(&rest, &b.Partition) &&
		cutInt(&rest, &b.Magic) &&
		cutInt(&rest, &b.ByteOffset) &&
		cutInt(&rest, &b.ByteSize) &&
		cutInt(&rest, &b.BaseOffset) &&
		cutInt(&rest, &b.LastOffset) &&
		cutInt(&rest, &b.TimestampType) &&
		cutInt(&rest, &b.BatchMaxTimestamp) &&
		cutInt(&rest, &b.ProducerID) &&
		cutInt(&rest, &b.ProducerEpoch) &&
		cutInt(&rest, &b.BaseSequence) &&
		cutInt(&rest, &b.LastSequence)
	if ok {
		in.at = len(in.data) - len(rest)
	}
	return ok
}

// cutInt takes a usual integer from the front of data, and reports whether there was one that fits the field.
func cutInt[T int8 | int16 | int32 | int64](data *[]byte, field *T) bool {
	n, size := packedint.Usual(*data)
	*data = (*data)[size:]
	*field = T(n)
	return size > 0 && int64(*field) == n
}
