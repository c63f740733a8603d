package broker

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
)

// batchAt has a record for each timestamp, and says that the largest is 0.
func batchAt(timestamps []int64, change func(*kmsg.RecordBatch)) recordbatch.Batch {
	return batchtest.Of(len(timestamps), func(b *kmsg.RecordBatch) {
		b.Records = nil
		for i, at := range timestamps {
			r := kmsg.Record{OffsetDelta: int32(i), TimestampDelta64: at}
			r.Length = int32(len(r.AppendTo(nil)) - 1) // a length of 0 takes a byte
			b.Records = r.AppendTo(b.Records)
		}
		if change != nil {
			change(b)
		}
	})
}

func codeOfBatch(topic map[string]string, sent []byte, version int16, now time.Time) error {
	config := DefaultConfig()
	a := config.recordLimits(topic)
	if _, problem := a.checkBatch(sent, version, now); problem != nil {
		return kerr.ErrorForCode(problem.code)
	}
	return nil
}

// The codes are those of Apache Kafka 4.4, with three exceptions. Kafka often gives UNKNOWN_SERVER_ERROR for a batch that it cannot parse,
// may accept gaps in the offset deltas and trailing bytes, and does not give MESSAGE_TOO_LARGE for what is too large to decompress.
func TestStrangeBatchesAreRefused(t *testing.T) {
	type header = kmsg.RecordBatch
	of, whole, flipped := batchtest.Of, batchtest.Of(3, nil), batchtest.Of(3, nil)
	flipped[len(flipped)-1]++
	hugeWindow := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, 20 << 3, 1, 0, 0}
	for name, test := range map[string]struct {
		sent []byte
		want error
	}{
		"whole":                   {whole, nil},
		"nothing":                 {nil, kerr.InvalidRecord},
		"cut in the header":       {whole[:14], kerr.InvalidRecord},
		"cut short":               {whole[:70], kerr.InvalidRecord},
		"a flipped bit":           {flipped, kerr.CorruptMessage},
		"a length of 0":           {make([]byte, 100), kerr.CorruptMessage},
		"an old format":           {of(1, func(b *header) { b.Magic = 1 }), kerr.InvalidRecord},
		"invalid length or magic": {of(1, func(b *header) { b.Magic = 3 }), kerr.CorruptMessage},
		"two batches":             {slices.Concat(whole, whole), kerr.InvalidRecord},
		"no record":               {of(0, nil), kerr.InvalidRecord},
		"a base offset":           {of(1, func(b *header) { b.FirstOffset = 5 }), kerr.InvalidRecord},
		"a gap":                   {of(3, func(b *header) { b.LastOffsetDelta = 5 }), kerr.InvalidRecord},
		"fewer than counted":      {of(1, func(b *header) { b.NumRecords, b.LastOffsetDelta = 3, 2 }), kerr.InvalidRecord},
		"more than counted":       {of(3, func(b *header) { b.NumRecords, b.LastOffsetDelta = 1, 0 }), kerr.InvalidRecord},
		"gzip that is none":       {of(3, func(b *header) { b.Attributes = 1 }), kerr.InvalidRecord},
		"an unknown codec":        {of(3, func(b *header) { b.Attributes = 5 }), kerr.InvalidRecord},
		"of a transaction":        {of(3, func(b *header) { b.Attributes = 1 << 4 }), nil},
		"a marker":                {of(3, func(b *header) { b.Attributes = 1 << 5 }), kerr.InvalidRecord},
		"a sequence of -1":        {of(1, ofProducer(7, -1)), kerr.InvalidRecord},
		"an epoch of -1":          {of(1, func(b *header) { b.ProducerID, b.FirstSequence = 7, 0 }), nil},
		"an epoch of -5": {
			of(1, func(b *header) { b.ProducerID, b.ProducerEpoch, b.FirstSequence = 7, -5, 0 }), kerr.InvalidProducerEpoch,
		},
		"too large":         {of(1, func(b *header) { b.Records = make([]byte, DefaultConfig().MaxMessageBytes) }), kerr.MessageTooLarge},
		"a window of 1 GiB": {of(1, func(b *header) { b.Attributes, b.Records = 4, hugeWindow }), kerr.MessageTooLarge},
	} {
		assert.Equal(t, test.want, codeOfBatch(nil, test.sent, zstdVersion, time.Now()), name)
	}
	require.Equal(t, kerr.UnsupportedCompressionType,
		codeOfBatch(nil, of(1, func(b *header) { b.Attributes = 4 }), zstdVersion-1, time.Now()))
}

