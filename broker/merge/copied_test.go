package merge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/internal/migration/copier/copytest"
	"github.com/cpnode/cpnode/broker/merge/internal/mergetest"
	"github.com/cpnode/cpnode/ops"
)

func newCopied(t *testing.T, config map[string]string) *compacted {
	w := &compacted{world: &world{World: mergetest.NewCopy(t, config)}}
	merging, compacting := DefaultConfig(), DefaultCompactConfig()
	merging.MaxDeadAge, compacting.MemoryBytes, compacting.MaxBytesPerSecond = time.Hour, 1<<20, 0
	w.merger = New(merging, w.world, w.Read, w.Bucket, w.KeyPrefix, w.Deps())
	w.compactor = NewCompactor(compacting, w, w.Bucket, w.KeyPrefix, w.Deps())
	w.scaleDown()
	w.followStart(copytest.LogStart)
	object, commit := copytest.Log(mergetest.Topic)
	commit.ObjectKey = mergetest.SourceKey(1)
	w.PutObject(commit.ObjectKey, object)
	w.Do(commit)
	w.merger.sizes.window = 2 * commit.FileSize // one object is then worth a sweep
	w.RequireRecords("12:k2=v12 13:k3=v13 25:k5=v25 29:k9=v29 30:k0=v30 31:k1=v31 32:k2=v32 34:k4=v34 36:k6=v36")
	return w
}

func (w *world) followStart(offset int64) {
	w.Do(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: mergetest.Topic, Offset: offset, FollowsSource: true}}})
}

func TestCopiedRowsAreMergedAndReclaimed(t *testing.T) {
	w := newCopied(t, nil)
	committed, all := w.Consume(0, true), w.Consume(0, false)
	w.pass(time.Hour)
	require.EqualValues(t, 1, w.Rows(0))
	require.Equal(t, committed, w.Consume(0, true))
	require.Equal(t, all, w.Consume(0, false))

	for _, step := range []struct {
		start  int64
		erased string
	}{{13, "v12"}, {21, "v13"}, {24, "v23"}, {30, "v29"}, {32, "v31"}, {35, "v34"}, {37, "v36"}} {
		w.followStart(step.start)
		committed, all = w.Consume(0, true), w.Consume(0, false)
		require.True(t, w.holds(step.erased))
		w.pass(time.Hour)
		require.False(t, w.holds(step.erased), step.erased)
		require.Equal(t, committed, w.Consume(0, true))
		require.Equal(t, all, w.Consume(0, false))
	}
}

func TestCopiedRowsAreCompacted(t *testing.T) {
	w := newCopied(t, map[string]string{"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"})
	left := w.Consume(0, true)[1:] // offset 32 replaces 12, but the aborted 23 does not replace 13
	w.compact()
	require.Equal(t, left, w.Consume(0, true))
	require.Equal(t, left, w.Consume(0, false))
}

func TestTombstonesAboveTheSealStayForARevert(t *testing.T) {
	w := newCopied(t, map[string]string{
		"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "1",
	})
	w.Do(&ops.BeginSwitchRequest{TopicID: mergetest.Topic})
	w.Do(&ops.CommitSealRequest{Requests: []ops.CommitSeal{{TopicID: mergetest.Topic, LeaderEpoch: 1, DisklessStartOffset: 40}}})
	w.Do(&ops.CommitPrefixInRemoteStorageRequest{Requests: []ops.CommitPrefix{{TopicID: mergetest.Topic}}})
	w.Send(mergetest.SendOptions{}, mergetest.Tombstone("k6"), mergetest.Put("k7", "last"))
	const copied = "13:k3=v13 25:k5=v25 29:k9=v29 30:k0=v30 31:k1=v31 32:k2=v32 34:k4=v34 "
	for range 3 {
		w.compact()
	}
	w.RequireRecords(copied + "40:k6=<null> 41:k7=last")

	w.Do(&ops.UpdateMigrationRequest{TopicID: mergetest.Topic, Action: ops.MigrationFinish})
	w.compact()
	w.RequireRecords(copied + "41:k7=last")
}
