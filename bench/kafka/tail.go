package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/bench/internal/page"
)

func tail(ctx context.Context, r *run) error {
	return tailAcrossZones(ctx, r, size(r, 1000, 30), 1, size(r, 3, 0.3), r.length(30*time.Second, time.Second), 900)
}

func tailFast(ctx context.Context, r *run) error {
	return tailInAnotherZone(ctx, r, 100, 4, size(r, 40.0, 4), func(f flow) {
		r.atMost("produce p50", f.produce.quantile(0.5), 400, " ms")
		r.atMost("delivery p99", f.deliveryP99(), 900, " ms")
	})
}

func tailWide(ctx context.Context, r *run) error {
	return tailInAnotherZone(ctx, r, size(r, 10_000, 300), 1, size(r, 20.0, 1), func(f flow) {
		r.note("produce p50", f.produce.quantile(0.5), " ms")
		r.atMost("delivery p99", f.deliveryP99(), 1000, " ms")
	})
}

func tailInAnotherZone(ctx context.Context, r *run, partitions, producers int, rate float64, reportLatency func(flow)) error {
	r.describe("%s partitions, %s MB/s written in one zone, read in another", number(partitions), number(rate))
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		l, err := p.live(ctx, streamConfig{partitions: partitions, route: viaBucket, producers: inZone("a", producers)}, "b")
		if err != nil {
			return err
		}
		f, err := l.warmFlow(ctx, "live", recordsIn(rate), 2*time.Second, r.length(20*time.Second, time.Second))
		if err != nil {
			return err
		}
		r.withRequests(f.phase).reportRate(f.written, f.offered)
		r.reportArrivals(f.flow)
		reportLatency(f.flow)
		r.note("brokers' CPU", f.cpuPercent(), " % of a core")

		row := fmt.Sprintf("%s MB/s into %s partitions", number(rate), number(partitions))
		r.publish(page.Delivery, row, "delivery p50", f.delivery.formatQuantile(0.5)+shortfall(f.written, f.offered))
		r.publish(page.Delivery, row, "delivery p99", number(f.deliveryP99())+" ms")
		r.publish(page.Delivery, row, "CPU of three brokers", formatCores(f.cpuPercent()/100))
		return nil
	})
}

// tailWideSticky changes partitions every 64 KiB, as franz-go does by default for records without keys.
func tailWideSticky(ctx context.Context, r *run) error {
	return tailAcrossZones(ctx, r, size(r, 10_000, 300), 64, size(r, 30.0, 1), r.length(25*time.Second, 2*time.Second), 900)
}

func tailAcrossZones(ctx context.Context, r *run, partitions int, sticky int64, rate float64, length time.Duration, p99 float64) error {
	r.describe("%s partitions, %s MB/s written in one zone, read in the two others", number(partitions), number(rate))
	if sticky > 1 {
		r.describe("%s, %d records in a row to each partition", r.title, sticky)
	}
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		l, err := p.live(ctx, streamConfig{partitions: partitions, route: viaBucket, producers: zones[:1], sticky: sticky}, zones[1:]...)
		if err != nil {
			return err
		}
		f, err := l.flow(ctx, "live", recordsIn(rate), length)
		if err != nil {
			return err
		}
		r.withRequests(f.phase).reportRate(f.written, f.offered)
		r.reportArrivals(f)
		r.atMost("delivery p99", f.deliveryP99(), p99, " ms")
		produced := f.Matching(isProduced)
		r.atMost("GETs an object and reading broker", ratio(produced.Gets, produced.ObjectsRead()*int64(len(l.consumers))), 1.25, "")
		r.noteLatency("produce", f.produce)
		r.note("brokers' CPU", f.cpuPercent(), " % of a core")
		return nil
	})
}

// tailBesideReplay has one broker serve a live consumer, and one that reads a backlog of several
// times its cache again and again.
func tailBesideReplay(ctx context.Context, r *run) error {
	const rate, zone = 3, "b"
	partitions, backlogMB, length := size(r, 1000, 30), size(r, 1000.0, 30), r.length(15*time.Second, 2*time.Second)
	r.describe("the tail of %s partitions at %d MB/s, beside a replay of %s MB at the same broker", number(partitions), rate, number(backlogMB))
	r.setting("no merging")
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		backlog, err := p.backlog(ctx, 10, 4, backlogMB)
		if err != nil {
			return err
		}
		l, err := p.live(ctx, streamConfig{partitions: partitions, route: viaBucket, producers: zones[:1]}, zone)
		if err != nil {
			return err
		}
		alone, err := l.flow(ctx, "alone", recordsIn(rate), length)
		if err != nil {
			return err
		}
		replaying, stop := context.WithCancel(ctx)
		var replays errgroup.Group
		var replayed int64
		replays.Go(func() (err error) { replayed, err = backlog.replayRepeatedly(replaying, zone); return err })
		beside, err := l.flow(ctx, "beside", recordsIn(rate), length)
		stop()
		if err = errors.Join(err, replays.Wait()); err != nil {
			return err
		}
		r.withRequests(alone.phase).note("delivery p99 without the replay", alone.deliveryP99(), " ms")
		r.withRequests(beside.phase).note("delivery p99 beside it", beside.deliveryP99(), " ms")
		r.atMost("ratio", beside.deliveryP99()/alone.deliveryP99(), 1.5, "")
		r.note("the replay", beside.rate(replayed), " MB/s")
		return nil
	}, noMerging...)
}

// replayRepeatedly returns how many records it has read when ctx ends.
func (s *stream) replayRepeatedly(ctx context.Context, zone string) (records int64, _ error) {
	for ctx.Err() == nil {
		read, err := s.replay(ctx, zone, time.Hour)
		if records += read; err != nil && !errors.Is(err, context.Canceled) {
			return records, err
		}
	}
	return records, nil
}
