package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// written is a producer at full speed.
type written struct {
	partitions, recordBytes int
	like                    producer
}

const (
	mega = 1e6
	// sampled is every how many records one's latency is kept.
	sampled = 16
	// warm is the share of a measurement that is left out at its beginning.
	warm = 0.2
)

func (w written) measure(ctx context.Context, p *peer, length time.Duration, note note) error {
	topic, err := p.topic(ctx, "produce", w.partitions)
	if err != nil {
		return err
	}
	a, took, used, err := w.write(ctx, p, topic, length)
	if err != nil {
		return err
	}
	bytes := float64(a.records * w.recordBytes)
	note("MB/s", bytes/mega/took.Seconds())
	if used > 0 {
		note("MB a second of the brokers' processor time", bytes/mega/used.Seconds())
	}
	note("p50, ms", quantile(a.latencies, 0.5))
	return nil
}

// write fills a topic for so long, and says what was acknowledged after the warm-up.
func (w written) write(ctx context.Context, p *peer, topic string, length time.Duration) (a *answers, took, used time.Duration, err error) {
	c, err := p.client(append(w.like.options(), kgo.DefaultProduceTopic(topic))...)
	if err != nil {
		return nil, 0, 0, err
	}
	defer c.Close()
	a = &answers{}
	content, began := value(w.recordBytes), time.Now()
	measured, from := false, began
	for time.Since(began) < length && ctx.Err() == nil {
		if !measured && time.Since(began) > time.Duration(warm*float64(length)) {
			measured = true
			a.forget()
			from, used = time.Now(), p.used()
		}
		a.send(ctx, c, content)
	}
	a.mu.Lock()
	done := &answers{records: a.records, latencies: slices.Clone(a.latencies), err: a.err}
	a.mu.Unlock()
	took, used = time.Since(from), p.used()-used
	return done, took, used, errors.Join(done.err, c.Flush(ctx))
}

// answers are those of a cluster to a producer.
type answers struct {
	mu        sync.Mutex
	sent      int
	records   int
	latencies []time.Duration
	err       error
}

// send sends one record; it waits where the client's buffer is full.
func (a *answers) send(ctx context.Context, c *kgo.Client, content []byte) {
	began := time.Now()
	a.sent++
	keep := a.sent%sampled == 0
	c.Produce(ctx, &kgo.Record{Value: content}, func(_ *kgo.Record, err error) {
		a.mu.Lock()
		defer a.mu.Unlock()
		if err != nil {
			a.err = err
			return
		}
		a.records++
		if keep {
			a.latencies = append(a.latencies, time.Since(began))
		}
	})
}

func (a *answers) forget() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.records, a.latencies = 0, nil
}

// quantile is the latency that a share q did not exceed, in milliseconds.
func quantile(of []time.Duration, q float64) float64 {
	if len(of) == 0 {
		return 0
	}
	slices.Sort(of)
	return of[min(int(q*float64(len(of))), len(of)-1)].Seconds() * 1000
}
