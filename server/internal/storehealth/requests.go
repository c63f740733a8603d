package storehealth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	// A store is degraded if at least degradedBy of the last sampled requests of one kind were slow, or were throttled. The condition is
	// reported for degradedFor.
	sampled     = 16
	degradedBy  = 3
	degradedFor = 30 * time.Second
	// silentBy is how many requests without a response trigger a report. A healthy store loses only a rare single request.
	silentBy = 2
	// maxWatchedBytes excludes merged objects and snapshots, which take long even on a healthy link.
	maxWatchedBytes = 16 << 20
)

// requests is the recent history of the process's own PUTs and GETs.
type requests struct {
	put, get     direction
	silent       episode
	unreadableAt time.Time // when a consumer's records were last missing or corrupt
	droppedAt    time.Time // when an upload was last missing
}

type direction struct {
	slow, throttled episode
	transfers       transfers
}

func (r *requests) of(kind objectstore.Request) *direction {
	if kind == objectstore.RequestPut {
		return &r.put
	}
	return &r.get
}

func (r *requests) begin(ctx context.Context, kind objectstore.Request) {
	r.of(kind).transfers.begin(storestall.Size(ctx))
}

// end records the outcome of one of the process's own requests. r.silent counts the requests that got no response on their connection.
func (r *requests) end(ctx context.Context, kind objectstore.Request, took time.Duration, err error) {
	r.sample(kind, took, err)
	arrived := err == nil || errors.Is(err, objectstore.ErrNotFound)
	hadTrouble := objectstore.Failed(ctx, err) || took >= outlier.Quick
	r.of(kind).transfers.end(storestall.Size(ctx), arrived, hadTrouble)

	// A request got no response on its connection if the request stalled and an immediate retry succeeded, or if the request was canceled
	// because a hedged (duplicate) request succeeded. A slow store would also explain both cases, so a slow success resets the count.
	repeated := err == nil && storestall.Within(ctx, outlier.Quick)
	overtaken := err != nil && took >= outlier.Quick && errors.Is(context.Cause(ctx), context.Canceled)
	switch {
	case repeated || overtaken:
		r.silent.add(true, silentBy, func() string {
			return "connections to the object store stopped responding, while new connections work"
		})
	case err == nil && took >= outlier.Quick:
		r.silent = episode{}
	}
}

// sample records whether a request was slow or throttled. Once degradedBy of the recent requests of a kind were slow, or throttled, the
// store is reported as degraded.
func (r *requests) sample(kind objectstore.Request, took time.Duration, err error) {
	d := r.of(kind)
	throttled := objectstore.CauseOf(err) == objectstore.CauseThrottled
	d.throttled.add(throttled, degradedBy, func() string { return problemOf(kind, err) })
	d.slow.add(took >= outlier.Quick && !throttled, degradedBy, func() string {
		return fmt.Sprintf("several %s requests were slow or got no response; the last one took %s",
			strings.ToUpper(string(kind)), took.Round(100*time.Millisecond))
	})
}

func (r *requests) hasUnreadableData() bool { return time.Since(r.unreadableAt) < degradedFor }

// hasWrongResponses reports whether a fetch recently found missing or corrupt records, or an acknowledged upload was recently missing.
func (r *requests) hasWrongResponses() bool {
	return r.hasUnreadableData() || time.Since(r.droppedAt) < degradedFor
}

func (r *requests) stuck() time.Duration {
	return max(r.put.transfers.stuck(), r.get.transfers.stuck())
}

// forgetTransfers stops counting the current uploads and downloads as stuck, after a large round has shown that large transfers work.
func (r *requests) forgetTransfers() {
	r.put.transfers.forget()
	r.get.transfers.forget()
}

// symptoms returns a Reading with the probe's evidence e and the current signs of degradation in the real requests. Silent means that some
// connections stopped responding while new connections work. If small rounds are failing too (DoubtsSmall), symptoms clears that sign.
func (r *requests) symptoms(e outlier.Evidence) Reading {
	found := Reading{
		Evidence:  e,
		Slow:      cmp.Or(r.put.slow.current(), r.get.slow.current()),
		Throttled: cmp.Or(r.put.throttled.current(), r.get.throttled.current()),
	}
	if e.DoubtsSmall() { // small objects on new connections fail too, so neither the size nor the connections are the cause
		r.silent = episode{}
	} else {
		found.Slow = cmp.Or(r.put.transfers.describe("PUT"), r.get.transfers.describe("GET"), found.Slow)
		found.Silent = r.silent.current()
	}
	if r.hasUnreadableData() {
		found.Unreadable = "consumers request records whose objects are missing or corrupt"
	}
	return found
}

