package engine

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/store/internal/boltfile"
)

// The engine is tested here with a minimal schema. The crash tests of package store use the real one.

var indexKey = []byte("index")

// counterSchema has one row: the applied index.
var counterSchema = &Schema{
	Buckets: []Bucket{{Name: "counter"}},
	Prepare: func(db *bbolt.DB) error {
		if !isNew(db) {
			return nil
		}
		return db.Update(func(btx *bbolt.Tx) error { _, err := btx.CreateBucket([]byte("counter")); return err })
	},
	Head: func(btx *bbolt.Tx) (Head, error) {
		tx := FileTx(btx, []Bucket{{Name: "counter"}})
		payload, _, err := tx.Get(0, indexKey)
		index, _ := binary.Uvarint(payload)
		return Head{Index: index}, err
	},
}

func isNew(db *bbolt.DB) (empty bool) {
	_ = db.View(func(btx *bbolt.Tx) error { empty = btx.Bucket([]byte("counter")) == nil; return nil })
	return empty
}

type counterVerifier struct{}

func (counterVerifier) Check(path string) (string, error) { return boltfile.Check(path) }

func (counterVerifier) Verify(path, metas string) (v Verdict, err error) {
	pages, err := boltfile.ParseMetas(metas)
	if err != nil {
		return v, err
	}
	f, err := os.Open(path)
	if err != nil {
		return v, err
	}
	defer f.Close()
	v.Problem, err = boltfile.Walk(f, pages, func(_, key, row []byte) string {
		if key != nil {
			v.Index, _ = binary.Uvarint(row)
		}
		return ""
	})
	return v, err
}

func openCounter(t *testing.T, path string, watch func(Change) error) *Engine {
	t.Helper()
	e, err := Open(path, counterSchema, counterVerifier{}, Options{
		Sync: SyncInterval, InitialMmapBytes: 1 << 20, BootID: func() string { return "boot" }, Watch: watch,
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = e.Close() })
	return e
}

// applyIndex commits an index and returns the uncommitted sync point after it.
func applyIndex(t *testing.T, e *Engine, index uint64) *Point {
	t.Helper()
	var tx Tx
	_, err := e.BeginWrite(&tx)
	require.NoError(t, err)
	tx.Put(0, indexKey, binary.AppendUvarint(nil, index), nil)
	require.NoError(t, tx.Commit())
	p, err := e.Point(nil)
	require.NoError(t, err)
	return p
}

func readFileSlots(t *testing.T, path string) [2]*Record {
	t.Helper()
	f, err := os.Open(RecordPath(path))
	require.NoError(t, err)
	defer f.Close()
	slots, err := readSlots(f)
	require.NoError(t, err)
	return slots
}

// An install that crashed before the rename leaves a newest record whose state does not exist. The next
// record must overwrite that one, not the valid one.
func TestRecordOfTheStateInPlaceStays(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.db")
	e := openCounter(t, path, nil)
	require.NoError(t, applyIndex(t, e, 5).Commit(func([]byte) ([]byte, error) { return []byte("five"), nil }))
	applyIndex(t, e, 7).Release()
	valid := e.Record()
	stale := valid
	stale.Index, stale.Part = 99, []byte("ninety-nine")
	require.NoError(t, e.records.write(&stale))
	require.NoError(t, e.closeFiles()) // as if the process was killed

	seen := false
	e = openCounter(t, path, func(c Change) error {
		if c.Op == OpWrite && c.Path == RecordPath(path) && !seen {
			seen = true
			slots, at := readFileSlots(t, path), c.Off/recordSlotSize
			require.Equal(t, uint64(99), slots[at].Index, "the overwritten record")
			require.Equal(t, valid.sequence, slots[1-at].sequence)
		}
		return nil
	})
	require.True(t, seen)
	require.EqualValues(t, 7, e.Record().Index)
	require.Equal(t, "five", string(e.Record().Part))
}

// After a failed fsync the kernel may have dropped the dirty pages.
func TestFailedSyncEndsTheStore(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.db")
	e := openCounter(t, path, nil)
	p := applyIndex(t, e, 1)
	require.NoError(t, e.file.Close()) // makes fsync fail
	require.ErrorIs(t, p.Commit(nil), ErrSync)
	_, err := e.BeginWrite(new(Tx))
	require.ErrorIs(t, err, ErrSync)
	_, err = e.Snapshot()
	require.Error(t, err)
	records := readFileSlots(t, path)
	newest := records[0]
	if records[1].sequence > newest.sequence {
		newest = records[1]
	}
	require.Empty(t, newest.boot, "not even a process of this boot may trust the file")
	_ = e.Close()
	require.Zero(t, openCounter(t, path, nil).Record().Index, "rolled back to the last sync point")
}

// A state could not be opened again at once: a child that its process had begun to start
// held the lock for a moment longer.
func TestLockEndsWithTheStore(t *testing.T) {
	options := Options{Sync: SyncInterval, LockTimeout: time.Nanosecond}
	path := filepath.Join(t.TempDir(), "state.db")
	s, err := Open(path, counterSchema, counterVerifier{}, options)
	require.NoError(t, err)
	child, err := syscall.Dup(int(s.records.file.Fd()))
	require.NoError(t, err)
	defer syscall.Close(child)
	require.NoError(t, s.Close())
	s, err = Open(path, counterSchema, counterVerifier{}, options)
	require.NoError(t, err)
	require.NoError(t, s.Close())
}

// A process that is killed while it copies the rest would leave gigabytes that nobody removes.
func TestDetachedSnapshotHasNoNameWhileItIsCopied(t *testing.T) {
	e := openCounter(t, filepath.Join(t.TempDir(), "state.db"), nil)
	applyIndex(t, e, 1).Release()
	snap, err := e.Snapshot()
	require.NoError(t, err)
	defer snap.Release()
	pages, copied := snap.pages, false
	snap.pages = readerFunc(func(p []byte) (int, error) {
		entries, err := os.ReadDir(filepath.Dir(e.Path()))
		require.NoError(t, err)
		require.Len(t, entries, 2, "the state and its sync records")
		copied = true
		return pages.Read(p)
	})
	require.NoError(t, snap.Detach())
	require.True(t, copied)
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
