// Package durable makes the names in directories outlast a crash of the machine.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Tree is where directories lie: an *os.Root, or Machine.
type Tree interface {
	Lstat(name string) (fs.FileInfo, error)
	Mkdir(name string, mode fs.FileMode) error
	Open(name string) (*os.File, error)
}

// Machine is all directories, by the names that programs use.
var Machine Tree = machine{}

type machine struct{}

func (machine) Lstat(name string) (fs.FileInfo, error)    { return os.Lstat(name) }
func (machine) Mkdir(name string, mode fs.FileMode) error { return os.Mkdir(name, mode) }
func (machine) Open(name string) (*os.File, error)        { return os.Open(name) }

// Sync puts on disk which files a directory has, and their names.
func Sync(t Tree, dir string) error {
	d, err := t.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Make makes a directory and what is missing above it, each on disk before what it holds.
func Make(t Tree, dir string) error {
	if _, err := t.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := filepath.Dir(dir)
	if err := Make(t, parent); err != nil {
		return err
	}
	if err := t.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return Sync(t, parent)
}
