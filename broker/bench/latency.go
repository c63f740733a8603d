package main

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/cluster"
)

// pace is how often a record is sent where latencies count.
const pace = 10 * time.Millisecond

// latency is that of acknowledgements of few records.
func latency(ctx context.Context, p *peer, length time.Duration, note note) error {
	topic, err := p.topic(ctx, "latency", 1)
	if err != nil {
		return err
	}
	c, err := p.client(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer c.Close()
	latencies, err := steadily(ctx, []*kgo.Client{c}, length, func() []byte { return value(1 << 10) })
	note("p50, ms", quantile(latencies, 0.5))
	note("p99, ms", quantile(latencies, 0.99))
	return err
}

// steadily sends one record after the other at the pace, whatever the answers do, and returns
// how long each took. The clients take turns.
func steadily(ctx context.Context, clients []*kgo.Client, length time.Duration, content func() []byte) (latencies []time.Duration, err error) {
	for _, c := range clients {
		if err := c.ProduceSync(ctx, &kgo.Record{Value: content()}).FirstErr(); err != nil { // finds the leader
			return nil, err
		}
	}
	type answer struct {
		took time.Duration
		err  error
	}
	n := int(length / pace)
	answers := make(chan answer, n)
	ticks := time.NewTicker(pace)
	defer ticks.Stop()
	for i := range n {
		<-ticks.C
		began := time.Now()
		clients[i%len(clients)].Produce(ctx, &kgo.Record{Value: content()}, func(_ *kgo.Record, err error) { answers <- answer{time.Since(began), err} })
	}
	for range n {
		a := <-answers
		latencies, err = append(latencies, a.took), errors.Join(err, a.err)
	}
	return latencies, err
}

// senders share the records of a delivery: a client has no more than five requests under way, and
// the sixth would wait for itself.
const senders = 10

// slow is an object store far away.
var slow = cluster.Delays{Put: 100 * time.Millisecond, Get: 30 * time.Millisecond}

// delivery is from the sending of a record to its arrival at a consumer,
// over an object store that takes its time.
func delivery(ctx context.Context, far *peer, length time.Duration, note note) error {
	topic, err := far.topic(ctx, "delivery", 1)
	if err != nil {
		return err
	}
	writers := make([]*kgo.Client, senders)
	for i := range writers {
		if writers[i], err = far.client(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0)); err != nil {
			return err
		}
		defer writers[i].Close()
	}
	reader, err := far.client(kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer reader.Close()
	arrived := make(chan []time.Duration, 1)
	go func() { arrived <- arrivals(ctx, reader, int(length/pace)+senders) }()
	_, err = steadily(ctx, writers, length, func() []byte {
		return binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixNano()))
	})
	if err != nil {
		return err
	}
	took := <-arrived
	if err := ctx.Err(); err != nil {
		return err
	}
	took = took[senders:] // the first ones waited for their leader to be found
	note("p50, ms", quantile(took, 0.5))
	note("p99, ms", quantile(took, 0.99))
	return nil
}

// arrivals is how old each record was when it came.
func arrivals(ctx context.Context, c *kgo.Client, records int) (took []time.Duration) {
	for len(took) < records && ctx.Err() == nil {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			took = append(took, time.Since(time.Unix(0, int64(binary.BigEndian.Uint64(r.Value)))))
		})
	}
	return took
}

// startFar starts a cluster whose object store is slow.
func startFar(ctx context.Context, beside string, flags ...string) (*peer, error) {
	dir, err := os.MkdirTemp(beside, "far-")
	if err != nil {
		return nil, err
	}
	program := filepath.Join(beside, "cpnode-faults")
	if _, err := os.Stat(program); err != nil {
		if err := cluster.Provide(ctx, "", program, "-tags", cluster.FaultsTag); err != nil {
			return nil, err
		}
	}
	p, err := newCpnode(program, dir)
	if err != nil {
		return nil, err
	}
	for _, n := range p.cluster.Nodes {
		cluster.AllowDelays(n)
	}
	p.cluster.Flags = append(p.cluster.Flags, flags...)
	p.stop = func() {
		p.cluster.Close()
		_ = os.RemoveAll(dir) // else it goes at the end
	}
	if err := p.delay(slow); err != nil {
		return nil, err
	}
	return p, p.restart(ctx)
}

func (p *peer) delay(by cluster.Delays) (err error) {
	for _, n := range p.cluster.Nodes {
		err = errors.Join(err, cluster.Delay(n, by))
	}
	return err
}
