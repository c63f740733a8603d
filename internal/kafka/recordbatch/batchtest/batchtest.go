// Package batchtest makes record batches for tests.
package batchtest

import (
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

// Of is a batch of so many small records, as a client makes it, changed before its
// checksum is made.
func Of(records int, change func(*kmsg.RecordBatch)) recordbatch.Batch {
	b := kmsg.RecordBatch{
		Magic: 2, LastOffsetDelta: int32(records) - 1, NumRecords: int32(records), ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
	}
	for i := range records {
		r := kmsg.Record{OffsetDelta: int32(i), Value: []byte("v")}
		r.Length = int32(len(r.AppendTo(nil)) - 1) // the length itself takes a byte
		b.Records = r.AppendTo(b.Records)
	}
	if change != nil {
		change(&b)
	}
	const afterLength, afterChecksum = 12, 21
	sent := b.AppendTo(nil)
	b.CRC = int32(crc32.Checksum(sent[afterChecksum:], crc32.MakeTable(crc32.Castagnoli)))
	b.Length = int32(len(sent) - afterLength)
	return b.AppendTo(nil)
}
