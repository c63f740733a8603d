package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
)

const (
	// outageRate is records a second, so that 40 minutes of 100 KB/s take five.
	outageRate  = 900
	outagePhase = 5 * time.Second
	gatherLimit = 5 * time.Minute
)

// outage sets the bound of inline bytes to what is written in its time: from five minutes on that
// is the default.
func outage(ctx context.Context, r *run) error {
	bound := min(ops.DefaultInlineBytes, max(r.length(5*time.Minute, 0), 3*outagePhase).Seconds()*outageRate*recordBytes)
	r.describe("the bucket is unavailable until %s MiB are inline", number(bound/mebi))
	r.setting("`produce.inline.rate.bytes` raised to ten times the traffic")
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		// A larger batch needs the bucket.
		l, err := p.live(ctx, everyZone(clientSetting{"batches of 16 KiB", kgo.ProducerBatchMaxBytes(16 << 10)}))
		if err != nil {
			return err
		}
		o := outageSteps{l.stream, bound, make(chan struct{})}
		for _, step := range []func(context.Context) error{o.begin, o.wipe, o.overflow, o.recover} {
			if err := step(ctx); err != nil {
				return err
			}
		}
		return nil
	}, "--inline.max.bytes", fmt.Sprint(int64(bound)), "--produce.inline.rate.bytes", fmt.Sprint(10*outageRate*recordBytes))
}

type outageSteps struct {
	*stream
	bound     float64
	available chan struct{} // closed when the outage ends
}

func (o outageSteps) phase(ctx context.Context, name string) error {
	o.write(ctx, outageRate, outagePhase)
	return o.endPhase(ctx, name)
}

func (o outageSteps) endPhase(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	took, err := o.flush(ctx)
	o.peer.run.noteLatency(name+", produce", took)
	return err
}

// begin stalls the bucket, and writes until the bound is near.
func (o outageSteps) begin(ctx context.Context) error {
	if err := o.phase(ctx, "before"); err != nil {
		return err
	}
	o.peer.bucket.SetHook(func(s3sim.Request) s3sim.Fault { return s3sim.Fault{Stall: o.available} })
	for {
		held, err := o.peer.gauge(ctx, "cpnode_inline_bytes")
		if err != nil || held > o.bound-2*outageRate*recordBytes {
			return errors.Join(err, o.endPhase(ctx, "during the outage"))
		}
		if float64(o.sent*recordBytes) > 2*o.bound {
			return fmt.Errorf("records wait for the bucket though only %.0f bytes are inline", held)
		}
		o.write(ctx, outageRate, time.Second)
	}
}

// wipe restarts a node with an empty data directory.
func (o outageSteps) wipe(ctx context.Context) error {
	c, began := o.peer.cluster, time.Now()
	n := c.Nodes[len(c.Nodes)-1]
	if err := errors.Join(n.Stop(), n.Wipe(), n.Start(), c.AwaitReady(ctx)); err != nil {
		return err
	}
	o.peer.watchNodes()
	_, err := c.Settle(ctx)
	o.peer.run.note("a wiped node has joined after", time.Since(began).Seconds(), " s")
	err = errors.Join(err, o.peer.awaitMetadata(ctx))
	for _, client := range o.clients {
		client.ForceMetadataRefresh()
	}
	return err
}

// overflow writes until inline writes are refused.
func (o outageSteps) overflow(ctx context.Context) error {
	err := localcluster.Eventually(ctx, "inline writes to be refused", func() (bool, error) {
		o.write(ctx, outageRate, time.Second)
		refused, err := scrape(ctx, o.peer.cluster.Nodes, "cpnode_kafka_inline_refused_total")
		return refused > 0, err
	})
	held, scrapeErr := o.peer.gauge(ctx, "cpnode_inline_bytes")
	o.peer.run.atMost("inline at the bound", held/mebi, o.bound/mebi, " MiB")
	return errors.Join(err, scrapeErr)
}

// recover makes the bucket available again, and reads all records from the wiped node.
func (o outageSteps) recover(ctx context.Context) error {
	back := time.Now()
	close(o.available)
	if err := o.endPhase(ctx, "at the bound"); err != nil {
		return err
	}
	err := localcluster.Within(ctx, gatherLimit, "all to be gathered", func() (bool, error) {
		o.write(ctx, outageRate, time.Second)
		age, err := o.peer.gauge(ctx, "cpnode_inline_oldest_age_seconds")
		return age+1 < time.Since(back).Seconds(), err
	})
	o.peer.run.note("all is gathered after", time.Since(back).Seconds(), " s")
	o.write(ctx, outageRate, outagePhase) // brokers that were refused stay with the bucket for so long
	if err = errors.Join(err, o.endPhase(ctx, "while gathering"), o.phase(ctx, "afterwards")); err != nil {
		return err
	}
	return o.verify(ctx, zones[len(zones)-1], o.partitions)
}
