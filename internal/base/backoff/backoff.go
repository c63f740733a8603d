// Package backoff spaces out retries: exponentially, up to a maximum, and with jitter, so that callers that failed
// together do not retry together. It is random, so nothing that applies log entries may use it.
package backoff

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// Policy is a delay that doubles from First to Max. It has no state: callers count their retries, from 0.
type Policy struct{ First, Max time.Duration }

// Ceiling is the longest delay before a retry.
func (p Policy) Ceiling(retry int) time.Duration {
	if p.First > p.Max>>retry { // shifting First instead could overflow
		return p.Max
	}
	return p.First << retry
}

// Delay is between half of the ceiling and all of it.
func (p Policy) Delay(retry int) time.Duration { return Jitter(p.Ceiling(retry)) }

// Wait returns nil after the delay, or the error of ctx if that ends before.
func (p Policy) Wait(ctx context.Context, retry int) error { return sleep.For(ctx, p.Delay(retry)) }

// Jitter is between half of d and all of it.
func Jitter(d time.Duration) time.Duration { return JitterBy(d, rand.Float64()) }

// JitterBy is Jitter for a caller that draws its own number from [0, 1).
func JitterBy(d time.Duration, random float64) time.Duration {
	return d/2 + time.Duration(random*float64(d/2))
}
