package merge

import (
	"encoding/binary"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// transactor commits transactions over all partitions of a world.
type transactor struct {
	*world
	producer ops.InitProducerResponse
}

func newTransactor(t *testing.T, partitions int) *transactor {
	w := newWorld(t, partitions, nil)
	require.NoError(t, w.state.Update(func(tx *store.WriteTx) error {
		tx.SetFeatureLevel(ops.TransactionsLevel)
		return nil
	}))
	return &transactor{
		w, *w.do(&ops.InitProducerRequest{TransactionalID: "a", TimeoutMs: math.MaxInt32,
			ProducerID: -1, ProducerEpoch: -1}).(*ops.InitProducerResponse),
	}
}

// transact leaves a record of so many bytes in each partition, and a marker behind it.
func (w *transactor) transact(size int, inline bool) {
	all := make([]int, len(w.written))
	for p := range all {
		all[p] = p
	}
	r := w.file(sourceKey(w.commits), size, 0, all...)
	for i := range r.Batches {
		b := &r.Batches[i]
		b.TransactionalID, b.AddsPartition, b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.LastSequence =
			"a", true, w.producer.ProducerID, w.producer.ProducerEpoch, 0, 0
	}
	if !inline {
		w.putObject(r.ObjectKey, r.Bytes)
		r.Bytes = nil
	}
	w.do(r)
	ended := w.do(&ops.EndTransactionRequest{TransactionalID: "a",
		ProducerID: w.producer.ProducerID, ProducerEpoch: w.producer.ProducerEpoch,
		Commit: true, BumpEpoch: true}).(*ops.EndTransactionResponse)
	require.Equal(w.t, ops.None, ended.Error)
	w.producer.ProducerID, w.producer.ProducerEpoch = ended.ProducerID, ended.ProducerEpoch
}

// verifyPairs reads a partition from its objects: each record is there once, with a marker behind it.
func (w *transactor) verifyPairs(partition int32) {
	offset := int64(0)
	for _, row := range w.found(partition) {
		content := w.content(row.ObjectKey)[row.ByteOffset:][:row.ByteSize]
		require.NoError(w.t, recordbatch.CheckRow(content, row.LastOffset-row.BaseOffset+1))
		for b, rest, ok := recordbatch.Cut(content); ok; b, rest, ok = recordbatch.Cut(rest) {
			require.Equal(w.t, offset%2 == 1, b.IsControl(), "offset %d", offset)
			if !b.IsControl() {
				require.EqualValues(w.t, offset/2, binary.BigEndian.Uint64(b[len(b)-8:]))
			}
			offset++
		}
	}
	require.Equal(w.t, 2*w.written[partition], offset)
}

func TestInlineTransactionsBecomeOneRow(t *testing.T) {
	w := newTransactor(t, 3)
	for range 200 {
		w.transact(100, true)
	}
	require.Equal(t, GatherTotals{Objects: 1, Bytes: 600 * (100 + store.MarkerBytes), Replaced: 1200}, w.gather(time.Minute))
	for p := range 3 {
		require.EqualValues(t, 1, w.rows(p))
		w.verifyPairs(int32(p))
	}
}

func TestMarkerCountsOnceForEachPartition(t *testing.T) {
	const partitions = 50
	w := newTransactor(t, partitions)
	for range 10 {
		w.transact(100, false)
	}
	next := gatheredObject{maxBytes: 3 * partitions * store.MarkerBytes, maxBatches: 10_000}
	require.NoError(t, w.state.View(func(tx *store.ReadTx) error {
		objects, err := next.fill(tx, &roundProgress{logs: map[store.LogKey]uint64{}})
		require.Len(t, objects[0].body, 3*partitions*store.MarkerBytes)
		return err
	}))
}

// noInline is a cluster that has turned inline writes off.
type noInline struct{ *world }

func (noInline) Settings() ops.Settings { return ops.Settings{Limits: ops.DefaultLimits()} }

func TestMarkersWaitAMinuteAlsoWithoutInlineWrites(t *testing.T) {
	w := newTransactor(t, 1)
	w.transact(100, false)
	require.Zero(t, w.gatherBy(noInline{w.world}, time.Second))
	require.EqualValues(t, 1, w.gatherBy(noInline{w.world}, time.Minute).Replaced)
}

// The last level takes MaxReplaced rows into one. So a year has fewer than 100,000 if the level before it gets few enough.
func TestTenTransactionsASecond(t *testing.T) {
	const partitions, aYear = 2, 365 * 24 * 60
	minutes := 4
	if testing.Short() {
		minutes = 1
	}
	w := newTransactor(t, partitions)
	for tick := range (minutes + 2) * 600 {
		if tick < minutes*600 {
			w.transact(100, false)
		}
		w.clock.Advance(100 * time.Millisecond)
		if tick%100 == 99 {
			w.gather(0)
			w.once()
		}
	}
	_, all := w.bucket.counts()
	rows := w.rowsOfLevel(2) / partitions
	t.Logf("%d transactions: %d rows, %d of them at level 2; %d GETs, %d merged objects",
		minutes*600, w.rows(0), rows, all, w.mergedObjects())
	require.Less(t, w.rowsOfLevel(0)+w.rowsOfLevel(1), int64(partitions*maxDepth))
	require.Less(t, rows*aYear/int64(minutes)/ops.MaxReplaced, int64(25_000))
	require.Less(t, all, minutes*630, "a GET for each produced object, and a few of the markers")
	for p := range int32(partitions) {
		w.verifyPairs(p)
	}
}
