// Package hedge implements hedged requests to an object store: a slow request is sent a second time, and the first success
// wins. A few requests take many times the usual latency, and the second attempt is seldom slow too.
package hedge

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// Every is the number of requests that earns one hedge, so that a store that is slow for all does not get twice the load.
	// One hedge per second is always allowed.
	Every = 10
	// Burst is how many may be hedged in a row.
	Burst = 8
	// bytesPerSecond is the typical throughput of one request to a cloud object store.
	bytesPerSecond = 90e6
	minDelay       = 50 * time.Millisecond
)

// Hedger learns the latency of one kind of request. It is safe for concurrent use.
type Hedger struct {
	// IsPaused, if set before the first request, says when a hedge would only add to the load.
	IsPaused func() bool

	roundTripBytes float64 // bytes that take as long to transfer as one round trip
	hedged         prometheus.Counter

	// mu guards the fields below. IsPaused is called without it.
	mu sync.Mutex
	// Moving averages as for TCP's timeout (RFC 6298), scaled to a request without bytes.
	mean, deviation time.Duration
	credit          int // a hedge costs Every, and each request earns one
	last            time.Time
}

// New returns a Hedger. roundTrip is the initial estimate for the latency of an empty request. hedged counts the hedges.
func New(roundTrip time.Duration, hedged prometheus.Counter) *Hedger {
	return &Hedger{
		roundTripBytes: roundTrip.Seconds() * bytesPerSecond,
		hedged:         hedged,
		mean:           roundTrip,
		deviation:      roundTrip / 2,
		credit:         Every * Burst,
	}
}

// Do calls try, and calls it again if it is slow for its size. The first success wins and cancels the other call. The error is
// that of the last call to fail.
func Do[T any](ctx context.Context, h *Hedger, size int64, try func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		value T
		err   error
	}
	results := make(chan result, 2)
	call := func() {
		began := time.Now()
		value, err := try(ctx)
		if err == nil {
			h.observe(time.Since(began), size)
		}
		results <- result{value, err}
	}
	go call()
	h.earn()
	slow := time.NewTicker(h.Delay(size))
	defer slow.Stop()
	for inFlight := 1; ; {
		select {
		case r := <-results:
			if inFlight--; r.err == nil || inFlight == 0 {
				return r.value, r.err
			}
		case <-slow.C:
			if h.spend() {
				slow.Stop()
				inFlight++
				go call()
			}
		}
	}
}

// Delay returns the time after which a request of the given size is hedged.
func (h *Hedger) Delay(size int64) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return max(time.Duration(float64(h.mean+max(4*h.deviation, h.mean/2))*h.scale(size)), minDelay)
}

func (h *Hedger) scale(size int64) float64 { return 1 + float64(size)/h.roundTripBytes }

func (h *Hedger) observe(took time.Duration, size int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	difference := time.Duration(float64(took)/h.scale(size)) - h.mean
	h.mean += difference / 8
	h.deviation += (difference.Abs() - h.deviation) / 8
}

func (h *Hedger) earn() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.credit = min(h.credit+1, Every*Burst)
}

func (h *Hedger) spend() bool {
	if h.IsPaused != nil && h.IsPaused() {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.credit >= Every:
		h.credit -= Every
	case time.Since(h.last) < time.Second:
		return false
	}
	h.last = time.Now()
	h.hedged.Inc()
	return true
}
