package datadir

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func mustRestore(t *testing.T, s *store.Store, o GapOptions) {
	gaps, err := newGapSizer(s, o, t.TempDir())
	require.NoError(t, err)
	_, err = beginLineage(s, nil, store.RestoreOrigin{Backup: true}, gaps)
	require.NoError(t, err)
}

// gapsOf returns how many offsets each partition of the topic orders has in gaps.
func gapsOf(t *testing.T, s *store.Store) (offsets []int64) {
	require.NoError(t, s.View(func(tx *store.ReadTx) error {
		return tx.LogsOfTopic(orders, -1, func(_ store.LogKey, l *store.Log) (bool, error) {
			offsets = append(offsets, l.LeaderEpochs().GapOffsets(0, l.HighWatermark))
			return true, nil
		})
	}))
	return offsets
}

// appendNow appends a row with some offsets to partition 0 of the topic orders.
func appendNow(t *testing.T, s *store.Store, offsets int64) {
	require.NoError(t, s.Update(func(tx *store.WriteTx) error {
		key := store.LogKey{Topic: orders}
		l, _, err := tx.Log(key)
		now := time.Now()
		file := store.File{ID: tx.NextFileID(), ObjectKey: now.String(), Reason: store.FileReasonProduce, BatchCount: 1}
		tx.CreateInlineFile(file, store.Replay{}, []byte("records"), []store.LogKey{key})
		err = errors.Join(err, tx.AppendBatch(&l, store.Batch{FileID: file.ID, ByteSize: 7, LogAppendTimestamp: now.UnixMilli()}, offsets))
		return errors.Join(err, tx.PutLog(key, l))
	}))
}

func TestGapGrowsWithRateAndTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := formerState(t, ops.FeatureLevel, 2, 0)
		for _, offsets := range []int64{10, 50_000, 10} { // the peak is 5,000 a second
			time.Sleep(time.Hour)
			appendNow(t, s, offsets)
		}
		time.Sleep(100 * time.Second)
		mustRestore(t, s, GapOptions{ExtraOffsets: 7})
		first := []int64{store.MinOffsetGap + 4*5000*100 + 7, store.MinOffsetGap + 4*256*100 + 7}
		require.Equal(t, first, gapsOf(t, s))

		time.Sleep(time.Second)
		mustRestore(t, s, GapOptions{})
		second := []int64{first[0] + store.MinOffsetGap + 4*5000, first[1] + store.MinOffsetGap + 4*256}
		require.Equal(t, second, gapsOf(t, s), "the first gap grows, and does not count as a rate")
	})
}

func TestGapHasALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := formerState(t, ops.FeatureLevel, 1, 0)
		appendNow(t, s, 1<<60)
		time.Sleep(time.Hour)
		mustRestore(t, s, GapOptions{ExtraOffsets: MaxExtraOffsets})
		require.Equal(t, []int64{maxOffsetGap}, gapsOf(t, s))
	})
}

func TestGapReachesEveryPartitionAtEveryLevel(t *testing.T) {
	for _, level := range []uint64{1, ops.PreviousFeatureLevel, ops.FeatureLevel} {
		s := formerState(t, level, logsPerGapFile+1, 0)
		appendNow(t, s, 1)
		mustRestore(t, s, GapOptions{})
		for partition, offsets := range gapsOf(t, s) {
			require.GreaterOrEqual(t, offsets, int64(store.MinOffsetGap), "level %d, partition %d", level, partition)
		}
	}
}

func TestLaterPartitionsAreAddedAtEveryLevel(t *testing.T) {
	for _, level := range []uint64{ops.PreviousFeatureLevel, ops.FeatureLevel} {
		s := formerState(t, level, 1, 0)
		var known KnownEnds
		known.add(store.LogKey{Topic: orders, Partition: 1}, knownEnd{offset: 1 << 30, atMs: time.Now().UnixMilli()})
		known.add(store.LogKey{Topic: store.TopicID{9}}, knownEnd{offset: 1}) // a later topic stays lost
		findShortGap := func() (short *ShortGap) {
			require.NoError(t, s.View(func(tx *store.ReadTx) (err error) {
				short, err = known.FindShortGap(tx)
				return err
			}))
			return short
		}
		require.Equal(t, &ShortGap{Topic: "orders", Partition: 1, KnownEnd: 1 << 30}, findShortGap())

		mustRestore(t, s, GapOptions{FindEnds: func(_ *store.Store, _ string, ends *KnownEnds) error {
			*ends = known
			return nil
		}})
		require.Len(t, gapsOf(t, s), 2)
		require.Nil(t, findShortGap())
	}
}

func TestOnlyTopicsThatCanAssignOffsetsGetAGap(t *testing.T) {
	require.True(t, assignsOffsets(&store.Topic{Deleted: true, PurgeAt: 1}), "in the trash")
	require.False(t, assignsOffsets(&store.Topic{Deleted: true}))
	require.False(t, assignsOffsets(&store.Topic{Migration: &store.Migration{Stage: store.StageClassic}}))
	require.True(t, assignsOffsets(&store.Topic{Migration: &store.Migration{Stage: store.StagePrefixWaitingForUpload}}))
}
