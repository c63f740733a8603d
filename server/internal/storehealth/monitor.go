// Package storehealth watches whether the object store of a node or broker works, and whether it is the cluster's.
// A node has a [Monitor], and a broker without a disk a [BrokerStore].
package storehealth

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/storeprobe"
	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// DefaultInterval is the time between two probes. With the request timeout, a failure shows within 30 s.
const DefaultInterval = 10 * time.Second

const (
	// failuresInARow of the node's own requests are a problem even if probes pass: a policy may deny only some keys.
	failuresInARow = 3
	// failuresLast is how many intervals they stay one, if no further request of their kind is made.
	failuresLast = 6
	// probeSpacing divides the interval into the shortest time between two probes, however many requests fail.
	probeSpacing = 10
)

// Member is the node or broker whose store is watched.
type Member interface {
	Lineage() store.Lineage
	StoreReport() raftnode.StoreReport
	SetStoreReport(raftnode.StoreReport)
}

// Monitor watches a member's object store, and publishes what it finds in the member's report.
type Monitor struct {
	member  Member
	marker  func() string         // the key of its marker; empty for a broker, which would leave one behind
	token   string                // the marker's content, which is the same wherever this process puts it
	compare func(context.Context) // finds out whether the store is the cluster's
	// isStarting, if set, holds the first probe back until it is known whether that may include a PUT.
	isStarting func() bool
	objects    objectstore.Store
	path       *Path
	interval   time.Duration
	logger     *slog.Logger
	errors     *prometheus.CounterVec
	failed     chan struct{} // a request has failed
	compared   chan struct{} // closed once the first comparison with the other nodes has ended

	mu        sync.Mutex
	report    raftnode.StoreReport
	probed    string // the problem that the last probe found
	hasWorked bool   // a probe has passed, or the marker was put, since the start
	failures  map[objectstore.Request]*failures
	// unread is why the other nodes' markers have not been read since the start, or nil.
	unread error
	// matches says that the comparison has accepted the store, and confirmed that the node's own check has. The comparison
	// alone changes matches, so it may read it without mu.
	matches, confirmed bool
}

// failures are those since the last success of a kind of request.
type failures struct {
	count int
	last  error
	at    time.Time
}

// NewMonitor returns a monitor that does nothing until it runs.
func NewMonitor(
	node *raftnode.Node, objects objectstore.Store, interval time.Duration, logger *slog.Logger, r prometheus.Registerer,
) *Monitor {
	m := newMonitor(node, raftnode.StoreReport{StartedMs: node.Now().UnixMilli()}, objects, interval, logger, r)
	m.marker = func() string { return markerPrefix + node.Instance() }
	m.token = rand.Text()
	m.compare = (&comparison{Monitor: m, node: node}).run
	return m
}

func newMonitor(
	member Member, first raftnode.StoreReport, objects objectstore.Store,
	interval time.Duration, logger *slog.Logger, r prometheus.Registerer,
) *Monitor {
	m := &Monitor{
		member: member, objects: objects, interval: interval, logger: logger, failed: make(chan struct{}, 1), compared: make(chan struct{}),
		report: first, failures: map[objectstore.Request]*failures{},
	}
	m.path = newPath(objects, func() bool { return m.Compared() && !member.StoreReport().Mismatch }, m.mayWrite)
	m.errors = promauto.With(r).NewCounterVec(prometheus.CounterOpts{Name: "cpnode_object_store_errors_total",
		Help: "Failed requests to the object store, by kind: put, get, list or delete. Probes are not counted."}, []string{"request"})
	for _, kind := range []objectstore.Request{
		objectstore.RequestPut, objectstore.RequestGet, objectstore.RequestList, objectstore.RequestDelete,
	} {
		m.errors.WithLabelValues(string(kind))
		m.failures[kind] = &failures{}
	}
	member.SetStoreReport(m.report)
	RegisterFailing(member, r)
	return m
}

// RegisterFailing exports whether the member's StoreReport has a problem. NewMonitor calls it.
func RegisterFailing(member Member, r prometheus.Registerer) {
	promauto.With(r).NewGaugeFunc(prometheus.GaugeOpts{Name: "cpnode_object_store_failing",
		Help: "1 while this node's requests to the object store fail, or its store is not that of the other nodes."}, func() float64 {
		if member.StoreReport().Problem != "" {
			return 1
		}
		return 0
	})
}

// Path tells within seconds how well the store is reached.
func (m *Monitor) Path() *Path { return m.path }

// Run watches until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { m.compare(ctx) })
	background.Go(func() { m.path.run(ctx) })
	for m.isStarting != nil && m.isStarting() && sleep.For(ctx, memberPoll) == nil {
	}
	for full := true; ; {
		writes := m.mayWrite()
		var problem string
		if full && writes {
			problem = m.probeAll(ctx)
		} else {
			problem = m.probeGet(ctx)
		}
		if ctx.Err() != nil {
			return
		}
		m.update(func() {
			if m.probed != "" && problem == "" { // the outage that has ended explains them, and a DELETE may not follow for long
				m.forgetFailures()
			}
			m.probed = problem
			m.hasWorked = m.hasWorked || problem == "" || m.report.Token != ""
		})
		if problem != "" {
			m.path.noteTrouble()
		}
		full = m.pause(ctx) || problem != "" || full && !writes || m.lacksMarker()
	}
}

func (m *Monitor) lacksMarker() bool { return m.marker() != "" && !m.HasMarker() }

// HasMarker reports whether the store has accepted the node's marker.
func (m *Monitor) HasMarker() bool { return tokenOf(m.member.StoreReport()) != "" }

