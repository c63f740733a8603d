// Package storehealth monitors whether the object store of a node or broker works, and whether the store is the cluster's store. A node has
// a [Monitor], and a stateless broker has a [BrokerStore]. DESIGN.md describes how the parts fit together. The package uses these terms:
//   - A marker is an object with a random token that each node uploads at startup.
//   - The claim is the object that identifies the cluster that owns the prefix.
//   - Admission is the startup check that a process uses the cluster's store. A survey is one attempt at that check.
//   - A round is one run of the probe, which uploads small or large objects and reads them back.
//   - A sharing test checks that the nodes can find an object that this process has just written. If not, the process is isolated.
//   - A stranded object was uploaded to another store while the endpoint was diverted, and is missing from the cluster's bucket.
//   - The process's own requests, or real requests, are the regular requests to the store, as opposed to probes and self-tests.
//   - A sample is a real upload that the nodes look up. A suspect is an upload that may be stranded.
//   - A look-up has the leader ask all nodes whether their stores have an object. The witness is the node that confirms with a listing.
//   - A node vouches for its store by reporting its marker's token as confirmed after admission.
//   - A self-test periodically tries requests, to show operators which kinds fail. An endpoint is diverted if it leads to another bucket.
package storehealth

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// DefaultInterval is the time between two self-tests. With the request timeout, a failure shows within 30 s.
const DefaultInterval = 10 * time.Second

// Member is the node or broker whose store is watched.
type Member interface {
	Lineage() store.Lineage
	StoreReport() raftnode.StoreReport
	SetStoreReport(raftnode.StoreReport)
}

// Config configures both a Monitor and a BrokerStore.
type Config struct {
	Objects objectstore.Store
	// Metered is Objects with requests counted for the cost estimate. Metered serves the requests whose number grows with the uploads.
	Metered    objectstore.Store
	Plane      Plane
	Interval   time.Duration
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Monitor watches a member's object store, and publishes the results in the member's StoreReport.
type Monitor struct {
	Config
	member    Member
	markerKey string // empty for a broker, which would leave a marker behind
	token     string // the marker's content, which is constant for this process
	// awaitCluster blocks until the process knows whether writes to the store are allowed. admit runs the admission check.
	awaitCluster, admit func(context.Context)

	path    *Path
	errors  *prometheus.CounterVec
	failed  chan struct{} // signaled when a request fails
	decided chan struct{} // closed once the admission state is no longer checking

	mu        sync.Mutex
	report    raftnode.StoreReport // its Token is set while the store has the marker
	admission admission
	confirmed bool   // the store agrees with the node's state
	tested    string // the problem that the last self-test found
	hasWorked bool   // a self-test has passed, or the marker was uploaded, since startup
	failures  map[objectstore.Request]*failures
}

// NewMonitor returns a node's monitor, which does nothing until Run is called. The monitor also serves the leader's look-ups.
func NewMonitor(node *raftnode.Node, config Config) *Monitor {
	m := newMonitor(node, raftnode.StoreReport{StartedMs: node.Now().UnixMilli()}, config)
	m.markerKey = markerPrefix + node.Instance()
	m.token = rand.Text()
	m.admit = (&nodeAdmission{m, node}).run
	m.path.samplePause = nodeSamplePause
	node.HandleQuestions((&lookUpResponder{m, node, &listings{objects: config.Metered, prober: &m.path.prober}}).respond)
	return m
}

// newMonitor builds the parts that the monitors of nodes and of stateless brokers share, registers the metrics, and publishes the member's
// initial report (first).
func newMonitor(member Member, first raftnode.StoreReport, config Config) *Monitor {
	m := &Monitor{
		Config: config, member: member, awaitCluster: func(context.Context) {}, failed: make(chan struct{}, 1), decided: make(chan struct{}),
		report: first, failures: map[objectstore.Request]*failures{},
	}
	// Probe rounds may run once admission has a result, unless the store was rejected (Mismatch).
	m.path = newPath(config, func() bool { return m.Compared() && !member.StoreReport().Mismatch }, m.mayWrite)
	m.path.sharing.changed = func() { m.update(func() {}) }
	m.errors = promauto.With(config.Registerer).NewCounterVec(prometheus.CounterOpts{Name: "cpnode_object_store_errors_total",
		Help: "Failed requests to the object store, by kind: put, get, list or delete. Probes are not counted."}, []string{"request"})
	for _, kind := range []objectstore.Request{
		objectstore.RequestPut, objectstore.RequestGet, objectstore.RequestList, objectstore.RequestDelete,
	} {
		m.errors.WithLabelValues(string(kind))
		m.failures[kind] = &failures{}
	}
	member.SetStoreReport(m.report)
	RegisterFailing(member, config.Registerer)
	return m
}

// RegisterFailing exports whether the member's StoreReport has a problem. NewMonitor calls RegisterFailing.
func RegisterFailing(member Member, r prometheus.Registerer) {
	promauto.With(r).NewGaugeFunc(prometheus.GaugeOpts{Name: "cpnode_object_store_failing",
		Help: "1 while this node's object store requests fail, or this node uses a different store than the other nodes."}, func() float64 {
		if member.StoreReport().Problem != "" {
			return 1
		}
		return 0
	})
}

// Path returns the probe that detects within seconds whether the process can reach the store.
func (m *Monitor) Path() *Path { return m.path }

// Run watches until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	var parts sync.WaitGroup
	parts.Go(func() { m.admit(ctx) })
	parts.Go(func() { m.testRegularly(ctx) })
	parts.Go(func() { m.path.run(ctx) })
	parts.Wait()
}

