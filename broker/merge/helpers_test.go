package merge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/merge/internal/mergetest"
	"github.com/cpnode/cpnode/objectstore"
)

// world is a test cluster with a Merger.
type world struct {
	*mergetest.World
	merger    *Merger
	filesRead int // by find-batches-in-file
}

func newWorld(t testing.TB, partitions int, change func(*Config)) *world {
	w, config := &world{World: mergetest.New(t, partitions)}, DefaultConfig()
	if change != nil {
		change(&config)
	}
	require.NoError(t, config.Validate())
	w.merger = New(config, w, w.Read, w.Bucket, w.KeyPrefix, w.Deps())
	return w
}

func (w *world) once() Totals {
	totals, err := w.merger.RunOnce(w.T.Context())
	require.NoError(w.T, err)
	return totals
}

// mergedObjects counts the objects that merging has written.
func (w *world) mergedObjects() (n int) {
	require.NoError(w.T, w.Objects.List(w.T.Context(), mergetest.Prefix+"merged/", "", func(objectstore.Object) bool {
		n++
		return true
	}))
	return n
}
