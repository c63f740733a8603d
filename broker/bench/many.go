package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/procstat"
	"github.com/cpnode/cpnode/internal/sleep"
)

// commitOffsets has many consumers, each a group of its own, commit now and then.
func commitOffsets(ctx context.Context, p *peer, length time.Duration, note note) error {
	const consumers, partitions, interval = 1000, 10, 5 * time.Second
	topic, err := p.topic(ctx, "commits", partitions)
	if err != nil {
		return err
	}
	c, err := p.client()
	if err != nil {
		return err
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	commit := func(ctx context.Context, consumer int, offset int64) error {
		offsets := kadm.Offsets{}
		for partition := range int32(partitions) {
			offsets.AddOffset(topic, partition, offset, -1)
		}
		for {
			answer, err := admin.CommitOffsets(ctx, fmt.Sprint("consumer-", consumer), offsets)
			// The brokers of Apache Kafka hear of a new topic one after the other.
			err = errors.Join(err, answer.Error())
			unheard := errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID)
			if !unheard || offset > 0 || sleep.For(ctx, time.Second) != nil {
				return err
			}
		}
	}
	round := func(offset int64) error {
		var commits errgroup.Group
		commits.SetLimit(consumers)
		ticks := time.NewTicker(interval / consumers)
		defer ticks.Stop()
		for consumer := range consumers {
			<-ticks.C
			commits.Go(func() error { return commit(ctx, consumer, offset) })
		}
		return commits.Wait()
	}
	if err := round(0); err != nil { // the groups are made
		return err
	}
	began, used := time.Now(), p.used()
	for offset := int64(1); time.Since(began) < length; offset++ {
		if err := round(offset); err != nil {
			return err
		}
	}
	note("% of a core, three brokers", 100*(p.used()-used).Seconds()/time.Since(began).Seconds())
	return nil
}

// idleConnections is the memory of clients that say nothing.
func idleConnections(ctx context.Context, p *peer, _ time.Duration, note note) error {
	const connections = 10_000
	before, err := procstat.Of(p.pids...)
	if err != nil {
		return err
	}
	var dialer net.Dialer
	for i := range connections {
		c, err := dialer.DialContext(ctx, "tcp", p.addrs[i%len(p.addrs)])
		if err != nil {
			return fmt.Errorf("connection %d: %w (ulimit -n must be above %d)", i, err, connections)
		}
		defer c.Close()
	}
	time.Sleep(time.Second) // until the last are taken
	after, err := procstat.Of(p.pids...)
	if err != nil {
		return err
	}
	note("MiB more memory, three brokers", max(0, float64(after.Resident-before.Resident))/(1<<20))
	return nil
}

// describeMany asks for the metadata of more partitions than three brokers of Apache Kafka hold on
// one machine.
func describeMany(ctx context.Context, p *peer, _ time.Duration, note note) error {
	const topics, partitions, asked = 100, 1000, 5
	for range topics {
		if _, err := p.topic(ctx, "metadata", partitions); err != nil {
			return err
		}
	}
	c, err := p.client()
	if err != nil {
		return err
	}
	defer c.Close()
	for range asked {
		began := time.Now()
		found, err := kadm.NewClient(c).Metadata(ctx, p.topics...)
		if err != nil {
			return err
		}
		if n := len(found.Topics.TopicsList().Topics()); n != topics {
			return fmt.Errorf("%d topics described, not %d", n, topics)
		}
		note("ms", time.Since(began).Seconds()*1000)
	}
	return nil
}
