// Package copytest has a copied log with the record batches that only Apache Kafka stores.
package copytest

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// LogStart lies inside the first batch.
const LogStart = 12

// Attributes of a batch.
const (
	appendTime    = 1 << 3
	transactional = 1 << 4
	marker        = 1<<5 | transactional
	deleteHorizon = 1 << 6 // takes the place of the first timestamp
)

const aborter, committer = 8, 9 // producer ids

// batch covers the offsets from first to last. The record at offset N is k(N%10)=vN, with the time 1000 + 10 × N.
type batch struct {
	first, last int64
	records     []int64
	attributes  int16
	producer    int64
	untimed     bool
}

var rows = [][]batch{
	{
		{first: 10, last: 14, records: []int64{10, 11, 12, 13}},
		{first: 15, last: 19, producer: -1, untimed: true},
		{first: 20, last: 22, producer: committer, attributes: transactional},
	},
	{
		{first: 23, last: 24, records: []int64{23, 24}, producer: aborter, attributes: transactional},
		{first: 25, last: 25, records: []int64{25}, producer: committer, attributes: transactional},
		{first: 26, last: 26, records: []int64{26}, producer: aborter, attributes: marker},
		{first: 27, last: 27, records: []int64{27}, producer: committer, attributes: marker | deleteHorizon},
		{first: 28, last: 28, attributes: marker},
	},
	{{first: 29, last: 30, records: []int64{29, 30}, untimed: true}},
	{
		{first: 31, last: 32, records: []int64{31, 32}, attributes: appendTime},
		{first: 33, last: 37, records: []int64{34, 36}, attributes: deleteHorizon},
		{first: 38, last: 39},
	},
}

// Log returns an object, and the request that commits it to partition 0 of a copy that was moved to LogStart. The caller sets the key.
func Log(topic store.TopicID) (object []byte, commit *ops.CommitCopyRequest) {
	p := ops.CopiedPartition{TopicID: topic, BaseOffset: rows[0][0].first, Transactions: []ops.CopiedTransaction{
		{Kind: ops.CopiedBegin, ProducerID: aborter, Offset: 23}, {Kind: ops.CopiedBegin, ProducerID: committer, Offset: 25},
		{Kind: ops.CopiedAbort, ProducerID: aborter, Offset: 26}, {Kind: ops.CopiedCommit, ProducerID: committer, Offset: 27},
	}}
	for _, batches := range rows {
		row := ops.CopiedRow{ByteOffset: int64(len(object)), MaxTimestamp: recordbatch.NoTimestamp}
		for _, b := range batches {
			encoded := batchtest.Of(0, b.fill)
			row.MaxTimestamp = max(row.MaxTimestamp, encoded.MaxTimestamp())
			row.LastOffset = b.last
			object = append(object, encoded...)
		}
		row.ByteSize = int64(len(object)) - row.ByteOffset
		p.Rows = append(p.Rows, row)
	}
	return object, &ops.CommitCopyRequest{FileSize: int64(len(object)), Partitions: []ops.CopiedPartition{p}}
}

func (b batch) timeOf(offset int64) int64 {
	if b.untimed {
		return recordbatch.NoTimestamp
	}
	return 1000 + 10*offset
}

func (b batch) fill(header *kmsg.RecordBatch) {
	header.FirstOffset = b.first
	header.LastOffsetDelta = int32(b.last - b.first)
	header.NumRecords = int32(len(b.records))
	header.PartitionLeaderEpoch = 5
	header.Attributes = b.attributes
	header.ProducerID = b.producer
	header.FirstTimestamp = b.timeOf(b.first)
	header.MaxTimestamp = b.timeOf(b.last) // an empty batch keeps this one
	if b.attributes&deleteHorizon != 0 {
		header.FirstTimestamp = 1 << 41
	}
	for _, offset := range b.records {
		header.MaxTimestamp = b.timeOf(offset)
		r := kmsg.Record{OffsetDelta: int32(offset - b.first), TimestampDelta64: b.timeOf(offset) - header.FirstTimestamp}
		r.Key = fmt.Append(nil, "k", offset%10)
		r.Value = fmt.Append(nil, "v", offset)
		if b.attributes&marker == marker {
			r.Key = make([]byte, 4)
			r.Value = make([]byte, 6)
			if b.producer == committer {
				r.Key[3] = 1
			}
		}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		header.Records = r.AppendTo(header.Records)
	}
}
