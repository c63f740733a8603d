package write

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/wake"
)

const (
	// windowTime is how long the store should need for the uploads in flight. It is far above the latency of a healthy store,
	// which the window therefore does not limit, and far below the time-outs of producers.
	windowTime = 4 * time.Second
	// overdueAfter is when an upload that has not ended counts as a measurement.
	overdueAfter = 6 * time.Second
	// objectsPerWindow keeps several uploads in flight, so that a slow store is not idle between two of them.
	objectsPerWindow = 4

	minWindow     = 512 << 10
	initialWindow = objectsPerWindow * fullBytes
	maxWindow     = 1 << 30
)

// window bounds the bytes of the uploads in flight by what the store takes. Without it, a store that is slower than the
// producers is shared among ever more uploads, until each of them times out and nothing is stored at all.
//
// Uploads are admitted oldest first, because objects are committed in that order. The oldest is always admitted.
type window struct {
	waiting atomic.Int32 // uploads that are not admitted
	changed wake.All     // when uploads are admitted, and when batches get their results

	mu      sync.Mutex // guards all below, and the uploads; the writer's mu is taken before it
	limit   int
	uploads []*upload // oldest first
	// delivered counts the bytes that the store has taken, and deliveredAt is when that last changed, or the store was idle.
	delivered   int64
	deliveredAt time.Time
	lastTook    time.Duration // the latest attempt that succeeded
	failingAt   time.Time     // the first failure since then; zero if there was none
}

// upload is one object's place in the window, which it keeps across its attempts.
type upload struct {
	size     int
	admitted bool
	waited   bool
	preempt  context.CancelCauseFunc // ends the attempt in progress; may be nil
}

// attempt is what the window knew when a PUT began.
type attempt struct {
	began, since time.Time
	delivered    int64
}

var (
	errPreempted = errors.New("the upload made way for older ones")
	errBacklog   = errors.New("the object store takes less than the producers send")
)

func newWindow() *window { return &window{limit: initialWindow} }

// enter queues an upload behind all others. The caller must call leave.
func (w *window) enter(size int) *upload {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.uploads) == 0 {
		w.deliveredAt = time.Now()
	}
	u := &upload{size: size}
	w.uploads = append(w.uploads, u)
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
		switch {
		case i == 0 || bytes <= w.limit:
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
	err = put(ctx, congested)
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
	if deadline, ok := ctx.Deadline(); ok && u.waited && time.Until(deadline) < min(w.lastTook, windowTime) {
		return attempt{}, false, errBacklog
	}
	u.preempt = preempt
	return attempt{time.Now(), w.deliveredAt, w.delivered}, u.waited || w.lastTook > windowTime/2, nil
}

// measured is what the store took in windowTime, at its rate during an attempt. It needs mu.
func (w *window) measured(a attempt) int {
	elapsed := max(time.Since(a.since), time.Millisecond)
	bytes := float64(w.delivered-a.delivered) * windowTime.Seconds() / elapsed.Seconds()
	return int(min(max(bytes, minWindow), maxWindow))
}

// noteDelivered needs mu. A quick upload never lowers the limit, since the store may just have had little to do.
func (w *window) noteDelivered(u *upload, a attempt) {
	w.delivered += int64(u.size)
	w.deliveredAt = time.Now()
	w.lastTook = time.Since(a.began)
	w.failingAt = time.Time{}
	if measured := w.measured(a); measured > w.limit || w.lastTook > windowTime {
		w.limit = min(measured, 2*w.limit)
	}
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

// isSlow reports whether the latest upload took much longer than a healthy store needs.
func (w *window) isSlow() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lastTook > windowTime/4
}

// objectBytes is the size at which an object is full. On a slow store, one of the usual size would take too long.
func (w *window) objectBytes() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return min(fullBytes, w.limit/objectsPerWindow)
}
