package read

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/cpnode/cpnode/broker/internal/hedge"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/purger/objectstore"
)

const (
	// roundTripBytes take as long to transfer as a GET takes to begin: 30 ms at 90 MB/s. Latencies are scaled by it, so
	// that one average serves GETs of all sizes.
	roundTripBytes = 2_700_000
	// A GET is hedged after slowFactor times its usual latency.
	slowFactor = 3
	leastSlow  = 50 * time.Millisecond
	// One GET in hedgeEvery may be hedged, and hedgeBurst in a row: a store that is slow for all must not get twice the load.
	hedgeEvery, hedgeBurst = 10, 8
	// The time-out and the pause double with each try. All tries take about a minute.
	tries        = 5
	firstTimeout = 2 * time.Second
	firstPause   = 10 * time.Millisecond
)

// loader reads ranges of objects from the store.
type loader struct {
	objects objectstore.Store
	metrics *metrics
	latency *hedge.Latency // of a small GET

	mu     sync.Mutex
	credit int // a hedge costs hedgeEvery, and each read earns one
}

func newLoader(objects objectstore.Store, m *metrics) *loader {
	return &loader{objects: objects, metrics: m, latency: hedge.NewLatency(leastSlow), credit: hedgeEvery * hedgeBurst}
}

// load returns exactly the range, or an error after all tries.
func (l *loader) load(ctx context.Context, key string, from, size int64) ([]byte, error) {
	began := time.Now()
	defer func() { l.metrics.getTime.Observe(time.Since(began).Seconds()) }()
	l.spend(-1)
	for try := 0; ; try++ {
		content, err := l.hedged(ctx, key, from, size, firstTimeout<<try)
		// Objects do not grow, so one that is short twice stays short.
		final := errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrShort) && try > 0
		if err == nil || final || try == tries-1 || sleep.For(ctx, firstPause<<try) != nil {
			return content, err
		}
	}
}

func (l *loader) hedged(ctx context.Context, key string, from, size int64, timeout time.Duration) ([]byte, error) {
	scale := 1 + float64(size)/roundTripBytes
	slow := max(time.Duration(slowFactor*scale*float64(l.latency.Usual())), leastSlow)
	ctx, cancel := context.WithTimeout(ctx, max(timeout, 2*slow))
	defer cancel()
	return hedge.Do(ctx, slow, l.mayHedge, func(ctx context.Context) ([]byte, error) {
		l.metrics.gets.Inc()
		began := time.Now()
		content, err := objectstore.GetRange(ctx, l.objects, key, from, size)
		switch {
		case err == nil:
			l.latency.Observe(time.Duration(float64(time.Since(began)) / scale))
			l.metrics.getBytes.Add(float64(size))
		case !errors.Is(ctx.Err(), context.Canceled): // else the other request has won
			l.metrics.getFails.Inc()
		}
		return content, err
	})
}

func (l *loader) mayHedge() bool {
	if !l.spend(hedgeEvery) {
		return false
	}
	l.metrics.hedged.Inc()
	return true
}

func (l *loader) spend(amount int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.credit < amount {
		return false
	}
	l.credit = min(l.credit-amount, hedgeEvery*hedgeBurst)
	return true
}
