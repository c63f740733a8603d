package write

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/storestall"
	"github.com/cpnode/cpnode/internal/wake"
)

const (
	// windowTime is how long the store should need for the uploads in flight. It is far above the latency of a healthy store,
	// which the window therefore does not limit, and far below the time-outs of producers.
	windowTime = 4 * time.Second
	// overdueAfter is when an upload that has not ended counts as a measurement.
	overdueAfter = 6 * time.Second
	// slowUpload is several times what a healthy store needs for a full object.
	slowUpload = 1500 * time.Millisecond
	// slowRateFor is how long the rate of a slow upload predicts that of others.
	slowRateFor = 30 * time.Second
	// objectsPerWindow keeps several uploads in flight, so that a slow store is not idle between two of them.
	objectsPerWindow = 4

	minWindow     = 512 << 10
	initialWindow = objectsPerWindow * fullBytes
	maxWindow     = 1 << 30
)

// window bounds the bytes of the uploads in flight by what the store takes. Without it, a store that is slower than the
// producers is shared among ever more uploads, until each of them times out and nothing is stored at all.
//
// Express uploads are admitted first, and then the others. Within each kind the oldest goes first, because objects are
// committed in that order, and it is always admitted.
type window struct {
	waiting atomic.Int32 // uploads that are not admitted
	changed wake.All     // when uploads are admitted, and when batches get their results

	mu        sync.Mutex // guards all below, and the uploads; the writer's mu is taken before it
	limit     int
	uploads   []*upload     // in the order of admission
	delivered int64         // the bytes that the store has taken
	recent    []delivery    // the uploads of the last windowTime
	slowAt    time.Time     // when an upload last ended that took slowUpload or more
	slowTook  time.Duration // how long that one took
	slowRate  float64       // the bytes a second that the store took meanwhile
	failingAt time.Time     // the first failure since the last success; zero if there was none
}

// upload is one object's place in the window, which it keeps across its attempts.
type upload struct {
	size    int
	express bool
	// notResent says that it has records with acks=0. An attempt is then worthwhile however unlikely it is to end in time.
	notResent bool
	admitted  bool
	waited    bool
	preempt   context.CancelCauseFunc // ends the attempt in progress; may be nil
}

// attempt is what the window knew when a PUT began.
type attempt struct {
	began     time.Time
	delivered int64
	expected  time.Duration // how long it should take; 0 unless the store is slow
}

// delivery is an upload that has succeeded.
type delivery struct {
	began, ended time.Time
	size         int
}

var (
	errPreempted = errors.New("the upload made way for older ones")
	errBacklog   = errors.New("the object store takes less than the producers send")
)

func newWindow() *window { return &window{limit: initialWindow} }

// enter queues an upload behind all others of its kind. The caller must call leave.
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

func (w *window) leave(u *upload) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.uploads = slices.DeleteFunc(w.uploads, func(other *upload) bool { return other == u })
	w.admit(false)
}

// admit admits the oldest uploads that fit. With preempt, it also sends those back to wait that no longer fit. It needs mu.
func (w *window) admit(preempt bool) {
	var bytes int
	var waiting int32
	for i, u := range w.uploads {
		bytes += u.size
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
	if w.waiting.Swap(waiting) > 0 {
		w.changed.Wake()
	}
}

// try waits until the upload is admitted, and makes one attempt. put is told whether the store is the bottleneck.
func (w *window) try(ctx context.Context, u *upload, put func(ctx context.Context, congested bool) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	a, congested, err := w.awaitAdmission(ctx, u, cancel)
	if err != nil {
		return err
	}
	overdue := time.AfterFunc(overdueAfter, func() { w.noteOverdue(a) })
	// A proxy can take a whole body at once. A large upload to a slow store then makes no visible progress, and is not silent.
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
	// An upload that would end after its producers have given up takes the store's time from one that they still wait for.
	expected := w.expectedTime(u)
	needed := max(expected, min(w.slowness(), windowTime))
	mayBeDropped := u.waited && u.size > lightBytes && !u.notResent
	if deadline, ok := ctx.Deadline(); ok && mayBeDropped && time.Until(deadline) < needed {
		return attempt{}, false, errBacklog
	}
	u.preempt = preempt
	return attempt{time.Now(), w.delivered, expected}, u.waited || w.slowness() > 0, nil
}

// expectedTime is how long a slow store needs for an upload alone, by the rate of its latest slow uploads. It is 0 if there has
// been none for a while. It needs mu.
func (w *window) expectedTime(u *upload) time.Duration {
	if time.Since(w.slowAt) > slowRateFor {
		return 0
	}
	return time.Duration(float64(u.size) / max(w.slowRate, float64(w.limit)/windowTime.Seconds()) * float64(time.Second))
}

// measured is what the store takes in windowTime, at its rate during an attempt that has lasted longer than that. It needs mu.
func (w *window) measured(a attempt) int {
	bytes := float64(w.delivered-a.delivered) * windowTime.Seconds() / time.Since(a.began).Seconds()
	return int(max(bytes, minWindow))
}

// recentlyTaken is what the store has certainly taken in the last windowTime. An upload that began earlier counts only in part,
// or a few large ones that end together would pass for a fast store. It needs mu.
func (w *window) recentlyTaken(now time.Time) (bytes int) {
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

// noteDelivered needs mu. A quick upload never lowers the limit, since the store may just have had little to do.
func (w *window) noteDelivered(u *upload, a attempt) {
	now := time.Now()
	took := now.Sub(a.began)
	w.recent = append(w.recent, delivery{a.began, now, u.size})
	w.delivered += int64(u.size)
	w.failingAt = time.Time{}
	if took > windowTime {
		w.limit = min(w.limit, w.measured(a))
	}
	w.limit = max(w.limit, min(w.recentlyTaken(now), maxWindow))
	if took > slowUpload {
		w.slowAt = now
		w.slowTook = took
		w.slowRate = float64(w.delivered-a.delivered) / took.Seconds()
	}
}

// slowness is how long the latest slow upload took; 0 if none has ended recently. It needs mu.
func (w *window) slowness() time.Duration {
	if time.Since(w.slowAt) > overdueAfter {
		return 0
	}
	return w.slowTook
}

// noteOverdue reacts to a store that has slowed down so much that no upload ends.
func (w *window) noteOverdue(a attempt) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.delivered == a.delivered {
		w.noteFailure()
	}
	w.limit = min(w.limit, w.measured(a))
	w.admit(true)
}

// noteFailure needs mu.
func (w *window) noteFailure() {
	if w.failingAt.IsZero() {
		w.failingAt = time.Now()
	}
}

// failingFor is for how long uploads have only failed.
func (w *window) failingFor() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failingAt.IsZero() {
		return 0
	}
	return time.Since(w.failingAt)
}

// isSlow reports whether a recent upload took much longer than a healthy store needs.
func (w *window) isSlow() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.slowness() > 0
}

// hasBacklog reports whether the store is slow, and a new object would wait for large or queued ones.
func (w *window) hasBacklog() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.slowness() == 0 && w.limit >= initialWindow {
		return false
	}
	return slices.ContainsFunc(w.uploads, func(u *upload) bool { return !u.express && (u.size > lightBytes || !u.admitted) })
}

// objectBytes is the size at which an object is full. On a slow store, one of the usual size would take too long.
func (w *window) objectBytes() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return min(fullBytes, w.limit/objectsPerWindow)
}
