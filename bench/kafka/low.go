package kafka

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/bench/internal/page"
)

// countedFlow is a flow with the brokers' counters.
type countedFlow struct {
	flow
	counters
}

// warmFlow is a flow after one at the same rate that is not counted.
func (l *live) warmFlow(ctx context.Context, name string, perSecond int64, warmUp, length time.Duration) (f countedFlow, err error) {
	if _, err := l.flow(ctx, name, perSecond, warmUp); err != nil {
		return f, err
	}
	f.counters, err = l.peer.count(ctx, func() (err error) {
		f.flow, err = l.flow(ctx, name, perSecond, length)
		return err
	})
	return f, err
}

// reportLogShare shows whether a figure is that of the log: a broker falls back on the bucket if the log is behind.
func (r *run) reportLogShare(c counters) {
	r.atLeast("bytes through the log", c.logShare(), 100*sustainedShare, " %")
}

// lowRate is in MB/s.
const lowRate = 10

// lowLatency begins with Apache Kafka, which untuned may have left running.
func lowLatency(ctx context.Context, r *run) error {
	r.describe("%d MB/s with %s, and with %s", lowRate, viaLog, viaBucket)
	var kafka countedFlow
	if r.kafka != "" {
		warmUp := size(r, 30*time.Second, time.Second)
		if r.warmKafka != nil {
			warmUp /= 6
		}
		err := r.onKafka(ctx, func(ctx context.Context, p *peer) (err error) {
			kafka, err = p.lowFlow(ctx, p.name, viaLog, warmUp)
			return err
		})
		if err != nil {
			return err
		}
	}
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		warmUp := size(r, 5*time.Second, time.Second)
		f, err := p.lowFlow(ctx, "through the Raft log", viaLog, warmUp)
		if err != nil {
			return err
		}
		r.reportLogShare(f.counters)
		if r.kafka != "" {
			r.atMost("produce p99 against Apache Kafka's", ratio(f.produce.quantile(0.99), kafka.produce.quantile(0.99)), 1, " times")
		}
		r.atMost("bytes written to a node's disk for a byte of records, the highest", f.diskAmplification(), 1.5, "")
		_, err = p.lowFlow(ctx, "through the bucket", viaBucket, warmUp)
		return err
	})
}

func (p *peer) lowFlow(ctx context.Context, name string, route route, warmUp time.Duration) (f countedFlow, _ error) {
	r := p.run
	l, err := p.live(ctx, streamConfig{partitions: 10, route: route, producers: zones})
	if err != nil {
		return f, err
	}
	defer l.closeProducers()
	flushDisks()
	if f, err = l.warmFlow(ctx, string(route), recordsIn(lowRate), warmUp, r.length(20*time.Second, time.Second)); err != nil {
		return f, err
	}
	if p.bucket != nil {
		r.withRequests(f.phase)
	}
	r.noteLatency(name+", produce", f.produce)
	r.reportRate(f.written, f.offered)
	r.note(name+", brokers' CPU", f.cpuPercent(), " % of a core")
	p50 := f.produce.formatQuantile(0.5) + shortfall(f.written, f.offered)
	if route == viaLog && f.logShare() < 100*sustainedShare { // the share is NaN for Apache Kafka
		p50 += fmt.Sprintf(" (only %.0f %% in the Raft log)", f.logShare())
	}
	r.publish(page.WritePaths, "produce p50", name, p50)
	r.publish(page.WritePaths, "produce p99", name, f.produce.formatQuantile(0.99))
	r.publish(page.WritePaths, "CPU of three brokers", name, formatCores(f.cpuPercent()/100))
	return f, l.verify(ctx, "b", l.partitions)
}

// diskAmplification is NaN if the nodes' directories are in memory, where Linux counts no writes.
func (f flow) diskAmplification() float64 {
	var most int64
	for _, used := range f.used {
		most = max(most, used.Written)
	}
	if most == 0 {
		return math.NaN()
	}
	return ratio(most, int64(len(f.produce))*recordBytes)
}

// smallBesideBulk writes both streams at a follower, so that they share the way to the leader too.
func smallBesideBulk(ctx context.Context, r *run) error {
	bulkRate := size[int64](r, 16, 1) * mebi / recordBytes
	r.describe("%d records a second beside %d MiB/s with %s, at one broker", smallRate, bulkRate*recordBytes/mebi, viaLog)
	warmUp, length := size(r, 3*time.Second, time.Second/2), r.length(15*time.Second, time.Second)
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		leader, err := p.cluster.Leader(ctx)
		if err != nil {
			return err
		}
		zone := inZone(p.cluster.Others(leader)[0].ID, 1)
		small, smallErr := p.live(ctx, streamConfig{partitions: 3, producers: zone, settings: []clientSetting{linger(0)}})
		bulk, bulkErr := p.live(ctx, streamConfig{partitions: 10, route: viaLog, producers: zone})
		if err := errors.Join(smallErr, bulkErr); err != nil {
			return err
		}
		flushDisks()
		alone, err := small.warmFlow(ctx, "alone", smallRate, warmUp, length)
		if err != nil {
			return err
		}
		var beside countedFlow
		var written float64
		whole, err := p.count(ctx, func() (err error) {
			var writer errgroup.Group
			writer.Go(func() error {
				written = megabytes(bulk.write(ctx, bulkRate, warmUp+length)) / (warmUp + length).Seconds()
				_, err := bulk.flush(ctx)
				return err
			})
			beside, err = small.warmFlow(ctx, "beside", smallRate, warmUp, length)
			return errors.Join(err, writer.Wait())
		})
		if err != nil {
			return err
		}
		r.reportBesideBulk(alone.flow, beside.flow, whole)
		r.reportRate(written, megabytes(bulkRate))
		return errors.Join(small.verify(ctx, "b", small.partitions), bulk.verify(ctx, "b", 1))
	})
}

func (r *run) reportBesideBulk(alone, beside flow, whole counters) {
	r.withRequests(alone.phase).noteLatency("alone, produce", alone.produce)
	r.withRequests(beside.phase).noteLatency("beside them, produce", beside.produce)
	r.atMost("p99 beside them", beside.produce.quantile(0.99), maxDisturbedP99, " ms")
	r.atMost("elections", math.Ceil(whole.terms/float64(len(zones))), 0, "")
	r.reportLogShare(whole)
}
