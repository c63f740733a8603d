package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// beginEpoch goes through the logs two at a time.
func (w *world) beginEpoch(epoch int32) {
	update(w.t, w.s, func(tx *WriteTx) { require.NoError(w.t, tx.SetLineage(Lineage{LeaderEpoch: epoch})) })
	for next := new(LogKey); next != nil; {
		update(w.t, w.s, func(tx *WriteTx) {
			var err error
			next, err = tx.BeginLeaderEpoch(*next, 2)
			require.NoError(w.t, err)
		})
	}
}

func TestEveryLogBeginsTheLeaderEpoch(t *testing.T) {
	w := newWorld(t, 1, 7)
	update(t, w.s, func(tx *WriteTx) {
		w.commit(tx, 40)
		topic, _, err := tx.Topic(topicID(1))
		require.NoError(t, err)
		require.NoError(t, tx.TrashTopic(topicID(1), topic, w.now, w.now+1))
	})
	before := metaOf(t, w.s).Digest
	w.beginEpoch(5)
	w.beginEpoch(9) // as after a killed recovery
	reopen(t, w.s)
	require.NotEqual(t, before, metaOf(t, w.s).Digest)
	view(t, w.s, func(tx *ReadTx) {
		for _, p := range w.logs {
			l := w.log(tx, p)
			require.Equal(t, LeaderEpochs{{9, l.HighWatermark}}, l.LeaderEpochs())
			row, err := logValues(nil, appendLog(nil, &l))
			require.NoError(t, err)
			require.Equal(t, l.LeaderEpochs(), row["leader_epochs"])
		}
	})
}

func TestMergedListsAndEpochsShareARow(t *testing.T) {
	for _, merged := range []*mergedLists{nil, {{id: 2, next: 1, end: 4}}} {
		want := Log{ID: 1, merged: merged, epochs: &LeaderEpochs{{3, 0}, {31_000_000, 4}}}
		got, err := decodeLog(nil, appendLog(nil, &want))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

// However many restores follow, no epoch seems to end later than it did.
func TestFullHistoryHidesNoTruncation(t *testing.T) {
	var l Log
	const epochs = 3 * maxLeaderEpochs
	for epoch := range int32(epochs) {
		l.HighWatermark += 10
		l.beginEpoch(epoch + 1)
	}
	h := l.LeaderEpochs()
	require.Len(t, h, maxLeaderEpochs)
	for epoch := range int32(epochs) {
		found, end := h.End(epoch, l.HighWatermark)
		if epoch > epochs-maxLeaderEpochs {
			require.Equal(t, []int64{int64(epoch), 10 * int64(epoch+1)}, []int64{int64(found), end})
			require.Equal(t, epoch, h.At(end-1))
		} else {
			require.Equal(t, []int64{0, 10}, []int64{int64(found), end})
		}
	}
}

func TestCheckFindsWrongLeaderEpochs(t *testing.T) {
	for problem, h := range map[string]LeaderEpochs{
		"leader epoch 2 at offset 5 is out of order": {{3, 0}, {2, 5}},
		"leader epoch 4 at offset 0 is out of order": {{3, 0}, {4, 0}},
		"leader epoch 8 at offset 0 is beyond":       {{8, 0}},
		"leader epoch 7 at offset 11 is beyond":      {{7, 11}},
	} {
		c := checker{report: &Report{}, leaderEpoch: 7}
		c.checkLeaderEpochs(LogKey{}, &Log{HighWatermark: 10, epochs: &h})
		require.ErrorContains(t, c.report.Err(), problem)
	}
}

func TestLogCreatedAfterARestoreBeginsInItsEpoch(t *testing.T) {
	w := newWorld(t, 1, 1)
	update(t, w.s, func(tx *WriteTx) {
		k := LogKey{topicID(9), 0}
		require.NoError(t, tx.PutTopic(k.Topic, Topic{Name: "later", Origin: OriginDiskless}))
		require.NoError(t, tx.SetLineage(Lineage{LeaderEpoch: 5}))
		require.NoError(t, tx.CreateLog(k, NewLog(0, 0)))
		l, _, err := tx.Log(k)
		require.NoError(t, err)
		require.Equal(t, LeaderEpochs{{5, 0}}, l.LeaderEpochs())
	})
}
