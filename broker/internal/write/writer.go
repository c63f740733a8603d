package write

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/objectstore"
)

// Writer stores the batches of all connections and partitions of a broker. A Writer is safe for concurrent use.
type Writer struct {
	plane      Plane
	uploader   *uploader
	config     Config
	logger     *slog.Logger
	metrics    *metrics
	keyPrefix  string // the key prefix of this process's objects
	maxBatches int    // the maximum number of batches in a commit
	failures   lograte.Lines
	lastRows   atomic.Int64 // the number of rows in the last closed object
	// pendingBatches counts the batches without a result, on all paths.
	pendingBatches atomic.Int64
	turn           chan struct{} // has an element while a sender has the turn of AwaitRoom
	// ctx is canceled when the context passed to Close ends.
	ctx  context.Context
	stop context.CancelFunc

	// mu guards the fields below. mu is taken before the lock of the uploader's window, and is not held during an upload or a commit.
	mu            sync.Mutex
	completed     *sync.Cond // signalled when batches get their results
	isDraining    bool
	isSuspended   bool
	lastKey       uint64
	lastSerial    uint64
	routes        map[routeKey]*route
	changedRoutes []*route // empty whenever mu is unlocked
	objects       lane
	express       lane
	inline        *inlinePath
	producers     producerTable
	budget        budget
	heldBack      heldBackTable
}

// New returns a writer that is ready for batches.
func New(plane Plane, objects objectstore.Store, config Config) *Writer {
	m := newMetrics(config.Registerer)
	var process [8]byte
	_, _ = rand.Read(process[:]) // it never fails
	w := &Writer{
		plane:      plane,
		uploader:   newUploader(objects, config.Logger, m),
		config:     config,
		logger:     config.Logger,
		metrics:    m,
		maxBatches: maxBatches(config.Limits),
		turn:       make(chan struct{}, 1),
		routes:     map[routeKey]*route{},
		objects:    newLane(pathObject, maxInFlight),
		express:    newLane(pathExpress, maxExpressInFlight),
		inline:     newInlinePath(&config, plane.Settings()),
		producers:  newProducerTable(maxProducers),
		budget:     newBudget(config.InlineBudgetBytes),
		heldBack:   heldBackTable{logger: config.Logger, series: m.heldBack, named: map[clientTopic]*heldBackRow{}},
		// Keys sort by time, and are unique to this process.
		keyPrefix: fmt.Sprintf("%s%013d-%s/", config.KeyPrefix, time.Now().UnixMilli(), hex.EncodeToString(process[:])),
	}
	m.budget.Set(float64(config.InlineBudgetBytes))
	w.completed = sync.NewCond(&w.mu)
	w.ctx, w.stop = context.WithCancel(context.Background())
	return w
}

// warn logs a warning, with a rate limit for each distinct message.
func (w *Writer) warn(line string, args ...any) {
	w.failures.Say(line, func() { w.logger.Warn(line, args...) })
}

// Close closes the open objects, and waits until every batch has its result. If ctx ends first, Close fails the remaining batches.
func (w *Writer) Close(ctx context.Context) {
	stop := context.AfterFunc(ctx, func() {
		w.update(func() {
			w.stop()
			w.failUnstorable()
		})
	})
	defer stop()
	w.mu.Lock()
	defer w.mu.Unlock()
	// A batch that waits for its predecessors can still open a new object, so close the open objects again after each wake-up.
	for len(w.routes) > 0 {
		for _, l := range []*lane{&w.objects, &w.express} {
			if l.open != nil {
				w.closeObject(l)
			}
		}
		w.completed.Wait()
	}
}
