package objectstore

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
)

// List implements Store. It holds only the entries of the directories on the current path, so the largest
// directories bound its memory, not the number of objects.
func (d *Directory) List(ctx context.Context, prefix, after string, fn func(Object) bool) error {
	l := listing{d, prefix, after, fn}
	_, err := l.walk(ctx, "")
	return err
}

type listing struct {
	store         *Directory
	prefix, after string
	fn            func(Object) bool
}

// walk lists dir, which ends in a slash or is empty for the root. more is false once fn has stopped the listing.
func (l *listing) walk(ctx context.Context, dir string) (more bool, err error) {
	names, err := l.candidates(dir)
	if err = l.store.explainMissing(err); missing(err) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return false, err
		}
		if more, err := l.visit(ctx, dir+name); err != nil || !more {
			return false, err
		}
	}
	return true, nil
}

// candidates returns the entries of dir that the listing must visit. If the prefix names a subdirectory, dir itself is not read, so that
// the cost of a listing does not depend on the number of other subdirectories.
func (l *listing) candidates(dir string) ([]string, error) {
	rest, isAbovePrefix := strings.CutPrefix(l.prefix, dir)
	name, _, isDirectory := strings.Cut(rest, "/")
	if isAbovePrefix && isDirectory && fs.ValidPath(name) && name != "." && dir+name != incoming {
		if info, err := l.store.root.Lstat(dir + name); err == nil && info.IsDir() {
			return []string{name + "/"}, nil
		}
	}
	return l.store.names(dir)
}

func (l *listing) visit(ctx context.Context, key string) (more bool, err error) {
	if strings.HasSuffix(key, "/") {
		if !l.mayHold(key) {
			return true, nil
		}
		return l.walk(ctx, key)
	}
	if key <= l.after || !strings.HasPrefix(key, l.prefix) {
		return true, nil
	}
	info, err := l.store.root.Lstat(key)
	if missing(err) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	return l.fn(object(key, info)), nil
}

// mayHold reports whether a directory can contain requested keys.
func (l *listing) mayHold(dir string) bool {
	matches := strings.HasPrefix(dir, l.prefix) || strings.HasPrefix(l.prefix, dir)
	return matches && (dir > l.after || strings.HasPrefix(l.after, dir))
}

// names lists the files and subdirectories of a directory. Subdirectories end in a slash, so that they sort like
// their keys: "a.b" before "a/b".
func (d *Directory) names(dir string) ([]string, error) {
	f, err := d.root.Open(cmp.Or(strings.TrimSuffix(dir, "/"), "."))
	if err != nil {
		return nil, err
	}
	entries, err := f.ReadDir(-1)
	err = errors.Join(err, f.Close())
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		switch {
		case e.IsDir() && dir+e.Name() != incoming:
			names = append(names, e.Name()+"/")
		case e.Type() == fs.FileMode(0): // a regular file
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return names, err
}
