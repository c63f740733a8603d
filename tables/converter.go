package tables

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/zeebo/xxh3"
	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry/serde"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/convert"
	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/worker"
)

const (
	// listInterval is how often a broker checks for new tables, and for brokers that have joined or left.
	listInterval = 2 * time.Second
	// The size limit of a data file is an eighth of the process's memory limit, within these bounds.
	minFileBytes, maxFileBytes = 8 << 20, 128 << 20
	// workBytes is the memory that a round or a pass needs in addition to its files.
	workBytes = 48 << 20
)

// Config configures a Converter.
type Config struct {
	Plane Plane
	Store Store
	// CheckStore returns an error if no table may be created in Store or moved there.
	CheckStore func(context.Context) error
	// Broker is the name of this process's broker, and Dial connects to the broker.
	Broker    string
	Dial      func() (net.Conn, error)
	ClusterID func() string
	Lineage   func() store.Lineage
	// Produced returns the number of produce requests that the broker has received.
	Produced func() uint64
	// Registry returns the schema registry client, and is first called once a table exists. isOwn is true if the registry is this cluster's
	// own.
	Registry func() (client *serde.Client, isOwn bool)
	// DefaultMaxLag replaces the default of table.max.lag.ms, unless DefaultMaxLag is 0.
	DefaultMaxLag     time.Duration
	SnapshotRetention time.Duration
	// WideningFiles limits the files that one pass of a widening examines, unless WideningFiles is 0.
	WideningFiles int
	// RewriteFiles limits the files that one pass of a rewrite replaces, unless RewriteFiles is 0.
	RewriteFiles int
	Logger       *slog.Logger
	Registerer   prometheus.Registerer
}

// Converter converts topics to tables on one broker, with a follower for each table.
type Converter struct {
	Config
	registry  func() *convert.Registry
	fileBytes int64
	memory    *semaphore.Weighted
	cores     *datafile.Cores
	reads     *sharedReads
	brokers   atomic.Pointer[[]string]
	now       func() time.Time

	brokersChanged wake.All

	rows, undecoded, keyless, commits, failures, written prometheus.Counter
}

// NewConverter returns a converter, which does nothing until Run is called.
func NewConverter(config Config) *Converter {
	c := &Converter{Config: config, now: time.Now}
	c.Plane = servedErasures{config.Plane}
	c.registry = sync.OnceValue(c.openRegistry)
	// The size limit of a data file is an eighth of the process's memory limit, which SetMemoryLimit(-1) only reads.
	c.fileBytes = min(max(debug.SetMemoryLimit(-1)/8, minFileBytes), maxFileBytes)
	c.memory = semaphore.NewWeighted(c.fileBytes + workBytes + workBytes/4) // enough for one large round plus small rounds
	c.reads = newSharedReads(c, c.fileBytes/2)
	c.cores = datafile.NewCores(runtime.GOMAXPROCS(0), config.Produced)
	m := worker.Metrics{Prefix: "table", Registerer: config.Registerer}
	c.rows = m.Counter("rows_total", "Rows that this broker has committed to Iceberg tables.")
	c.undecoded = m.Counter("undecoded_rows_total", "Rows that this broker has committed with a reason in _kafka.error.")
	c.keyless = m.Counter("keyless_records_total", "Records without a key that this broker has omitted from upsert tables.")
	c.commits = m.Counter("commits_total", "Iceberg snapshots that this broker has committed, for new rows or for maintenance.")
	c.written = m.Counter("written_bytes_total", "Size of the data files that this broker has committed for new rows.")
	c.failures = m.Counter("failures_total", "Conversions and maintenance passes that failed on this broker. They are retried.")
	return c
}

// openRegistry returns the schema registry client for rounds. Only the cluster's built-in registry (isOwn) needs the control plane, to
// check whether the registry's topic is in the trash.
func (c *Converter) openRegistry() *convert.Registry {
	client, isOwn := c.Registry()
	if isOwn {
		return convert.NewRegistry(client, c.Plane)
	}
	return convert.NewRegistry(client, nil)
}

// Run runs a follower for each table that is not dropped, until ctx ends.
func (c *Converter) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	c.reads.start = func(work func(context.Context)) { running.Go(func() { work(ctx) }) }
	stops := map[store.TableID]context.CancelFunc{}
	for ; ctx.Err() == nil; _ = sleep.For(ctx, listInterval) {
		listed, err := list(ctx, c.Plane)
		if err != nil { // the broker's readiness check reports an unavailable control plane
			continue
		}
		if before := c.brokers.Swap(&listed.Brokers); before != nil && !slices.Equal(*before, listed.Brokers) {
			c.brokersChanged.Wake()
		}
		// Move each listed table from gone to stops. The tables left in gone were dropped or removed, so their followers stop.
		gone := stops
		stops = map[store.TableID]context.CancelFunc{}
		for _, t := range slices.DeleteFunc(listed.Tables, func(t ops.TableInfo) bool { return isDropped(&t) }) {
			stops[t.TableID] = gone[t.TableID]
			delete(gone, t.TableID)
			if stops[t.TableID] == nil {
				ctx, stop := context.WithCancel(ctx)
				stops[t.TableID] = stop
				running.Go(func() { c.newFollower(&t).run(ctx) })
			}
		}
		for _, stop := range gone {
			stop()
		}
	}
}

// rank returns this broker's position in a table's order of brokers, or -1 if this broker is not in service. The order is a rendezvous
// hash: all brokers compute the same order, and a broker that joins or leaves does not reorder the other brokers.
func (c *Converter) rank(table store.TableID) int {
	score := func(broker string) uint64 { return xxh3.HashString(string(table[:]) + broker) }
	order := slices.SortedFunc(slices.Values(*c.brokers.Load()), func(a, b string) int { return cmp.Compare(score(a), score(b)) })
	return slices.Index(order, c.Broker)
}

// withMemory reserves bytes of the converter's memory budget while work runs. Reservations are granted in FIFO order.
func (c *Converter) withMemory(ctx context.Context, bytes int64, work func() error) error {
	if err := c.memory.Acquire(ctx, bytes); err != nil {
		return err
	}
	defer c.memory.Release(bytes)
	return work()
}
