// Package restore creates the data directory of a new cluster from a backup, and checks that the objects which the
// restored state refers to still exist.
package restore

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/cpnode/cpnode/internal/base/progress"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
)

// FileOptions say how FromFile restores.
type FileOptions struct {
	// Interrupted, if set, is called after each read. Its error ends the restore, which then leaves no state.
	Interrupted func() error
	// ReadOnly makes a cluster that serves only consumers. Owner is the cluster that owns the prefix, if that is known.
	ReadOnly bool
	Owner    string
	// Gap adjusts the offset gaps. A read-only cluster has none.
	Gap datadir.GapOptions
	// Show is told how many bytes of the file have been read.
	Show func(done, total int64)
}

// FromFile restores the backup in file into dir, as the only node of a new cluster.
func FromFile(file, dir string, self raftnode.Peer, o FileOptions) (report raftnode.RestoreReport, err error) {
	from, err := os.Open(file)
	if err != nil {
		return report, err
	}
	defer from.Close() //nolint:errcheck // it was only read
	info, err := from.Stat()
	if err != nil {
		return report, err
	}
	stream := &progress.Reader{From: interruptible{from, o.Interrupted}, Total: info.Size(), Show: o.Show}
	if o.ReadOnly {
		report, err = datadir.RestoreReadOnly(stream, dir, self, o.Owner)
	} else {
		report, err = datadir.Restore(stream, dir, self, o.Gap)
	}
	if errors.Is(err, store.ErrStream) {
		return report, fmt.Errorf("%s cannot be restored: %w", file, err)
	}
	return report, err
}

type interruptible struct {
	from        io.Reader
	interrupted func() error
}

func (r interruptible) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if r.interrupted != nil && r.interrupted() != nil {
		return 0, r.interrupted()
	}
	return n, err
}
