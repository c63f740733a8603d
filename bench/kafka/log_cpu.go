package kafka

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// logTally adds up the turns of one release.
type logTally struct {
	phase
	counters
}

// perMegabyte is in milliseconds.
func (t *logTally) perMegabyte() float64 { return 1000 * ratio(t.cpu.Seconds(), t.produced/1e6) }

// logCPU is what compressing inline records costs, against a release that does not.
func logCPU(ctx context.Context, r *run) error {
	r.describe("CPU of three nodes that take %s MB/s of JSON records through the log", number(billRate))
	var ours, baseline logTally
	if err := r.inTurnsWithBaseline(ctx, ours.turn, baseline.turn); err != nil {
		return err
	}
	r.reportLogShare(ours.counters)
	r.note("cpnode, for a MB", ours.perMegabyte(), " ms")
	if r.baseline != "" {
		r.note("baseline, for a MB", baseline.perMegabyte(), " ms")
		r.atMost("against the baseline", ratio(ours.perMegabyte(), baseline.perMegabyte()), 1.2, " times")
	}
	return nil
}

func (t *logTally) turn(ctx context.Context, p *peer) error {
	r, load := p.run, billLoad{partitions: len(zones)}
	topic, err := p.createTopic(ctx, load.partitions, viaLog)
	if err != nil {
		return err
	}
	records, perSecond := jsonRecords(distinctRecords), recordsIn(size(r, billRate, 1.0))/int64(len(zones))
	producing, stop := context.WithCancel(ctx)
	var producers errgroup.Group
	for _, zone := range zones {
		producers.Go(func() error { return p.produceInZone(producing, zone, topic.Topic, load, records, perSecond) })
	}
	err = errors.Join(sleep.For(ctx, size(r, 3*time.Second, time.Second)), t.count(ctx, p))
	stop()
	return errors.Join(err, producers.Wait())
}

func (t *logTally) count(ctx context.Context, p *peer) error {
	counted, err := p.count(ctx, func() error {
		busy, err := p.measure(ctx, "busy", func() error { return sleep.For(ctx, p.run.length(8*time.Second, time.Second)) })
		t.add(busy)
		return err
	})
	t.produced, t.inline = t.produced+counted.produced, t.inline+counted.inline
	return err
}
