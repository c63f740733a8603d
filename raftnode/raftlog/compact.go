package raftlog

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/internal/base/durable"
	"github.com/cpnode/cpnode/store"
)

// compactTxBytes bounds one transaction of the copy.
const compactTxBytes = 1 << 20

// Compact rewrites the bbolt file at path without its free pages, and returns its size before and after. The copy
// replaces the original only after it is synced and has passed check with an identical report, so a crash leaves the
// file either unchanged or compacted. A corrupt log is rejected with ErrDamaged.
func Compact(ctx context.Context, child store.Child, path string) (before, after int64, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, 0, err
	}
	before = info.Size()
	original, err := checkIntact(ctx, child, path)
	if err != nil {
		return before, before, err
	}
	copyPath := path + ".compact"
	defer os.RemoveAll(copyPath) // does nothing after the rename
	if err := copyFile(path, copyPath); err != nil {
		return before, before, err
	}
	compacted, err := checkIntact(ctx, child, copyPath)
	if err != nil {
		return before, before, err
	}
	if compacted != original {
		return before, before, fmt.Errorf("%w: it is %+v after compaction, but was %+v before", ErrDamaged, compacted, original)
	}
	if info, err = os.Stat(copyPath); err != nil {
		return before, before, err
	}
	if err := errors.Join(os.Rename(copyPath, path), durable.Sync(durable.Machine, filepath.Dir(path))); err != nil {
		return before, before, err
	}
	return before, info.Size(), nil
}

// checkIntact is CheckInChild, but returns damage as an error too.
func checkIntact(ctx context.Context, child store.Child, path string) (Report, error) {
	r, err := CheckInChild(ctx, child, path)
	if err == nil {
		err = r.Err()
	}
	return r, err
}

// copyFile copies a bbolt file to a new one at path, and syncs it.
func copyFile(from, path string) (err error) {
	if err := os.RemoveAll(path); err != nil {
		return err
	}
	source, err := bbolt.Open(from, 0, boltOptions(true))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	o := boltOptions(false)
	o.NoSync = true
	o.NoGrowSync = true
	to, err := bbolt.Open(path, 0o600, o)
	if err != nil {
		return err
	}
	return errors.Join(bbolt.Compact(to, source, compactTxBytes), to.Sync(), to.Close())
}
