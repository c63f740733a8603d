package restore

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
)

const (
	maxStats       = walk.MaxLookUps
	maxMissingKeys = 10
)

// Objects reports whether the objects that a restored state refers to exist.
type Objects struct {
	Checked     bool     `json:"checked"`
	Problem     string   `json:"problem,omitempty"` // why they were not checked
	Needed      int64    `json:"needed"`
	Missing     int64    `json:"missing"`                // or of the wrong size
	MissingKeys []string `json:"missing_keys,omitempty"` // the first few
	LastWriteAt int64    `json:"last_write_at"`          // of the state, in Unix milliseconds
}

// Complete reports whether all objects were found.
func (o *Objects) Complete() bool { return o.Checked && o.Missing == 0 }

// CheckObjects looks up the objects of the state in dir. If the store could not be opened, openErr is the reason, and
// the objects are only counted.
func CheckObjects(ctx context.Context, dir string, objects objectstore.Store, openErr error) (found Objects) {
	files := func(fn func(store.File) bool) (store.Meta, error) {
		return store.ReadFiles(filepath.Join(dir, datadir.StateFile), fn)
	}
	meta, err := files(func(store.File) bool { return false })
	if err == nil && openErr == nil {
		err = found.lookUp(ctx, files, objects, meta.Totals.FilesUploaded > maxStats)
	}
	if err = errors.Join(openErr, err, ctx.Err()); err != nil {
		found.Problem = err.Error()
	}
	found.Checked, found.Needed, found.LastWriteAt = err == nil, meta.Totals.FilesUploaded, meta.LastClockMs
	return found
}

// CountObjects is CheckObjects for a state whose objects have all been found before.
func CountObjects(dir string) Objects {
	meta, err := store.ReadFiles(filepath.Join(dir, datadir.StateFile), func(store.File) bool { return false })
	if err != nil {
		return Objects{Problem: err.Error()}
	}
	return Objects{Checked: true, Needed: meta.Totals.FilesUploaded, LastWriteAt: meta.LastClockMs}
}

// fileScan calls fn for the files of a state, until it returns false.
type fileScan func(fn func(store.File) bool) (store.Meta, error)

// lookUp counts the missing objects.
func (o *Objects) lookUp(ctx context.Context, files fileScan, objects objectstore.Store, useListing bool) error {
	scan := func(fn func(store.File) bool) error {
		_, err := files(fn)
		return err
	}
	return walk.MissingFiles(ctx, scan, objects, useListing, func(f store.File) { o.addMissing(f.ObjectKey) })
}

func (o *Objects) addMissing(key string) {
	o.Missing++
	o.MissingKeys = append(o.MissingKeys, key)
	slices.Sort(o.MissingKeys)
	o.MissingKeys = o.MissingKeys[:min(len(o.MissingKeys), maxMissingKeys)]
}
