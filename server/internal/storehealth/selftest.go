package storehealth

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/objectstore"
)

// The self-test shows operators which requests fail, and why. A failed self-test causes no failover, and only makes the Path run probe
// rounds.

const (
	// failuresInARow consecutive failures of the process's own requests are a problem even if self-tests pass, because a policy may deny
	// only some keys.
	failuresInARow = 3
	// failureExpiryIntervals is for how many intervals such failures remain a problem, if no further request of their kind is made.
	failureExpiryIntervals = 6
	// Interval divided by testSpacing is the minimum time between self-tests, however many requests fail.
	testSpacing = 10
)

// failures records the failures of one kind of request since the last success.
type failures struct {
	count int
	last  error
	at    time.Time
}

// testRegularly runs self-tests until ctx ends. A self-test tries every kind of request at startup, after any failure, and while the node's
// marker is missing. Otherwise a self-test sends one GET, which is far cheaper.
func (m *Monitor) testRegularly(ctx context.Context) {
	m.awaitCluster(ctx)
	isFullTestDue := true
	for {
		var problem string
		if isFullTestDue && m.mayWrite() {
			isFullTestDue = false
			problem = m.testAllRequests(ctx)
		} else {
			problem = m.testGet(ctx)
		}
		if ctx.Err() != nil {
			return
		}
		m.recordTest(problem)
		hasRequestFailed := m.awaitNextTest(ctx)
		if hasRequestFailed || problem != "" || m.needsMarker() {
			isFullTestDue = true
		}
	}
}

// recordTest publishes the result of a self-test, which is "" if the test has passed. A failed test triggers a probe round. m.tested is the
// previous result. When a test passes after a failed test, the failure counts of the real requests are reset.
func (m *Monitor) recordTest(problem string) {
	m.update(func() {
		if m.tested != "" && problem == "" { // the outage explains the failures, and the next DELETE may be far off
			for _, f := range m.failures {
				*f = failures{}
			}
		}
		m.tested = problem
		m.hasWorked = m.hasWorked || problem == "" || m.report.Token != ""
	})
	if problem != "" {
		m.path.noteTrouble()
	}
}

// awaitNextTest waits for one interval between self-tests. After a minimum pause, the wait ends early if a real request has failed, or if
// the marker must still be uploaded.
func (m *Monitor) awaitNextTest(ctx context.Context) (hasRequestFailed bool) {
	sleep.For(ctx, m.Interval/testSpacing)
	// Another node's uploads may be waiting for this node's marker, even if this node was already admitted through that node's marker.
	if m.needsMarker() && m.mayWrite() {
		return false
	}
	rest, cancel := context.WithTimeout(ctx, m.Interval-m.Interval/testSpacing)
	defer cancel()
	return wake.Wait(rest, m.failed) == nil
}

func (m *Monitor) needsMarker() bool { return m.markerKey != "" && !m.HasMarker() }

// HasMarker reports whether the store has accepted the node's marker.
func (m *Monitor) HasMarker() bool { return tokenOf(m.member.StoreReport()) != "" }

// testAllRequests uploads the node's marker if necessary, and then tries every kind of request. The result describes the problem, or "".
func (m *Monitor) testAllRequests(ctx context.Context) (problem string) {
	if m.needsMarker() { // first, because the other nodes may be waiting for it
		bounded, cancel := context.WithTimeout(ctx, storeprobe.RequestTimeout)
		err := m.Objects.Put(bounded, m.markerKey, strings.NewReader(m.token), int64(len(m.token)))
		cancel()
		if objectstore.CauseOf(err) == objectstore.CauseTimeout {
			return problemOf(objectstore.RequestPut, err)
		}
		if err == nil {
			m.update(func() { m.report.Token = m.token })
		}
	}
	return storeprobe.Problem(storeprobe.Probe(ctx, m.Objects))
}

// testGet is the cheap self-test, a single GET. A node reads its marker, and a stateless broker reads a nonexistent key. A missing marker
// is uploaded again by the next test, and also triggers a probe round, because the endpoint may have been diverted to another bucket.
func (m *Monitor) testGet(ctx context.Context) (problem string) {
	ctx, cancel := context.WithTimeout(ctx, storeprobe.RequestTimeout)
	defer cancel()
	found, err := storeprobe.Read(ctx, m.Objects, cmp.Or(m.markerKey, storeprobe.Prefix+"absent"))
	if err != nil && !errors.Is(err, objectstore.ErrNotFound) {
		return problemOf(objectstore.RequestGet, err)
	}
	if found != m.token && m.HasMarker() {
		m.path.noteTrouble()
		m.update(func() { m.report.Token = "" })
	}
	return ""
}

// countOutcome records the outcome of one of the process's own requests. A failure triggers a self-test.
func (m *Monitor) countOutcome(ctx context.Context, kind objectstore.Request, err error) {
	// A missing or too short object is a problem of that object, and the store itself has responded.
	hasFailed := err != nil && !errors.Is(err, objectstore.ErrNotFound) && !errors.Is(err, objectstore.ErrShort)
	if hasFailed && errors.Is(ctx.Err(), context.Canceled) { // the loser of a hedged request, or a node that is stopping
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	f := m.failures[kind]
	if !hasFailed {
		*f = failures{}
		return
	}
	*f = failures{f.count + 1, err, time.Now()}
	m.errors.WithLabelValues(string(kind)).Inc()
	wake.One(m.failed)
}

// repeatedFailures describes the kinds of requests that have recently failed failuresInARow times, or returns "". The caller holds m.mu.
func (m *Monitor) repeatedFailures() string {
	var results []storeprobe.Result
	for _, kind := range slices.Sorted(maps.Keys(m.failures)) {
		if f := m.failures[kind]; f.count >= failuresInARow && time.Since(f.at) < failureExpiryIntervals*m.Interval {
			results = append(results, storeprobe.Result{Request: kind, Err: f.last})
		}
	}
	return storeprobe.Problem(results)
}
