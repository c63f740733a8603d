package store

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/store/internal/engine"
)

func openBuffered(t *testing.T, path string, maxBytes int) *Store {
	s, err := Open(path, Options{Sync: SyncInterval, Buffer: true, MaxBytes: maxBytes})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// Rows read the same wherever they lie: in the file, on their way to it, or in the open transaction.
func TestLayersReadAsOneBucket(t *testing.T) {
	s, random := openBuffered(t, filepath.Join(t.TempDir(), "state.db"), 0), rand.New(rand.NewPCG(1, 2))
	someKey := func() string { return fmt.Sprintf("%02d", random.IntN(60)) }
	kept := map[string]string{}
	for round := range 3000 {
		rows := maps.Clone(kept)
		tx, err := s.Begin()
		require.NoError(t, err)
		for range random.IntN(8) {
			if key := someKey(); random.IntN(2) == 0 {
				delete(rows, key)
				tx.deleteRaw(bucketUsers, []byte(key))
			} else {
				rows[key] = fmt.Sprint(round)[:random.IntN(2)]
				tx.putRaw(bucketUsers, []byte(key), []byte(rows[key]))
			}
		}
		if random.IntN(10) == 0 {
			require.NoError(t, s.WriteFrozen())
		}
		holds(t, &tx.ReadTx, rows, someKey())
		view(t, s, func(tx *ReadTx) { holds(t, tx, kept, someKey()) })
		if random.IntN(5) > 0 {
			require.NoError(t, tx.Commit())
			kept = rows
		}
		if tx.Rollback(); random.IntN(10) == 0 {
			s.Freeze()
		}
	}
}

func holds(t *testing.T, tx *ReadTx, rows map[string]string, key string) {
	var want, got []string
	floor := ""
	for _, k := range slices.Sorted(maps.Keys(rows)) {
		if k >= key {
			want = append(want, k+rows[k])
		}
		if k <= key && k[0] == key[0] || k > key && floor == "" {
			floor = k
		}
	}
	assert.NoError(t, tx.scan(bucketUsers, []byte(key), func(k, payload []byte) (bool, error) {
		got = append(got, string(k)+string(payload))
		return true, nil
	}))
	assert.Equal(t, want, got)
	payload, found, err := tx.get(bucketUsers, []byte(key))
	value, exists := rows[key]
	assert.Equal(t, []any{value, exists, nil}, []any{string(payload), found, err})
	c := tx.newCursor(bucketUsers)
	c.SeekFloor([]byte(key), []byte(key[:1]))
	assert.Equal(t, floor, string(c.Key))
}

// Whatever moment a reader catches, its rows add up to the digest that it reads.
func TestReadersSeeWholeStatesWhileTheFileIsWritten(t *testing.T) {
	w := newWorld(t, 3, 8)
	require.NoError(t, w.s.Close())
	w.s = openBuffered(t, w.s.Path(), 0)
	var over atomic.Bool
	var beside sync.WaitGroup
	defer beside.Wait()
	defer over.Store(true)
	for _, work := range []func() error{
		func() error { w.s.Freeze(); return w.s.WriteFrozen() },
		func() error {
			return w.s.View(func(tx *ReadTx) error {
				digest, err := DigestOf(tx)
				if digest != tx.Meta().Digest {
					return errors.Join(err, errors.New("the rows are not those of the digest"))
				}
				return nil
			})
		},
	} {
		beside.Go(func() {
			for ok := true; ok && !over.Load(); {
				ok = assert.NoError(t, work())
			}
		})
	}
	for range 1500 {
		p := w.logs[w.rand.IntN(len(w.logs))]
		update(t, w.s, func(tx *WriteTx) {
			w.commit(tx, 5)
			if w.rand.IntN(10) == 0 {
				w.trim(tx, p, w.rand.IntN(120))
			}
		})
		view(t, w.s, func(tx *ReadTx) { w.verify(tx, p) })
	}
}

func TestBufferIsBounded(t *testing.T) {
	fill := func(s *Store, group uint64) error {
		return s.Update(func(tx *WriteTx) error { return tx.PutGroupState(group, make([]byte, 1<<20)) })
	}
	roomy := openBuffered(t, filepath.Join(t.TempDir(), "state.db"), 0)
	for group := range uint64(40) {
		require.NoError(t, fill(roomy, group))
		bytes, _ := roomy.Buffered()
		require.Less(t, bytes, engine.MaxLoad+2<<20)
	}
	full := openBuffered(t, filepath.Join(t.TempDir(), "state.db"), 1<<20)
	require.NoError(t, fill(full, 1))
	require.True(t, NoSpace(full.WriteAll()))
	require.True(t, NoSpace(fill(full, 2)), "nothing more is taken")
	view(t, full, func(tx *ReadTx) {
		state, err := tx.GroupState(1)
		require.NoError(t, err)
		require.Len(t, state, 1<<20, "what was committed is still read")
	})
}

// A transaction of the file copies each page that it changes. One that finds no room for that never will.
func TestNearlyFullFileCanBeEmptied(t *testing.T) {
	const maxBytes, rowsAtOnce = 64 << 20, 300
	s, rows := openBuffered(t, filepath.Join(t.TempDir(), "state.db"), maxBytes), uint64(0)
	record := func() {
		p, err := s.Point(nil)
		require.NoError(t, err)
		require.NoError(t, p.Commit(nil))
	}
	put := func(from, step uint64, state []byte) error {
		return s.Update(func(tx *WriteTx) (err error) {
			for group := from; group < from+rowsAtOnce; group += step {
				err = errors.Join(err, tx.PutGroupState(group, state))
			}
			return err
		})
	}
	for ; s.Room() > maxBytes/4; rows += rowsAtOnce { // where a node stops taking commits
		require.NoError(t, errors.Join(put(rows, 1, make([]byte, 400)), s.WriteAll()))
	}
	insist := func(write func() error) {
		if err := write(); err != nil {
			require.True(t, NoSpace(err), err)
			record()
			require.NoError(t, write())
		}
	}
	record()
	for from := uint64(0); from < rows; from += rowsAtOnce {
		insist(func() error { return put(from, 4, nil) })
	}
	insist(s.WriteAll)
}
