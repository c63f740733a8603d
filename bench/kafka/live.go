package kafka

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"
)

// patience is how long live consumers may take to receive acknowledged records.
const patience = 10 * time.Second

// live is a stream with consumers at its tail.
type live struct {
	*stream
	consumers []*consumer
}

// live starts a stream with a consumer in each of these zones, and warms them up.
func (p *peer) live(ctx context.Context, config streamConfig, consumerZones ...string) (*live, error) {
	s, err := p.stream(ctx, config)
	if err != nil {
		return nil, err
	}
	l := &live{stream: s}
	for _, zone := range consumerZones {
		c, err := s.consume(ctx, zone)
		if err != nil {
			return nil, err
		}
		l.consumers = append(l.consumers, c)
	}
	if err := s.warmUp(ctx); err != nil {
		return nil, err
	}
	_, _, err = l.drain(ctx)
	return l, err
}

// close ends its clients, which would otherwise be a load on what is measured next.
func (l *live) close() {
	var closing sync.WaitGroup
	for _, c := range l.consumers {
		closing.Go(c.close)
	}
	l.closeProducers()
	closing.Wait()
}

// drain waits for the consumers, and returns the ages of what they got since the last time.
func (l *live) drain(ctx context.Context) (ages latencies, missing int64, _ error) {
	deadline := time.Now().Add(patience)
	for _, c := range l.consumers {
		n, err := c.await(ctx, deadline)
		if err != nil {
			return nil, 0, err
		}
		ages, missing = append(ages, c.takeAges()...), missing+n
	}
	return ages, missing, nil
}

// flow is one phase of a live stream, with its wait for the last records.
type flow struct {
	phase
	produce, delivery latencies
	missing           int64   // deliveries
	offered, written  float64 // MB/s
}

// flow produces at the given rate, in records per second.
func (l *live) flow(ctx context.Context, name string, perSecond int64, length time.Duration) (f flow, err error) {
	f.phase, err = l.peer.measure(ctx, name, func() (err error) {
		f.offered, f.written = megabytes(perSecond), megabytes(l.write(ctx, perSecond, length))/length.Seconds()
		if f.produce, err = l.flush(ctx); err != nil {
			return err
		}
		f.delivery, f.missing, err = l.drain(ctx)
		return err
	})
	return f, err
}

// sustainedShare of the offered rate must be written for a figure to be of that rate.
const sustainedShare = 0.97

// deliveryP99 is NaN unless all records arrived: that of the others would flatter.
func (f flow) deliveryP99() float64 {
	if f.missing > 0 {
		return math.NaN()
	}
	return f.delivery.quantile(0.99)
}

// reportRate compares the achieved rate with the offered one.
func (r *run) reportRate(written, offered float64) {
	r.report("written", number(written)+" MB/s", target{number(offered) + " MB/s", written < sustainedShare*offered})
}

func (r *run) reportArrivals(f flow) {
	arrived := int64(len(f.delivery))
	share := math.Floor(1000*ratio(arrived, arrived+f.missing)) / 10
	r.report("records that arrive", fmt.Sprintf("%s %%", number(share)), target{"all", f.missing > 0})
}
