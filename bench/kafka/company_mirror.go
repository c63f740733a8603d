package kafka

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

// companyMirror is the company with twice as many tables, which commit every minute, and with a mirror that starts when all are busy.
func companyMirror(ctx context.Context, r *run) error {
	plan := planCompany(r)
	plan.quiet *= 2
	plan.upserts *= 2
	plan.lagMinutes = 1
	if err := r.makeRoomForCompany(plan); err != nil {
		return err
	}
	c := &companyRun{companyPlan: plan, withTables: true}
	var copied companyCopy
	c.beside = func(ctx, running context.Context) error { return copied.follow(ctx, running, c.peer) }
	if err := r.onNodes(ctx, c.prepare, c.runOn); err != nil {
		return err
	}
	const mostLag = 20
	r.describe("a mirror of the company with %d tables that commit each minute", plan.quiet)
	r.atLeast("bulk records written", c.counts.rate(c.counts.written), sustainedShare*c.rate, " MB/s")
	r.note("the first copy is in step after", copied.inStepAfter.Seconds(), " s")
	r.note("lag of the copy from then on, p50", copied.lags.quantile(0.5)/1000, " s")
	r.atMost("its highest lag", copied.lags.quantile(1)/1000, mostLag, " s")
	r.note("bytes across regions for a byte put into the copy", ratio(copied.crossed, copied.copied), "")
	r.atMost("peak anonymous memory of the mirror", float64(copied.memory)/mebi, mirrorMemory, " MiB")
	r.noteLoad()
	return nil
}

// companyCopy has the figures of the company's mirror.
type companyCopy struct {
	inStepAfter time.Duration
	lags        latencies
	memory      int64
	// crossed is the bytes between the regions, and copied the bytes that were put into the copy.
	crossed, copied int64
}

func (c *companyCopy) follow(ctx, running context.Context, cluster *peer) error {
	const distance = 100 * time.Millisecond
	began := time.Now()
	f, err := cluster.countedRegion(ctx, distance, rebuildFlag)
	if err != nil {
		return err
	}
	mirror, err := f.startMirror(running)
	if err != nil {
		return fmt.Errorf("the first copy: %w", err)
	}
	memory := watchMemory(mirror.PID())
	defer func() { _, c.memory = memory() }()
	if err := f.awaitFirstNote(running); err != nil {
		return fmt.Errorf("the first copy does not get in step: %w", err)
	}
	c.inStepAfter = time.Since(began)
	watchers, ctx := errgroup.WithContext(ctx)
	watchers.Go(func() (err error) {
		// The copy is already seconds old when the samples begin.
		newest, err := newestRange(ctx, f.target)
		if err == nil {
			c.lags, err = f.sampleLags(ctx, time.UnixMilli(newest.LastTime), func() bool { return running.Err() == nil })
		}
		return err
	})
	watchers.Go(func() error { return f.dropReplacedUntil(ctx, running, cluster) })
	if err := watchers.Wait(); err != nil {
		return err
	}
	c.crossed = f.link.bytes.Load()
	c.copied = f.bucket.Stats().PutBytes
	return nil
}

// awaitFirstNote returns when the mirror has had all that its source had.
func (f *farRegion) awaitFirstNote(ctx context.Context) error {
	for {
		owners, err := archive.Inspect(ctx, f.target)
		if err != nil || owners[0].Copy.CaughtUpAt > 0 {
			return err
		}
		if err := sleep.For(ctx, time.Second); err != nil {
			return err
		}
	}
}
