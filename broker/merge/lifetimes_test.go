package merge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/merge/internal/mergetest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func (w *world) alter(id store.TopicID, name string, partitions int, config map[string]string) {
	w.Do(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{
		TopicID: id, TopicName: name, NumPartitions: int32(partitions), Config: config,
	}}})
}

func TestMergingCopiesOnlyWhereItPays(t *testing.T) {
	for name, c := range map[string]struct {
		config map[string]string
		size   int
		copied bool
	}{
		"large rows, ten minutes":     {map[string]string{"retention.ms": "600000"}, 500_000, false},
		"large rows, a limit of size": {map[string]string{"retention.bytes": "20000000"}, 500_000, false},
		"small rows, ten minutes":     {map[string]string{"retention.ms": "600000"}, 50_000, true},
		"large rows, a day":           {map[string]string{"retention.ms": "86400000"}, 500_000, true},
		"retention without effect":    {map[string]string{"retention.ms": "600000", "cleanup.policy": "compact"}, 500_000, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, nil)
			w.alter(mergetest.Topic, "t", 1, c.config)
			for i := range 2 * sweepFiles {
				w.Commit([]int{c.size / 10, c.size, 19 * c.size / 10}[i%3], 0)
				w.Clock.Advance(time.Second)
			}
			w.Clock.Advance(time.Minute)
			require.Equal(t, c.copied, w.once().Bytes > 0)
			_, gets := w.Bucket.Counts()
			require.Equal(t, c.copied, gets > 0)
			require.Zero(t, w.RowsOfLevel(0))
			w.Verify(0, 0)
		})
	}
}

func TestSparedRowsAreBounded(t *testing.T) {
	for _, life := range []time.Duration{time.Second, time.Minute, 10 * time.Minute, 59 * time.Minute} {
		p := &ops.PartitionToMerge{LifetimeMs: life.Milliseconds(), LogBytes: int64(life.Seconds()) << 20, LogBatches: 3601} // 1 MiB/s
		require.False(t, expiresTooSoon(p), life)
		p.LogBatches = 3599
		require.Equal(t, life >= shortestLife, expiresTooSoon(p), life)
	}
	require.False(t, expiresTooSoon(&ops.PartitionToMerge{LifetimeMs: 1, LogBytes: 1 << 50, LogBatches: maxLogRows + 1}))
}
