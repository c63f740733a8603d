package store

import (
	"encoding/hex"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// twins are two logs that take the same batches, of which one is merged now and then: every
// read of it must find the records that the same read of the other finds.
type twins struct {
	t             *testing.T
	rand          *rand.Rand
	s             *Store
	plain, merged LogKey
	now           int64
	merges        int
}

func newTwins(t *testing.T, seed uint64) *twins {
	w := newWorld(t, seed, 2)
	return &twins{t: t, rand: w.rand, s: w.s, plain: w.logs[0].key, merged: w.logs[1].key, now: w.now}
}

func (w *twins) log(tx *ReadTx, k LogKey) Log {
	l, ok, err := tx.Log(k)
	require.NoError(w.t, err)
	require.True(w.t, ok)
	return l
}

// commit appends n batches to both logs, each in a file of its own.
func (w *twins) commit(tx *WriteTx, n int) {
	for range n {
		w.now += w.rand.Int64N(5)
		b := Batch{ByteSize: 1 + w.rand.Int64N(1000), Magic: 2, LogAppendTimestamp: w.now, BatchMaxTimestamp: w.now - 500 + w.rand.Int64N(1000)}
		if w.rand.IntN(9) == 0 {
			b.BatchMaxTimestamp = -1
		}
		offsets := 1 + w.rand.Int64N(20)
		for _, k := range []LogKey{w.plain, w.merged} {
			l := w.log(&tx.ReadTx, k)
			b.FileID = tx.NextFileID()
			require.NoError(w.t, tx.AppendBatch(&l, b, offsets))
			require.NoError(w.t, tx.PutLog(k, l))
			w.file(tx, b.FileID, 1)
		}
	}
}

func (w *twins) file(tx *WriteTx, id uint64, batches int64) {
	require.NoError(w.t, tx.CreateFile(File{ID: id, ObjectKey: fmt.Sprintf("wal/%d", id), Reason: FileReasonProduce, BatchCount: batches}, Replay{}))
}

// merge replaces up to n of the oldest batches of a level by one in a new file, or moves the
// oldest one on where it lies.
func (w *twins) merge(tx *WriteTx, level int, n int64) {
	l := w.log(&tx.ReadTx, w.merged)
	if n = min(n, l.BatchesOfLevel(level)); n == 0 {
		return
	}
	into := w.combined(tx, &l, level, n)
	if n > 1 {
		into.FileID = tx.NextFileID()
	}
	require.NoError(w.t, tx.MergeBatches(&l, level, n, into, w.now))
	require.NoError(w.t, tx.PutLog(w.merged, l))
	if n > 1 {
		w.file(tx, into.FileID, 1)
	}
	w.merges++
}

func (w *twins) combined(tx *WriteTx, l *Log, level int, n int64) Batch {
	c := tx.LevelBatches(l, level)
	require.True(w.t, c.Next())
	into := *c.Batch()
	for range n - 1 {
		require.True(w.t, c.Next())
		b := c.Batch()
		into.BatchMaxTimestamp = max(into.Timestamp(), b.Timestamp())
		into.LastOffset, into.LogAppendTimestamp = b.LastOffset, b.LogAppendTimestamp
		into.ByteSize += b.ByteSize
	}
	return into
}

// trim removes what ends below an offset from the merged log, and then from the other one
// what the merged one has no records of any more.
func (w *twins) trim(tx *WriteTx, below, limit int64) {
	for _, k := range []LogKey{w.merged, w.plain} {
		l := w.log(&tx.ReadTx, k)
		_, err := tx.TrimBatches(&l, w.now, limit, func(b *Batch) bool { return b.LastOffset < below })
		require.NoError(w.t, err)
		l.LogStartOffset = w.first(&tx.ReadTx, &l)
		require.NoError(w.t, tx.PutLog(k, l))
		below, limit = l.LogStartOffset, 1<<40
	}
}

func (w *twins) first(tx *ReadTx, l *Log) int64 {
	c := tx.Batches(l, 0)
	if !c.Next() {
		require.NoError(w.t, c.Err())
		return l.HighWatermark
	}
	return c.Batch().BaseOffset
}

// verify compares the logs, read by offset, by time and by the largest time.
func (w *twins) verify(tx *ReadTx) {
	plain, merged := w.log(tx, w.plain), w.log(tx, w.merged)
	require.Equal(w.t, plain.HighWatermark, merged.HighWatermark)
	require.Equal(w.t, plain.ByteSize, merged.ByteSize)
	require.Equal(w.t, plain.LogStartOffset, merged.LogStartOffset)
	if c := tx.Batches(&merged, 0); c.Next() {
		require.Equal(w.t, c.Batch().Timestamp(), merged.EarliestBatchTimestamp)
	}
	w.verifyFrom(tx, &merged, plain.LogStartOffset)
	w.verifyFrom(tx, &merged, w.rand.Int64N(merged.HighWatermark+2))
	for range 4 {
		ms := w.now - 4000 + w.rand.Int64N(5000)
		want, found, err := tx.FirstBatchAtOrAfter(&plain, ms)
		require.NoError(w.t, err)
		got, ok, err := tx.FirstBatchAtOrAfter(&merged, ms)
		require.NoError(w.t, err)
		w.covers(want, found, got, ok)
	}
	want, found, err := tx.MaxTimestampBatch(&plain)
	require.NoError(w.t, err)
	got, ok, err := tx.MaxTimestampBatch(&merged)
	require.NoError(w.t, err)
	w.covers(want, found, got, ok)
	require.Equal(w.t, want.Timestamp(), got.Timestamp())
}

func (w *twins) covers(want Batch, found bool, got Batch, ok bool) {
	require.Equal(w.t, found, ok)
	require.True(w.t, got.BaseOffset <= want.BaseOffset && want.LastOffset <= got.LastOffset, "%+v is not in %+v", want, got)
}

// verifyFrom reads to the end without a gap, from the batch that holds the offset on.
func (w *twins) verifyFrom(tx *ReadTx, l *Log, from int64) {
	c := tx.Batches(l, from)
	next := int64(-1)
	for c.Next() {
		b := c.Batch()
		if next < 0 {
			require.LessOrEqual(w.t, b.BaseOffset, max(from, l.LogStartOffset))
			require.GreaterOrEqual(w.t, b.LastOffset, from)
		} else {
			require.Equal(w.t, next, b.BaseOffset)
		}
		next = b.LastOffset + 1
	}
	require.NoError(w.t, c.Err())
	if l.Batches() > 0 && from < l.HighWatermark {
		require.Equal(w.t, l.HighWatermark, next)
	}
}

var mergeSeed = flag.Uint64("merge.seed", 0, "seed of the logs that are merged at random; 0: any")

func TestMergedLogReadsAsIfItWereNot(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: compares many reads of a merged log with those of a plain one")
	}
	seed := *mergeSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	w := newTwins(t, seed)
	for range 250 {
		update(t, w.s, func(tx *WriteTx) {
			for range 1 + w.rand.IntN(4) {
				switch w.rand.IntN(8) {
				case 0, 1, 2:
					w.commit(tx, 1+w.rand.IntN(60))
				case 3:
					w.trim(tx, w.rand.Int64N(w.log(&tx.ReadTx, w.merged).HighWatermark+1), 1+w.rand.Int64N(50))
				default:
					w.merge(tx, w.rand.IntN(MergeLevels), 1+w.rand.Int64N(30))
				}
			}
			w.verify(&tx.ReadTx)
		})
		view(t, w.s, w.verify)
	}
	require.Greater(t, w.merges, 100)
	update(t, w.s, func(tx *WriteTx) {
		w.trim(tx, 1<<40, 1<<40)
		require.Zero(t, tx.meta.Totals.Batches)
		require.Zero(t, tx.meta.Totals.FilesUploaded)
	})
}

