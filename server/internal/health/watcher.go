// Package health takes an unhealthy broker out of service, and transfers the leadership away from an unhealthy leader, provided that other
// processes can take over the work. A [Watcher] examines its own process, reports to the leader, and acts on the verdict of package
// outlier. A broker that has left service is called withdrawn.
//
// A round is one run of the object store probe, which uploads small or large objects and reads them back. A node's state is stale if the
// state lags far behind the leader's state. A process hands over by requesting that the leader move the process's work to another process.
package health

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/server/internal/storehealth"
)

const checkInterval = outlier.RoundEvery / 4

// Plane is what a Watcher needs of the control plane.
type Plane interface {
	ReportHealth(context.Context, *api.ReportHealthRequest, ...api.Option) (*api.ReportHealthResponse, error)
}

// Store is a storehealth.Path.
type Store interface {
	Read() storehealth.Reading
	Ask(small, large bool)
	NoteDamage()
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
	DamagedReads() int64
	PrepareWithdraw() (ready bool)
	Withdraw(context.Context)
	Rejoin()
}

// Config describes the process.
type Config struct {
	Name      string
	Addresses []Address // the addresses of the Kafka listeners
	Plane     Plane
	Store     Store // nil if there is no shared object store
	// StoreFailover is as in server.Config.
	StoreFailover bool
	// WrongStore returns why the object store may not be the cluster's, or "".
	WrongStore func() string
	// Node is nil for a stateless broker. Such a broker needs no staleness check, because the broker switches away from a node whose state
	// is stale.
	Node Node
	// Broker returns the process's broker, or nil while there is none.
	Broker     func() Broker
	Logger     *slog.Logger
	Registerer prometheus.Registerer

	// OAuthSettings, GlueSettings, TableStore and NoConversion are as in api.ReportHealthRequest.
	OAuthSettings []string
	GlueSettings  []string
	TableStore    string
	NoConversion  bool
	// AuditDropped counts the dropped events since the start. AuditDropped is nil without an audit log.
	AuditDropped func() int64
	// RejectedCertificate, if not nil, returns the value for the field of the same name in api.ReportHealthRequest.
	RejectedCertificate func() string
}

// Watcher watches one process. Only Withdrawn, HasStandby, WasHeard and Converts may be called concurrently with Run.
type Watcher struct {
	Config
	metrics       metrics
	withdrawn     atomic.Pointer[problem] // why the broker is withdrawn, or nil
	hasStandby    atomic.Bool
	wasHeard      atomic.Bool
	nonConverters atomic.Pointer[[]string] // nil until the leader has responded

	addresses []*addressCheck
	dialing   sync.WaitGroup

	standing      outlier.Standing
	failedLarge   bool // the broker last withdrew because only large rounds failed
	exchange      exchange
	service       service
	damagedReads  int64
	transferredAt time.Time // when a transfer of leadership was last tried
}

// New returns a watcher that does nothing until Run is called.
func New(config Config) *Watcher {
	w := &Watcher{Config: config, metrics: newMetrics(config.Registerer)}
	for _, address := range config.Addresses {
		w.addresses = append(w.addresses, &addressCheck{Address: address})
	}
	w.export(&examination{})
	return w
}

// Withdrawn returns why the broker has left service, or nil if the broker has not withdrawn.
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

// HasStandby reports whether, according to the leader's last response, an unhealthy broker would return to service if no other broker were
// left. If so, the last broker in service directs its clients to that standby when shutting down.
func (w *Watcher) HasStandby() bool { return w.hasStandby.Load() }

// WasHeard reports whether a leader has accepted a report from this process. Until then, the leader has not compared the settings in the
// report, such as table.store.url, with the settings of other processes.
func (w *Watcher) WasHeard() bool { return w.wasHeard.Load() }

// Converts reports whether a broker converts its share of the topics to Iceberg tables, according to the leader's last response. Before the
// first response, the result is true for every broker.
func (w *Watcher) Converts(broker string) bool {
	names := w.nonConverters.Load()
	return names == nil || !slices.Contains(*names, broker)
}