// As in Kafka, the limit is on each record without its length field, and only in compressed batches.
func TestDecompressedRecordsAreBounded(t *testing.T) {
	const snappyCodec = 2
	topic := map[string]string{"max.decompressed.message.bytes": "1000"}
	for _, headers := range [][]kmsg.Header{nil, {{Key: "h"}}} {
		send := func(topic map[string]string, length int, codec int16) error {
			return codeOfBatch(topic, batchtest.Of(3, func(b *kmsg.RecordBatch) {
				b.Attributes, b.Records = codec, nil
				for i, length := range []int{1000, length, 1000} {
					r := kmsg.Record{
						Length: int32(length), OffsetDelta: int32(i), Headers: headers, Value: make([]byte, length-7-3*len(headers)),
					}
					b.Records = r.AppendTo(b.Records)
				}
				if codec == snappyCodec {
					b.Records = snappy.Encode(nil, b.Records)
				}
			}), zstdVersion, time.Now())
		}
		require.NoError(t, send(topic, 1000, snappyCodec))
		require.Equal(t, kerr.InvalidRecord, send(topic, 1001, snappyCodec))
		require.NoError(t, send(topic, 1001, 0))
		require.NoError(t, send(nil, 1001, snappyCodec))
	}
}

func TestEveryRecordsTimeIsBounded(t *testing.T) {
	const now, hour = 1_700_000_000_000, 3_600_000
	recent := map[string]string{"message.timestamp.before.max.ms": "1000"}
	stamped := map[string]string{"message.timestamp.type": "LogAppendTime"}
	claimsAppendTime := func(b *kmsg.RecordBatch) { b.Attributes, b.MaxTimestamp = 1<<3, now }
	for name, test := range map[string]struct {
		topic map[string]string
		sent  []byte
		want  error
	}{
		"an hour ahead":           {nil, batchAt([]int64{now + hour}, nil), nil},
		"more, among others":      {nil, batchAt([]int64{now, now + hour + 1, now}, nil), kerr.InvalidTimestamp},
		"behind an append time":   {nil, batchAt([]int64{now + hour + 1}, claimsAppendTime), kerr.InvalidTimestamp},
		"in the header alone":     {nil, batchAt([]int64{now}, func(b *kmsg.RecordBatch) { b.MaxTimestamp = math.MaxInt64 }), nil},
		"long ago":                {nil, batchAt([]int64{-1 << 50}, nil), nil},
		"just recent, or without": {recent, batchAt([]int64{now - 1000, -1}, nil), nil},
		"too old, among others":   {recent, batchAt([]int64{now, now - 1001}, nil), kerr.InvalidTimestamp},
		"replaced on append":      {stamped, batchAt([]int64{math.MaxInt64}, nil), nil},
		"stamped by the producer": {stamped, batchAt([]int64{now}, claimsAppendTime), kerr.InvalidTimestamp},
	} {
		assert.Equal(t, test.want, codeOfBatch(test.topic, test.sent, zstdVersion, time.UnixMilli(now)), name)
	}
}

func FuzzBatch(f *testing.F) {
	f.Add([]byte(batchtest.Of(3, nil)))
	config := DefaultConfig()
	c := config.recordLimits(nil)
	f.Fuzz(func(t *testing.T, sent []byte) {
		if batch, problem := c.checkBatch(sent, zstdVersion, time.UnixMilli(0)); problem == nil {
			require.True(t, batch.Intact())
			require.NoError(t, batch.EachRecord(func(int64, int64) bool { return true }))
		}
	})
}
