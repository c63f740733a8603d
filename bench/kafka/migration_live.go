package kafka

import (
	"context"
	"errors"
	"sync"
	"time"
)

// copyLag measures from a producer of the source to a consumer of the copy, which includes the lag.
func copyLag(ctx context.Context, r *run, source *peer) error {
	const rate = 5
	r.describe("%d MB/s into %d partitions of the source, read from the copy", rate, copiedPartitions)
	s, err := source.stream(ctx, streamConfig{partitions: copiedPartitions, producers: []string{anyZone}})
	if err != nil {
		return err
	}
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		if err := errors.Join(s.warmUp(ctx), p.copyAll(ctx, s)); err != nil {
			return err
		}
		s.peer = p // the producers stay at the source
		c, err := s.consume(ctx, "a")
		if err != nil {
			return err
		}
		l := &live{s, []*consumer{c}}
		f, err := l.warmFlow(ctx, "live", recordsIn(rate), size(r, 5*time.Second, time.Second), r.length(20*time.Second, time.Second))
		if err != nil {
			return err
		}
		r.withRequests(f.phase).reportRate(f.written, f.offered)
		r.note("delivery p50", f.delivery.quantile(0.5), " ms")
		r.atMost("delivery p99", f.deliveryP99(), 1000, " ms")
		return nil
	}, source.asSource())
}

// forwarding compares two topics that are both being copied: one is written at the source, and one through cpnode.
func forwarding(ctx context.Context, r *run, source *peer) error {
	r.describe("forwarded against direct writes, with acks=all")
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		atSource, err := source.stream(ctx, everyZone())
		if err != nil {
			return err
		}
		through, err := p.forwarded(ctx, source, everyZone())
		if err = errors.Join(err, p.startMigration(ctx, atSource.topic)); err != nil {
			return err
		}
		direct, forwarded := &writeTrial{stream: atSource, name: "direct"}, &writeTrial{stream: through, name: "forwarded"}
		warmUp := &writeTrial{stream: atSource, name: "warm-up"}
		for _, trial := range []*writeTrial{warmUp, direct, forwarded, forwarded, direct} { // the order cancels out drift
			if err := trial.run(ctx, p); err != nil {
				return err
			}
		}
		for _, trial := range []*writeTrial{direct, forwarded} {
			r.noteLatency(trial.name+", small writes:", trial.small)
			r.note(trial.name+", at full speed", trial.rate(), " MB/s")
		}
		r.atMost("p50 above direct", forwarded.small.quantile(0.5)-direct.small.quantile(0.5), 5, " ms")
		r.atLeast("throughput against direct", forwarded.rate()/direct.rate(), 0.5, " times")
		return through.verify(ctx, "a", 1)
	}, source.asSource())
}

// writeTrial adds up the turns of one way to write.
type writeTrial struct {
	stream   *stream
	name     string
	small    latencies
	bulk     int64 // records
	bulkTook time.Duration
}

func (t *writeTrial) rate() float64 { return megabytes(t.bulk) / t.bulkTook.Seconds() }

// run ends when p has copied everything.
func (t *writeTrial) run(ctx context.Context, p *peer) error {
	s, records := t.stream, recordsIn(size(p.run, 400.0, 20))
	s.write(ctx, smallRate, p.run.length(4*time.Second, time.Second))
	small, err := s.flush(ctx)
	if err != nil {
		return err
	}
	bulk, err := p.measure(ctx, t.name, func() error { return s.fill(ctx, records) })
	if err != nil {
		return err
	}
	t.small, t.bulk, t.bulkTook = append(t.small, small...), t.bulk+records, t.bulkTook+bulk.took
	_, err = p.awaitStored(ctx, s.topic, s.sent)
	return err
}

func switchPause(ctx context.Context, r *run, source *peer) error {
	const perSecond, settle = 1000, 3 * time.Second
	partitions := size(r, 1000, 30)
	r.describe("switch of %s partitions, at %s records a second", number(partitions), number(perSecond))
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		s, err := p.forwarded(ctx, source, streamConfig{partitions: partitions, producers: zones})
		if err != nil {
			return err
		}
		if err := s.fillAt(ctx, perSecond*int64(settle.Seconds()), settle); err != nil {
			return err
		}
		writing, stop := context.WithCancel(ctx)
		defer stop()
		var writer sync.WaitGroup
		writer.Go(func() {
			for writing.Err() == nil {
				s.write(ctx, perSecond, time.Second)
			}
			s.write(ctx, perSecond, settle)
		})
		switched, err := p.measure(ctx, "switch", func() error { return p.switchTopic(ctx, s.topic) })
		stop()
		writer.Wait()
		took, flushErr := s.flush(ctx)
		if err = errors.Join(err, flushErr); err != nil {
			return err
		}
		r.note("the command", switched.took.Seconds(), " s")
		r.atMost("longest wait for an acknowledgment", took.quantile(1)/1000, 5, " s")
		return s.verify(ctx, "a", partitions)
	}, source.asSource())
}
