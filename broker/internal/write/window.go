package write

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
)

const (
	// windowTime is the target time in which the object store completes all uploads in flight. The value is far above the latency of a
	// healthy store, which the window therefore does not limit, and far below producer timeouts.
	windowTime = 4 * time.Second
	// overdueAfter is the age at which an unfinished upload counts as a throughput measurement.
	overdueAfter = 6 * time.Second
	// slowUpload is several times what a healthy store needs for a full object.
	slowUpload = 1500 * time.Millisecond
	// slowRateFor is how long the throughput of a slow upload is used to predict other uploads.
	slowRateFor = 30 * time.Second
	// objectsPerWindow keeps several uploads in flight, so that a slow object store is not idle between uploads.
	objectsPerWindow = 4

	minWindow     = 512 << 10
	initialWindow = objectsPerWindow * fullBytes
	maxWindow     = 1 << 30
)

// window limits the bytes of the uploads in flight to the object store's measured throughput. Without the limit, a store that is slower
// than the producers would be shared among ever more uploads, until every upload timed out and nothing was stored.
//
// Express uploads are admitted before regular uploads. Within each kind, the oldest upload goes first, because objects are committed in
// that order. The oldest upload of each kind is always admitted.
type window struct {
	waiting atomic.Int32 // the number of uploads that are not admitted
	changed wake.All     // signaled when uploads are admitted, and when batches get their results

	mu           sync.Mutex    // guards the fields below and each upload; lock Writer.mu first
	limit        int           // the maximum bytes in flight
	uploads      []*upload     // in the order of admission
	delivered    int64         // total bytes uploaded successfully
	recent       []delivery    // the uploads of the last windowTime
	slowAt       time.Time     // when the last upload that exceeded slowUpload ended
	slowTook     time.Duration // the duration of that upload
	slowRate     float64       // the object store's total throughput during that upload, in bytes per second
	failingSince time.Time     // the first failure since the last success; zero if there was none
}

// upload is one object's place in the window. The object keeps its place across attempts.
type upload struct {
	size    int
	express bool
	// notResent means that the object has records with acks=0. An attempt is then worthwhile even if it is unlikely to finish in time.
	notResent bool
	admitted  bool
	waited    bool                    // the upload was queued or preempted at some point
	preempt   context.CancelCauseFunc // ends the attempt in progress; may be nil
}

// attempt is a snapshot of the window at the start of a PUT.
type attempt struct {
	began     time.Time
	delivered int64
	expected  time.Duration // the expected duration; 0 unless the object store is slow
}

// delivery is an upload that has succeeded.
type delivery struct {
	began, ended time.Time
	size         int
}

var (
	errPreempted = errors.New("the upload was preempted by older uploads")
	errBacklog   = errors.New("the producers send more than the object store can accept")
)

func newWindow() *window { return &window{limit: initialWindow} }

// enter queues an upload behind all others of the same kind, with express uploads ahead of regular uploads. enter then admits the uploads
// that fit, without preempting any admitted upload. The caller must call leave.
func (w *window) enter(size int, express bool) *upload {
	w.mu.Lock()
	defer w.mu.Unlock()
	u := &upload{size: size, express: express}
	at := len(w.uploads)
	for express && at > 0 && !w.uploads[at-1].express {
		at--
	}
	w.uploads = slices.Insert(w.uploads, at, u)
	w.admit(false)
	u.waited = !u.admitted
	return u
}

// leave removes an upload from the window, and admits the uploads that now fit.
func (w *window) leave(u *upload) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.uploads = slices.DeleteFunc(w.uploads, func(other *upload) bool { return other == u })
	w.admit(false)
}

// admit admits the oldest uploads that fit within the limit. With preempt, admit also cancels and requeues admitted uploads that no longer
// fit. The caller holds w.mu.
func (w *window) admit(preempt bool) {
	var bytes int
	var waiting int32
	for i, u := range w.uploads {
		bytes += u.size
		// The oldest express upload and the oldest regular upload are admitted even beyond the limit.
		isOldest := i == 0 || u.express != w.uploads[i-1].express
		switch {
		case isOldest || bytes <= w.limit:
			u.admitted = true
		case preempt && u.admitted:
			u.admitted = false
			u.waited = true
			if u.preempt != nil {
				u.preempt(errPreempted)
			}
		}
		if !u.admitted {
			waiting++
		}
	}
	// If any upload was waiting before, wake the waiters: some uploads may have been admitted.
	if w.waiting.Swap(waiting) > 0 {
		w.changed.Wake()
	}
}

// try waits until the upload is admitted, calls put once, and records the outcome. congested tells put whether the object store is the
// bottleneck.
func (w *window) try(ctx context.Context, u *upload, put func(ctx context.Context, congested bool) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	a, congested, err := w.awaitAdmission(ctx, u, cancel)
	if err != nil {
		return err
	}
	// An attempt that takes this long lowers the window's limit without waiting for the outcome.
	overdue := time.AfterFunc(overdueAfter, func() { w.noteOverdue(a) })
	// A proxy can buffer a whole body immediately. A large upload to a slow store then shows no progress, but must not count as stalled.
	err = put(storestall.Tolerate(ctx, 2*a.expected), congested)
	overdue.Stop()

	w.mu.Lock()
	defer w.mu.Unlock()
	u.preempt = nil
	switch {
	case err == nil:
		w.noteDelivered(u, a)
	case ctx.Err() == nil:
		w.noteFailure()
	}
	return err
}

