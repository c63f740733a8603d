// Package byterate limits the bytes per second of background transfers.
package byterate

import (
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// Limiter is a rate.Limiter that also accepts a transfer that is larger than its burst, such as a whole object. A nil Limiter
// has no limit. It is safe for concurrent use.
type Limiter struct {
	mu      sync.Mutex // makes Reserve atomic
	limiter *rate.Limiter
}

// New returns a limiter that saves up the unused rate of at most the duration burst. It returns nil if bytesPerSecond is 0.
func New(bytesPerSecond int64, burst time.Duration) *Limiter {
	if bytesPerSecond == 0 {
		return nil
	}
	return &Limiter{limiter: rate.NewLimiter(rate.Limit(bytesPerSecond), int(float64(bytesPerSecond)*burst.Seconds()))}
}

// Reserve charges a transfer. It returns the delay until the rate allows all earlier transfers, and the delay until the rate also
// allows this transfer. A caller waits for the first delay before its transfer, or for the second delay after its transfer.
func (l *Limiter) Reserve(now time.Time, bytes int64) (before, after time.Duration) {
	if l == nil {
		return 0, 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	before = l.limiter.ReserveN(now, 0).DelayFrom(now)
	// ReserveN rejects a reservation above the burst. No time passes while the burst is raised, so no extra tokens accumulate.
	burst := l.limiter.Burst()
	l.limiter.SetBurstAt(now, max(burst, int(bytes)))
	after = l.limiter.ReserveN(now, int(bytes)).DelayFrom(now)
	l.limiter.SetBurstAt(now, burst)
	return before, after
}
