package kafka

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/server/localcluster"
)

// companyClock tells the clients and the watchers where the run is.
type companyClock struct {
	isCounting atomic.Bool
	// isAroundAbsence is true from the signal that stops the node until half a minute after it is ready again.
	isAroundAbsence atomic.Bool
}

// companyPeriod is the state at the start of the counted period, and the traffic since then.
type companyPeriod struct {
	began    time.Time
	counters counters
	written  int64
	cpu      time.Duration
	traffic  *trafficMeter
}

// countPeriod fills c.counts, c.beforeAbsence and c.untilReturn. It cannot use peer.measure and peer.count, which need the same
// processes from beginning to end.
func (c *companyRun) countPeriod(ctx context.Context) error {
	period, err := c.beginPeriod(ctx)
	if err != nil {
		return err
	}
	c.clock.isCounting.Store(true)

	var lost counters
	tasks, during := errgroup.WithContext(ctx)
	sampling, endSampling := context.WithCancel(during)
	defer endSampling()
	tasks.Go(func() (err error) {
		defer endSampling()
		if lost, err = c.takeNodeAway(during, period); err != nil {
			return err
		}
		// A node that is slow to return lengthens the period, which matters only where the minute is short.
		return sleep.For(during, time.Until(period.began.Add(c.counted)))
	})
	tasks.Go(func() error {
		// The samples are frequent, because a connection that ends takes with it what it has sent since the last sample.
		for sleep.For(sampling, max(c.minute/12, time.Second/2)) == nil {
			if _, err := period.traffic.sample(during); err != nil {
				return err
			}
		}
		return nil
	})
	if err := tasks.Wait(); err != nil {
		return err
	}

	c.clock.isCounting.Store(false)
	c.counts, err = c.countWithRecordBytes(ctx, period)
	c.counts.produced += lost.produced
	c.counts.inline += lost.inline
	c.bucketBytes = c.counts.billed.StoredBytes
	return err
}

func (c *companyRun) beginPeriod(ctx context.Context) (period companyPeriod, err error) {
	if period.counters, err = c.counters(ctx); err != nil {
		return period, err
	}
	period.traffic, err = startTrafficMeter(ctx, c.nodes.pids)
	period.written, _ = c.bulk.acknowledged()
	period.cpu = c.nodes.cpu()
	c.bucket.Reset()
	period.began = time.Now()
	return period, err
}

// countSoFar returns the counts since the start of the period, except the metrics of the nodes. It works while a node is down.
func (c *companyRun) countSoFar(ctx context.Context, period companyPeriod) (counts billCounts, err error) {
	written, _ := c.bulk.acknowledged()
	counts.written = written - period.written
	counts.phase = phase{billed: c.bucket.Stats(), took: time.Since(period.began), cpu: c.nodes.cpu() - period.cpu}
	counts.zoneTraffic, err = period.traffic.sample(ctx)
	return counts, err
}

// countWithRecordBytes is countSoFar with the bytes of records from the metrics, which needs all nodes.
func (c *companyRun) countWithRecordBytes(ctx context.Context, period companyPeriod) (billCounts, error) {
	counts, countErr := c.countSoFar(ctx, period)
	now, metricsErr := c.counters(ctx)
	counts.produced = now.produced - period.counters.produced
	counts.inline = now.inline - period.counters.inline
	return counts, errors.Join(countErr, metricsErr)
}

// takeNodeAway stops the leader, so that both clusters lose the same role, and starts it again.
// It returns the node's counters from before, because the new process counts from zero.
func (c *companyRun) takeNodeAway(ctx context.Context, period companyPeriod) (lost counters, _ error) {
	if err := sleep.For(ctx, c.leavesAfter()); err != nil {
		return lost, err
	}
	node, err := c.cluster.Leader(ctx)
	if err != nil {
		return lost, err
	}
	c.awayID = node.ID
	if c.beforeAbsence, err = c.countWithRecordBytes(ctx, period); err != nil {
		return lost, err
	}
	metrics, err := node.Metrics(ctx)
	if err != nil {
		return lost, err
	}
	lost = counters{produced: metrics[producedSeries], inline: metrics[inlineSeries]}
	c.clock.isAroundAbsence.Store(true)
	defer c.clock.isAroundAbsence.Store(false)
	returnsAt := time.Now().Add(c.absence())
	if err := node.Stop(); err != nil {
		return lost, err
	}
	if err := sleep.For(ctx, time.Until(returnsAt)); err != nil {
		return lost, err
	}
	if c.untilReturn, err = c.countSoFar(ctx, period); err != nil {
		return lost, err
	}
	if err := c.bringBack(ctx, node); err != nil {
		return lost, err
	}
	return lost, sleep.For(ctx, c.minute/2)
}

func (c *companyRun) bringBack(ctx context.Context, node *localcluster.Node) error {
	if err := node.Start(); err != nil {
		return err
	}
	c.nodes.add(node)
	c.watchNodes()
	return node.AwaitReady(ctx)
}
