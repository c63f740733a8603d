package broker

import (
	"hash/crc32"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/recordbatch"
)

// batchOf is a batch of so many small records, as a client makes it, changed before its
// checksum is made.
func batchOf(records int, change func(*kmsg.RecordBatch)) recordbatch.Batch {
	b := kmsg.RecordBatch{Magic: 2, LastOffsetDelta: int32(records) - 1, NumRecords: int32(records), ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1}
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
	b.Length, b.CRC = int32(len(sent)-afterLength), int32(crc32.Checksum(sent[afterChecksum:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil)
}

func TestStrangeBatchesAreRefused(t *testing.T) {
	config, now := DefaultConfig(), time.UnixMilli(1_700_000_000_000)
	c := config.accepted(nil)
	flipped := batchOf(3, nil)
	flipped[len(flipped)-1]++
	for name, test := range map[string]struct {
		sent []byte
		want *kerr.Error
	}{
		"whole":            {batchOf(3, nil), nil},
		"nothing":          {nil, kerr.CorruptMessage},
		"cut short":        {batchOf(3, nil)[:70], kerr.CorruptMessage},
		"a flipped bit":    {flipped, kerr.CorruptMessage},
		"old format":       {batchOf(1, func(b *kmsg.RecordBatch) { b.Magic = 1 }), kerr.UnsupportedForMessageFormat},
		"two batches":      {slices.Concat(batchOf(1, nil), batchOf(1, nil)), kerr.InvalidRecord},
		"no record":        {batchOf(0, nil), kerr.InvalidRecord},
		"a gap":            {batchOf(3, func(b *kmsg.RecordBatch) { b.LastOffsetDelta = 5 }), kerr.InvalidRecord},
		"unknown codec":    {batchOf(3, func(b *kmsg.RecordBatch) { b.Attributes = 5 }), kerr.InvalidRecord},
		"of a transaction": {batchOf(3, func(b *kmsg.RecordBatch) { b.Attributes = 1 << 4 }), kerr.InvalidRecord},
		"microseconds":     {batchOf(3, func(b *kmsg.RecordBatch) { b.MaxTimestamp = now.UnixMicro() }), kerr.InvalidTimestamp},
		"half an hour off": {batchOf(3, func(b *kmsg.RecordBatch) { b.MaxTimestamp = now.Add(30 * time.Minute).UnixMilli() }), nil},
		"too large":        {batchOf(1, func(b *kmsg.RecordBatch) { b.Records = make([]byte, c.maxBytes) }), kerr.MessageTooLarge},
	} {
		t.Run(name, func(t *testing.T) {
			_, problem := c.checkBatch(test.sent, now)
			require.Equal(t, test.want, problem)
		})
	}
}

func FuzzBatch(f *testing.F) {
	f.Add([]byte(batchOf(3, nil)))
	config := DefaultConfig()
	c := config.accepted(nil)
	f.Fuzz(func(_ *testing.T, sent []byte) {
		if batch, problem := c.checkBatch(sent, time.UnixMilli(0)); problem == nil {
			_ = batch.EachRecord(func(int64, int64) bool { return true })
		}
	})
}
