package glue

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	// maxRate is in requests per second. Publishing a table commit takes two requests, so 1,000 tables with the default lag need a
	// third of that rate.
	maxRate rate.Limit = 20
	minRate rate.Limit = 0.5
	// throttledAttempts bounds the attempts of a request that Glue throttles.
	throttledAttempts = 4
	requestTimeout    = 15 * time.Second
)

// pacer rate-limits the requests to Glue. Glue's rate limits are shared by the whole account, so the pacer halves the request rate when
// Glue throttles a request, and raises the rate slowly afterwards.
type pacer struct {
	metrics *metrics
	limiter *rate.Limiter
	mu      sync.Mutex // makes adapt atomic
}

func newPacer(m *metrics) *pacer { return &pacer{metrics: m, limiter: rate.NewLimiter(maxRate, 1)} }

// do waits for the next time slot that the rate limit allows, and sends a request. A throttled request is sent up to throttledAttempts
// times.
func (p *pacer) do(ctx context.Context, operation string, request func(context.Context) error) (err error) {
	for range throttledAttempts {
		usedRate := p.limiter.Limit()
		// Limiter.Wait would fail before ctx ends, and the callers would report that as an error of Glue.
		if err := sleep.For(ctx, p.limiter.Reserve().Delay()); err != nil {
			return err
		}
		bounded, cancel := context.WithTimeout(ctx, requestTimeout)
		err = request(bounded)
		cancel()
		if err != nil && ctx.Err() != nil {
			return ctx.Err()
		}
		p.metrics.countRequest(operation, err)
		isThrottled := errors.Is(err, ErrThrottled)
		p.adapt(usedRate, isThrottled)
		if !isThrottled {
			break
		}
	}
	return err
}

// adapt halves the rate after a throttled request, and otherwise raises the rate by 2 %. usedRate is the rate at which the request
// was sent, so that several requests that are throttled together halve the rate only once.
func (p *pacer) adapt(usedRate rate.Limit, isThrottled bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := p.limiter.Limit() * 1.02
	if isThrottled {
		next = min(p.limiter.Limit(), usedRate/2)
	}
	p.limiter.SetLimit(min(max(next, minRate), maxRate))
}
