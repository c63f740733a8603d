package must

import (
	"context"
	"errors"
	"time"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/jepsen/cluster"
)

// Sleep fails if ctx ends before the time is over.
func Sleep(ctx context.Context, d time.Duration) { Do(sleep.For(ctx, d)) }

// Await asks until ok, for at most cluster.Patience. A failure in ok ends the scenario at once.
func Await(ctx context.Context, what string, ok func() bool) {
	Do(cluster.Eventually(ctx, what, func() (bool, error) { return ok(), nil }))
}

// Retry repeats a step until it does not fail, for at most cluster.Patience. Then its last failure counts.
func Retry(ctx context.Context, what string, step func()) {
	var last error
	err := cluster.Eventually(ctx, what, func() (bool, error) {
		last = Try(step)
		return last == nil, nil
	})
	Do(errors.Join(err, last))
}
