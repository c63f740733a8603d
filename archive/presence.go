package archive

import (
	"context"
	"time"
)

// A listing of the whole archive can take hundreds of requests, so it is made only once an hour. In between, the leader makes sure that
// the objects are still there on which the recovery point rests: the claim, the newest base, and the segments after it. If one is not,
// the listing is due at once, and finds out what to do.

// presenceInterval leaves a minute for the listing, so that a loss is noticed within five.
const presenceInterval = 4 * time.Minute

// presenceCheck runs in the background, so that it delays no segment.
type presenceCheck struct {
	cancel  context.CancelFunc
	done    chan struct{}
	isWhole bool
}

// stepPresence takes the result of a check that has ended, and starts one that is due. A check that could not look makes the listing due
// too, whose failure the status then shows.
func (w *writer) stepPresence() {
	if c := w.presence; c != nil {
		if isClosed(c.done) {
			w.presence = nil
			w.listDue = w.listDue || !c.isWhole
		}
		return
	}
	if min(time.Since(w.listedAt), time.Since(w.presenceAt)) < presenceInterval {
		return
	}
	w.presenceAt = time.Now()
	needed := w.catalog.RecoveryPoint()
	ctx, cancel := context.WithCancel(w.ctx)
	c := &presenceCheck{cancel: cancel, done: make(chan struct{})}
	w.presence = c
	go func() {
		defer close(c.done)
		defer cancel()
		_, err := w.bucket.Stat(ctx, w.owner.Key())
		c.isWhole = err == nil && w.bucket.HasAll(ctx, needed)
	}()
}
