package raftnode

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
)

// Inline records leave the state when they are flushed to the object store, but their bytes remain in the raft log and
// in free pages of the state file. If Config.EraseInterval is set, each node erases those bytes by age, whether or not
// the records have been deleted since.

const (
	// firstErasure bounds the wait for the first round, so that a node that is often restarted still erases.
	firstErasure = time.Minute
	// erasePause is the pause between two steps over the state file, which lets flushes of the state run.
	erasePause = 100 * time.Millisecond
	// eraseAttempts bounds the attempts of one step. Together they last longer than a snapshot can pin pages.
	eraseAttempts = 300
)

// eraseRegularly runs one round of erasure every EraseInterval, until the node stops. A round overwrites the free pages
// of the state, truncates the log, and removes an old damaged state file.
func (n *Node) eraseRegularly() {
	interval := n.config.EraseInterval
	if interval <= 0 {
		return
	}
	if n.log.Kind() == LogStoreBoltDB {
		n.logger.Warn("reclaim.max.dead.age.ms does not cover the free pages of " + datadir.LogFile + ", which holds the raft log; " +
			"replace this node with a node that has raft.log.store=wal: see docs/operating.md#raft-log-storage")
	}
	var erased uint64 // the applied index before the last complete pass over the state file
	previous := n.fsm.Applied()
	for wait := min(interval, firstErasure); sleep.For(n.ctx, wait) == nil; wait = interval {
		if n.missingState.Load() != nil {
			continue
		}
		applied := n.fsm.Applied()
		var err error
		if applied != erased {
			if err = n.eraseFreePages(); err == nil {
				erased = applied
			}
		}
		err = errors.Join(err, n.eraseLog(previous), n.removeDamagedState())
		if err != nil && n.ctx.Err() == nil {
			n.metrics.eraseErrors.Inc()
			n.logger.Warn("deleted records may remain in the data directory beyond reclaim.max.dead.age.ms", "error", err)
		}
		previous = applied
	}
}

// eraseFreePages overwrites all pages of the state file that the entries applied so far have freed.
func (n *Node) eraseFreePages() error {
	for page, attempts := 0, 1; ; attempts++ {
		// A freed page may still belong to the last synced state, which crash recovery falls back to. Syncing first
		// releases such pages.
		if err := n.fsm.Sync(); err != nil {
			return err
		}
		next, err := n.store.EraseFreePages(page)
		switch {
		case err == nil && next == 0:
			return n.fsm.Sync()
		case err == nil:
			page = next
			attempts = 0
		case errors.Is(err, store.ErrSync):
			return n.fail(err)
		case !errors.Is(err, store.ErrPagesInUse) || attempts == eraseAttempts:
			return fmt.Errorf("erase free pages: %w", err)
		}
		if err := sleep.For(n.ctx, erasePause); err != nil {
			return err
		}
	}
}

// eraseLog removes the log entries below before. The caller passes the index that was applied at the previous round, so
// that followers have had an interval to fetch those entries.
func (n *Node) eraseLog(before uint64) error {
	// Invariant: erasure never opens a hole in the archive. Any node may lead next and must then archive from its own log. So
	// entries are erased only below the archive's floor, the oldest index that can be restored: it is never beyond the archive's
	// end, and every node knows it.
	if lineage := n.Lineage(); lineage.Archive == store.ArchiveOwned {
		before = min(before, lineage.Floor)
	}
	if err := n.log.EraseBefore(before); err != nil {
		return fmt.Errorf("erase the raft log: %w", err)
	}
	return nil
}

// removeDamagedState removes the state file that a repair has set aside, two intervals after it was last written.
func (n *Node) removeDamagedState() error {
	path := filepath.Join(n.config.DataDir, datadir.StateFile+damagedSuffix)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil || time.Since(info.ModTime()) < 2*n.config.EraseInterval {
		return err
	}
	n.logger.Info("removing the corrupt state file, which may hold deleted records", "path", path)
	return os.Remove(path)
}
