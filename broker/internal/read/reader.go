// Package read is a broker's read path. A [Reader] belongs to the broker and a [Consumer] to a connection.
//
//	session.go   the partitions of a connection's fetches (KIP-227), and which of them need a lookup
//	notifier.go  wakes the sessions of the partitions that changed
//	fetch.go     one Fetch: wait for records, read them, respond
//	find.go      asks the control plane for the rows of partitions
//	tails.go     shares those lookups among consumers where the control plane is remote; tail.go is the end of one log
//	plan.go      turns rows into ranges of objects; readahead.go decides how much to read
//	cache.go     those ranges in memory, within its bounds; load.go gets them from the store
//	row.go       checks a row's record batches, and gives them their offsets
//	gaps.go      leaves out the empty batches of compacted logs
//	isolation.go the last stable offset, and the aborted transactions of a response
//	response.go  encodes the response
//	lookup.go    offsets by time; misstamped.go and overstated.go where the timestamp of a row is wrong
//	epochs.go    leader epochs, by which clients detect that a restore truncated a log
//	feed.go      the partitions of a share group, with one cursor for all its members; feed_batch.go: what they get
//	direct.go    single rows outside a Fetch, for package browse
//
// DESIGN.md gives the reasons.
package read

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/buffers"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/internal/storeio/suspect"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// Plane is what a Reader needs of the control plane.
type Plane interface {
	FindBatches(context.Context, *ops.FindBatchesRequest, ...api.Option) (*ops.FindBatchesResponse, error)
	ListOffsets(context.Context, *ops.ListOffsetsRequest, ...api.Option) (*ops.ListOffsetsResponse, error)
}

// Config configures a Reader.
type Config struct {
	// CacheBytes bounds the objects in memory, including those that are being read.
	CacheBytes int64
	// ResponseBytes bounds the records in unsent responses. The first record batch of each response is exempt.
	ResponseBytes int64
	// MaxFetchBytes bounds the records in one response. Its first record batch is exempt.
	MaxFetchBytes int32
	// Limits are those of the control plane: wider requests are split.
	Limits ops.Limits
	// Logs reports which logs have changed.
	Logs api.LogSource
	// InService reports whether this broker still learns of commits.
	InService func() bool
	// LeaderEpoch returns the current leader epoch of all partitions, as far as this node knows.
	LeaderEpoch func() int32

	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
}

// Reader serves the records of all partitions. It is safe for concurrent use.
type Reader struct {
	plane      Plane
	config     Config
	metrics    *metrics
	cache      *cache
	notifier   *notifier
	tails      *tails        // nil without Config.Logs.Follow
	unreadable lograte.Lines // by object key, since a stuck consumer retries without end
	suspects   *suspect.Queue

	sessionBytes  atomic.Int64
	responseBytes atomic.Int64
	rows          atomic.Int64 // held by fetches in progress
	replays       atomic.Int64 // consumers that are behind

	stop    context.CancelFunc
	running sync.WaitGroup
}

// New starts a Reader. The caller closes it.
func New(plane Plane, objects objectstore.Store, config Config) *Reader {
	ctx, stop := context.WithCancel(context.Background())
	r := &Reader{plane: plane, config: config, notifier: newNotifier(), unreadable: lograte.Lines{For: time.Minute}, stop: stop}
	r.metrics = newMetrics(config.Registerer, r)
	loader := newLoader(objects, r.metrics)
	r.suspects = loader.suspects
	r.cache = newCache(ctx, config.CacheBytes, loader, r.metrics)
	if config.Logs.Follow != nil {
		r.startTails(ctx, config.Logs.Follow)
		return r
	}
	r.running.Go(func() { r.notifier.watch(ctx, config.Logs.Watch) })
	return r
}

// Keep caches an object that this broker has just written, and holds it meanwhile. The caller must not change it afterwards.
func (r *Reader) Keep(key string, content *buffers.Chain) { r.cache.keep(key, content) }

// ResponseBytes is the size of the records in responses that were not released yet.
func (r *Reader) ResponseBytes() int64 { return r.responseBytes.Load() }

// ResponseRoom is how many bytes of records the next response may have. Each takes at most half of the free memory, so many
// consumers get smaller responses, but none is blocked.
func (r *Reader) ResponseRoom() int64 {
	return min((r.config.ResponseBytes-r.responseBytes.Load())/2, int64(r.config.MaxFetchBytes))
}

// Close cancels the reads in flight, and waits for them. No request may be in progress.
func (r *Reader) Close() {
	r.stop()
	r.running.Wait()
	r.cache.loads.Wait()
}
