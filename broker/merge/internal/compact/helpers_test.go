package compact

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/merge/internal/gather"
	"github.com/cpnode/cpnode/broker/merge/internal/mergetest"
	"github.com/cpnode/cpnode/ops"
)

// compacted is a world whose topic is compacted.
type compacted struct {
	*mergetest.World
	compactor *Compactor
}

func newCompacted(t *testing.T, partitions int, tableBytes int64, config map[string]string) *compacted {
	w := &compacted{World: mergetest.New(t, partitions)}
	w.EnableCompaction(config)
	c := DefaultConfig()
	c.MemoryBytes, c.MaxBytesPerSecond = tableBytes, 0
	require.NoError(t, c.Validate())
	w.compactor = New(c, w, w.Bucket, w.KeyPrefix, w.Deps())
	return w
}

func (w *compacted) gather() error {
	_, err := gather.New(gather.DefaultConfig(), w, w.Read, w.Objects, w.KeyPrefix, w.Deps()).RunOnce(w.T.Context())
	return err
}

// compact runs a cycle once all leases are over.
func (w *compacted) compact() Totals {
	totals, err := w.tryCompact()
	require.NoError(w.T, err)
	return totals
}

func (w *compacted) tryCompact() (Totals, error) {
	w.Clock.Advance(ops.CompactionLeaseMs * time.Millisecond)
	return w.compactor.RunOnce(w.T.Context())
}
