package merge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

// compacted is a world whose topic is compacted.
type compacted struct {
	*world
	compactor *Compactor
}

func newCompacted(t *testing.T, partitions int, tableBytes int64, config map[string]string) *compacted {
	w := &compacted{world: newWorld(t, partitions, nil)}
	w.EnableCompaction(config)
	c := DefaultCompactConfig()
	c.MemoryBytes, c.MaxBytesPerSecond = tableBytes, 0
	require.NoError(t, c.Validate())
	w.compactor = NewCompactor(c, w, w.Bucket, w.KeyPrefix, w.Deps())
	return w
}

func (w *compacted) gather() error {
	_, err := NewGatherer(DefaultGatherConfig(), w, w.Read, w.Objects, w.KeyPrefix, w.Deps()).RunOnce(w.T.Context())
	return err
}

// compact runs a cycle once all leases are over.
func (w *compacted) compact() CompactTotals {
	w.Clock.Advance(ops.CompactionLeaseMs * time.Millisecond)
	totals, err := w.compactor.RunOnce(w.T.Context())
	require.NoError(w.T, err)
	return totals
}
