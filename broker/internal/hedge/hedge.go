// Package hedge sends a slow request a second time beside the first. Object stores take many times their usual
// latency for a few requests, and the second one is seldom slow too.
package hedge

import (
	"context"
	"sync/atomic"
	"time"
)

// Do calls try, and calls it again if it has not returned after a delay and allow agrees. The first success wins and
// cancels the other call. The error is that of the last call to fail.
func Do[T any](ctx context.Context, delay time.Duration, allow func() bool, try func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		value T
		err   error
	}
	results := make(chan result, 2)
	call := func() {
		value, err := try(ctx)
		results <- result{value, err}
	}
	go call()
	slow := time.NewTimer(delay)
	defer slow.Stop()
	for inFlight := 1; ; {
		select {
		case r := <-results:
			if inFlight--; r.err == nil || inFlight == 0 {
				return r.value, r.err
			}
		case <-slow.C:
			if allow() {
				inFlight++
				go call()
			}
		}
	}
}

// Latency is a moving average of the time that requests take. It is safe for concurrent use.
type Latency struct{ usual atomic.Int64 }

// NewLatency starts the average at a guess.
func NewLatency(guess time.Duration) *Latency {
	l := &Latency{}
	l.usual.Store(int64(guess))
	return l
}

// Usual is the average.
func (l *Latency) Usual() time.Duration { return time.Duration(l.usual.Load()) }

// Observe moves the average by a tenth of the difference. A concurrent observation may be lost, which does not matter.
func (l *Latency) Observe(d time.Duration) {
	usual := l.usual.Load()
	l.usual.Store(usual + (int64(d)-usual)/10)
}
