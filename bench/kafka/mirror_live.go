package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api/cost"
	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/internal/procstat"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// regionPrice is that of a GB between two regions.
const regionPrice = 0.02

// mirrorSamples follow a mirror under load. All but lags are totals since its start.
type mirrorSamples struct {
	lags             latencies
	produced, copied series // bytes
	cpu              series // seconds
	puts, reads      series // requests of the mirror to the target and to the source
}

// mirrorLive measures the lag, the mirror's resources and its transfer, while a cluster with default settings writes and merges.
func mirrorLive(ctx context.Context, r *run) error {
	partitions := size(r, 100, 10)
	rate := size(r, 10.0, 1)
	// Merging begins after a minute, and its second pass then comes in bursts, of which the measured time must hold several.
	warmUp := size(r, 90*time.Second, time.Second)
	length := r.length(4*time.Minute, 15*time.Second)
	r.describe("a mirror of %s MB/s in %d partitions, for %s s", number(rate), partitions, number((warmUp + length).Seconds()))
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		settings := []clientSetting{linger(100 * time.Millisecond)}
		s, err := p.stream(ctx, streamConfig{partitions: partitions, route: viaBucket, producers: zones, settings: settings})
		if err != nil {
			return err
		}
		f, err := p.farRegion(ctx)
		if err != nil {
			return err
		}
		mirror, err := f.startMirror(ctx)
		if err != nil {
			return err
		}
		if err := s.warmUp(ctx); err != nil {
			return err
		}
		return f.measureLive(ctx, s, mirror, rate, warmUp, length)
	})
}

func (f *farRegion) measureLive(
	ctx context.Context, s *stream, mirror *localcluster.Node, rate float64, warmUp, length time.Duration,
) error {
	var samples mirrorSamples
	memory := watchMemory(mirror.PID())
	watchers, ctx := errgroup.WithContext(ctx)
	began := time.Now()
	isRunning := func() bool { return time.Since(began) < warmUp+length }
	watchers.Go(func() (err error) {
		samples.lags, err = f.sampleLags(ctx, began, isRunning)
		return err
	})
	watchers.Go(func() (err error) {
		for err == nil && isRunning() {
			err = errors.Join(f.sampleTotals(s.peer, mirror, time.Since(began), &samples), f.dropRecords(ctx), sleep.For(ctx, time.Second))
		}
		return err
	})
	sent := s.write(ctx, recordsIn(rate), warmUp+length)
	_, flushErr := s.flush(ctx)
	err := errors.Join(flushErr, watchers.Wait())
	_, peak := memory()
	if err != nil {
		return err
	}
	r := f.run
	r.reportRate(megabytes(sent)/(warmUp+length).Seconds(), rate)
	r.note("lag of the copy, p50", samples.lags.quantile(0.5)/1000, " s")
	r.atMost("its highest lag", samples.lags.quantile(1)/1000, 15, " s")
	r.noteLoad()
	r.atMost("peak anonymous memory of the mirror", float64(peak)/mebi, mirrorMemory, " MiB")
	r.reportTransfer(samples, warmUp, warmUp+length)
	return nil
}

// sampleLags returns upper bounds of the time for which an acknowledged record was not in the copy. A record that one listing of the
// copy lacks was committed after the last entry in that listing, and is first known to be there when the next listing returns.
func (f *farRegion) sampleLags(ctx context.Context, began time.Time, isRunning func() bool) (lags latencies, _ error) {
	for restorable := began; isRunning(); {
		copied, err := newestRange(ctx, f.target)
		if err := errors.Join(err, ctx.Err()); err != nil {
			return nil, fmt.Errorf("listing the copy: %w", err)
		}
		lags = append(lags, time.Since(restorable))
		restorable = time.UnixMilli(max(copied.LastTime, began.UnixMilli()))
		sleep.For(ctx, 200*time.Millisecond)
	}
	return lags, nil
}

// sampleTotals takes the bytes from the buckets' own counters.
func (f *farRegion) sampleTotals(cluster *peer, mirror *localcluster.Node, at time.Duration, s *mirrorSamples) error {
	used, err := procstat.Of(mirror.PID())
	if err != nil {
		return fmt.Errorf("the mirror has ended: %w", err)
	}
	produced := cluster.bucket.Stats().Matching(func(key string) bool { return isOfRecords(key) && isProduced(key) })
	copied := f.bucket.Stats()
	s.produced = append(s.produced, point{at, float64(produced.PutBytes)})
	s.copied = append(s.copied, point{at, float64(copied.PutBytes)})
	s.cpu = append(s.cpu, point{at, used.CPU.Seconds()})
	s.puts = append(s.puts, point{at, float64(copied.Puts)})
	s.reads = append(s.reads, point{at, float64(f.door.Hits())})
	return nil
}

// dropRecords halves the space that the workload needs. A mirror that is in step never looks at what it has copied, and mirror-first
// and mirror-requests verify their copies.
func (f *farRegion) dropRecords(ctx context.Context) error {
	var keys []string
	err := f.target.List(ctx, "", "", func(o objectstore.Object) bool {
		if !ops.IsArchiveKey(o.Key) {
			keys = append(keys, o.Key)
		}
		return true
	})
	return errors.Join(append(f.target.Delete(ctx, keys), err)...)
}

func (r *run) reportTransfer(s mirrorSamples, from, to time.Duration) {
	perSecond := func(total series) float64 { return total.between(from, to).slope() }
	const month = 30 * 24 * time.Hour
	factor := ratio(perSecond(s.copied), perSecond(s.produced))
	r.atMost("CPU of the mirror, with merging under way", perSecond(s.cpu), 0.3, " cores")
	r.note("its CPU for a MB that it copies", 1000*ratio(perSecond(s.cpu), perSecond(s.copied)/mega), " ms")
	r.note("bytes copied for a byte produced", factor, "")
	transfer := factor * billRate * mega * month.Seconds() / cost.Gigabyte * regionPrice
	r.report("a month of transfer between regions at 10 MB/s", "$"+number(transfer), target{})
	requests := cost.ListPrices().OfRequests(perSecond(s.puts), perSecond(s.reads))
	r.report("a month of the mirror's GETs and PUTs", "$"+number(requests), target{})
}
