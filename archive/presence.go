package archive

import (
	"context"
	"time"
)

// Listing the whole archive can take hundreds of requests, so the leader makes a full listing only once an hour. In between, a presence
// check verifies that the objects of the newest recovery point still exist: the claim, the newest base, and the later segments. If an
// object is missing, a full listing becomes due immediately, and determines the remedy.

// presenceInterval leaves one minute for the listing, so that a loss is detected within five minutes.
const presenceInterval = 4 * time.Minute

// presenceCheck is a presence check in progress. The check runs in the background, so that segment uploads are not delayed.
type presenceCheck struct {
	cancel  context.CancelFunc
	done    chan struct{}
	isWhole bool
}

// stepPresence collects the result of a finished presence check, or starts a due check in the background. The check verifies that the
// claim, the newest base and the later segments still exist. A missing object or a failed request makes a full listing of the archive due.
// If the listing fails too, the status shows the error.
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
