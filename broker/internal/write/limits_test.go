package write

import (
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func TestABatchThatWouldFailACommitIsRefusedAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWritten()
		w.send(-1, time.Minute)
		w.send(0, time.Minute)
		w.settle()
		require.Equal(t, map[int32][]int16{-1: {kerr.InvalidRecord.Code}, 0: {0}}, w.codes)
		require.Equal(t, [][]int32{{0}}, w.plane.asked)
	})
}

func TestTheLongestCommitIsWithinWhatIsAssumed(t *testing.T) {
	state, err := store.Open(filepath.Join(t.TempDir(), "state.db"), store.Options{Sync: store.SyncNever})
	require.NoError(t, err)
	defer state.Close()
	require.NoError(t, state.Update(func(tx *store.WriteTx) error { tx.SetFeatureLevel(ops.FeatureLevel); return nil }))
	const long = math.MinInt64
	batch := ops.CommitBatch{TopicID: store.TopicID{1}, Partition: math.MaxInt32, Magic: 2,
		ByteOffset: long, ByteSize: long, BaseOffset: 0, LastOffset: long, TimestampType: 1, BatchMaxTimestamp: long,
		ProducerID: long, ProducerEpoch: math.MaxInt16, BaseSequence: math.MaxInt32, LastSequence: math.MaxInt32, BeginsProducer: true,
		TransactionalID: "", AddsPartition: false, ChecksNumber: false, TransactionNumber: 0}
	for _, test := range []struct{ batches, idBytes int }{
		{1, 0}, {objectBatches, 0}, {2000, 1}, {2000, transactionalIDBytes - 1}, {200, ops.MaxTransactionalIDBytes},
	} {
		batch.TransactionalID = strings.Repeat("\x01", test.idBytes)
		if test.idBytes > 0 {
			batch.AddsPartition, batch.ChecksNumber, batch.TransactionNumber = true, true, math.MaxInt64
		}
		batches := test.batches * (&Batch{TransactionalID: batch.TransactionalID}).weight()
		r := &ops.CommitFileRequest{ObjectKey: strings.Repeat("k", 200), Format: 1, UploaderBrokerID: math.MaxInt32, FileSize: long,
			Batches: slices.Repeat([]ops.CommitBatch{batch}, test.batches)}
		var entry []byte
		require.NoError(t, state.View(func(tx *store.ReadTx) error {
			command, err := r.Begin(ops.DefaultSettings()).Next(tx, 0)
			require.NoError(t, err)
			entry, err = ops.Encode(command, long)
			return err
		}))
		require.LessOrEqual(t, len(entry), commitBytes+batches*entryBatchBytes)
		request, err := wire.Append(wire.JSON, nil, r)
		require.NoError(t, err)
		require.LessOrEqual(t, len(request), commitBytes+batches*requestBatchBytes)
	}
}
