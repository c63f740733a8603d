package restore

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
)

const (
	concurrentStats = 64
	maxMissingKeys  = 10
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
	var mu sync.Mutex
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(concurrentStats)
	meta, err := store.ReadFiles(filepath.Join(dir, datadir.StateFile), func(f store.File) bool {
		if openErr == nil && f.State == store.FileUploaded {
			group.Go(func() error {
				o, err := objects.Stat(running, f.ObjectKey)
				if errors.Is(err, objectstore.ErrNotFound) || err == nil && o.Size != f.Size {
					mu.Lock()
					defer mu.Unlock()
					found.addMissing(f.ObjectKey)
					return nil
				}
				return err
			})
		}
		return openErr == nil && running.Err() == nil
	})
	if err = errors.Join(openErr, err, group.Wait(), ctx.Err()); err != nil {
		found.Problem = err.Error()
	}
	found.Checked, found.Needed, found.LastWriteAt = err == nil, meta.Totals.FilesUploaded, meta.LastClockMs
	return found
}

func (o *Objects) addMissing(key string) {
	o.Missing++
	o.MissingKeys = append(o.MissingKeys, key)
	slices.Sort(o.MissingKeys)
	o.MissingKeys = o.MissingKeys[:min(len(o.MissingKeys), maxMissingKeys)]
}
