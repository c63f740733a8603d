package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/jepsen/sim/mix"
	"github.com/cpnode/cpnode/jepsen/sim/simbucket"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// A replay costs as much CPU as a second of the cluster, so a bucket gets few drills. A mirror's copy gets more, since it is their subject.
const (
	drillEvery     = 12 * time.Second
	copyDrillEvery = 3 * time.Second
)

// drills test the promise that every state in the window can be restored at every moment. Each takes the bucket as it is right after a
// change that could break that: the PUT of a segment or a base, or a deletion.
type drills struct {
	*cluster
	bucket *simbucket.Bucket
	random *rand.Rand
	every  time.Duration
	due    time.Time
	// afterDeletion says which kind of change the next drill follows.
	afterDeletion bool
	// newest is the highest index that has been restorable, by cluster.
	newest map[string]uint64
	stop   func()
}

func (c *cluster) startDrills(ctx context.Context, bucket *simbucket.Bucket) *drills {
	d := &drills{cluster: c, bucket: bucket, random: rand.New(rand.NewPCG(c.scenario.Seed, 6)), every: drillEvery}
	d.newest = map[string]uint64{}
	if bucket != c.bucket {
		d.every = copyDrillEvery
	}
	d.schedule()
	bucket.OnChange(func(key string) { d.changed(ctx, key) })
	d.stop = sync.OnceFunc(func() { bucket.OnChange(nil) })
	return d
}

func (d *drills) schedule() {
	d.due = time.Now().Add(time.Duration(d.random.Int64N(int64(2 * d.every))))
	d.afterDeletion = d.random.IntN(2) == 0
}

func (d *drills) changed(ctx context.Context, key string) {
	isDeletion := d.bucket.WasDeleted(key)
	isState := strings.Contains(key, "/segments/") || strings.Contains(key, "/bases/")
	isAwaited := isDeletion == d.afterDeletion || time.Since(d.due) > d.every
	if time.Now().Before(d.due) || !isAwaited || (!isDeletion && !isState) {
		return
	}
	d.schedule()
	if err := must.Try(func() { d.drill(ctx, d.bucket.Objects(), isDeletion) }); err != nil && ctx.Err() == nil {
		d.fail("bucket %s cannot be restored after the change of %s: %v", d.bucket.Name(), key, err)
	}
}

// drill restores the oldest state after a deletion, and else the newest.
func (d *drills) drill(ctx context.Context, objects objectstore.Store, isAfterDeletion bool) {
	summary := restorable(ctx, objects)
	if summary == nil {
		must.Hold(len(d.newest) == 0, "it has no state left")
		return
	}
	last := summary.Ranges[len(summary.Ranges)-1].Last
	must.Hold(last >= d.newest[summary.ClusterID], "it has gone back from entry %d to %d", d.newest[summary.ClusterID], last)
	d.newest[summary.ClusterID] = last
	source := archive.Source{Objects: objects, ClusterID: summary.ClusterID, ToIndex: last}
	if isAfterDeletion {
		source.ToIndex = summary.Ranges[0].First
	}
	path := filepath.Join(d.dir, "drill-"+d.bucket.Name()+".db")
	defer os.RemoveAll(path)
	point := must.Get(archive.Replay(ctx, source, path))
	loss := must.Get(archive.FindLoss(ctx, objects, point, path))
	must.Hold(loss == nil, "the state at entry %d lacks objects: %+v", point.Index, loss)
	for _, t := range must.Get(store.ReadTables(path)) {
		if t.Version > 0 && !t.Purging() {
			must.In("the table "+t.Name, func() { mix.CheckFiles(ctx, mix.FolderOf(objects, t.Folder), t.Metadata) })
		}
	}
	d.reach(drilled)
}

// restorable returns the archive of the newest owner that has a state, or nil.
func restorable(ctx context.Context, objects objectstore.Store) (newest *archive.Summary) {
	all, err := archive.Inspect(ctx, objects)
	if !errors.Is(err, archive.ErrNoArchive) {
		must.Do(err)
	}
	for i := range all {
		if len(all[i].Ranges) > 0 {
			newest = &all[i]
		}
	}
	return newest
}
