package store

import (
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

var compactedLog = LogKey{TopicID{0xfc, 15: 1}, 0}

// sampleCompaction leaves a log in the middle of its second pass: with a batch of that pass, a clean one, and a dirty one
// that the first pass has cut.
func sampleCompaction(t testing.TB, tx *WriteTx) {
	const now = 1_700_000_000_300
	require.NoError(t, tx.PutTopic(compactedLog.Topic, Topic{Name: "compacted", Origin: OriginDiskless, CreatedAt: 5, CompactedSince: now,
		Config: map[string]string{"cleanup.policy": "compact"}}))
	require.NoError(t, tx.CreateLog(compactedLog, NewLog(0, 0)))
	l, _, err := tx.Log(compactedLog)
	require.NoError(t, err)
	batch := func(key string, base, last, size int64) Batch {
		id := tx.NextFileID()
		require.NoError(t, tx.CreateFile(File{ID: id, ObjectKey: key, Reason: FileReasonMerge, CommittedAt: now, Size: size, BatchCount: 1}, Replay{ClockMs: now}))
		return Batch{FileID: id, BaseOffset: base, LastOffset: last, ByteSize: size, Magic: 2, LogAppendTimestamp: now, BatchMaxTimestamp: now - last}
	}
	require.NoError(t, tx.AppendBatch(&l, batch("dirty", 0, 29, 3000), 30))
	first := batch("clean/0", 0, 9, 100)
	require.NoError(t, tx.RewriteBatches(&l, Rewrite{Part: 1000, Into: first}, now))
	require.NoError(t, tx.RewriteBatches(&l, Rewrite{Part: 1000, Into: batch("clean/1", 10, 19, 200)}, now))
	l.EndPass()
	require.NoError(t, tx.RewriteBatches(&l, Rewrite{Whole: 1, Stays: true, Into: first}, now))
	l.SetCompaction(Compaction{CleanBytes: l.Compaction().CleanBytes, CompactedAt: now, DirtySince: now - 1, AbortsFrom: 15, Unread: 15,
		Horizons: []Horizon{{4, now - 9}, {12, now}},
		Pass:     CompactionPass{Number: now + 1, Running: true, RenewedAt: now + 2, DueSince: now, End: 30, ExpiredBelow: 4, TombstonesEnd: 8, Unread: AllRead}})
	require.NoError(t, tx.PutLog(compactedLog, l))
}

func TestCheckFindsDamageOfCompaction(t *testing.T) {
	for says, damage := range map[string]func(*Compaction){
		"clean_bytes":                  func(c *Compaction) { c.CleanBytes++ },
		"none is running":              func(c *Compaction) { c.Pass.Running = false },
		"at offset 3 is out of order":  func(c *Compaction) { c.Horizons = []Horizon{{4, 1}, {3, 2}} },
		"at offset 5 is out of order":  func(c *Compaction) { c.Horizons = []Horizon{{4, 2}, {5, 1}} },
		"at offset 31 is out of order": func(c *Compaction) { c.Horizons = []Horizon{{31, 1}} },
	} {
		s, err := Open(filepath.Join(t.TempDir(), "damaged.db"), Options{Sync: SyncNever})
		require.NoError(t, err)
		update(t, s, func(tx *WriteTx) {
			sampleCompaction(t, tx)
			l, _, err := tx.Log(compactedLog)
			require.NoError(t, err)
			state := l.Compaction()
			damage(&state)
			l.SetCompaction(state)
			require.NoError(t, tx.PutLog(compactedLog, l))
		})
		require.NoError(t, s.Close())
		r, err := Check(s.Path())
		require.NoError(t, err)
		require.Len(t, r.Problems, 1, says)
		require.Contains(t, joined(r), says)
	}
}

// compact has a pass over the merged log rewrite its next batch: as it is, with another time, cut, or as the extension of the last.
func (w *twins) compact(tx *WriteTx) {
	l := w.log(&tx.ReadTx, w.merged)
	c := tx.BatchesAhead(&l)
	require.True(w.t, c.Next())
	r := Rewrite{Whole: 1, Into: *c.Batch(), Stays: w.rand.IntN(4) == 0}
	last, extends, err := tx.LastCompacted(&l)
	require.NoError(w.t, err)
	if b := &r.Into; !r.Stays {
		if b.LastOffset > b.BaseOffset && b.ByteSize > 1 && w.rand.IntN(4) == 0 {
			r.Whole, r.Part, b.LastOffset = 0, b.ByteSize/2, b.BaseOffset
		}
		b.BatchMaxTimestamp = b.Timestamp() - w.rand.Int64N(3000)
		if extends && w.rand.IntN(8) == 0 {
			b.FileID, b.BaseOffset, b.BatchMaxTimestamp = last.FileID, last.BaseOffset, max(b.Timestamp(), last.Timestamp())
		} else {
			b.FileID = tx.NextFileID()
			w.file(tx, b.FileID, 1)
		}
	}
	require.NoError(w.t, tx.RewriteBatches(&l, r, w.now))
	require.NoError(w.t, tx.PutLog(w.merged, l))
}

// verifyTimes compares look-ups by time with a scan.
func (w *twins) verifyTimes(tx *ReadTx) {
	l, all := w.log(tx, w.merged), []Batch{}
	w.verifyFrom(tx, &l, l.LogStartOffset)
	for c := tx.Batches(&l, 0); c.Next(); {
		all = append(all, *c.Batch())
	}
	require.Equal(w.t, all[0].Timestamp(), l.EarliestBatchTimestamp)
	firstAt := func(ms int64) Batch {
		for _, b := range all {
			if b.Timestamp() >= ms {
				return b
			}
		}
		return Batch{}
	}
	newest := all[0].Timestamp()
	for _, b := range all {
		newest = max(newest, b.Timestamp())
	}
	got, _, err := tx.MaxTimestampBatch(&l)
	require.NoError(w.t, err)
	require.Equal(w.t, firstAt(newest), got)
	for range 8 {
		ms := all[w.rand.IntN(len(all))].Timestamp() + w.rand.Int64N(2)
		got, _, err := tx.FirstBatchAtOrAfter(&l, ms)
		require.NoError(w.t, err)
		require.Equal(w.t, firstAt(ms), got, "at %d", ms)
	}
}

// The two lists of compaction are used in turn, and each time have several timestamp groups of other offsets.
func TestLookupsByTimeOverSeveralPasses(t *testing.T) {
	seed := *mergeSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	w := newTwins(t, seed)
	change := func(fn func(*Log)) {
		update(t, w.s, func(tx *WriteTx) {
			l := w.log(&tx.ReadTx, w.merged)
			fn(&l)
			require.NoError(t, tx.PutLog(w.merged, l))
		})
	}
	update(t, w.s, func(tx *WriteTx) { w.commit(tx, 400) })
	for range 4 {
		update(t, w.s, func(tx *WriteTx) {
			w.commit(tx, 150)
			w.merge(tx, 0, 20)
		})
		var end int64
		change(func(l *Log) { end = l.HighWatermark - 300 })
		for done := false; !done; {
			update(t, w.s, func(tx *WriteTx) {
				for i := 0; i < 40 && !done; i++ {
					w.compact(tx)
					l := w.log(&tx.ReadTx, w.merged)
					done = l.level(levelPass).HighWatermark >= end && l.CleanEnd() == 0
				}
				if w.rand.IntN(8) == 0 {
					w.trim(tx, end, 5)
				}
				w.verifyTimes(&tx.ReadTx)
			})
		}
		change(func(l *Log) {
			require.Greater(t, l.BatchesOfLevel(levelPass), int64(256))
			l.EndPass()
		})
		view(t, w.s, w.verifyTimes)
	}
}
