package wal

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

var deletedMarker = []byte("a deleted record")

// withDeleted is a log of the entries after deleted up to last. The last deleted one has the marker.
func withDeleted(t *testing.T, dir string, list List, deleted, last uint64) *Log {
	l, entries := open(t, dir, list), entriesOf(1, last, 1)
	entries[deleted-1].Data = deletedMarker
	for i := range entries {
		require.NoError(t, l.StoreLogs(entries[i:i+1]))
	}
	require.NoError(t, l.DeleteOldest(deleted))
	require.True(t, holdsMarker(t, dir))
	return l
}

func holdsMarker(t *testing.T, dir string) (found bool) {
	names, err := files{}.ListDir(dir)
	require.NoError(t, err)
	for _, name := range names {
		content, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		found = found || bytes.Contains(content, deletedMarker)
	}
	return found
}

func TestEraseDeletedKeepsTheOtherEntries(t *testing.T) {
	for name, last := range map[string]uint64{"in the last file": 8, "in an ended file": 100} {
		t.Run(name, func(t *testing.T) {
			dir, list := t.TempDir(), new(memory)
			l := withDeleted(t, dir, list, 3, last)
			require.NoError(t, l.EraseDeleted())
			require.False(t, holdsMarker(t, dir))
			erased := list.data
			require.NoError(t, l.EraseDeleted())
			require.Equal(t, erased, list.data, "nothing is left to do")

			require.NoError(t, l.StoreLogs(entriesOf(last+1, last+40, 1)))
			requireSame(t, entriesOf(4, last+40, 1), contents(t, l))
			require.NoError(t, l.Close())
			l = open(t, dir, list)
			require.NoError(t, l.Check())
			requireSame(t, entriesOf(4, last+40, 1), contents(t, l))
		})
	}
}

// watchedList calls a function before and after each save. An error from the second call is of a save that took effect.
type watchedList struct {
	memory
	watch func() error
}

func (w *watchedList) Save(data []byte) error {
	if w.watch == nil {
		return w.memory.Save(data)
	}
	if err := w.watch(); err != nil {
		return err
	}
	w.data = data
	return w.watch()
}

func TestCrashInEraseDeletedLosesNothing(t *testing.T) {
	for _, last := range []uint64{8, 100} {
		dir, list := t.TempDir(), new(watchedList)
		l, crashes := withDeleted(t, dir, list, 3, last), 0
		list.watch = func() error {
			image := filepath.Join(t.TempDir(), "image")
			require.NoError(t, os.CopyFS(image, os.DirFS(dir)))
			restarted := open(t, image, &memory{data: list.data})
			requireSame(t, entriesOf(4, last, 1), contents(t, restarted))
			require.NoError(t, restarted.EraseDeleted())
			require.False(t, holdsMarker(t, image))
			crashes++
			return nil
		}
		require.NoError(t, l.EraseDeleted())
		require.Equal(t, 4, crashes)
		list.watch = nil
	}
}

func TestFailedEraseDeletedLosesNoLaterAppend(t *testing.T) {
	for failAt := 1; failAt <= 4; failAt++ {
		t.Run(fmt.Sprint(failAt), func(t *testing.T) {
			dir, list := t.TempDir(), new(watchedList)
			l, calls := withDeleted(t, dir, list, 3, 8), 0
			list.watch = func() error {
				if calls++; calls == failAt {
					return syscall.ENOSPC
				}
				return nil
			}
			require.ErrorIs(t, l.EraseDeleted(), syscall.ENOSPC)
			require.NoError(t, l.StoreLogs(entriesOf(9, 10, 1)))
			require.NoError(t, l.release()) // as if the process was killed
			requireSame(t, entriesOf(4, 10, 1), contents(t, open(t, dir, &memory{data: list.data})))
		})
	}
}
