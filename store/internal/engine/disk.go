package engine

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/internal/base/durable"
)

// disk performs all file system changes except bbolt's own writes. watch, unless nil, sees each one first.
type disk struct {
	watch func(Change) error
}

// Change is one file system operation, or the opening of a database, whose writes a watcher may then intercept.
type Change struct {
	Op   DiskOp
	Path string
	To   string    // of OpRename
	Off  int64     // of OpWrite, in bytes
	Data []byte    // of OpWrite; valid only during the call
	DB   *bbolt.DB // of OpOpenDB
}

// DiskOp is a kind of Change.
type DiskOp string

// The kinds of Change. The creation of a database shows only as an OpCreate and an OpSync.
const (
	OpWrite   DiskOp = "write"
	OpSync    DiskOp = "sync"
	OpCreate  DiskOp = "create"
	OpRename  DiskOp = "rename"
	OpRemove  DiskOp = "remove"
	OpSyncDir DiskOp = "sync directory"
	OpOpenDB  DiskOp = "open"
)

func (d disk) notify(c Change) error {
	if d.watch == nil {
		return nil
	}
	return d.watch(c)
}

// create creates a file that must not exist.
func (d disk) create(path string) (*os.File, error) {
	if err := d.notify(Change{Op: OpCreate, Path: path}); err != nil {
		return nil, err
	}
	return os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
}

func (d disk) writeAt(f *os.File, b []byte, off int64) error {
	if err := d.notify(Change{Op: OpWrite, Path: f.Name(), Off: off, Data: b}); err != nil {
		return err
	}
	_, err := f.WriteAt(b, off)
	return err
}

func (d disk) sync(f *os.File) error {
	if err := d.notify(Change{Op: OpSync, Path: f.Name()}); err != nil {
		return err
	}
	return f.Sync()
}

func (d disk) syncDB(path string, db *bbolt.DB) error {
	if err := d.notify(Change{Op: OpSync, Path: path}); err != nil {
		return err
	}
	return db.Sync()
}

func (d disk) rename(from, to string) error {
	if err := d.notify(Change{Op: OpRename, Path: from, To: to}); err != nil {
		return err
	}
	return os.Rename(from, to)
}

// remove removes a file, if there is one.
func (d disk) remove(path string) error {
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := d.notify(Change{Op: OpRemove, Path: path}); err != nil {
		return err
	}
	return os.Remove(path)
}

// syncDir syncs the directory that contains path.
func (d disk) syncDir(path string) error {
	if err := d.notify(Change{Op: OpSyncDir, Path: filepath.Dir(path)}); err != nil {
		return err
	}
	return durable.Sync(durable.Machine, filepath.Dir(path))
}
