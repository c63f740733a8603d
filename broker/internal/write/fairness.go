package write

import "time"

// All producers of a broker share the commits, which are made one after the other, and the rate of small writes. Two rules keep
// a few of them from taking either.
//
// A commit costs by its batches, however few their bytes, so the limits on memory and uploads do not bound the wait for one. The
// batches that wait are therefore bounded too, by not reading from the senders that have many of them.
//
// A high rate of small batches sends them to the object store, except those of senders that contribute next to nothing.

const (
	// backlogCommits is how many full commits may wait before senders are held back. One is made while the next is uploaded.
	backlogCommits = 2
	// lightBatches is how many pending batches a sender may have without being made to wait itself.
	lightBatches = 256

	// A sender is quiet below this fraction of the rate of small writes: 12 KiB/s by default.
	quietDivisor = 32
	// All quiet senders together have this fraction. It bounds what they cost beside the objects that are uploaded anyway.
	allQuietDivisor = 2
)

// addsToBacklog reports whether a sender must wait for commits. It needs no lock.
func (w *Writer) addsToBacklog(s *Sender) bool {
	return s.pendingBatches.Load() > lightBatches && w.pendingBatches.Load() > backlogCommits*int64(w.maxBatches)
}

// isQuiet reports whether a sender stays quiet with a request of so many bytes. It needs the writer's mu, as countSmall does.
func (inline *inlinePath) isQuiet(s *Sender, bytes int, now time.Time) bool {
	s.small.add(0, now)
	if s.small.sum == 0 {
		s.smallSince = now
	}
	return (s.small.sum+int64(bytes))/rateSeconds < inline.rate.limit/quietDivisor
}

// isSteady reports whether a sender has been sending for the rate's whole window. Until then a busy one also looks quiet, so many
// that begin together would take the rate of the quiet ones.
func (s *Sender) isSteady(now time.Time) bool {
	return now.Sub(s.smallSince) >= rateSeconds*time.Second
}

// countSmall adds a small batch to the rates that decide whether such batches go inline.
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

// hasRateFor reports whether the rate of small batches lets one go inline.
func (inline *inlinePath) hasRateFor(b *Batch) bool {
	hasQuietRate := b.request.quiet && !inline.quietRate.high
	hasSteadyRate := b.request.steady && !inline.steadyRate.high
	return !inline.rate.high || hasQuietRate || hasSteadyRate
}
