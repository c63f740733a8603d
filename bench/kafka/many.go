package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/bench/internal/procstat"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

// groupCommits has many consumers, each a group of its own, commit now and then.
func groupCommits(ctx context.Context, r *run) error {
	c := committers{groups: size(r, 1000, 50), partitions: 10, interval: size(r, 5*time.Second, time.Second)}
	r.describe("%s consumers commit %d partitions every %s s", number(c.groups), c.partitions, number(c.interval.Seconds()))
	return r.onBoth(ctx, func(ctx context.Context, p *peer) error {
		topic, err := p.createTopic(ctx, int(c.partitions), byDefault)
		if err != nil {
			return err
		}
		client, err := p.client(anyZone)
		if err != nil {
			return err
		}
		c.admin, c.topic = kadm.NewClient(client), topic.Topic
		if err := c.round(ctx, 0); err != nil { // creates the groups
			return err
		}
		measured, err := p.measure(ctx, "commits", func() (err error) {
			for began, offset := time.Now(), int64(1); err == nil && time.Since(began) < r.length(15*time.Second, time.Second); offset++ {
				err = c.round(ctx, offset)
			}
			return err
		})
		r.note(p.name+", brokers' CPU", measured.cpuPercent(), " % of a core")
		return err
	})
}

type committers struct {
	groups     int
	partitions int32
	interval   time.Duration
	admin      *kadm.Client
	topic      string
}

// round has each group commit once, spread over the interval.
func (c *committers) round(ctx context.Context, offset int64) error {
	offsets := kadm.Offsets{}
	for partition := range c.partitions {
		offsets.AddOffset(c.topic, partition, offset, -1)
	}
	var commits errgroup.Group
	ticks := time.NewTicker(c.interval / time.Duration(c.groups))
	defer ticks.Stop()
	for group := range c.groups {
		<-ticks.C
		commits.Go(func() error { return c.admin.CommitAllOffsets(ctx, fmt.Sprint("consumer-", group), offsets) })
	}
	return commits.Wait()
}

// idleConnections is the memory of clients that send nothing.
func idleConnections(ctx context.Context, r *run) error {
	connections := size(r, 10_000, 300)
	r.describe("%s idle connections", number(connections))
	return r.onBoth(ctx, func(ctx context.Context, p *peer) error {
		before, err := procstat.Of(p.pids...)
		if err != nil {
			return err
		}
		for i := range connections {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", p.addrs[i%len(p.addrs)])
			if err != nil {
				return fmt.Errorf("connection %d: %w (ulimit -n must be above %d)", i, err, connections)
			}
			defer conn.Close()
		}
		sleep.For(ctx, time.Second) // until the last are accepted
		after, err := procstat.Of(p.pids...)
		r.note(p.name+", more memory of three brokers", max(0, float64(after.Resident-before.Resident))/mebi, " MiB")
		return err
	})
}

// metadata describes more partitions than three brokers of Apache Kafka hold on one machine.
func metadata(ctx context.Context, r *run) error {
	const partitions, requests = 1000, 5
	topics := size(r, 100, 3)
	r.describe("metadata of %s partitions", number(topics*partitions))
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		for range topics {
			if _, err := p.createTopic(ctx, partitions, byDefault); err != nil {
				return err
			}
		}
		c, err := p.client(anyZone)
		if err != nil {
			return err
		}
		var took latencies
		for range requests {
			began := time.Now()
			response, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c)
			if err != nil {
				return err
			}
			took = append(took, time.Since(began))
			described := 0
			for _, topic := range response.Topics {
				described += len(topic.Partitions)
			}
			if described != topics*partitions {
				return errors.New("the response describes " + number(described) + " partitions")
			}
		}
		r.note("p50", took.quantile(0.5), " ms")
		return nil
	})
}
