package write

import "time"

// A producer has at most five requests in flight, and one with a backlog sends the next ones as soon as it has responses. If the
// next inline commit began at once, it would take only a part of them, and the rest would wait for it and then for their own. The
// producer would stay split over two commits, at half its rate. So a commit waits briefly for such producers to refill.
// Everything here needs the writer's mu.
const (
	// refillDivisor gives the longest wait as a fraction of the last commit's time. That bounds what other producers lose by it.
	refillDivisor = 4
	// maxRefillWait applies after a commit that was slow.
	maxRefillWait = 10 * time.Millisecond
)

// refill is the senders that the next commit of an inline queue waits for.
type refill struct {
	senders []*Sender // they had full windows when the last commit ended
	until   time.Time
}

// expect notes the senders that a commit has held up. It must be called before their batches count as committed.
func (r *refill) expect(buf *buffer, commitTime time.Duration) {
	r.senders = nil
	r.until = time.Now().Add(min(commitTime/refillDivisor, maxRefillWait))
	for _, b := range buf.batches {
		if b.request.sender.hasFullWindow() {
			r.senders = append(r.senders, b.request.sender)
		}
	}
}

// isPending reports whether an expected sender can still send more.
func (r *refill) isPending() bool {
	for len(r.senders) > 0 && r.senders[0].hasFullWindow() {
		r.senders = r.senders[1:]
	}
	return len(r.senders) > 0
}

// awaitRefill returns when the first buffer of a queue is full, or has no reason to wait. It releases mu while it waits.
func (w *Writer) awaitRefill(q *inlineQueue) {
	for len(q.buffers) == 1 && q.refill.isPending() {
		wait := time.Until(q.refill.until)
		if wait <= 0 {
			return
		}
		w.mu.Unlock()
		select {
		case <-q.arrived:
		case <-time.After(wait):
		}
		w.mu.Lock()
	}
}
