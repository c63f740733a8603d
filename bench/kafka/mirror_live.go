package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/cost"
	"github.com/cpnode/cpnode/bench/internal/page"
	"github.com/cpnode/cpnode/bench/internal/procstat"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
)

// regionPrice is that of a GB between two regions.
const regionPrice = 0.02

// rebuildFlag makes the mirror rebuild merged objects from the copy, instead of downloading them.
const rebuildFlag = "--rebuild"

// maxTransfer is the target of a rebuilding mirror for the bytes that cross regions for each byte produced.
const maxTransfer = 1.2

// mirrorSamples follow a mirror under load. All but lags are totals since its start.
type mirrorSamples struct {
	lags             latencies
	produced, copied series // bytes
	crossed          series // bytes between the regions
	cpu              series // seconds
	puts, reads      series // requests of the mirror to both stores
	copyGets         series // the part of reads that fetches bytes from the copy
}

// mirrorLive measures the lag, the mirror's resources and its transfer, while a cluster with default settings writes and merges.
// It ends with a failover to the copy.
func mirrorLive(ctx context.Context, r *run) error {
	return mirrorPartitions(ctx, r, size(r, 100, 10), 15*time.Second, rebuildFlag)
}

// mirrorDownload is mirrorLive with the mirror's default settings, with which the mirror downloads every merged object.
func mirrorDownload(ctx context.Context, r *run) error {
	return mirrorPartitions(ctx, r, size(r, 100, 10), 15*time.Second)
}

// mirrorWide is mirrorLive with so many partitions that a merged object takes dozens of log entries.
func mirrorWide(ctx context.Context, r *run) error {
	return mirrorPartitions(ctx, r, size(r, 1000, 50), 20*time.Second, rebuildFlag)
}

func mirrorPartitions(ctx context.Context, r *run, partitions int, maxLag time.Duration, mirrorFlags ...string) error {
	rate := size(r, 10.0, 1)
	// Merging begins after a minute, and its second pass then comes in bursts, of which the measured time must hold several.
	warmUp := size(r, 90*time.Second, time.Second)
	length := r.length(4*time.Minute, 15*time.Second)
	command := strings.Join(append([]string{"archive mirror"}, mirrorFlags...), " ")
	r.describe("`%s` of %s MB/s in %d partitions, for %s s", command, number(rate), partitions, number((warmUp + length).Seconds()))
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		settings := []clientSetting{linger(100 * time.Millisecond)}
		s, err := p.stream(ctx, streamConfig{partitions: partitions, route: viaBucket, producers: zones, settings: settings})
		if err != nil {
			return err
		}
		f, err := p.countedRegion(ctx, mirrorDistance, mirrorFlags...)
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
		if err := f.measureLive(ctx, s, mirror, rate, warmUp, length, maxLag); err != nil {
			return err
		}
		return f.failOver(ctx, s, mirror)
	})
}

