package health

import (
	"cmp"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/server/internal/storehealth"
)

// problem describes why a process is unhealthy or degraded. The zero value means that the process is healthy.
type problem struct{ cause, detail string }

// isDisabling reports whether the problem is serious enough that clients should move to another broker.
func (p problem) isDisabling() bool {
	return p.cause == api.CauseObjectStore || p.cause == api.CauseStaleState
}

// examination is a snapshot of the process's health.
type examination struct {
	storehealth.Reading
	outlier.Condition
	broker    Broker // nil if the process has no broker
	leads     bool
	worst     problem // the most serious current problem
	handsOver bool    // as in api.ReportHealthRequest
}

// service is the history of the broker's session.
type service struct {
	hasServed bool
	lastOutAt time.Time
	// lost means that the broker lost the session while the node's state was stale. Without a leader, the broker could not withdraw first.
	lost bool
}

// examine collects the measurements of the object store, the node's state and the broker, and derives the outlier.Condition, from which the
// broker's next service state follows. lags means that the node's state is at least slightly behind the leader's. Doubts means that the
// process may be about to fail the object store probe, and Fails means that the process has failed the probe.
func (w *Watcher) examine() *examination {
	e := &examination{broker: w.Broker(), leads: w.Node != nil && w.Node.Leading()}
	if w.Store != nil {
		w.forwardUnreadable(e.broker)
		e.Reading = w.Store.Read()
	}
	stale, lags := w.diagnoseState(e.leads)
	wrongStore := w.WrongStore()
	e.worst = cmp.Or(
		problemOf(api.CauseObjectStore, wrongStore), stale, diagnoseStore(e.Reading), w.diagnoseAddresses(), diagnosePeers(e.broker),
	)

	isStale := stale.cause != ""
	serves := e.broker != nil && e.broker.InService()
	w.noteService(e.broker, serves, isStale)
	// After a network partition, the session is renewed before the state has caught up. Without this delay, the broker would take its
	// clients back only to send them away again.
	staleForLong := isStale && time.Since(w.service.lastOutAt) >= outlier.SickAfter
	// An operator may turn StoreFailover off, preferring a broker that serves only small writes. An isolated broker, whose uploads do not
	// reach the nodes' bucket, always fails over, because such a broker cannot even read the new records of other brokers.
	failsOver := (w.StoreFailover || e.Isolated) && !isStale
	doubtsStore := failsOver && e.Doubts()
	failsStore := failsOver && e.Fails()
	// Only a broker in service or a leader has work to hand over. A doubt about the store is enough to request a handover, whereas the
	// store makes the broker unhealthy (Sick) only once the probe has failed.
	if serves || e.leads {
		e.handsOver = staleForLong || doubtsStore
	}
	if serves {
		e.Sick = staleForLong || failsStore
	}
	e.InDoubt = lags || doubtsStore
	e.WrongStore = wrongStore != ""
	e.Recovered = !lags
	// A broker that withdrew because of the object store must also pass the probe again.
	if w.Store != nil && w.isOutFor(api.CauseObjectStore) {
		e.Recovered = !lags && e.HasRecovered(w.failedLarge)
	}
	return e
}

// forwardUnreadable notifies the store's probe if the broker has read missing or corrupt records since the last check. The probe then tests
// whether this process's path to the store is the cause, rather than the objects.
func (w *Watcher) forwardUnreadable(broker Broker) {
	if broker != nil && broker.DamagedReads() > w.damagedReads {
		w.damagedReads = broker.DamagedReads()
		w.Store.NoteDamage()
	}
}

// noteService records whether the broker is in service (serves). s.lost is set if the broker was in service earlier, and is now out of
// service while the state is stale, which means that the broker has lost its session with the control plane.
func (w *Watcher) noteService(broker Broker, serves, isStale bool) {
	s := &w.service
	s.hasServed = s.hasServed || serves
	if !serves {
		s.lastOutAt = time.Now()
	}
	// A stateless broker has no state that could lag. Such a broker counts as stale when the nodes do not respond.
	isCutOff := w.Node == nil && w.exchange.unanswered
	isStale = isStale || isCutOff
	s.lost = s.hasServed && broker != nil && !serves && isStale
}

// diagnoseState returns a problem if the node's state is stale, and reports in lags whether the state is even slightly behind. A leader
// (leads) never gets a problem here. An unhealthy leader could not have its own broker fenced, so the leader steps down first.
func (w *Watcher) diagnoseState(leads bool) (stale problem, lags bool) {
	if w.Node == nil || leads {
		return problem{}, false
	}
	staleness := w.Node.Staleness()
	switch {
	case w.Node.DiskHangs(): // a former leader counted as up to date until it stepped down
		return problem{api.CauseStaleState, "its node's disk hangs"}, true
	case staleness >= outlier.SickAfter:
		return problem{api.CauseStaleState, fmt.Sprintf("its node is %s behind the leader", staleness.Round(time.Second))}, true
	}
	return problem{}, staleness >= outlier.Quick
}

// diagnoseStore returns the most serious object store problem in a reading, or the zero value.
func diagnoseStore(r storehealth.Reading) problem {
	return cmp.Or(
		problemOf(api.CauseObjectStore, r.Problem),
		problemOf(api.CauseUnreadable, r.Unreadable),
		problemOf(api.CauseObjectStoreThrottled, r.Throttled),
		problemOf(api.CauseObjectStoreSilent, r.Silent),
		problemOf(api.CauseObjectStoreSlow, r.Slow),
	)
}

// diagnosePeers returns a problem if the broker is in service, and cannot reach another broker.
func diagnosePeers(broker Broker) problem {
	if broker != nil && broker.InService() {
		if err := broker.UnreachablePeer(); err != nil {
			return problem{api.CausePeer, err.Error()}
		}
	}
	return problem{}
}

// problemOf returns a problem with the given cause, or the zero value if detail is empty.
func problemOf(cause, detail string) problem {
	if detail == "" {
		return problem{}
	}
	return problem{cause, detail}
}
