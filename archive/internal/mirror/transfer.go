package mirror

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

const (
	// An object is in a scratch file between its GET and its PUT, so that either can be repeated alone. A stream carries less than
	// 100 MB/s, so a fast copy has more of the large objects in flight than memory should hold.
	concurrentCopies = 64
	spoolBytes       = 1 << 30
	// maxNamed is how many lost objects a transfer logs.
	maxNamed = 10
	// tablesPrefix is where a cluster without table.store.url has its tables, and where the copy has all.
	tablesPrefix = ops.ArchivePrefix + "tables/"
)

// errOutdated means that the source has deleted objects of a state that has left its window.
var errOutdated = errors.New("the state has left the source's window")

// transfer copies objects and the files of tables in parallel.
type transfer struct {
	*mirror
	parent, ctx context.Context
	group       *errgroup.Group
	spoolRoom   *semaphore.Weighted
	// present is what needs no copying. A bulk transfer has the whole target in it, and is limited in rate.
	present *keySet
	isBulk  bool

	doneObjects, doneBytes atomic.Int64

	mu      sync.Mutex
	nextAt  time.Time // when the rate allows the next object
	missing int64
	named   []string
	// isPartial means that the files of a table are not all known. The file that lists them may be in the copy, and so not be missed.
	isPartial bool
}

func (m *mirror) newTransfer(ctx context.Context, present *keySet) *transfer {
	t := &transfer{mirror: m, parent: ctx, spoolRoom: semaphore.NewWeighted(spoolBytes), present: present}
	t.group, t.ctx = errgroup.WithContext(ctx)
	t.group.SetLimit(concurrentCopies)
	return t
}

func (t *transfer) addObject(o object) error {
	if !t.present.has(o.identity()) {
		t.group.Go(func() error {
			err := t.copy(t.source, o.key, o)
			t.doneObjects.Add(1)
			t.doneBytes.Add(o.size)
			return err
		})
	}
	return t.ctx.Err()
}

// addVersion copies the files that the metadata of a table reaches. One that is lost or damaged hides those that it lists.
func (t *transfer) addVersion(v version) error {
	from := layout.Bucket{Objects: t.SourceTables}
	if t.SourceTables == nil {
		from.Objects = objectstore.WithPrefix(t.Source, tablesPrefix)
	}
	seen := newKeySet()
	isWhole, err := t.TableFiles(t.ctx, from.Objects, v.table, v.after, func(key string) bool {
		isNew := seen.add(key)
		if isNew && !t.present.has(tablesPrefix+key) {
			t.group.Go(func() error { return t.copyTableFile(from, key) })
		}
		return isNew
	})
	t.isPartial = t.isPartial || !isWhole
	if err == nil && !isWhole && t.SourceTables == nil && !strings.HasSuffix(v.table.Location, tablesPrefix+v.table.Folder) {
		err = errors.New("set table.store.url as the cluster has it")
	}
	if err != nil {
		t.group.Go(func() error { return fmt.Errorf("read table %s in %s: %w", v.table.Name, v.table.Location, err) })
	}
	return t.ctx.Err()
}

func (t *transfer) copyTableFile(from layout.Bucket, key string) error {
	o := object{key: tablesPrefix + key}
	if !t.isBulk { // a table that goes back refers to its old files again
		if _, err := t.target.Stat(t.ctx, o.key); !errors.Is(err, objectstore.ErrNotFound) {
			return err
		}
	}
	found, err := from.Stat(t.ctx, key)
	if layout.IsLost(err) {
		t.miss(o)
		return nil
	}
	if err != nil {
		return err
	}
	o.size = found.Size
	return t.copy(from, key, o)
}

// copy takes an object of the wrong size for a missing one.
func (t *transfer) copy(from layout.Bucket, key string, o object) error {
	if err := t.awaitTurn(o.size); err != nil {
		return err
	}
	room := min(o.size, spoolBytes)
	if err := t.spoolRoom.Acquire(t.ctx, room); err != nil {
		return err
	}
	defer t.spoolRoom.Release(room)
	spool, err := t.dir.spool()
	if err != nil {
		return err
	}
	defer spool.Close() //nolint:errcheck // it has no name, and is of no further use
	err = from.Download(t.ctx, key, o.size, spool)
	if layout.IsLost(err) {
		t.miss(o)
		return nil
	}
	if err == nil {
		err = t.target.Upload(t.ctx, o.key, o.size, spool)
	}
	if err != nil {
		return err
	}
	t.present.add(o.identity())
	t.metrics.count(o.size)
	return nil
}

// awaitTurn keeps a bulk transfer within Config.BytesPerSecond.
func (t *transfer) awaitTurn(size int64) error {
	if !t.isBulk || t.BytesPerSecond == 0 {
		return nil
	}
	t.mu.Lock()
	wait := max(time.Until(t.nextAt), 0)
	t.nextAt = time.Now().Add(wait + time.Duration(float64(size)/float64(t.BytesPerSecond)*float64(time.Second)))
	t.mu.Unlock()
	return sleep.For(t.ctx, wait)
}

func (t *transfer) miss(o object) {
	if o.isHeld {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.missing++
	if len(t.named) < maxNamed {
		t.named = append(t.named, o.key)
	}
}

// finish waits for the copies, which were for the states of a cluster from an index on. What the source lacks is lost if that index
// is still in its window. Otherwise the error is errOutdated.
func (t *transfer) finish(cluster string, index uint64) (lost int64, _ error) {
	if err := errors.Join(t.group.Wait(), t.parent.Err()); err != nil || (t.missing == 0 && !t.isPartial) {
		return 0, err
	}
	isOutdated, err := t.hasLeftWindow(t.parent, cluster, index)
	if err != nil {
		return 0, err
	}
	if isOutdated {
		return 0, errOutdated
	}
	if t.missing > 0 {
		t.Logger.Error("objects are lost or damaged at the source, so the copy lacks them too; for files of tables, check table.store.url",
			"objects", t.missing, "first", t.named)
	}
	return t.missing, nil
}
