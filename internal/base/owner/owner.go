// Package owner gives what root creates in another user's directory to that user. An operator works as root, and the service
// that must open the files afterwards does not.
package owner

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// Owner is a user and a group.
type Owner struct{ UID, GID int }

// Other returns the owner of a directory, if this process is root and the owner is not.
func Other(dir *os.Root) (Owner, bool) {
	info, err := dir.Stat(".")
	if err != nil || os.Geteuid() != 0 {
		return Owner{}, false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || stat.Uid == 0 {
		return Owner{}, false
	}
	return Owner{int(stat.Uid), int(stat.Gid)}, true
}

// HandOver gives all that root owns below a directory to the directory's owner. It does nothing unless this process is root.
func HandOver(path string) (err error) {
	dir, err := os.OpenRoot(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	to, other := Other(dir)
	if !other {
		return nil
	}
	return fs.WalkDir(dir.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case name == "lost+found":
			return fs.SkipDir
		case entry.IsDir() || entry.Type().IsRegular():
			return to.take(dir, name)
		}
		return nil
	})
}

// take checks and changes the open file, since the directory's owner can replace what a name refers to. A file with a second
// link may be one from elsewhere, and stays as it is.
func (o Owner) take(dir *os.Root, name string) error {
	f, err := dir.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // it was not written
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); !ok || stat.Uid != 0 || !info.IsDir() && stat.Nlink > 1 {
		return nil
	}
	return f.Chown(o.UID, o.GID)
}

// Tree makes directories as an os.Root does, and gives them to an owner.
type Tree struct {
	*os.Root
	Owner Owner
}

// Mkdir succeeds also where the file system does not let root change the owner.
func (t Tree) Mkdir(name string, mode fs.FileMode) error {
	err := t.Root.Mkdir(name, mode)
	if err == nil {
		_ = t.Owner.take(t.Root, name)
	}
	return err
}
