package main

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/purger"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
)

// restoredObjects says whether the objects that a restored state refers to are still there.
type restoredObjects struct {
	Checked     bool     `json:"checked"`
	Problem     string   `json:"problem,omitempty"` // why not
	Needed      int64    `json:"needed"`
	Missing     int64    `json:"missing"`                // or of another size than their files say
	MissingKeys []string `json:"missing_keys,omitempty"` // the first few
	LastWriteAt int64    `json:"last_write_at"`          // in the backup, Unix ms
}

const (
	statsAtOnce = 16
	keysShown   = 10
)

// namesObjectStore says whether the command line does, and not the environment alone.
func namesObjectStore(flags *pflag.FlagSet) (named bool) {
	flags.Visit(func(f *pflag.Flag) {
		named = named || f.Name == config.FileFlag || strings.HasPrefix(f.Name, "object.store.")
	})
	return named
}

// checkRestored looks for the objects of the state in dir. unopened is why there is no store to look in.
func checkRestored(ctx context.Context, dir string, objects objectstore.Store, unopened error) (found restoredObjects) {
	var mu sync.Mutex
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(statsAtOnce)
	meta, err := store.ReadFiles(filepath.Join(dir, datadir.StateFile), func(f store.File) bool {
		if unopened == nil && f.State == store.FileUploaded {
			group.Go(func() error {
				o, err := objects.Stat(running, f.ObjectKey)
				if errors.Is(err, objectstore.ErrNotFound) || err == nil && o.Size != f.Size {
					mu.Lock()
					defer mu.Unlock()
					found.miss(f.ObjectKey)
					return nil
				}
				return err
			})
		}
		return unopened == nil && running.Err() == nil
	})
	if err = errors.Join(unopened, err, group.Wait(), ctx.Err()); err != nil {
		found.Problem = err.Error()
	}
	found.Checked, found.Needed, found.LastWriteAt = err == nil, meta.Totals.FilesUploaded, meta.LastClockMs
	return found
}

func (o *restoredObjects) miss(key string) {
	o.Missing++
	o.MissingKeys = append(o.MissingKeys, key)
	slices.Sort(o.MissingKeys)
	o.MissingKeys = o.MissingKeys[:min(len(o.MissingKeys), keysShown)]
}

func (o *restoredObjects) whole() bool { return o.Checked && o.Missing == 0 }

func (o *restoredObjects) print(p *printer) {
	switch {
	case o.Needed == 0:
		return
	case o.whole():
		p.linef("objects: %d needed, none missing", o.Needed)
		return
	case !o.Checked:
		p.linef("objects: %d needed, NOT CHECKED: %s", o.Needed, o.Problem)
	default:
		p.linef("objects: %d needed, %d MISSING or of another size, such as:", o.Needed, o.Missing)
		for _, key := range o.MissingKeys {
			p.line("  " + key)
		}
	}
	if o.Missing == o.Needed {
		p.line("None is there: is it the right store?")
	}
	age := max(0, time.Since(time.UnixMilli(o.LastWriteAt))).Round(time.Second)
	p.linef(`Once the node runs, `+"`%s check --objects`"+` names the records that are lost.
A backup stays whole for file.cleaner.retention.period.ms (default: %s); the
last write in this one is %s old. Set that above the time between two backups
plus the time until a restore: 2d for daily backups.`, program, purger.DefaultFileCleanerConfig().Retention, age)
}
