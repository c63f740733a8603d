package write

import "time"

// All producers of a broker share two resources: the commits, which run one at a time, and the allowed rate of small inline writes. Two
// rules keep a few producers from monopolizing either resource.
//
// The cost of a commit depends on the number of batches, however small they are, so the limits on memory and uploads do not bound the wait
// for a commit. The broker therefore also bounds the pending batches, by not reading from senders that have many.
//
// When the rate of small batches is high, small batches go to the object store, except for quiet senders, which contribute very little to
// the rate.

const (
	// backlogCommits is how many full commits may be pending before backpressure applies. One commit runs while the next is uploaded.
	backlogCommits = 2
	// lightBatches is how many pending batches a sender may have before backpressure applies to the sender.
	lightBatches = 256

	// A sender is quiet below this fraction of the allowed rate of small writes: 12 KiB/s by default.
	quietDivisor = 32
	// All quiet senders together may use this fraction of the allowed rate. The limit bounds their cost on top of the objects that are
	// uploaded anyway.
	allQuietDivisor = 2
)

// addsToBacklog reports whether commits have a backlog and the sender has many pending batches, and so must wait. No lock is needed.
func (w *Writer) addsToBacklog(s *Sender) bool {
	return s.pendingBatches.Load() > lightBatches && w.pendingBatches.Load() > backlogCommits*int64(w.maxBatches)
}

// isQuiet reports whether the sender's rate of small batches, including a request of the given size, is a negligible part (1/quietDivisor)
// of the broker's allowed rate. If the sender has been idle, isQuiet also restarts s.smallSince, the start of the current activity. The
// caller holds Writer.mu, as for countSmall.
func (inline *inlinePath) isQuiet(s *Sender, bytes int, now time.Time) bool {
	s.small.add(0, now)
	if s.small.sum == 0 {
		s.smallSince = now
	}
	return (s.small.sum+int64(bytes))/rateSeconds < inline.rate.limit/quietDivisor
}

// isSteady reports whether the sender has been sending small batches for a whole rate window. Before that, a busy sender also looks quiet,
// so many busy senders that start together would use up the rate reserved for quiet senders.
func (s *Sender) isSteady(now time.Time) bool {
	return now.Sub(s.smallSince) >= rateSeconds*time.Second
}

// countSmall adds a small batch to the rates that decide whether such batches go inline. Besides the overall rate, there are rates for
// quiet senders, which send very little, and for steady senders, which have been quiet for rateSeconds.
func (inline *inlinePath) countSmall(b *Batch, now time.Time) {
	b.request.sender.small.add(len(b.Records), now)
	inline.rate.add(len(b.Records), now)
	if b.request.quiet {
		inline.quietRate.add(len(b.Records), now)
	}
	if b.request.steady {
		inline.steadyRate.add(len(b.Records), now)
	}
}

// hasRateFor reports whether a small batch may go inline: either the overall rate of small batches is low, or the sender is quiet or steady
// and the rate of the sender's class is low. A quiet sender adds very little to the overall rate, and a steady sender has been quiet for
// rateSeconds.
func (inline *inlinePath) hasRateFor(b *Batch) bool {
	hasQuietRate := b.request.quiet && !inline.quietRate.high
	hasSteadyRate := b.request.steady && !inline.steadyRate.high
	return !inline.rate.high || hasQuietRate || hasSteadyRate
}