func tokenOf(r raftnode.StoreReport) string { return cmp.Or(r.Token, r.UnconfirmedToken) }

// Confirm says that the store agrees with the node's state. Brokers are led to it only after that, and after the comparison.
func (m *Monitor) Confirm() { m.update(func() { m.confirmed = true }) }

// pause waits for the next probe, and reports whether a request has failed meanwhile.
func (m *Monitor) pause(ctx context.Context) (failed bool) {
	sleep.For(ctx, m.interval/probeSpacing)
	rest, cancel := context.WithTimeout(ctx, m.interval-m.interval/probeSpacing)
	defer cancel()
	return wake.Wait(rest, m.failed) == nil
}

// mayWrite is false in a cluster that does not own its prefix, or does not know yet.
func (m *Monitor) mayWrite() bool {
	lineage := m.member.Lineage()
	return lineage.Archive != store.ArchiveRestored && ops.NotOwner(lineage) == nil
}

func (m *Monitor) probeAll(ctx context.Context) (problem string) {
	if m.lacksMarker() { // first, because the other nodes may be waiting for it
		bounded, cancel := context.WithTimeout(ctx, storeprobe.RequestTimeout)
		err := m.objects.Put(bounded, m.marker(), strings.NewReader(m.token), int64(len(m.token)))
		cancel()
		if objectstore.CauseOf(err) == objectstore.CauseTimeout {
			return problemOf(objectstore.RequestPut, err)
		}
		if err == nil {
			m.update(func() { m.report.Token = m.token })
		}
	}
	return storeprobe.Problem(storeprobe.Probe(ctx, m.objects))
}

// probeGet is the probe of a healthy node: a GET costs a twelfth of a PUT.
func (m *Monitor) probeGet(ctx context.Context) (problem string) {
	ctx, cancel := context.WithTimeout(ctx, storeprobe.RequestTimeout)
	defer cancel()
	found, err := storeprobe.Read(ctx, m.objects, cmp.Or(m.marker(), storeprobe.Prefix+"absent"))
	if err != nil && !errors.Is(err, objectstore.ErrNotFound) {
		return problemOf(objectstore.RequestGet, err)
	}
	if found != m.token && m.HasMarker() { // it is put again
		m.path.noteTrouble()
		m.update(func() { m.report.Token = "" })
	}
	return ""
}

// Observe is an objectstore.Interceptor for the node's own requests. A failure starts a probe at once. It refuses
// puts and deletes unless the store may be that of the other nodes.
func (m *Monitor) Observe(ctx context.Context, kind objectstore.Request, do func() error) error {
	if kind == objectstore.RequestPut || kind == objectstore.RequestDelete {
		if err := wake.Wait(ctx, m.compared); err != nil {
			return err
		}
		if report := m.member.StoreReport(); report.Mismatch {
			return errors.New(report.Problem)
		}
		if err := m.unreadMarkers(); err != nil {
			return fmt.Errorf("the object store has not been compared with that of the other nodes: %w", err)
		}
	}
	err := m.path.observe(ctx, kind, do)
	failed := err != nil && !errors.Is(err, objectstore.ErrNotFound) && !errors.Is(err, objectstore.ErrShort)
	if failed && errors.Is(ctx.Err(), context.Canceled) { // the loser of a hedged request, or a node that stops
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch f := m.failures[kind]; {
	case failed:
		f.count, f.last, f.at = f.count+1, err, time.Now()
		m.errors.WithLabelValues(string(kind)).Inc()
		wake.One(m.failed)
	case f.count > 0:
		*f = failures{}
	}
	return err
}

func (m *Monitor) unreadMarkers() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unread
}

// HasWorked reports whether the store has worked at any time since the start.
func (m *Monitor) HasWorked() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.hasWorked
}

// Compared reports whether the node knows if its store is that of the others, or has found that it cannot tell.
func (m *Monitor) Compared() bool {
	select {
	case <-m.compared:
		return true
	default:
		return false
	}
}

// update changes the monitor's state, and publishes the result.
func (m *Monitor) update(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
	before, after := m.member.StoreReport(), m.report
	if !after.Mismatch {
		after.Problem = cmp.Or(m.probed, m.repeatedFailures(), objectstore.HazardsOf(m.objects).Expiration)
	}
	// A node puts its marker before it knows whether the store is the right one. A broker that starts at that moment with
	// the same wrong settings would find the marker, and acknowledge records that no other broker can read.
	if !m.matches || !m.confirmed {
		after.UnconfirmedToken = after.Token
		after.Token = ""
	}
	m.member.SetStoreReport(after)
	switch {
	case after.Mismatch && m.marker() == "": // a broker logs why it is not ready
	case after.Mismatch && !before.Mismatch:
		m.logger.Error("this node accepts no records", "reason", after.Problem)
	case after.Problem != "" && before.Problem == "":
		m.logger.Warn("the object store is failing", "reason", after.Problem)
	case after.Problem == "" && before.Problem != "":
		m.logger.Info("the object store works again")
	}
}

func (m *Monitor) repeatedFailures() string {
	var results []storeprobe.Result
	for _, kind := range slices.Sorted(maps.Keys(m.failures)) {
		if f := m.failures[kind]; f.count >= failuresInARow && time.Since(f.at) < failuresLast*m.interval {
			results = append(results, storeprobe.Result{Request: kind, Err: f.last})
		}
	}
	return storeprobe.Problem(results)
}

func (m *Monitor) forgetFailures() {
	for _, f := range m.failures {
		*f = failures{}
	}
}
