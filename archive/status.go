package archive

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

// Status describes the archive from the leader's point of view. On other nodes, Status is zero.
type Status struct {
	// Index is the newest restorable log entry.
	Index uint64
	// Lag is the age of the oldest change that cannot be restored yet.
	Lag time.Duration
	// Problem is why the last step failed, or empty.
	Problem string
	// Forked means that the problem is a fork: two copies of the cluster's data directories have run.
	Forked bool
	// StoreFull means that the problem is a store that is out of space, or has reached its quota.
	StoreFull bool
}

// Status returns the newest restorable index, the archive's lag, and the problem of the last step.
func (a *Archiver) Status() Status {
	applied := a.node.Status().AppliedIndex
	h := &a.health
	h.mu.Lock()
	defer h.mu.Unlock()
	s := Status{Index: h.index, Problem: h.problem, Forked: h.forked, StoreFull: h.problem != "" && h.cause == objectstore.CauseFull}
	switch {
	case !h.behindSince.IsZero():
		s.Lag = time.Since(h.behindSince)
	// The archiver has not read the Raft log for slowStep, for example because an upload is slow, and the node has applied newer entries
	// since.
	case !h.readAt.IsZero() && applied > h.readIndex && time.Since(h.readAt) > slowStep:
		s.Lag = time.Since(h.readAt)
	}
	return s
}

// slowStep is the time after which entries that the archiver has not yet read count as lag.
const slowStep = time.Second

// health holds the values that Status reports. The lock is separate, so that Status does not wait for a running step.
type health struct {
	mu          sync.Mutex
	index       uint64
	behindSince time.Time // when the archive fell behind; zero while up to date
	problem     string
	cause       objectstore.Cause // the cause of problem
	forked      bool
	loggedAt    time.Time
	// The archiver last read the Raft log at readAt, when the log ended at readIndex. An upload can take a long time, so the lag of
	// later entries is measured from readAt.
	readIndex uint64
	readAt    time.Time
}

func (h *health) change(fn func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	fn()
}

// fallBehind starts measuring the lag, unless the archive is already behind. The lag counts from the last read of the Raft log (readAt), if
// any, because a change may have been committed right after that read.
func (h *health) fallBehind() {
	h.change(func() {
		if h.behindSince.IsZero() {
			h.behindSince = cmp.Or(h.readAt, time.Now())
		}
	})
}

// read records that the Raft log was read up to an index at the given time.
func (h *health) read(index uint64, at time.Time) {
	h.change(func() {
		h.readIndex = index
		h.readAt = at
	})
}

func (h *health) catchUp()              { h.change(func() { h.behindSince = time.Time{} }) }
func (h *health) archived(index uint64) { h.change(func() { h.index = index }) }

// forgetProblem clears the reported problem, except for a fork. forgetProblem is called after a claim, which resolves problems of
// ownership. The next step reports any remaining problem.
func (h *health) forgetProblem() {
	h.change(func() {
		if !h.forked {
			h.problem = ""
		}
	})
}

// reset clears the status when leadership ends, because only the leader reports on the archive.
func (h *health) reset() {
	h.read(0, time.Time{})
	h.change(func() { h.index, h.behindSince, h.problem, h.forked = 0, time.Time{}, "", false })
}

// logInterval is the minimum time between two warnings about an archive that keeps failing.
const logInterval = time.Minute

// report records the outcome of a step in the status, the metrics and the log.
func (t *term) report(err error) {
	h := &t.health
	switch state := t.node.Lineage().Archive; {
	// An owner whose archiving is disabled falls behind, and so does a forked cluster, so that the alert on the lag fires. A cluster that
	// has abandoned its archive, is otherwise read-only or has ended has no restorable index or lag to report.
	case state == store.ArchiveOwned && !t.config.Enable, t.node.Lineage().Forked():
		h.fallBehind()
	case state == store.ArchiveAbandoned || ops.NotOwner(store.Lineage{Archive: state}) != nil:
		h.change(func() { h.index, h.behindSince = 0, time.Time{} })
		h.read(0, time.Time{})
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case err != nil:
		t.metrics.errors.Inc()
		h.cause = objectstore.CauseOf(err)
		h.forked = errors.Is(err, errForked) || errors.Is(err, errCopied) || errors.Is(err, errTailUnproven)
		if h.problem = err.Error(); time.Since(h.loggedAt) >= logInterval {
			h.loggedAt = time.Now()
			t.logger.Warn("the archive is not being written", "error", err)
		}
	// An earlier problem is cleared only once the archive has caught up.
	case h.problem != "" && h.behindSince.IsZero():
		h.problem, h.forked = "", false
		t.logger.Info("the archive is up to date again")
	}
}

type metrics struct {
	segments, bases, bytes, errors prometheus.Counter
}

// newMetrics registers the archiver's metrics. r may be nil.
func newMetrics(a *Archiver, r prometheus.Registerer) *metrics {
	m := worker.Metrics{Prefix: "archive", Registerer: r}
	m.GaugeFunc("lag_seconds", "On the leader, the age of the oldest change that cannot yet be restored from the object store.",
		func() float64 { return a.Status().Lag.Seconds() })
	m.GaugeFunc("state", "The cluster's relation to its object store prefix: 0 no archive, 1 owner, 2 abandoned, 3 restored, 4 read-only, 5 ended.",
		func() float64 { return float64(a.node.Lineage().Archive) })
	m.GaugeFunc("floor_index", "The oldest log index that can be restored; 0 until objects are first deleted.",
		func() float64 { return float64(a.node.Lineage().Floor) })
	return &metrics{
		segments: m.Counter("segments_total", "Archive segments (parts of the raft log) uploaded."),
		bases:    m.Counter("bases_total", "Archive bases (full copies of the state) uploaded."),
		bytes:    m.Counter("uploaded_bytes_total", "Bytes of segments and bases uploaded."),
		errors:   m.Counter("errors_total", "Failed archiver steps."),
	}
}
