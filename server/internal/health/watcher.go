// Package health takes a sick broker out of service, and a sick leader out of office, while another process can do their work.
//
// Every node and broker reports its own condition to the leader, which says whether there is a successor. A fault that all
// share therefore moves nothing. A process comes back only after it has been well for a while, so nothing flaps.
package health

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/internal/storehealth"
)

const (
	checkInterval = 250 * time.Millisecond
	// A process reports at urgentInterval while it or another has work to hand over.
	reportInterval, urgentInterval = 2 * time.Second, 500 * time.Millisecond
	callTimeout                    = 2 * time.Second

	// A state is stale from staleAfter on, which no election reaches, and fresh again below freshBelow.
	staleAfter, freshBelow = 5 * time.Second, 2 * time.Second

	// A broker returns once it has been well for its probation. That doubles if it falls ill again within relapseWithin.
	minProbation, maxProbation = 10 * time.Second, 5 * time.Minute
	relapseWithin              = 30 * time.Second

	// auditDropsShowFor is how long dropped audit events are reported after the last one.
	auditDropsShowFor = 10 * time.Minute
)

// Plane is what a Watcher needs of the control plane.
type Plane interface {
	ReportHealth(context.Context, *api.ReportHealthRequest, ...api.Option) (*api.ReportHealthResponse, error)
	FeatureLevel() uint64
}

// Store is a storehealth.Pulse.
type Store interface {
	Vitals() storehealth.Vitals
	Probe()
	ProbeLarge(starved bool)
}

// Node is a raftnode.Node.
type Node interface {
	DiskHangs() bool
	Leading() bool
	Staleness() time.Duration
	Transfer(ctx context.Context, id string) error
}

// Broker is a broker.Broker.
type Broker interface {
	ID() int32
	InService() bool
	ListenerUse(name string) (hasClients bool, referredTo []int32)
	UnreachablePeer() error
	PrepareWithdraw() (ready bool)
	Withdraw(context.Context)
	Rejoin()
}

// Config describes the process.
type Config struct {
	Name      string
	Addresses []Address // of its Kafka listeners
	Plane     Plane
	Store     Store // nil without a store that the processes share
	// Node is nil for a broker without disks. That needs no check of staleness, because it leaves a node whose state is stale.
	Node Node
	// Broker returns nil while the process has none.
	Broker     func() Broker
	Logger     *slog.Logger
	Registerer prometheus.Registerer

	// OAuthSettings and TableStore are as in api.ReportHealthRequest.
	OAuthSettings []string
	TableStore    string
	// AuditDropped counts the dropped events since the start. It is nil without an audit log.
	AuditDropped func() int64
	// RejectedCertificate, unless nil, returns what api.ReportHealthRequest has under that name.
	RejectedCertificate func() string
}

// Watcher watches one process. Only Withdrawn, HasStandby and WasHeard may be called concurrently with Run.
type Watcher struct {
	Config
	unhealthy, degraded *prometheus.GaugeVec
	withdrawn           atomic.Pointer[condition] // why the broker is withdrawn; nil while it is not
	hasStandby          atomic.Bool
	wasHeard            atomic.Bool

	listeners []string // their names
	addresses []*addressCheck
	dialing   sync.WaitGroup

	reported     api.ReportHealthRequest
	reportedAt   time.Time
	asked        bool      // another process waits to hear whether this one's PUTs succeed
	compared     bool      // its large uploads are being compared with those of another process
	unanswered   bool      // the last report; a new leader knows no successor until it has heard from one
	unwellAt     time.Time // when anything was last wrong or in doubt
	outAt        time.Time // when the broker was last out of service
	lostAt       time.Time // when the object store was last lost
	rejoinedAt   time.Time
	probation    time.Duration
	transferring time.Time // when a transfer of leadership was last tried
	departure    departure
	served       bool // the broker has been in service
	// stranded says that the broker has lost its session with a stale state. Without a leader it could not withdraw first.
	stranded bool

	auditDropped   int64
	auditDroppedAt time.Time // when that count last rose
}

