package recovery

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// bucket is the store that all clusters of a run share.
type bucket struct {
	objects objectstore.Store
	s3      *s3sim.Server // nil for a directory
	traps   []*trap
}

func openBucket(ctx context.Context, t *runner.Testbed) *bucket {
	if t.Options.Store == objectstore.TypeDirectory {
		t.OpenDirectory("objects")
	} else {
		t.OpenBucket(ctx, s3sim.Latency{Put: 20 * time.Millisecond, Get: 5 * time.Millisecond})
	}
	return &bucket{objects: t.Objects, s3: t.Bucket}
}

// releaseTraps lets the server close, which waits for its requests.
func (b *bucket) releaseTraps() {
	for _, t := range b.traps {
		t.release(refused)
	}
}

// archiveOf lists the archive of a cluster.
func (b *bucket) archiveOf(ctx context.Context, clusterID string) (summary archive.Summary) {
	for _, s := range must.Get(archive.Inspect(ctx, b.objects)) {
		if s.ClusterID == clusterID {
			summary = s
		}
	}
	return summary
}

var (
	granted = s3sim.Fault{}
	refused = s3sim.Fault{Status: http.StatusServiceUnavailable}
)

type matcher func(s3sim.Request) bool

// archivePut matches the puts of archive keys that contain part.
func archivePut(part string) matcher {
	return func(r s3sim.Request) bool {
		return r.Method == http.MethodPut && ops.IsArchiveKey(r.Key) && strings.Contains(r.Key, part)
	}
}

// trap holds requests until it is released. One that is then granted takes effect even if its sender is dead.
type trap struct {
	caught   atomic.Int64
	key      atomic.Pointer[string] // of the first
	once     sync.Once
	released chan struct{}
	outcome  s3sim.Fault
}

// hold replaces the store's faults by a trap. After its release, requests pass.
func (b *bucket) hold(match matcher) *trap {
	t := &trap{released: make(chan struct{})}
	b.traps = append(b.traps, t)
	b.s3.SetHook(func(r s3sim.Request) s3sim.Fault {
		select {
		case <-t.released:
			return granted
		default:
		}
		if !match(r) {
			return granted
		}
		t.key.CompareAndSwap(nil, &r.Key)
		t.caught.Add(1)
		<-t.released
		return t.outcome
	})
	return t
}

// await returns the key of the first request once n are held.
func (t *trap) await(ctx context.Context, n int64, what string) string {
	must.Await(ctx, what, func() bool { return t.caught.Load() >= n })
	return *t.key.Load()
}

func (t *trap) release(outcome s3sim.Fault) {
	t.once.Do(func() {
		t.outcome = outcome
		close(t.released)
	})
}