// Run examines the process at each checkInterval, reports to the leader, and acts on the verdict, until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	defer w.dialing.Wait()
	for sleep.For(ctx, checkInterval) == nil {
		e := w.examine()
		verdict := w.report(ctx, e)
		w.move(ctx, e, verdict)
		if verdict != nil {
			w.handOverLeadership(ctx, e, verdict.NextLeader)
		}
		w.askForRounds()
		w.export(e)
	}
}

// move advances the broker's service state (outlier.Standing) through the transitions that are due, and makes the broker withdraw or rejoin
// accordingly. verdict is nil if the leader has not responded in this check.
func (w *Watcher) move(ctx context.Context, e *examination, verdict *outlier.Verdict) {
	if e.broker == nil { // the broker has not started yet, or is stopping
		w.standing = outlier.Standing{}
		w.withdrawn.Store(nil)
		return
	}
	// Keep the reported reason for the withdrawal up to date.
	if w.standing.State.IsOut() && e.worst.isDisabling() {
		w.withdrawn.Store(&e.worst)
	}
	// Next makes at most one transition, so repeat until the state is stable, or the broker must withdraw or rejoin.
	for {
		from := w.standing.State
		// A broker in the state Leaving is not ready to withdraw while share group members hold record locks on the broker.
		e.HasJobs = from == outlier.Leaving && !e.broker.PrepareWithdraw()
		w.standing = w.standing.Next(time.Now(), e.Condition, verdict)
		switch to := w.standing.State; {
		case to == from:
			return
		case to.IsOut() && !from.IsOut():
			w.withdrawn.Store(&e.worst)
			w.failedLarge = e.FailsLarge() && !e.FailsSmall()
			w.Logger.Error("this broker is leaving service, and other brokers take over its clients",
				"cause", e.worst.cause, "reason", e.worst.detail)
			e.broker.Withdraw(ctx)
			return
		case from.IsOut() && !to.IsOut():
			w.rejoin(e, verdict)
			return
		// The broker was preparing to withdraw, but stays in service.
		case from == outlier.Leaving:
			e.broker.Rejoin()
			return
		}
	}
}

// rejoin returns a withdrawn broker to service, and logs why.
func (w *Watcher) rejoin(e *examination, verdict *outlier.Verdict) {
	reason := "it is healthy again"
	if verdict != nil && verdict.Needed {
		reason = "no other broker can serve its clients"
	}
	w.Logger.Info("this broker is returning to service", "reason", reason)
	w.withdrawn.Store(nil)
	e.broker.Rejoin()
}

// askForRounds makes the object store probe run the small and large rounds that the leader last requested. A broker that withdrew because
// of the object store always probes, because only passed rounds return the broker to service. Such a broker also runs large rounds if only
// large rounds had failed (failedLarge).
func (w *Watcher) askForRounds() {
	if w.Store == nil {
		return
	}
	asked := w.exchange.verdict
	if w.isOutFor(api.CauseObjectStore) {
		w.Store.Ask(true, w.failedLarge)
		return
	}
	w.Store.Ask(asked.Probe, asked.ProbeLarge)
}

// isOutFor reports whether the broker is withdrawn for the given cause.
func (w *Watcher) isOutFor(cause string) bool {
	why := w.withdrawn.Load()
	return why != nil && why.cause == cause
}

// handOverLeadership transfers the leadership to the node named by to, if this node is the leader and cannot use the object store. The
// transfer is needed because only the leader archives the state, moves inline records from the Raft log to objects, and deletes objects.
func (w *Watcher) handOverLeadership(ctx context.Context, e *examination, to string) {
	isUnhealthyLeader := e.leads && e.handsOver && e.Fails()
	if !isUnhealthyLeader || to == "" || time.Since(w.transferredAt) < reportInterval {
		return
	}
	w.transferredAt = time.Now()
	w.Logger.Warn("this node cannot use the object store, and is transferring the leadership", "to", to, "reason", e.Problem)
	if err := w.Node.Transfer(ctx, to); err != nil && ctx.Err() == nil {
		w.Logger.Warn("leadership transfer failed", "to", to, "error", err)
	}
}