func (f *farRegion) measureLive(
	ctx context.Context, s *stream, mirror *localcluster.Node, rate float64, warmUp, length, maxLag time.Duration,
) error {
	var samples mirrorSamples
	memory := watchMemory(mirror.PID())
	watchers, ctx := errgroup.WithContext(ctx)
	began := time.Now()
	running, stop := context.WithTimeout(ctx, warmUp+length)
	defer stop()
	isRunning := func() bool { return running.Err() == nil }
	watchers.Go(func() error { return f.dropReplacedUntil(ctx, running, s.peer) })
	watchers.Go(func() (err error) {
		samples.lags, err = f.sampleLags(ctx, began, isRunning)
		return err
	})
	watchers.Go(func() (err error) {
		for err == nil && isRunning() {
			err = errors.Join(f.sampleTotals(s.peer, mirror, time.Since(began), &samples), sleep.For(ctx, time.Second))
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
	written := megabytes(sent) / (warmUp + length).Seconds()
	r.reportRate(written, rate)
	r.note("lag of the copy, p50", samples.lags.quantile(0.5)/1000, " s")
	r.atMost("its highest lag", samples.lags.quantile(1)/1000, maxLag.Seconds(), " s")
	r.noteLoad()
	r.atMost("peak anonymous memory of the mirror", float64(peak)/mebi, mirrorMemory, " MiB")
	f.reportTransfer(samples, warmUp, warmUp+length)
	lags := fmt.Sprintf("%.1f; %.1f s", samples.lags.quantile(0.5)/1000, samples.lags.quantile(1)/1000)
	f.publish("lag of the copy: median; highest", lags+shortfall(written, rate))
	f.publish("peak memory", formatMemory(peak))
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
	s.reads = append(s.reads, point{at, float64(f.door.Hits() + copied.Gets + copied.Heads)})
	s.copyGets = append(s.copyGets, point{at, float64(copied.Gets)})
	s.crossed = append(s.crossed, point{at, float64(f.link.bytes.Load())})
	return nil
}

// dropReplacedUntil repeats dropReplaced until running ends.
func (f *farRegion) dropReplacedUntil(ctx, running context.Context, cluster *peer) error {
	plane, err := cluster.cluster.Client()
	if err != nil {
		return err
	}
	defer plane.Close()
	// The first sweep would copy again what is dropped before it has listed the copy.
	for pause := time.Minute; err == nil && sleep.For(running, pause) == nil; pause = 20 * time.Second {
		err = f.dropReplaced(ctx, plane)
	}
	return err
}

// dropReplaced saves two thirds of the copy's space. It deletes the objects that the copy's newest state no longer needs.
func (f *farRegion) dropReplaced(ctx context.Context, plane *api.Client) error {
	newest, err := newestRange(ctx, f.target)
	if err != nil {
		return err
	}
	var keys []string
	request := &ops.ListFilesRequest{State: "deleting", Limit: 1000}
	for hasMore := true; hasMore; hasMore = request.After != "" {
		page, err := plane.ListFiles(ctx, request)
		if err != nil {
			return err
		}
		for _, file := range page.Files {
			if f.droppedBefore <= file.MarkedForDeletionAt && file.MarkedForDeletionAt < newest.LastTime {
				keys = append(keys, file.ObjectKey)
			}
		}
		request.After = page.Next
	}
	f.droppedBefore = newest.LastTime
	return errors.Join(f.target.Delete(ctx, keys)...)
}

// publish records a figure in the column of this mirror's mode.
func (f *farRegion) publish(row, text string) {
	column := "default"
	if slices.Contains(f.args, rebuildFlag) {
		column = "`" + rebuildFlag + "`"
	}
	f.run.publish(page.Mirror, row, column, text)
}

// reportCrossed reports a ratio of the bytes that crossed regions. The target applies only to a mirror that rebuilds.
func (f *farRegion) reportCrossed(figure string, factor float64) {
	if slices.Contains(f.args, rebuildFlag) {
		f.run.atMost(figure, factor, maxTransfer, "")
		return
	}
	f.run.note(figure, factor, "")
}

func (f *farRegion) reportTransfer(s mirrorSamples, from, to time.Duration) {
	r := f.run
	perSecond := func(total series) float64 { return total.between(from, to).slope() }
	const month = 30 * 24 * time.Hour
	factor := ratio(perSecond(s.crossed), perSecond(s.produced))
	r.atMost("CPU of the mirror, with merging under way", perSecond(s.cpu), 0.3, " cores")
	r.note("its CPU for a MB that it copies", 1000*ratio(perSecond(s.cpu), perSecond(s.copied)/mega), " ms")
	r.note("bytes put into the copy for a byte produced", ratio(perSecond(s.copied), perSecond(s.produced)), "")
	f.reportCrossed("bytes across regions for a byte produced", factor)
	f.publish("bytes across regions per byte produced", number(factor))
	f.publish("CPU", formatCores(perSecond(s.cpu)))
	transfer := factor * billRate * mega * month.Seconds() / cost.Gigabyte * regionPrice
	r.report("a month of transfer between regions at 10 MB/s", "$"+number(transfer), target{})
	requests := cost.ListPrices().OfRequests(perSecond(s.puts), perSecond(s.reads))
	r.report("a month of the mirror's GETs and PUTs", "$"+number(requests), target{})
	r.report("of that, the GETs from the copy", "$"+number(cost.ListPrices().OfRequests(0, perSecond(s.copyGets))), target{})
}