// Confirm records that the store agrees with the node's state. The node vouches for its store to other processes only after Confirm and
// after admission.
func (m *Monitor) Confirm() { m.update(func() { m.confirmed = true }) }

// mayWrite reports whether the process may write to the store. The result is false in a cluster that is read-only or has ended, because
// another cluster owns the prefix, and in a restored cluster that has not yet looked up the prefix's owner.
func (m *Monitor) mayWrite() bool {
	lineage := m.member.Lineage()
	return lineage.Archive != store.ArchiveRestored && ops.NotOwner(lineage) == nil
}

// Observe is an objectstore.Interceptor for the process's own requests. Observe records each outcome, and rejects PUTs and DELETEs unless
// the store is the cluster's store. Such a write first waits until admission has a result (m.decided).
func (m *Monitor) Observe(ctx context.Context, kind objectstore.Request, do func() error) error {
	if kind == objectstore.RequestPut || kind == objectstore.RequestDelete {
		if err := wake.Wait(ctx, m.decided); err != nil {
			return err
		}
		m.awaitNextSurveys(ctx)
		if err := cmp.Or(m.checkAdmitted(), m.CheckShared()); err != nil {
			return err
		}
	}
	err := m.path.observe(ctx, kind, do)
	m.countOutcome(ctx, kind, err)
	return err
}

// awaitNextSurveys waits briefly while the node is unchecked, which means that admission has had no result. If an outage has just ended,
// the wait allows the markers to be uploaded and read.
func (m *Monitor) awaitNextSurveys(ctx context.Context) {
	const surveys, pollsPerSurvey = 4, 10
	for range surveys * pollsPerSurvey {
		if m.admissionState() != unchecked || sleep.For(ctx, m.Interval/testSpacing/pollsPerSurvey) != nil {
			return
		}
	}
}

func (m *Monitor) admissionState() admissionState {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.admission.state
}

// checkAdmitted returns an error if the process must not upload, because admission has rejected or could not check the store.
func (m *Monitor) checkAdmitted() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch m.admission.state {
	case rejected:
		return errors.New(m.admission.reason)
	case unchecked:
		return fmt.Errorf("nothing is uploaded, because %s", m.admission.reason)
	}
	return nil
}

// CheckShared returns an error while the process is isolated, which means that the process's uploads do not reach the nodes' bucket.
func (m *Monitor) CheckShared() error { return m.path.sharing.check() }

// HasWorked reports whether the store has worked at any time since startup.
func (m *Monitor) HasWorked() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.hasWorked
}

// Compared reports whether the admission check has a result, including the result that the stores could not be compared.
func (m *Monitor) Compared() bool {
	select {
	case <-m.decided:
		return true
	default:
		return false
	}
}

// update runs change under m.mu, publishes the member's new report, and logs when a problem begins or ends. Once admission has a result,
// update closes m.decided, which releases the waiting uploads. Mismatch means that admission rejected the store, and only a stateless
// broker has no markerKey.
func (m *Monitor) update(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
	before := m.member.StoreReport()
	after := m.currentReport()
	m.member.SetStoreReport(after)
	if m.admission.state != checking && !m.Compared() {
		close(m.decided)
	}
	switch {
	case after.Mismatch && m.markerKey == "": // a broker logs why it is not ready
	case after.Mismatch && !before.Mismatch:
		m.Logger.Error("this node accepts no records", "reason", after.Problem)
	case after.Problem != "" && before.Problem == "":
		m.Logger.Warn("the object store is failing", "reason", after.Problem)
	case after.Problem == "" && before.Problem != "":
		m.Logger.Info("the object store works again")
	}
}

// currentReport builds the member's report, with the most important current problem. m.tested is the problem from the last self-test, and
// Expiration warns of a bucket rule that expires objects. The caller holds m.mu.
func (m *Monitor) currentReport() raftnode.StoreReport {
	r := m.report
	r.Mismatch = m.admission.state == rejected
	r.Problem = m.admission.reason
	if !r.Mismatch {
		r.Problem = cmp.Or(m.path.sharing.problem(), m.tested, m.repeatedFailures(), r.Problem, objectstore.HazardsOf(m.Objects).Expiration)
	}
	// A node uploads a marker even to a wrong store. An unconfirmed marker must not admit a process that starts with the same wrong store.
	vouchesForStore := m.admission.state == admitted && m.confirmed && m.CheckShared() == nil
	if !vouchesForStore {
		r.UnconfirmedToken = r.Token
		r.Token = ""
	}
	return r
}
