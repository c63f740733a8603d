package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// Compact rewrites the state file at path without its free pages, and returns the file's size before and after. No
// process may have the file open. The new file replaces the old one only after it has passed Check with the same
// digest. A crash leaves either the old file or the new one.
func Compact(path string, options Options) (before, after int64, err error) {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return 0, 0, err
	}
	s, err := Open(path, options)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	was, err := s.Stats()
	if err != nil {
		return 0, 0, err
	}
	if err := s.compact(options.Child); err != nil {
		return was.FileBytes, was.FileBytes, err
	}
	is, err := s.Stats()
	return was.FileBytes, is.FileBytes, err
}

// compact has the engine rewrite the file, and accepts the copy only if it passes Check and has the same digest.
func (s *Store) compact(child Child) error {
	var want Digest
	err := s.View(func(tx *ReadTx) error {
		want = tx.Meta().Digest
		return nil
	})
	if err != nil {
		return err
	}
	return s.engine.Compact(func(path string) error {
		report, err := child.Check(context.Background(), path)
		if err == nil {
			err = report.Err()
		}
		if err == nil && report.Digest != want.String() {
			err = fmt.Errorf("%w: the compacted state has digest %s, the old one %s", ErrCorrupt, report.Digest, want)
		}
		return err
	})
}
