package raftlog

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/internal/durable"
	"github.com/cpnode/cpnode/store"
)

// compactTxBytes bounds one transaction of the copy.
const compactTxBytes = 1 << 20

// Compact writes the file at path anew without the pages that are free in it, and puts it in
// place once it is checked and synced. It returns its bytes before and after. A crash leaves
// it as it was or compacted. Errors: ErrDamaged.
func Compact(ctx context.Context, child store.Child, path string) (before, after int64, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, 0, err
	}
	before = info.Size()
	was, err := checked(ctx, child, path)
	if err != nil {
		return before, before, err
	}
	beside := path + ".compact"
	defer os.RemoveAll(beside) // in place it has another name
	if err := copyFile(path, beside); err != nil {
		return before, before, err
	}
	is, err := checked(ctx, child, beside)
	if err != nil {
		return before, before, err
	}
	if is != was {
		return before, before, fmt.Errorf("%w: it is %+v after compaction, but was %+v before", ErrDamaged, is, was)
	}
	if info, err = os.Stat(beside); err != nil {
		return before, before, err
	}
	if err := errors.Join(os.Rename(beside, path), durable.Sync(durable.Machine, filepath.Dir(path))); err != nil {
		return before, before, err
	}
	return before, info.Size(), nil
}

func checked(ctx context.Context, child store.Child, path string) (Report, error) {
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
