package recordbatch

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const firstTimestamp = 5000

// recordsOf encodes records with their lengths and consecutive offsets.
func recordsOf(records ...kmsg.Record) (out []byte) {
	for i, r := range records {
		r.OffsetDelta, r.Length = int32(i), 0
		r.Length = int32(len(r.AppendTo(nil)) - 1) // a length of 0 takes a byte
		out = r.AppendTo(out)
	}
	return out
}

func batchWith(attributes int16, count int, records []byte) Batch {
	return encoded(kmsg.RecordBatch{
		FirstOffset:     100,
		Magic:           2,
		Attributes:      attributes,
		LastOffsetDelta: int32(count) - 1,
		NumRecords:      int32(count),
		FirstTimestamp:  firstTimestamp,
		MaxTimestamp:    77,
		Records:         records,
	})
}

func varints(numbers ...int64) (out []byte) {
	for _, n := range numbers {
		out = binary.AppendVarint(out, n)
	}
	return out
}

func offsetsAndTimes(t *testing.T, b Batch) (seen []int64) {
	require.NoError(t, b.EachRecord(func(offset, timestamp int64) bool { seen = append(seen, offset, timestamp); return true }))
	return seen
}

func TestRecordsAreReadInEveryCodec(t *testing.T) {
	records := append(events(300, 500),
		kmsg.Record{TimestampDelta64: 1 << 40, Value: make([]byte, 3*chunkBytes)},
		kmsg.Record{TimestampDelta64: -1 << 40, Key: []byte{}, Headers: []kmsg.Header{{Key: "null"}, {Value: []byte("no name")}}})
	var want []int64
	for i, r := range records {
		want = append(want, 100+int64(i), firstTimestamp+r.TimestampDelta64)
	}
	bytewise := compression{"every field in several chunks", codecSnappy, func(in []byte) []byte { return xerialOf(in, 1) }}
	for _, c := range append(slices.Clone(compressions), bytewise) {
		b := batchWith(c.codec, len(records), c.compress(recordsOf(records...)))
		times, err := b.Validate(math.MinInt64, math.MaxInt64, math.MaxInt64)
		require.NoError(t, err, c.name)
		require.EqualValues(t, firstTimestamp+1<<40, times.Max, c.name)
		require.Empty(t, times.Outside, c.name)
		require.Equal(t, want, offsetsAndTimes(t, b), c.name)
	}
}

func TestRecordsThatContradictTheirHeaderAreRefused(t *testing.T) {
	one, three := recordsOf(kmsg.Record{Value: []byte("v")}), recordsOf(make([]kmsg.Record, 3)...)
	for name, test := range map[string]struct {
		count   int
		records []byte
		reason  string
	}{
		"fewer than counted":      {3, one, cutShort},
		"more than counted":       {1, three, "trailing bytes"},
		"a byte after the last":   {1, append(slices.Clone(one), 0), "trailing bytes"},
		"cut in a value":          {1, one[:len(one)-2], cutShort},
		"noise":                   {1, bytes.Repeat([]byte{0xff}, 20), "too long"},
		"a length of 33 bits":     {1, varints(1<<32+6, 0, 0, 0, -1, -1, 0), "too long"},
		"a negative length":       {1, varints(-6, 0, 0, 0, -1, -1, 0), wrongLength},
		"a length too short":      {1, varints(5, 0, 0, 0, -1, -1, 0), wrongLength},
		"a length too long":       {1, varints(7, 0, 0, 0, -1, -1, 0, 0), wrongLength},
		"a value beyond it":       {1, varints(6, 0, 0, 0, -1, 3, 0, 0, 0, 0), wrongLength},
		"a key of -2 bytes":       {1, varints(6, 0, 0, 0, -2, -1, 0), "negative length"},
		"a value of -2 bytes":     {2, slices.Concat(varints(6, 0, 0, 0, -1, -2, 0), one), "negative length"},
		"a header beyond it":      {2, slices.Concat(varints(6, 0, 0, 0, -1, -1, 1), one), wrongLength},
		"-1 headers":              {1, varints(6, 0, 0, 0, -1, -1, -1), "negative number"},
		"a header without a key":  {1, varints(8, 0, 0, 0, -1, -1, 1, -1, -1), "negative length"},
		"headers that are absent": {1, varints(10, 0, 0, 0, -1, -1, math.MaxInt32), cutShort},
		"the same offset twice":   {2, slices.Concat(one, one), "offset deltas"},
		"a first offset of 1":     {1, varints(6, 0, 0, 1, -1, -1, 0), "offset deltas"},
	} {
		for _, c := range compressions {
			err := validate(batchWith(c.codec, test.count, c.compress(test.records)))
			assert.ErrorIs(t, err, ErrUnreadable, "%s, %s", name, c.name)
			assert.ErrorContains(t, err, test.reason, "%s, %s", name, c.name)
		}
	}
}

