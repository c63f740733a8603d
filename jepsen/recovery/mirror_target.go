package recovery

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

func isTableFile(key string) bool { return strings.HasPrefix(key, ops.ArchivePrefix+"tables/") }

func isDataFile(key string) bool { return isTableFile(key) && strings.HasSuffix(key, ".parquet") }

// sizesIn lists all objects.
func sizesIn(ctx context.Context, objects objectstore.Store) map[string]int64 {
	sizes := map[string]int64{}
	must.Do(objects.List(ctx, "", "", func(o objectstore.Object) bool {
		sizes[o.Key] = o.Size
		return true
	}))
	return sizes
}

// empty deletes the archive first. In the other order a mirror may rightly pass an object as lost.
func (b *bucket) empty(ctx context.Context) {
	keys := slices.Sorted(maps.Keys(sizesIn(ctx, b.objects)))
	must.Do(errors.Join(b.objects.Delete(ctx, slices.DeleteFunc(slices.Clone(keys), ops.IsBrokerKey))...))
	must.Do(errors.Join(b.objects.Delete(ctx, keys)...))
}

// census has every key that a listing of a store has shown.
type census struct {
	name    string
	objects objectstore.Store
	seen    map[string]int64
}

// countDeleted lists the store, and counts the objects of brokers and the files of tables that were seen and are gone.
func (c census) countDeleted(ctx context.Context) (objects, files int) {
	listed := sizesIn(ctx, c.objects)
	maps.Copy(c.seen, listed)
	for key := range c.seen {
		switch _, exists := listed[key]; {
		case exists:
		case ops.IsBrokerKey(key):
			objects++
		case isTableFile(key):
			files++
		}
	}
	return objects, files
}

// target is the store of the copy.
type target struct {
	*bucket
	flags []string
	// frozen holds all puts back while it is locked.
	frozen sync.RWMutex
	// refusal, if set, fails some puts.
	refusal atomic.Pointer[refusal]
	// accepted has the time of the first put of each key that was not refused.
	accepted sync.Map

	clone    *clone
	frozenAt time.Time
}

type refusal struct {
	matches func(key string) bool
	hits    atomic.Int64
}

func openTarget(ctx context.Context, t *runner.Testbed) *target {
	server := must.Get(s3sim.Start(s3sim.Config{}))
	t.Defer(server.Close)
	objects := must.Get(objectstore.OpenS3(ctx, server.S3Config()))
	t.Defer(objects.Close)
	c := &target{bucket: &bucket{objects: objects, s3: server}, clone: newClone(t, "clone")}
	c.flags = must.Get(localcluster.BucketFlags(server, t.Dir))
	server.SetHook(c.admit)
	return c
}

func (c *target) admit(r s3sim.Request) s3sim.Fault {
	if r.Method != http.MethodPut {
		return granted
	}
	if f := c.refusal.Load(); f != nil && f.matches(r.Key) {
		f.hits.Add(1)
		return s3sim.Fault{Status: http.StatusForbidden} // which the mirror's client does not retry
	}
	c.frozen.RLock()
	defer c.frozen.RUnlock()
	c.accepted.LoadOrStore(r.Key, time.Now())
	return granted
}

// freeze makes the clone what the copy would be if the mirror died now.
func (c *target) freeze(ctx context.Context) {
	c.frozen.Lock()
	defer c.frozen.Unlock()
	c.frozenAt = time.Now()
	c.clone.update(ctx, c.bucket)
}

// hadAtFreeze reports whether a key had been put before the last call of freeze.
func (c *target) hadAtFreeze(key string) bool {
	at, wasPut := c.accepted.Load(key)
	return wasPut && at.(time.Time).Before(c.frozenAt)
}
