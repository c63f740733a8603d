package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/workload"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/test/must"
)

// storeFaultChance is that of a GET or PUT to meet one of storeFaults.
const storeFaultChance = 0.03

// storeFaults cost a retry or a hedged request, and must lose nothing. The last two affect GETs only.
var storeFaults = []s3sim.Fault{
	{Delay: 3 * time.Second},
	{Status: http.StatusInternalServerError},
	{Status: http.StatusServiceUnavailable},
	{Drop: true},
	{Truncate: true},
	{IgnoreRange: true},
}

// storeFault spares the owners, which take a failed GET for a lost object.
func storeFault(r s3sim.Request) s3sim.Fault {
	if strings.HasPrefix(r.Key, workload.OwnedPrefix) || rand.Float64() >= storeFaultChance {
		return s3sim.Fault{}
	}
	return storeFaults[rand.IntN(len(storeFaults))]
}

// openBucket gives the nodes an S3 endpoint with the latencies of the real service, and occasional faults.
func (r *running) openBucket(ctx context.Context) {
	r.bucket = must.Get(s3sim.Start(s3sim.Config{Latency: s3sim.S3Latency()}))
	r.bucket.SetHook(storeFault)
	r.store = must.Get(objectstore.OpenS3(ctx, r.bucket.S3Config()))
	r.storeFlags = must.Get(cluster.BucketFlags(r.bucket, r.dir))
	r.cluster.Flags = slices.Concat(r.cluster.Flags, pace, r.storeFlags)
}

// closeBucket leaves the objects in the run's directory, for the checker.
func (r *running) closeBucket(ctx context.Context) error {
	if r.bucket == nil {
		return nil
	}
	r.bucket.SetHook(nil)
	r.bucket.SetLatency(s3sim.Latency{})
	err := must.Try(func() {
		must.Do(r.store.List(ctx, "", "", func(o objectstore.Object) bool {
			path := filepath.Join(r.dir, checker.ObjectsDir, filepath.FromSlash(o.Key))
			must.Do(os.MkdirAll(filepath.Dir(path), 0o700))
			must.Do(os.WriteFile(path, must.Get(objectstore.GetRange(ctx, r.store, o.Key, 0, o.Size)), 0o600))
			return true
		}))
	})
	return errors.Join(err, r.store.Close(), r.bucket.Close())
}
