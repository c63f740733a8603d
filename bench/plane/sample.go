package plane

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// sample holds the sorted latencies of one measurement.
type sample struct {
	took      time.Duration
	used      usage
	latencies []time.Duration
}

// rate is calls per second.
func (s sample) rate() float64 {
	if s.took <= 0 {
		return 0
	}
	return float64(len(s.latencies)) / s.took.Seconds()
}

// quantile is the latency that a share q of the calls did not exceed (nearest
// rank); 0 without calls.
func (s sample) quantile(q float64) time.Duration {
	if len(s.latencies) == 0 {
		return 0
	}
	rank := int(math.Ceil(q * float64(len(s.latencies))))
	return s.latencies[min(max(rank, 1), len(s.latencies))-1]
}

// add counts a call that came after the others.
func (s *sample) add(took time.Duration) {
	i, _ := slices.BinarySearch(s.latencies, took)
	s.took, s.latencies = s.took+took, slices.Insert(s.latencies, i, took)
}

// join is one sample of several, as if they had been one after the other.
func join(samples ...sample) sample {
	var all sample
	for _, s := range samples {
		all.took += s.took
		all.used = all.used.plus(s.used)
		all.latencies = append(all.latencies, s.latencies...)
	}
	slices.Sort(all.latencies)
	return all
}

// call is one request of one client, numbered from 0.
type call func(ctx context.Context, client int) error

// runClients is a closed loop of n clients that repeat fn until work returns. The calls in flight count.
func runClients(ctx context.Context, n int, fn call, work func(context.Context)) (sample, error) {
	group, ctx := errgroup.WithContext(ctx)
	var stopped atomic.Bool
	latencies := make([][]time.Duration, n)
	began, before := time.Now(), used()
	for client := range n {
		group.Go(func() error {
			mine := make([]time.Duration, 0, 4096)
			for len(mine) == 0 || !stopped.Load() { // at least once: the measured operation may be short
				began := time.Now()
				if err := fn(ctx, client); err != nil {
					return err
				}
				mine = append(mine, time.Since(began))
			}
			latencies[client] = mine
			return nil
		})
	}
	work(ctx)
	stopped.Store(true)
	err := group.Wait()
	s := sample{took: time.Since(began), used: used().minus(before), latencies: slices.Concat(latencies...)}
	slices.Sort(s.latencies)
	return s, err
}