// condition is what ails a process; the zero value says that it is well.
type condition struct{ cause, detail string }

// isDisabling reports whether clients are better off at another broker.
func (c condition) isDisabling() bool {
	return c.cause == api.CauseObjectStore || c.cause == api.CauseStaleState
}

// New returns a watcher that does nothing until it runs.
func New(config Config) *Watcher {
	with := promauto.With(config.Registerer)
	w := &Watcher{Config: config, listeners: []string{}}
	for _, address := range config.Addresses {
		w.listeners = append(w.listeners, address.Listener)
		w.addresses = append(w.addresses, &addressCheck{Address: address})
	}
	w.unhealthy = with.NewGaugeVec(prometheus.GaugeOpts{Name: "cpnode_broker_unhealthy",
		Help: "1 while this broker has left service, by cause: object_store or stale_state. The other brokers serve its clients."},
		[]string{"cause"})
	w.degraded = with.NewGaugeVec(prometheus.GaugeOpts{Name: "cpnode_object_store_degraded",
		Help: "1 for 30 s after several requests to the object store, by cause, were slow (2 s or more), throttled, or met " +
			"silent connections."},
		[]string{"cause"})
	w.export(storehealth.Vitals{})
	return w
}

// Withdrawn returns why the broker has left service, or nil if it has not.
func (w *Watcher) Withdrawn() error {
	why := w.withdrawn.Load()
	if why == nil {
		return nil
	}
	if why.cause == api.CauseObjectStore {
		return fmt.Errorf("this broker has left service because it cannot use the object store: %s", why.detail)
	}
	return fmt.Errorf("this broker has left service because its state is stale: %s", why.detail)
}

// HasStandby reports whether the leader last said that a sick broker would return to service if no other were left.
func (w *Watcher) HasStandby() bool { return w.hasStandby.Load() }

// WasHeard reports whether a leader has taken a report of this process.
func (w *Watcher) WasHeard() bool { return w.wasHeard.Load() }

// Run watches until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	defer w.dialing.Wait()
	for sleep.For(ctx, checkInterval) == nil {
		var vitals storehealth.Vitals
		if w.Store != nil {
			vitals = w.Store.Vitals()
		}
		if w.Plane.FeatureLevel() >= ops.HealthLevel {
			w.check(ctx, vitals)
		}
		w.export(vitals)
	}
}

func (w *Watcher) check(ctx context.Context, vitals storehealth.Vitals) {
	now := w.diagnose(vitals)
	broker := w.Broker()
	serves := broker != nil && broker.InService()
	if !serves {
		w.outAt = time.Now()
	}
	w.served = w.served || serves
	w.stranded = w.served && broker != nil && !serves && (now.cause == api.CauseStaleState || w.isCutOff(broker))
	leads := w.Node != nil && w.Node.Leading()

	report := api.ReportHealthRequest{Name: w.Name, IsNode: w.Node != nil, Listeners: w.listeners, Uploaded: w.vouchesForStore(vitals)}
	report.HandsOver = now.isDisabling() && (serves || leads) && !w.isCatchingUp(now)
	report.Starved = vitals.Starved
	report.Refused = vitals.Refused
	report.Unthrottled = vitals.Unthrottled
	report.UploadedLarge = vitals.UploadedLarge
	report.OAuthSettings = w.OAuthSettings
	report.TableStore = w.TableStore
	report.AuditDropped = w.recentAuditDrops()
	if w.RejectedCertificate != nil {
		report.RejectedCertificate = w.RejectedCertificate()
	}
	if broker != nil {
		report.BrokerID = broker.ID()
		report.Addresses = w.reportAddresses(broker)
	}
	shown := now
	if why := w.withdrawn.Load(); why != nil {
		report.Withdrawn = true
		if now.isDisabling() {
			w.withdrawn.Store(&now)
		} else {
			shown = *why
		}
	}
	if w.isCutOff(broker) { // its reports may still arrive
		shown = condition{api.CauseStaleState, "it gets no responses from the nodes, so its state is stale and it is out of service"}
	}
	report.Cause = shown.cause
	report.Detail = shown.detail
	if w.Store != nil && (w.asked || report.Withdrawn) {
		w.Store.Probe()
	}

	response := w.report(ctx, &report)
	if response != nil {
		w.wasHeard.Store(true)
		w.checkAddresses(ctx, response)
	}
	switch {
	case response == nil:
	case report.Withdrawn && response.Needed:
		w.rejoin(broker, "no other broker can serve its clients")
	case report.Withdrawn && time.Since(w.unwellAt) >= w.probation:
		w.rejoin(broker, "it is well again")
	case report.HandsOver && serves && response.HasSuccessor && w.departure.prepare(broker):
		w.withdraw(ctx, broker, now)
	}
	// A new leader knows no successor for a moment, so the lack of one ends a departure only when that is overdue.
	if !report.HandsOver || !serves || response != nil && !response.HasSuccessor && w.departure.isOverdue() {
		w.departure.cancel(broker)
	}
	if response != nil && leads && now.cause == api.CauseObjectStore && response.NextLeader != "" {
		w.transferLeadership(ctx, response.NextLeader, now)
	}
}

