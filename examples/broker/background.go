package main

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/test/must"
)

// meanwhile takes steps while it produces, and consumes from the beginning to the end on each broker, again and
// again. A broker may be down or out of touch for a while. The first failure ends the context of the steps.
func (p *producer) meanwhile(ctx context.Context, steps func(context.Context)) {
	group, ctx := errgroup.WithContext(ctx)
	taken := make(ending)
	repeat := func(pause time.Duration, step func()) {
		group.Go(func() (err error) {
			defer must.Catch(&err)
			for step(); !taken.over(); step() {
				must.Sleep(ctx, pause)
			}
			return nil
		})
	}
	repeat(5*time.Millisecond, func() { p.sendBatch(ctx, 5) })
	for _, a := range p.cluster.layout.Brokers {
		repeat(retryPause, func() { p.cluster.readBetween(ctx, a.ID, p.ref, 0, p.next.Load()) })
	}
	err := must.Try(func() { steps(ctx) })
	close(taken)
	if cause := group.Wait(); !errors.Is(err, cause) { // else it says so already
		err = errors.Join(err, cause)
	}
	must.Do(err)
}
