package mirror

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/raftnode/datadir"
)

const (
	scratchPrefix = "cpnode-mirror-"
	lockedFile    = "locked" // created once the lock is held, so that a directory in use is never empty
	stateFile     = "state.db"
	sweepFile     = "sweep.db"
	spoolPrefix   = "object-"
)

// scratchDir is the temporary directory of one mirror. The lock shows other mirrors that the directory is in use.
type scratchDir struct {
	path string
	lock *datadir.Lock
}

// newScratchDir creates and locks a scratch directory in parent. The directories left there by killed mirrors are removed.
func newScratchDir(parent string) (*scratchDir, error) {
	path, err := os.MkdirTemp(parent, scratchPrefix)
	if err != nil {
		return nil, fmt.Errorf("scratch directory: %w", err)
	}
	lock, err := datadir.LockDir(path)
	if err != nil {
		return nil, errors.Join(err, os.Remove(path))
	}
	d := &scratchDir{path, lock}
	parent = filepath.Dir(path)
	neighbours, _ := os.ReadDir(parent) // on an error, leftovers only waste space
	for _, n := range neighbours {
		if n.IsDir() && strings.HasPrefix(n.Name(), scratchPrefix) {
			removeIfAbandoned(filepath.Join(parent, n.Name()))
		}
	}
	_ = os.WriteFile(d.file(lockedFile), nil, 0o600) // if this fails, a killed mirror may leave an empty directory
	return d, nil
}

// keepScratchDir creates a new scratch directory, and resets the mirror, if the directory has been removed, for example by a cleaner of
// temporary files.
func (m *mirror) keepScratchDir() error {
	if _, err := os.Stat(m.dir.path); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	dir, err := newScratchDir(m.ScratchDir)
	if err != nil {
		return err
	}
	m.forget()
	m.dir.remove()
	m.dir = dir
	return nil
}

// isForeign reports whether a directory entry is something that a mirror does not create.
func isForeign(f fs.DirEntry) bool {
	isKnown := slices.Contains([]string{lockedFile, stateFile, sweepFile}, f.Name()) || strings.HasPrefix(f.Name(), spoolPrefix)
	return f.IsDir() || !isKnown
}

// removeIfAbandoned removes a scratch directory that no mirror has locked. An empty directory is kept, because a starting mirror may be
// about to take the lock. A directory with files that no mirror creates is kept too, because a user may have given a scratch directory's
// name to any directory, even to the copy.
func removeIfAbandoned(path string) {
	if files, _ := os.ReadDir(path); len(files) == 0 || slices.ContainsFunc(files, isForeign) {
		return
	}
	if lock, err := datadir.LockDir(path); err == nil {
		(&scratchDir{path, lock}).remove()
	}
}

func (d *scratchDir) remove() {
	_ = os.RemoveAll(d.path) // the next mirror tries again
	_ = d.lock.Close()
}

func (d *scratchDir) file(name string) string { return filepath.Join(d.path, name) }

// spool returns an unlinked temporary file, which disappears when closed.
func (d *scratchDir) spool() (*os.File, error) {
	f, err := os.CreateTemp(d.path, spoolPrefix)
	if err != nil {
		return nil, err
	}
	_ = os.Remove(f.Name()) // on an error, the file is removed with the directory
	return f, nil
}