// awaitAdmission blocks until the upload is admitted, and starts an attempt. The window calls preempt to cancel the attempt. congested
// means that the upload had to wait or the object store is slow. The error is errBacklog if ctx ends first, or if a queued upload is not
// expected to finish before ctx's deadline.
func (w *window) awaitAdmission(ctx context.Context, u *upload, preempt context.CancelCauseFunc) (_ attempt, congested bool, _ error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for !u.admitted {
		changed := w.changed.Next()
		w.mu.Unlock()
		err := wake.Wait(ctx, changed)
		w.mu.Lock()
		if err != nil {
			return attempt{}, false, errBacklog
		}
	}
	// An upload that would finish after its producers have timed out takes bandwidth from uploads that producers are still waiting for.
	// Small uploads are attempted anyway, as are uploads with acks=0 records (notResent).
	expected := w.expectedTime(u)
	// Assume that the upload takes at least as long as the latest slow upload (slowness), up to windowTime.
	needed := max(expected, min(w.slowness(), windowTime))
	mayBeDropped := u.waited && u.size > lightBytes && !u.notResent
	if deadline, ok := ctx.Deadline(); ok && mayBeDropped && time.Until(deadline) < needed {
		return attempt{}, false, errBacklog
	}
	u.preempt = preempt
	return attempt{time.Now(), w.delivered, expected}, u.waited || w.slowness() > 0, nil
}

// expectedTime estimates how long a slow object store needs for this upload alone. The assumed throughput is the higher of two values: the
// throughput during the latest slow upload, and the window's limit per windowTime. The result is 0 if no upload was slow within
// slowRateFor. The caller holds w.mu.
func (w *window) expectedTime(u *upload) time.Duration {
	if time.Since(w.slowAt) > slowRateFor {
		return 0
	}
	return time.Duration(float64(u.size) / max(w.slowRate, float64(w.limit)/windowTime.Seconds()) * float64(time.Second))
}

// measured returns how many bytes the object store accepts in windowTime, at the throughput observed during an attempt that lasted longer
// than windowTime. The result is at least minWindow. The caller holds w.mu.
func (w *window) measured(a attempt) int {
	bytes := float64(w.delivered-a.delivered) * windowTime.Seconds() / time.Since(a.began).Seconds()
	return int(max(bytes, minWindow))
}

// recentlyUploaded returns the bytes that the object store accepted in the last windowTime. An upload that began earlier counts only
// proportionally; otherwise a few large uploads that finish together would make the store look fast. The caller holds w.mu.
func (w *window) recentlyUploaded(now time.Time) (bytes int) {
	from := now.Add(-windowTime)
	w.recent = slices.DeleteFunc(w.recent, func(d delivery) bool { return d.ended.Before(from) })
	for _, d := range w.recent {
		share := 1.0
		if d.began.Before(from) {
			share = d.ended.Sub(from).Seconds() / d.ended.Sub(d.began).Seconds()
		}
		bytes += int(share * float64(d.size))
	}
	return bytes
}

// noteDelivered records a successful upload, and adjusts the limit to the bytes that the object store accepts in windowTime. A fast upload
// never lowers the limit, because the object store may simply have had little to do. The caller holds w.mu.
func (w *window) noteDelivered(u *upload, a attempt) {
	now := time.Now()
	took := now.Sub(a.began)
	w.recent = append(w.recent, delivery{a.began, now, u.size})
	w.delivered += int64(u.size)
	w.failingSince = time.Time{}
	if took > windowTime {
		w.limit = min(w.limit, w.measured(a))
	}
	w.limit = max(w.limit, min(w.recentlyUploaded(now), maxWindow))
	if took > slowUpload {
		w.slowAt = now
		w.slowTook = took
		w.slowRate = float64(w.delivered-a.delivered) / took.Seconds()
	}
}

// slowness returns the duration of the latest slow upload, or 0 if no slow upload has ended recently. The caller holds w.mu.
func (w *window) slowness() time.Duration {
	if time.Since(w.slowAt) > overdueAfter {
		return 0
	}
	return w.slowTook
}

// noteOverdue runs when an attempt has lasted overdueAfter. The limit falls to the measured throughput, and the uploads that no longer fit
// are canceled and requeued. If no upload has succeeded since the attempt began, the delay counts as a failure.
func (w *window) noteOverdue(a attempt) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.delivered == a.delivered {
		w.noteFailure()
	}
	w.limit = min(w.limit, w.measured(a))
	w.admit(true)
}

// noteFailure records the start of an outage, unless an outage is already in progress. The caller holds w.mu.
func (w *window) noteFailure() {
	if w.failingSince.IsZero() {
		w.failingSince = time.Now()
	}
}

// failingFor returns the duration of the current outage: the time since the first failure after the last success, or 0.
func (w *window) failingFor() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failingSince.IsZero() {
		return 0
	}
	return time.Since(w.failingSince)
}

// isSlow reports whether a recent upload took much longer than a healthy store needs.
func (w *window) isSlow() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.slowness() > 0
}

// hasBacklog reports whether the object store is slow, and a new object would wait behind large or queued uploads.
func (w *window) hasBacklog() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	// The object store is healthy: no recent upload was slow, and the limit is not below its initial value.
	if w.slowness() == 0 && w.limit >= initialWindow {
		return false
	}
	return slices.ContainsFunc(w.uploads, func(u *upload) bool { return !u.express && (u.size > lightBytes || !u.admitted) })
}

// objectBytes returns the size at which an object is full. On a slow object store, an object of the usual size would take too long.
func (w *window) objectBytes() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return min(fullBytes, w.limit/objectsPerWindow)
}