func batchAt(timestamps ...int64) Batch {
	records := make([]kmsg.Record, len(timestamps))
	for i, at := range timestamps {
		records[i].TimestampDelta64 = at - firstTimestamp
	}
	return batchWith(codecNone, len(records), recordsOf(records...))
}

func TestTimesAreTheRecords(t *testing.T) {
	times, err := batchAt(100, 99, NoTimestamp, 201, 200, -2).Validate(100, 200, math.MaxInt64)
	require.NoError(t, err)
	require.EqualValues(t, 201, times.Max)
	require.Equal(t, []RecordTime{{1, 99}, {3, 201}, {5, -2}}, times.Outside)

	times, err = batchAt(slices.Repeat([]int64{-7}, 100)...).Validate(100, 200, math.MaxInt64)
	require.NoError(t, err)
	require.EqualValues(t, NoTimestamp, times.Max)
	require.Len(t, times.Outside, MaxOutside)
}

func TestEveryRecordHasTheAppendTime(t *testing.T) {
	b := batchAt(5000, 5030)
	b.Stamp(9000)
	require.Equal(t, []int64{100, 9000, 101, 9000}, offsetsAndTimes(t, b))
}

func TestEachRecordReadsNoFurtherThanAsked(t *testing.T) {
	b, calls := batchWith(codecNone, 3, recordsOf(make([]kmsg.Record, 2)...)), 0
	require.NoError(t, b.EachRecord(func(int64, int64) bool { calls++; return false }))
	require.Equal(t, 1, calls)
	require.ErrorIs(t, b.EachRecord(func(int64, int64) bool { calls++; return true }), ErrUnreadable)
	require.Equal(t, 3, calls)
}

// FuzzRecords checks that what Validate accepts is read alike by EachRecord, in chunks, and by a client's library.
func FuzzRecords(f *testing.F) {
	plain := recordsOf(kmsg.Record{Key: []byte("k"), TimestampDelta64: 1 << 33},
		kmsg.Record{Value: make([]byte, 200), Headers: []kmsg.Header{{Key: "h"}}})
	for _, c := range compressions {
		f.Add(uint8(c.codec), uint8(2), c.compress(plain))
	}
	f.Add(uint8(codecNone), uint8(3), recordsOf(events(3, 70)...))
	f.Fuzz(func(t *testing.T, codec, count uint8, records []byte) {
		b := batchWith(int16(codec&codecBits), int(count), records)
		times, err := b.Validate(math.MinInt64, math.MaxInt64, math.MaxInt64)
		if codec&codecBits == codecNone {
			require.Equal(t, err == nil, validate(batchWith(codecSnappy, int(count), xerialOf(records, 3))) == nil)
		}
		if err != nil {
			require.ErrorIs(t, err, ErrUnreadable)
			_ = b.EachRecord(func(int64, int64) bool { return true })
			return
		}
		seen, largest := offsetsAndTimes(t, b), int64(NoTimestamp)
		require.Len(t, seen, 2*int(count))
		for i := range int(count) {
			require.EqualValues(t, 100+i, seen[2*i])
			largest = max(largest, seen[2*i+1])
			if codec&codecBits == codecNone {
				length, n := binary.Varint(records)
				var r kmsg.Record
				require.NoError(t, r.ReadFrom(records[:n+int(length)]))
				require.Equal(t, firstTimestamp+r.TimestampDelta64, seen[2*i+1])
				records = records[n+int(length):]
			}
		}
		require.Equal(t, largest, times.Max)
	})
}
