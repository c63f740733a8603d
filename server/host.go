package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/internal/base/loglevel"
	"github.com/cpnode/cpnode/internal/kafka/schemaid"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/registry"
	"github.com/cpnode/cpnode/server/internal/auditlog"
	"github.com/cpnode/cpnode/server/internal/health"
	"github.com/cpnode/cpnode/server/internal/storehealth"
	"github.com/cpnode/cpnode/server/internal/usage"
	"github.com/cpnode/cpnode/tables"
)

// ErrClosed is the Err of a server or broker after Close.
var ErrClosed = errors.New("the server is closed")

// readyInterval is how often a starting host is polled for readiness.
const readyInterval = 10 * time.Millisecond

// host is what a Server and a Broker have in common: listeners, the object store, and the order of closing.
type host struct {
	config    Config
	logger    *slog.Logger
	registry  *prometheus.Registry
	listeners *listeners
	objects   *objectstore.Lazy    // nil without an object store
	observed  objectstore.Store    // objects behind the monitor, for the archiver
	guarded   objectstore.Store    // observed behind the check of ownership, for all others
	monitor   *storehealth.Monitor // nil for a private store, or one in memory
	ownStore  *ownStore            // nil for a broker, or without a durable store
	health    *health.Watcher      // set before startHTTP
	meter     *usage.Meter
	verifier  *oauth.Verifier    // nil without an OAuth provider
	auditLog  *auditlog.Log      // nil without Config.AuditLogFile
	schemas   *registry.Registry // nil unless the schema registry is on; set before startHTTP

	schemaIDs    schemaid.Registry // for the broker; set with schemas, even if that is nil
	schemaServer httpServer        // of schemas
	tableStore   *tables.Store     // nil if engines could not read one

	// The owner sets these before start.
	ready        func() error  // nil once Kafka clients may be served
	publicHost   func() string // advertised for a listener on all interfaces
	kafkaFailed  func(error)
	kafka        atomic.Pointer[broker.Broker] // nil until clients may be served
	kafkaOpened  atomic.Pointer[time.Time]     // set before kafka
	kafkaEnded   atomic.Bool
	leaving      atomic.Bool
	drained      chan struct{} // closed when the drain that set leaving has ended
	anyKafkaPort bool          // a free port replaces a KafkaAddr that is in use

	running   context.Context // ends with the reason that Err reports
	fail      context.CancelCauseFunc
	stopKafka func()
	closers   []func() error // in the order of starting
	close     func() error
	exit      exitDeadline

	storeRequests *prometheus.CounterVec // by kind of request
}

func newHost(config Config) *host {
	config.ResolveObjectStore()
	config.Logger = loglevel.Wrap(cmp.Or(config.Logger, slog.Default()))
	h := &host{config: config, logger: config.Logger, registry: cmp.Or(config.Registry, prometheus.NewRegistry())}
	h.drained = make(chan struct{})
	h.storeRequests = newStoreRequests(h.registry)
	h.meter = usage.NewMeter(clockwork.NewRealClock())
	h.running, h.fail = context.WithCancelCause(context.Background())
	h.kafkaFailed = func(err error) { h.logger.Error("the Kafka listener has stopped", "error", err) }
	h.close = sync.OnceValue(h.closeAll)
	return h
}

// start takes the steps in order. If one fails, it undoes the earlier ones.
func (h *host) start(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return errors.Join(err, h.close())
		}
	}
	return nil
}

func (h *host) waitReady(ctx context.Context) error { return h.waitFor(ctx, h.ready) }

// waitFor blocks until ready returns nil, the host stops, or ctx ends.
func (h *host) waitFor(ctx context.Context, ready func() error) error {
	poll := time.NewTicker(readyInterval)
	defer poll.Stop()
	for {
		waiting := ready()
		if waiting == nil {
			return nil
		}
		select {
		case <-poll.C:
		case <-h.running.Done():
			return context.Cause(h.running)
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ctx.Err(), waiting)
		}
	}
}

// onceReady runs a worker in the background. It waits because until then the cluster may have no id for the object keys.
func (h *host) onceReady(run func(context.Context)) {
	h.background(func(ctx context.Context) {
		if h.waitReady(ctx) == nil {
			run(ctx)
		}
	})
}

func (h *host) closeAll() (err error) {
	h.fail(ErrClosed)
	h.exit.beginClose()
	for _, closer := range slices.Backward(h.closers) {
		err = errors.Join(err, closer())
	}
	return err
}

func (h *host) onClose(closer func() error) { h.closers = append(h.closers, closer) }

// background runs work until Close, or until stop is called. Both wait for it to return.
func (h *host) background(work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { work(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	h.onClose(func() error {
		stop()
		return nil
	})
	return stop
}
