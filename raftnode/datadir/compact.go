package datadir

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/cpnode/cpnode/raftnode/raftlog"
	"github.com/cpnode/cpnode/store"
)

// Compact rewrites the state file and the raft log of a stopped node without their free pages, and returns their total
// size before and after. Each copy replaces its original only after it is verified and synced, so a crash leaves each
// file either unchanged or compacted.
//
// The errors include raftlog.ErrLocked while the node is running, ErrNotDataDir, store.ErrCorrupt and
// raftlog.ErrDamaged.
func Compact(ctx context.Context, child store.Child, dir string) (before, after int64, err error) {
	_, lock, err := lockStopped(dir)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	stateBefore, stateAfter, err := store.Compact(filepath.Join(dir, StateFile), store.Options{Child: child})
	if err != nil {
		return stateBefore, stateAfter, fmt.Errorf("compact the state: %w", err)
	}
	logBefore, logAfter, err := raftlog.Compact(ctx, child, filepath.Join(dir, LogFile))
	if err != nil {
		err = fmt.Errorf("compact the raft log: %w", err)
	}
	return stateBefore + logBefore, stateAfter + logAfter, err
}
