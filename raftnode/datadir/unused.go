package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/internal/net/ownersocket"
)

// ClearUnused prepares a directory for a restore. It removes the files of a node that never belonged to a cluster, or of a
// restore that was killed, and no others. It reports false, and changes nothing, if the directory belongs to a cluster.
func ClearUnused(dir string) (unused bool, err error) {
	lock, err := LockDir(dir)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	id, err := Read(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return true, removeKilledRestore(dir)
	}
	if err != nil || id.Formed() || id.Joined {
		return false, err
	}
	// The identity is removed last, so that the next call can complete an interrupted one.
	for _, name := range []string{ownersocket.Name, RecordsFile, StateFile, "raft.wal", LogFile, IdentityFile + ".tmp", IdentityFile} {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			return false, err
		}
	}
	return true, nil
}