// transfers tracks the uploads, or the downloads, that are larger than the objects of a small round, because a proxy may pass only small
// objects. A transfer is pending until enough data has been transferred successfully (see end).
type transfers struct {
	running   int
	since     time.Time // when the first pending transfer began; zero if none is pending
	size      int64     // the size of the largest pending transfer
	delivered int64     // bytes of the smaller transfers that have succeeded since then
	failedAt  time.Time // when a pending transfer last failed, or was canceled for being slow
}

// isWatched reports whether a transfer of this size can count as stuck. The small rounds already cover smaller objects, and larger objects
// take long even on a healthy link.
func isWatched(size int64) bool { return size > smallBytes && size <= maxWatchedBytes }

// begin records the start of a real upload or download. Small and very large transfers are ignored. t.since is the start of the current
// wait for a successful transfer, and begin starts a new wait unless a wait is in progress (see isPending).
func (t *transfers) begin(size int64) {
	if !isWatched(size) {
		return
	}
	if !t.isPending() {
		t.forget()
		t.since = time.Now()
	}
	t.running++
	t.size = max(t.size, size)
}

// end records a finished upload or download. Transfers count as stuck from t.since until a transfer as large as the largest pending
// transfer (t.size) succeeds, or smaller transfers have carried as many bytes as a large round. arrived means success, and hadTrouble means
// a failure or a slow request.
func (t *transfers) end(size int64, arrived, hadTrouble bool) {
	if !isWatched(size) {
		return
	}
	t.running--
	switch {
	case arrived:
		t.delivered += size
		if size >= t.size || t.delivered >= storeprobe.LargeBytes {
			t.forget()
		}
	case hadTrouble && !t.since.IsZero():
		t.failedAt = time.Now()
	}
}

// forget clears the record of pending transfers, so that none counts as stuck. The count of running transfers is kept, because end will
// still be called for each.
func (t *transfers) forget() { *t = transfers{running: t.running} }

// isPending reports whether the wait that began at t.since continues: no large enough transfer has succeeded since then, and a transfer is
// still running or has recently failed. An idle process therefore does not stay stuck.
func (t *transfers) isPending() bool {
	isCurrent := t.running > 0 || time.Since(t.failedAt) < degradedFor
	return isCurrent && !t.since.IsZero()
}

// stuck returns how long transfers have been pending, or 0.
func (t *transfers) stuck() time.Duration {
	if !t.isPending() {
		return 0
	}
	return time.Since(t.since)
}

// describe returns a message for operators about stuck transfers, or "". The message persists even when so few requests finish that the
// store no longer counts as slow.
func (t *transfers) describe(kind string) string {
	if t.stuck() < outlier.Limit || t.failedAt.IsZero() {
		return ""
	}
	return fmt.Sprintf("%s requests of %d KiB are too slow, or exceed the size limit of a proxy: none has succeeded for %s",
		kind, t.size>>10, t.stuck().Round(time.Second))
}

// episode detects a condition that several recent requests have met, and reports the condition for degradedFor.
type episode struct {
	history  [sampled]time.Time // ring buffer: the time of each request that met the condition, otherwise zero
	next     int
	until    time.Time
	describe string
}

// add records in a ring buffer whether a request met the episode's condition, such as being slow. Once at least needed recent requests have
// met the condition, the episode is reported for degradedFor, with the message that describe returns.
func (e *episode) add(met bool, needed int, describe func() string) {
	e.next = (e.next + 1) % sampled
	e.history[e.next] = time.Time{}
	if !met {
		return
	}
	e.history[e.next] = time.Now()
	count := 0
	for _, at := range e.history {
		if time.Since(at) < degradedFor {
			count++
		}
	}
	if count >= needed {
		e.until = time.Now().Add(degradedFor)
		e.describe = describe()
	}
}

func (e *episode) current() string {
	if time.Now().After(e.until) {
		return ""
	}
	return e.describe
}
