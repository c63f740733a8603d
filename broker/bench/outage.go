package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/ops"
)

const (
	// outageRate is records a second, so that 40 minutes of 100 KB/s take five.
	outageRate  = 900
	outagePhase = 5 * time.Second
	gatherLimit = 5 * time.Minute
)

// outage sets the bound to what is written in the given time: from five minutes on it is the default.
func outage(ctx context.Context, p *peer, length time.Duration, to note) error {
	bound := min(ops.DefaultInlineBytes, max(length, 3*outagePhase).Seconds()*outageRate*streamRecord)
	return afar(func(ctx context.Context, p *peer, _ time.Duration, note note) error {
		s, err := p.stream(ctx, kgo.ProducerBatchMaxBytes(int32(javaDefaults.batchBytes))) // a larger batch needs the bucket
		if err != nil {
			return err
		}
		defer s.close()
		o := absence{s, bound, note}
		for _, step := range []func(context.Context) error{o.fill, o.wipe, o.overflow, o.recover} {
			if err := step(ctx); err != nil {
				return err
			}
		}
		return nil
	}, "--inline.max.bytes", fmt.Sprint(int64(bound)), "--produce.inline.rate.bytes", fmt.Sprint(10*outageRate*streamRecord))(ctx, p, length, to)
}

// absence is the steps of an outage.
type absence struct {
	*stream
	bound float64
	note  note
}

func (a absence) held(ctx context.Context) (float64, error) {
	return scrape(ctx, a.peer.cluster.Nodes[:1], "cpnode_inline_bytes")
}

func (a absence) phase(ctx context.Context, name string) error {
	a.write(ctx, outageRate, outagePhase)
	return a.end(ctx, name)
}

func (a absence) end(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	took, err := a.flush(ctx)
	a.note.quantiles(name, took)
	return err
}

// fill takes the bucket away, and writes until the bound is near.
func (a absence) fill(ctx context.Context) error {
	if err := errors.Join(a.phase(ctx, "before"), a.peer.delay(cluster.Delays{Put: time.Hour, Get: time.Hour})); err != nil {
		return err
	}
	for {
		held, err := a.held(ctx)
		if err != nil || held > a.bound-2*outageRate*streamRecord {
			return errors.Join(err, a.end(ctx, "bucket away"))
		}
		if float64(a.sent*streamRecord) > 2*a.bound {
			return fmt.Errorf("records wait for the bucket though only %.0f bytes lie inline", held)
		}
		a.write(ctx, outageRate, time.Second)
	}
}

// wipe has a node come back without its files.
func (a absence) wipe(ctx context.Context) error {
	c, began := a.peer.cluster, time.Now()
	n := c.Nodes[len(c.Nodes)-1]
	if err := errors.Join(n.Stop(), n.Wipe(), n.Start(), c.AwaitReady(ctx)); err != nil {
		return err
	}
	_, err := c.Settle(ctx)
	a.note("a wiped node has joined after, s", time.Since(began).Seconds())
	err = errors.Join(err, a.peer.awaitBrokers(ctx))
	for _, client := range a.clients {
		client.ForceMetadataRefresh()
	}
	return err
}

// overflow writes until bytes are refused.
func (a absence) overflow(ctx context.Context) error {
	err := cluster.Eventually(ctx, "bytes to be refused", func() (bool, error) {
		a.write(ctx, outageRate, time.Second)
		refused, err := scrape(ctx, a.peer.cluster.Nodes, "cpnode_kafka_inline_refused_total")
		return refused > 0, err
	})
	held, unread := a.held(ctx)
	a.note("inline at the bound, MiB", held/(1<<20))
	return errors.Join(err, unread)
}

// recover brings the bucket back, and reads all records at the node that was wiped.
func (a absence) recover(ctx context.Context) error {
	back := time.Now()
	if err := errors.Join(a.peer.delay(slow), a.end(ctx, "at the bound")); err != nil {
		return err
	}
	err := cluster.Within(ctx, gatherLimit, "all to be gathered", func() (bool, error) {
		a.write(ctx, outageRate, time.Second)
		age, err := scrape(ctx, a.peer.cluster.Nodes[:1], "cpnode_inline_oldest_age_seconds")
		return age+1 < time.Since(back).Seconds(), err
	})
	a.note("all is gathered after, s", time.Since(back).Seconds())
	a.write(ctx, outageRate, outagePhase) // brokers that were refused stay with the bucket for so long
	if err = errors.Join(err, a.end(ctx, "while gathering"), a.phase(ctx, "afterwards")); err != nil {
		return err
	}
	_, err = a.read(ctx, zones[len(zones)-1], a.sent)
	return err
}