// recentAuditDrops returns the number of dropped audit events, or 0 if the last one was long ago.
func (w *Watcher) recentAuditDrops() int64 {
	if w.AuditDropped == nil {
		return 0
	}
	if dropped := w.AuditDropped(); dropped > w.auditDropped {
		w.auditDropped = dropped
		w.auditDroppedAt = time.Now()
	}
	if time.Since(w.auditDroppedAt) > auditDropsShowFor {
		return 0
	}
	return w.auditDropped
}

// isCutOff reports whether a broker without disks has lost its session because it does not hear from the nodes.
func (w *Watcher) isCutOff(broker Broker) bool {
	return w.Node == nil && w.served && w.unanswered && broker != nil && !broker.InService()
}

// diagnose returns the worst of what ails the process.
func (w *Watcher) diagnose(vitals storehealth.Vitals) condition {
	var staleness time.Duration
	var hangs bool
	if w.Node != nil && !w.Node.Leading() { // a sick leader could not have its broker fenced, and steps down first
		staleness = w.Node.Staleness()
		hangs = w.Node.DiskHangs()
	}
	isUnwell := vitals.InDoubt || staleness >= freshBelow || hangs
	if isUnwell {
		w.unwellAt = time.Now()
	}
	w.departure.noteSymptoms(isUnwell || vitals.Starved || vitals.Slow != "")
	if vitals.Lost != "" {
		w.lostAt = time.Now()
	}
	switch {
	case hangs || staleness >= staleAfter: // a former leader has counted as fresh until it gave up
		return condition{api.CauseStaleState, describeStaleness(staleness, hangs)}
	case vitals.Lost != "":
		return condition{api.CauseObjectStore, vitals.Lost}
	case vitals.Unreadable != "":
		return condition{api.CauseUnreadable, vitals.Unreadable}
	case vitals.Throttled != "":
		return condition{api.CauseObjectStoreThrottled, vitals.Throttled}
	case vitals.Silent != "":
		return condition{api.CauseObjectStoreSilent, vitals.Silent}
	case vitals.Slow != "":
		return condition{api.CauseObjectStoreSlow, vitals.Slow}
	}
	return cmp.Or(w.diagnoseAddresses(), w.diagnosePeers())
}

func (w *Watcher) diagnosePeers() condition {
	if broker := w.Broker(); broker != nil && broker.InService() {
		if err := broker.UnreachablePeer(); err != nil {
			return condition{api.CausePeer, err.Error()}
		}
	}
	return condition{}
}

