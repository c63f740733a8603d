package broker

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/recordbatch/batchtest"
)

func TestStrangeBatchesAreRefused(t *testing.T) {
	config, now := DefaultConfig(), time.UnixMilli(1_700_000_000_000)
	c := config.accepted(nil)
	flipped := batchtest.Of(3, nil)
	flipped[len(flipped)-1]++
	for name, test := range map[string]struct {
		sent []byte
		want *kerr.Error
	}{
		"whole":            {batchtest.Of(3, nil), nil},
		"nothing":          {nil, kerr.CorruptMessage},
		"cut short":        {batchtest.Of(3, nil)[:70], kerr.CorruptMessage},
		"a flipped bit":    {flipped, kerr.CorruptMessage},
		"old format":       {batchtest.Of(1, func(b *kmsg.RecordBatch) { b.Magic = 1 }), kerr.UnsupportedForMessageFormat},
		"two batches":      {slices.Concat(batchtest.Of(1, nil), batchtest.Of(1, nil)), kerr.InvalidRecord},
		"no record":        {batchtest.Of(0, nil), kerr.InvalidRecord},
		"a gap":            {batchtest.Of(3, func(b *kmsg.RecordBatch) { b.LastOffsetDelta = 5 }), kerr.InvalidRecord},
		"unknown codec":    {batchtest.Of(3, func(b *kmsg.RecordBatch) { b.Attributes = 5 }), kerr.InvalidRecord},
		"of a transaction": {batchtest.Of(3, func(b *kmsg.RecordBatch) { b.Attributes = 1 << 4 }), kerr.InvalidRecord},
		"microseconds":     {batchtest.Of(3, func(b *kmsg.RecordBatch) { b.MaxTimestamp = now.UnixMicro() }), kerr.InvalidTimestamp},
		"half an hour off": {batchtest.Of(3, func(b *kmsg.RecordBatch) { b.MaxTimestamp = now.Add(30 * time.Minute).UnixMilli() }), nil},
		"too large":        {batchtest.Of(1, func(b *kmsg.RecordBatch) { b.Records = make([]byte, c.maxBytes) }), kerr.MessageTooLarge},
	} {
		t.Run(name, func(t *testing.T) {
			_, problem := c.checkBatch(test.sent, now)
			require.Equal(t, test.want, problem)
		})
	}
}

func FuzzBatch(f *testing.F) {
	f.Add([]byte(batchtest.Of(3, nil)))
	config := DefaultConfig()
	c := config.accepted(nil)
	f.Fuzz(func(_ *testing.T, sent []byte) {
		if batch, problem := c.checkBatch(sent, time.UnixMilli(0)); problem == nil {
			_ = batch.EachRecord(func(int64, int64) bool { return true })
		}
	})
}
