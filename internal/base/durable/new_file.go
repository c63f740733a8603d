package durable

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// NewFile is a file that is being written. It has no name until it is whole, so nothing of it is left behind if its
// process is killed.
type NewFile struct {
	*os.File
	path string
	name string // that it has meanwhile, on a file system that keeps no file without one
}

// Create begins a file that is to be at path.
func Create(path string) (*NewFile, error) {
	dir := filepath.Dir(path)
	fd, err := openNameless(dir)
	if err == nil {
		return &NewFile{File: os.NewFile(uintptr(fd), path), path: path}, nil
	}
	if !errors.Is(err, unix.EOPNOTSUPP) && !errors.Is(err, unix.EISDIR) {
		return nil, &os.PathError{Op: "create", Path: path, Err: err}
	}
	f, err := os.CreateTemp(dir, filepath.Base(path)+".*.tmp")
	if err != nil {
		return nil, err
	}
	return &NewFile{File: f, path: path, name: f.Name()}, nil
}

// Keep puts the file on disk and gives it its name, which another file loses. Close comes after it in any case.
func (f *NewFile) Keep() error {
	if err := f.Sync(); err != nil {
		return err
	}
	if f.name == "" {
		name := f.path + "." + rand.Text() + ".tmp" // a link replaces nothing, a rename does
		if err := unix.Linkat(unix.AT_FDCWD, fmt.Sprintf("/proc/self/fd/%d", f.Fd()),
			unix.AT_FDCWD, name, unix.AT_SYMLINK_FOLLOW); err != nil {
			return &os.LinkError{Op: "link", Old: f.path, New: name, Err: err}
		}
		f.name = name
	}
	if err := os.Rename(f.name, f.path); err != nil {
		return err
	}
	f.name = ""
	return Sync(Machine, filepath.Dir(f.path))
}

// Close leaves nothing of a file that was not kept.
func (f *NewFile) Close() error {
	err := f.File.Close()
	if f.name != "" {
		err = errors.Join(err, os.Remove(f.name))
	}
	return err
}
