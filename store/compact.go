package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// Compact writes the state file at path, which no process may have open, anew
// without its free pages, checks that the new file holds the same state and every
// invariant, and puts it in place of the old one. It returns the sizes before and
// after. A crash leaves the old file or the new one.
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

func (s *Store) compact(child Child) error {
	var want Digest
	if err := s.View(func(tx *ReadTx) error { want = tx.Meta().Digest; return nil }); err != nil {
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
