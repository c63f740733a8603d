package objectstore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"
	"time"

	"github.com/cpnode/cpnode/internal/base/durable"
	"github.com/cpnode/cpnode/internal/base/owner"
)

// Directory is a store on a local or shared file system: each object is a file whose path is its key. No key or
// symbolic link can reach outside the root directory.
//
// Put and Delete are durable when they return. Empty directories are not removed.
type Directory struct {
	root      *os.Root
	owner     owner.Owner
	handsOver bool // this process is root, and owner is not
}

var _ Store = (*Directory)(nil)

// incoming is the directory for partially written files. It holds no keys.
const incoming = ".incoming"

// OpenDirectory opens the store in dir. dir must exist, so that a missing mount is not mistaken for an empty
// store.
func OpenDirectory(dir string) (*Directory, error) {
	root, err := os.OpenRoot(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("object store: %w: mount or create the directory", err)
	case err != nil:
		return nil, fmt.Errorf("object store: %w", err)
	}
	d := &Directory{root: root}
	d.owner, d.handsOver = owner.Other(root)
	d.removeAbandoned()
	return d, nil
}

// abandonedAfter is the age at which a partial file must belong to a dead process: a running Put keeps updating
// its file.
const abandonedAfter = 24 * time.Hour

// removeAbandoned is best effort: the directory may be mounted read-only, and the next open tries again.
func (d *Directory) removeAbandoned() {
	entries, err := fs.ReadDir(d.root.FS(), incoming)
	if err != nil {
		return
	}
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
			_ = d.root.Remove(path.Join(incoming, entry.Name()))
		}
	}
}

// checkPath rejects a key that is not a path below the root.
func checkPath(key string) error {
	first, _, _ := strings.Cut(key, "/")
	if !fs.ValidPath(key) || key == "." || first == incoming || strings.ContainsRune(key, 0) {
		return fmt.Errorf("%q: not a valid key for a directory store", key)
	}
	return nil
}

// file stats the file of a key. Links and directories are not objects.
func (d *Directory) file(key string) (fs.FileInfo, error) {
	if err := checkPath(key); err != nil {
		return nil, err
	}
	info, err := d.root.Lstat(key)
	err = d.explainMissing(err)
	if missing(err) || (err == nil && !info.Mode().IsRegular()) {
		err = fmt.Errorf("%q: %w", key, ErrNotFound)
	}
	return info, err
}

// missing reports whether err means that the path does not exist, including a parent that is a file.
func missing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// explainMissing replaces the error of a missing path if the store's own directory was deleted. The process still holds the deleted
// directory, in which every path is missing. The objects must not be reported as lost, because a copy of the directory may be in place.
func (d *Directory) explainMissing(err error) error {
	if !missing(err) || !d.isDeleted() {
		return err
	}
	return &Error{
		Cause: CauseNoBucket,
		Check: "that the directory is back with its objects, and then restart each node, broker and mirror that uses it",
		Err:   fmt.Errorf("%s was deleted after this process opened it", d.root.Name()),
	}
}

// isDeleted reports whether the open directory has no name in the file system any more.
func (d *Directory) isDeleted() bool {
	opened, err := d.root.Stat(".")
	if err != nil {
		return missing(err)
	}
	if stat, ok := opened.Sys().(*syscall.Stat_t); !ok || stat.Nlink > 0 {
		return false
	}
	// Some network file systems report no links for any directory.
	named, err := os.Stat(d.root.Name())
	return err != nil || !os.SameFile(opened, named)
}

func object(key string, info fs.FileInfo) Object {
	return Object{Key: key, Size: info.Size(), ModifiedAt: info.ModTime()}
}

// Stat implements Store.
func (d *Directory) Stat(ctx context.Context, key string) (Object, error) {
	if err := ctx.Err(); err != nil {
		return Object{}, err
	}
	info, err := d.file(key)
	if err != nil {
		return Object{}, err
	}
	return object(key, info), nil
}

// Get implements Store.
func (d *Directory) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if _, err := d.Stat(ctx, key); err != nil {
		return nil, err
	}
	return d.root.Open(key)
}

// Put implements Store. It writes a temporary file and renames it to the key.
func (d *Directory) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	if err := errors.Join(checkPath(key), ctx.Err()); err != nil {
		return err
	}
	parent, beside := path.Dir(key), path.Join(incoming, rand.Text())
	f, err := d.create(beside, parent)
	if err != nil {
		return d.explainMissing(err)
	}
	written, err := io.Copy(f, body)
	if err == nil && written != size {
		err = wrongSize(key, written, size)
	}
	if err == nil {
		err = d.place(f, beside, key)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, d.root.Remove(beside))
	}
	return durable.Sync(d.root, parent)
}

// create makes a temporary file, and the directory of its key. What root makes, as in a restore, goes to the store's owner:
// the nodes could not use it otherwise.
func (d *Directory) create(name, parent string) (*os.File, error) {
	var tree durable.Tree = d.root
	if d.handsOver {
		tree = owner.Tree{Root: d.root, Owner: d.owner}
	}
	for _, dir := range []string{incoming, parent} {
		if err := durable.Make(tree, dir); err != nil {
			return nil, err
		}
	}
	f, err := d.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil && d.handsOver {
		_ = f.Chown(d.owner.UID, d.owner.GID) // a shared file system may not allow it, and then decides the owner itself
	}
	return f, err
}

// place renames a written file to its key. It syncs first: otherwise a power cut could leave the key with an empty file,
// which a listing shows like a whole one.
func (d *Directory) place(f *os.File, name, key string) error {
	if err := f.Sync(); err != nil {
		return err
	}
	return d.root.Rename(name, key)
}

// Delete implements Store. Each parent directory is synced once, after all removals. That includes absent objects:
// an earlier call may have removed the file and ended before the sync.
func (d *Directory) Delete(ctx context.Context, keys []string) []error {
	errs := make([]error, len(keys))
	inside := map[string][]int{} // by directory
	for i, key := range keys {
		if errs[i] = d.remove(ctx, key); errs[i] == nil {
			dir := path.Dir(key)
			inside[dir] = append(inside[dir], i)
		}
	}
	for dir, removed := range inside {
		err := ctx.Err()
		if err == nil {
			err = durable.Sync(d.root, dir)
		}
		if err == nil || missing(err) {
			continue
		}
		for _, i := range removed {
			errs[i] = fmt.Errorf("%q: %w", keys[i], err)
		}
	}
	return errs
}

func (d *Directory) remove(ctx context.Context, key string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	_, err := d.file(key)
	if err == nil {
		err = d.root.Remove(key)
	}
	if errors.Is(err, ErrNotFound) || missing(err) {
		return nil
	}
	return err
}

// Close implements Store.
func (d *Directory) Close() error { return d.root.Close() }
