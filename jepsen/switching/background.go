package main

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/test/framework/must"
)

// meanwhile runs steps while it produces, and repeatedly consumes the whole partition on each broker. A broker may be
// down or partitioned for a while. The first failure cancels the steps' context.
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
	if cause := group.Wait(); !errors.Is(err, cause) { // otherwise it already includes the cause
		err = errors.Join(err, cause)
	}
	must.Do(err)
}