// mergedLog has batches of every level.
func mergedLog(t *testing.T) *twins {
	w := newTwins(t, 7)
	update(t, w.s, func(tx *WriteTx) {
		w.commit(tx, 600)
		for range 280 {
			w.merge(tx, 0, 2)
		}
		w.merge(tx, 1, 9)
		w.merge(tx, 1, 9)
		w.merge(tx, 2, 1)
	})
	return w
}

func TestCheckFindsDamageOfMergedBatches(t *testing.T) {
	w := mergedLog(t)
	reopen(t, w.s) // what it wrote is in the file
	for name, c := range map[string]struct {
		damage func(*Log)
		want   string
	}{
		"id of another list": {func(l *Log) { l.merged[1].id = l.ID }, "is used twice"},
		"rows":               {func(l *Log) { l.merged[0].next++ }, "next row is"},
		"end":                {func(l *Log) { l.merged[0].end++ }, "high_watermark is"},
		"open group":         {func(l *Log) { l.merged[0].open[0].max++ }, "of level 0: stored"},
		"order of the lists": {func(l *Log) { l.merged[0], l.merged[2] = l.merged[2], l.merged[0] }, "offset behind merged batches"},
		"earliest timestamp": {func(l *Log) { l.EarliestBatchTimestamp++ }, "earliest timestamp"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "damaged.db")
			copyFile(t, w.s.Path(), path)
			s, err := Open(path, Options{Sync: SyncNever})
			require.NoError(t, err)
			update(t, s, func(tx *WriteTx) {
				l := w.log(&tx.ReadTx, w.merged)
				lists := *l.merged
				l.merged = &lists
				c.damage(&l)
				require.NoError(t, tx.PutLog(w.merged, l))
			})
			require.NoError(t, s.Close())
			r, err := Check(path)
			require.NoError(t, err)
			require.Contains(t, joined(r), c.want)
		})
	}
}

// The row of a log with merged batches is in the files of running clusters.
func TestRowOfAMergedLog(t *testing.T) {
	l := Log{ID: 3, HighWatermark: 900, ByteSize: 70, RemoteLogStartOffset: Absent, FirstRow: 5, NextRow: 9, merged: &mergedLists{
		{id: 8, first: 1, next: 4, end: 800, open: [groupLevels]timeGroup{{1000, 10}, {2000, 20}}},
		{},
		{id: 9, next: 2, end: 300},
	}}
	const golden = "0300880e8c0100010000000509000000000003080104c00cd00f14a01f28000900" + "02d80400000000"
	row := appendLog(nil, &l)
	require.Equal(t, golden, hex.EncodeToString(row))
	read, err := decodeLog(nil, row)
	require.NoError(t, err)
	require.Equal(t, l, read)
	l.merged = nil
	require.Equal(t, golden[:34], hex.EncodeToString(appendLog(nil, &l)), "without merged batches it is the row of earlier releases")
}
