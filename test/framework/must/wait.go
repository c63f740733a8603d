package must

import (
	"context"
	"errors"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/server/localcluster"
)

// Sleep fails the scenario if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) { Do(sleep.For(ctx, d)) }

// Await polls until ok, for at most localcluster.Patience. A failure in ok ends the scenario at once.
func Await(ctx context.Context, what string, ok func() bool) {
	Do(localcluster.Eventually(ctx, what, func() (bool, error) { return ok(), nil }))
}

// Retry repeats a step until it succeeds. After localcluster.Patience, its last failure ends the scenario.
func Retry(ctx context.Context, what string, step func()) {
	RetryWithin(ctx, localcluster.Patience, what, step)
}

// RetryWithin is Retry with the given timeout.
func RetryWithin(ctx context.Context, patience time.Duration, what string, step func()) {
	var last error
	err := localcluster.Within(ctx, patience, what, func() (bool, error) {
		last = Try(step)
		return last == nil, nil
	})
	Do(errors.Join(err, last))
}
