package glue

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	// minSpacing allows 20 requests per second. Publishing a table commit takes two requests, so 1,000 tables with the default lag need a
	// third of that rate.
	minSpacing = 50 * time.Millisecond
	maxSpacing = 2 * time.Second
	// throttledAttempts bounds the attempts of a request that Glue throttles.
	throttledAttempts = 4
	requestTimeout    = 15 * time.Second
)

// pacer rate-limits the requests to Glue. Glue's rate limits are shared by the whole account, so the pacer halves the request rate when
// Glue throttles a request, and raises the rate slowly afterwards.
type pacer struct {
	metrics *metrics

	mu       sync.Mutex
	spacing  time.Duration
	nextSlot time.Time
}

// do waits for the next time slot that the rate limit allows, and sends a request. A throttled request is sent up to throttledAttempts
// times.
func (p *pacer) do(ctx context.Context, operation string, request func(context.Context) error) (err error) {
	for range throttledAttempts {
		wait, spacing := p.reserve()
		if err := sleep.For(ctx, wait); err != nil {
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
		p.adapt(spacing, isThrottled)
		if !isThrottled {
			break
		}
	}
	return err
}

// reserve takes the next time slot for a request, and returns the wait until the slot, and the current spacing (the minimum time between
// requests).
func (p *pacer) reserve() (wait, spacing time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spacing = max(p.spacing, minSpacing)
	wait = max(time.Until(p.nextSlot), 0)
	p.nextSlot = time.Now().Add(wait + p.spacing)
	return wait, p.spacing
}

// adapt doubles the spacing (the minimum time between requests) after a throttled request, and otherwise shrinks the spacing by 2 %. used
// is the spacing with which the request was sent, so that several requests that are throttled together halve the rate only once.
func (p *pacer) adapt(used time.Duration, isThrottled bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if isThrottled {
		p.spacing = min(max(p.spacing, 2*used), maxSpacing)
		return
	}
	p.spacing -= p.spacing / 50
}
