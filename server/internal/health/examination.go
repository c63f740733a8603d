package health

import (
	"cmp"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/outlier"
	"github.com/cpnode/cpnode/server/internal/storehealth"
)

// problem is what ails a process; the zero value says that it is well.
type problem struct{ cause, detail string }

// isDisabling reports whether clients are better off at another broker.
func (p problem) isDisabling() bool {
	return p.cause == api.CauseObjectStore || p.cause == api.CauseStaleState
}

// examination is the process at one moment.
type examination struct {
	storehealth.Reading
	outlier.Condition
	broker    Broker // nil if there is none
	leads     bool
	worst     problem
	handsOver bool // as in api.ReportHealthRequest
}

// service is the history of the broker's session.
type service struct {
	hasServed bool
	lastOutAt time.Time
	// lost says that the broker has lost its session with a stale state. Without a leader it could not withdraw first.
	lost bool
}

func (w *Watcher) examine() *examination {
	e := &examination{broker: w.Broker(), leads: w.Node != nil && w.Node.Leading()}
	if w.Store != nil {
		w.passOnDamage(e.broker)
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
	// After a partition the session is renewed before the state has caught up. The broker would take its clients only to send them away.
	staleForLong := isStale && time.Since(w.service.lastOutAt) >= outlier.SickAfter
	// An operator may prefer small writes to a failover. But an isolated broker cannot even read the others' new records.
	failsOver := (w.StoreFailover || e.Isolated) && !isStale
	doubtsStore := failsOver && e.Doubts()
	failsStore := failsOver && e.Fails()
	if serves || e.leads {
		e.handsOver = staleForLong || doubtsStore
	}
	if serves {
		e.Sick = staleForLong || failsStore
	}
	e.InDoubt = lags || doubtsStore
	e.WrongStore = wrongStore != ""
	e.Recovered = !lags
	if w.Store != nil && w.isOutFor(api.CauseObjectStore) {
		e.Recovered = !lags && e.HasRecovered(w.failedLarge)
	}
	return e
}

func (w *Watcher) passOnDamage(broker Broker) {
	if broker != nil && broker.DamagedReads() > w.damagedReads {
		w.damagedReads = broker.DamagedReads()
		w.Store.NoteDamage()
	}
}

func (w *Watcher) noteService(broker Broker, serves, isStale bool) {
	s := &w.service
	s.hasServed = s.hasServed || serves
	if !serves {
		s.lastOutAt = time.Now()
	}
	// A broker without disks has no state of its own to lag. It is as stale when it does not hear from the nodes.
	isCutOff := w.Node == nil && w.exchange.unanswered
	isStale = isStale || isCutOff
	s.lost = s.hasServed && broker != nil && !serves && isStale
}

// diagnoseState also reports whether the state lags at all. A sick leader could not have its broker fenced, and steps down first.
func (w *Watcher) diagnoseState(leads bool) (stale problem, lags bool) {
	if w.Node == nil || leads {
		return problem{}, false
	}
	staleness := w.Node.Staleness()
	switch {
	case w.Node.DiskHangs(): // a former leader has counted as fresh until it gave up
		return problem{api.CauseStaleState, "its node's disk hangs"}, true
	case staleness >= outlier.SickAfter:
		return problem{api.CauseStaleState, fmt.Sprintf("its node is %s behind the leader", staleness.Round(time.Second))}, true
	}
	return problem{}, staleness >= outlier.Quick
}

func diagnoseStore(r storehealth.Reading) problem {
	return cmp.Or(
		problemOf(api.CauseObjectStore, r.Problem),
		problemOf(api.CauseUnreadable, r.Unreadable),
		problemOf(api.CauseObjectStoreThrottled, r.Throttled),
		problemOf(api.CauseObjectStoreSilent, r.Silent),
		problemOf(api.CauseObjectStoreSlow, r.Slow),
	)
}

func diagnosePeers(broker Broker) problem {
	if broker != nil && broker.InService() {
		if err := broker.UnreachablePeer(); err != nil {
			return problem{api.CausePeer, err.Error()}
		}
	}
	return problem{}
}

// problemOf is no problem if there is no detail.
func problemOf(cause, detail string) problem {
	if detail == "" {
		return problem{}
	}
	return problem{cause, detail}
}
