// Package restore creates the data directory of a new cluster from a backup, and checks that the objects which the
// restored state refers to still exist.
package restore

import (
	"errors"
	"fmt"
	"os"

	"github.com/cpnode/cpnode/internal/progress"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// FromFile restores the backup in file into dir, as the only node of a new cluster. show is told how many of its
// bytes have been read.
func FromFile(file, dir string, self raftnode.Peer, show func(done, total int64)) (report raftnode.RestoreReport, err error) {
	from, err := os.Open(file)
	if err != nil {
		return report, err
	}
	defer from.Close() //nolint:errcheck // it was only read
	info, err := from.Stat()
	if err != nil {
		return report, err
	}
	report, err = raftnode.RestoreDir(&progress.Reader{From: from, Total: info.Size(), Show: show}, dir, self)
	if errors.Is(err, store.ErrStream) {
		return report, fmt.Errorf("%s cannot be restored: %w", file, err)
	}
	return report, err
}
