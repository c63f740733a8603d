package recordbatch

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const mebibyte = 1 << 20

// between is a zstd batch of the offsets 100 to 102. The second record has the fields before, so many MiB of a pattern, and after.
func between(before []byte, pattern string, mebibytes int, after []byte) Batch {
	all := recordsOf(kmsg.Record{Value: []byte("a")}, kmsg.Record{Value: []byte("b")}, kmsg.Record{Value: []byte("c")})
	small := len(all) / 3
	head := slices.Concat([]byte{0}, varints(0, 1), before)
	head = slices.Concat(all[:small], varints(int64(len(head)+mebibytes*mebibyte+len(after))), head)
	repeated := zstdOf(bytes.Repeat([]byte(pattern), mebibyte/len(pattern)), 21)
	tail := slices.Concat(after, all[2*small:])
	return batchWith(codecZstd, 3, slices.Concat(zstdOf(head, 21), bytes.Repeat(repeated, mebibytes), zstdOf(tail, 21)))
}

const largeMebibytes = 64

func field(text string) []byte { return append(varints(int64(len(text))), text...) }

func withLargeValue(pattern string) Batch {
	return between(slices.Concat(field("k"), varints(largeMebibytes*mebibyte)), pattern, largeMebibytes, varints(0))
}

func withLargeKey(pattern string) Batch {
	return between(varints(largeMebibytes*mebibyte), pattern, largeMebibytes, slices.Concat(field("v"), varints(0)))
}

func withManyHeaders() Batch {
	return between(slices.Concat(field("k"), field("v"), varints(largeMebibytes*mebibyte/2)), "\x00\x01", largeMebibytes, nil)
}

func entriesOf(t *testing.T, b Batch) (all []Entry) {
	require.NoError(t, new(Walker).Each(b, 0, func(e *Entry) bool {
		all = append(all, e.Clone())
		return true
	}))
	return all
}

func TestAWalkerLeavesOutWhatIsTooLarge(t *testing.T) {
	largeHeader := slices.Concat(field("k"), field("v"), varints(1), field("h"), varints(largeMebibytes*mebibyte))
	for reason, c := range map[string]struct {
		batch      Batch
		key, value string
	}{
		"the value is omitted":                {withLargeValue("x"), "k", ""},
		"the key is omitted":                  {withLargeKey("x"), "", "v"},
		"the headers are omitted: there are ": {withManyHeaders(), "k", "v"},
		"the headers are omitted: they have ": {between(largeHeader, "x", largeMebibytes, nil), "k", "v"},
	} {
		var all []Entry
		require.Less(t, allocatedBy(func() { all = entriesOf(t, c.batch) }), uint64(MaxPartBytes), reason)
		require.Len(t, all, 3)
		require.Contains(t, all[1].LeftOut, reason)
		require.Equal(t, []string{c.key, c.value}, []string{string(all[1].Key), string(all[1].Value)})
		require.False(t, all[1].Tombstone)
		require.Equal(t, Entry{Offset: 102, Timestamp: firstTimestamp, Value: []byte("c")}, all[2])
	}
}

func TestAWalkerAndADecompressorAgreeWithFranzGo(t *testing.T) {
	long := bytes.Repeat([]byte("0123456789"), 500_000) // it spans chunks, and is measured in a stream
	plain := recordsOf(
		kmsg.Record{Key: []byte{}, TimestampDelta64: -7, Headers: []kmsg.Header{{Key: "null"}, {Value: []byte{}}}},
		kmsg.Record{Key: long[1:100_000], Value: long, Headers: []kmsg.Header{{Key: "h", Value: long[2:100_000]}}},
		kmsg.Record{Value: []byte{}})
	for _, c := range compressions {
		response := &kmsg.FetchResponseTopicPartition{RecordBatches: batchWith(c.codec, 3, c.compress(plain))}
		for _, d := range []kgo.Decompressor{kgo.DefaultDecompressor(), &Decompressor{MaxBytes: 32 * mebibyte}} {
			fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, response, d, nil)
			require.NoError(t, fetched.Err)
			var want []Entry
			for _, r := range fetched.Records {
				want = append(want, Entry{r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers, "", r.Value == nil})
			}
			require.Equal(t, want, entriesOf(t, response.RecordBatches), c.name)
		}
	}
}

func TestAWalkerThatWaitsHoldsUpNoProducer(t *testing.T) {
	b := batchWith(codecZstd, 1, zstdOf(recordsOf(kmsg.Record{}), 24))
	require.NoError(t, (&Walker{MayWait: true}).Each(b, 0, func(*Entry) bool {
		require.True(t, sharedLarge.mu.TryLock())
		sharedLarge.mu.Unlock()
		return true
	}))
}

func TestADecompressorCountsWhatRecordsGrowTo(t *testing.T) {
	decompress := func(d *Decompressor, b Batch) error {
		_, err := d.Decompress(b[HeaderBytes:], kgo.CodecZstd)
		return err
	}
	d := &Decompressor{MaxBytes: (largeMebibytes + 1) * mebibyte}
	many := batchWith(codecZstd, 300_000, zstdOf(recordsOf(make([]kmsg.Record, 300_000)...), 21))
	for _, b := range []Batch{withManyHeaders(), many} {
		require.Less(t, allocatedBy(func() { require.ErrorIs(t, decompress(d, b), kgo.ErrMaxDecompress) }), uint64(32*mebibyte))
	}
	large := withLargeValue("x")
	require.NoError(t, decompress(d, large))
	require.ErrorIs(t, decompress(d, large), ErrDeferred)
	d.Reset()
	require.NoError(t, decompress(d, large))
}

func TestOversizeRecordsAreComparedAndCopiedInAStream(t *testing.T) {
	second := func(b Batch, index int) Record {
		records, more, err := new(Unpacker).Portion(b, 0)
		require.NoError(t, err)
		require.False(t, more)
		require.True(t, records[index].Oversize)
		return records[index]
	}
	for _, with := range []func(string) Batch{withLargeValue, withLargeKey} {
		b := with("x")
		_, err := new(Unpacker).Unpack(b, 0)
		require.ErrorIs(t, err, ErrOverBudget)
		var alone Batch
		require.Less(t, allocatedBy(func() { alone, err = b.Extract(101, mebibyte) }), uint64(largeMebibytes*mebibyte/2))
		require.NoError(t, err)
		require.NoError(t, CheckRow(alone, 1))
		require.NoError(t, validate(alone))
		require.Equal(t, second(b, 1).fields, second(alone, 0).fields)
		require.NotEqual(t, second(b, 1).fields, second(with("y"), 1).fields)
	}
}

func TestPortionsCoverABatchOfManyRecords(t *testing.T) {
	const count = maxUnpackedRecords + 5
	b := batchWith(codecNone, count, recordsOf(make([]kmsg.Record, count)...))
	var u Unpacker
	records, more, err := u.Portion(b, 0)
	require.NoError(t, err)
	require.True(t, more)
	records, more, err = u.Portion(b, records[len(records)-1].Offset+1)
	require.NoError(t, err)
	require.False(t, more)
	require.Len(t, records, 5)
}