func describeStaleness(staleness time.Duration, hangs bool) string {
	if hangs {
		return "its node's disk hangs"
	}
	return fmt.Sprintf("its node is %s behind the leader", staleness.Round(time.Second))
}

// vouchesForStore reports whether this process may take over from one that has lost the store. When an outage of all ends, one
// is the first to notice. If it counted at once, the others would leave service just as the store returns.
func (w *Watcher) vouchesForStore(vitals storehealth.Vitals) bool {
	return vitals.Uploaded && time.Since(w.lostAt) >= minProbation
}

// isCatchingUp gives a broker that has just come into service staleAfter to become fresh. After a network partition its
// session is renewed before its state has caught up, and it would otherwise take its clients only to send them away again.
func (w *Watcher) isCatchingUp(now condition) bool {
	return now.cause == api.CauseStaleState && time.Since(w.outAt) < staleAfter
}

// report returns nil if no report was due, or the leader has not responded.
func (w *Watcher) report(ctx context.Context, r *api.ReportHealthRequest) *api.ReportHealthResponse {
	interval := reportInterval
	if r.HandsOver || r.Withdrawn || r.Starved || w.asked || w.compared || w.unanswered {
		interval = urgentInterval
	}
	if time.Since(w.reportedAt) < interval && r.Cause == w.reported.Cause {
		return nil
	}
	w.reported = *r
	w.reportedAt = time.Now()
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	response, err := w.Plane.ReportHealth(ctx, r)
	w.unanswered = err != nil
	w.asked = err == nil && response.Probe
	w.compared = err == nil && response.ProbeLarge
	w.hasStandby.Store(err == nil && response.HasStandby)
	if err != nil {
		w.Logger.Debug("a health report got no response", "error", err)
		return nil
	}
	if w.compared && w.Store != nil {
		w.Store.ProbeLarge(r.Starved)
	}
	return response
}

func (w *Watcher) withdraw(ctx context.Context, broker Broker, why condition) {
	if time.Since(w.rejoinedAt) < relapseWithin {
		w.probation = min(2*w.probation, maxProbation)
	} else {
		w.probation = minProbation
	}
	w.departure.finish()
	w.withdrawn.Store(&why)
	w.Logger.Error("this broker is leaving service, and the others take its clients", "cause", why.cause, "reason", why.detail)
	broker.Withdraw(ctx)
}

func (w *Watcher) rejoin(broker Broker, reason string) {
	w.Logger.Info("this broker is returning to service", "reason", reason)
	w.rejoinedAt = time.Now()
	w.withdrawn.Store(nil)
	if broker != nil {
		broker.Rejoin()
	}
}

// transferLeadership is needed because only the leader archives, flushes inline records and deletes objects.
func (w *Watcher) transferLeadership(ctx context.Context, to string, why condition) {
	if time.Since(w.transferring) < reportInterval {
		return
	}
	w.transferring = time.Now()
	w.Logger.Warn("this node cannot use the object store, and is transferring the leadership", "to", to, "reason", why.detail)
	if err := w.Node.Transfer(ctx, to); err != nil && ctx.Err() == nil {
		w.Logger.Warn("leadership transfer failed", "to", to, "error", err)
	}
}

func (w *Watcher) export(vitals storehealth.Vitals) {
	set := func(gauge prometheus.Gauge, holds bool) {
		if holds {
			gauge.Set(1)
		} else {
			gauge.Set(0)
		}
	}
	why := w.withdrawn.Load()
	if why == nil && w.stranded {
		why = &condition{cause: api.CauseStaleState}
	}
	for _, cause := range []string{api.CauseObjectStore, api.CauseStaleState} {
		set(w.unhealthy.WithLabelValues(cause), why != nil && why.cause == cause)
	}
	set(w.degraded.WithLabelValues("slow"), vitals.Slow != "")
	set(w.degraded.WithLabelValues("throttled"), vitals.Throttled != "")
	set(w.degraded.WithLabelValues("silent"), vitals.Silent != "")
}
