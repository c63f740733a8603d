package engine

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/store/internal/boltfile"
)

var marker = []byte("a deleted record")

// putRow commits the row that the tests of erasure replace.
func putRow(t *testing.T, e *Engine, payload []byte) {
	t.Helper()
	var tx Tx
	_, err := e.BeginWrite(&tx)
	require.NoError(t, err)
	tx.Put(0, []byte("a row"), payload, nil)
	require.NoError(t, tx.Commit())
}

func syncPoint(t *testing.T, e *Engine) {
	t.Helper()
	p, err := e.Point(nil)
	require.NoError(t, err)
	require.NoError(t, p.Commit(nil))
}

func markersIn(t *testing.T, path string) int {
	t.Helper()
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	return bytes.Count(content, marker)
}

func streamOf(t *testing.T, s *Snapshot) []byte {
	t.Helper()
	defer s.Release()
	stream, err := io.ReadAll(s)
	require.NoError(t, err)
	return stream
}

func TestFreePagesAreErasedOnlyWhenNobodyNeedsThem(t *testing.T) {
	const markers = 2000
	path := filepath.Join(t.TempDir(), "state.db")
	e := openCounter(t, path, nil)
	putRow(t, e, bytes.Repeat(marker, markers))
	syncPoint(t, e)
	earlier, err := e.Snapshot()
	require.NoError(t, err)
	defer earlier.Release()
	putRow(t, e, []byte("replaced"))

	_, err = e.EraseFreePages(0)
	require.ErrorIs(t, err, ErrPagesInUse, "the recovery point has the row")
	syncPoint(t, e)
	_, err = e.EraseFreePages(0)
	require.ErrorIs(t, err, ErrPagesInUse, "the snapshot has the row")
	require.Equal(t, markers, bytes.Count(streamOf(t, earlier), marker))

	require.Equal(t, markers, markersIn(t, path))
	next, err := e.EraseFreePages(0)
	require.NoError(t, err)
	require.Zero(t, next)
	require.Zero(t, markersIn(t, path))
	problem, err := boltfile.Check(path)
	require.NoError(t, err)
	require.Empty(t, problem)
}

func TestErasingGoesInBoundedSteps(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.db")
	e, err := Open(path, counterSchema, counterVerifier{}, Options{Sync: SyncAlways, InitialMmapBytes: 1 << 30})
	require.NoError(t, err)
	defer e.Close()
	putRow(t, e, bytes.Repeat(marker, (eraseWritePages+10)*os.Getpagesize()/len(marker)))
	putRow(t, e, []byte("replaced"))
	next, err := e.EraseFreePages(0)
	require.NoError(t, err)
	require.Positive(t, markersIn(t, path))
	next, err = e.EraseFreePages(next)
	require.NoError(t, err)
	require.Zero(t, next)
	require.Zero(t, markersIn(t, path))
}

func TestSnapshotWithZerosForFreePages(t *testing.T) {
	e := openCounter(t, filepath.Join(t.TempDir(), "state.db"), nil)
	putRow(t, e, bytes.Repeat(marker, 2000))
	putRow(t, e, bytes.Repeat([]byte("live"), 2000))
	for _, detach := range []bool{false, true} {
		s, err := e.Snapshot()
		require.NoError(t, err)
		s.ZeroFreePages()
		if detach {
			require.NoError(t, s.Detach())
		}
		stream := streamOf(t, s)
		require.Zero(t, bytes.Count(stream, marker))
		require.Equal(t, 2000, bytes.Count(stream, []byte("live")))
		_, err = CopyStream(io.Discard, bytes.NewReader(stream))
		require.NoError(t, err)
	}
	plain, err := e.Snapshot()
	require.NoError(t, err)
	require.Equal(t, 2000, bytes.Count(streamOf(t, plain), marker))
}
