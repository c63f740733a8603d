package general

import (
	"context"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/workload"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/test/framework/must"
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
	r.OpenBucket(ctx, s3sim.S3Latency())
	r.Bucket.SetHook(storeFault)
	r.Defer(func() error { return must.Try(func() { r.saveObjects(ctx) }) })
}

// saveObjects leaves the objects in the run's directory, for the checker.
func (r *running) saveObjects(ctx context.Context) {
	r.Bucket.SetHook(nil)
	r.Bucket.SetLatency(s3sim.Latency{})
	must.Do(r.Objects.List(ctx, "", "", func(o objectstore.Object) bool {
		path := filepath.Join(r.Path(checker.ObjectsDir), filepath.FromSlash(o.Key))
		must.Do(os.MkdirAll(filepath.Dir(path), 0o700))
		must.Do(os.WriteFile(path, must.Get(objectstore.GetRange(ctx, r.Objects, o.Key, 0, o.Size)), 0o600))
		return true
	}))
}
