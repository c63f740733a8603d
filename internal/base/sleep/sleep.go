// Package sleep waits no longer than its caller wants.
package sleep

import (
	"context"
	"time"

	"github.com/jonboulle/clockwork"
)

// For returns nil after d, or the error of ctx if that ends before.
func For(ctx context.Context, d time.Duration) error { return By(ctx, clockwork.NewRealClock(), d) }

// By is For by a given clock.
func By(ctx context.Context, clock clockwork.Clock, d time.Duration) error {
	timer := clock.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.Chan():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
