package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/sleep"
)

// merge writes a partition in very many small commits, and reads it from the beginning five
// minutes later. Apache Kafka keeps no such rows.
func merge(ctx context.Context, p *peer, _ time.Duration, note note) error {
	const commits, later = 300_000, 5 * time.Minute
	topic, err := p.topic(ctx, "merge", 1)
	if err != nil {
		return err
	}
	watched, end := context.WithCancel(ctx)
	defer end()
	most := make(chan float64, 1)
	go func() { most <- p.mostBatches(watched) }()
	if err := p.commitOneByOne(ctx, topic, commits); err != nil {
		return err
	}
	if err := sleep.For(ctx, later); err != nil {
		return err
	}
	end()
	note("most batches at a time", <-most)
	left, err := p.batches(ctx)
	if err != nil {
		return err
	}
	note("batches five minutes later", left)
	return p.readOnce(ctx, topic, commits)
}

// commitOneByOne writes records that are a commit each, through all brokers at once: clients are
// sent to the broker of their zone.
func (p *peer) commitOneByOne(ctx context.Context, topic string, records int) error {
	var writers errgroup.Group
	for i, n := range p.cluster.Nodes {
		writers.Go(func() error {
			c, err := p.client(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0), kgo.ClientID("diskless_az="+n.ID), kgo.ProducerBatchCompression(kgo.NoCompression()))
			if err != nil {
				return err
			}
			defer c.Close()
			for number := i; number < records; number += len(p.cluster.Nodes) {
				content := binary.BigEndian.AppendUint64(value(1<<10), uint64(number))
				if err := c.ProduceSync(ctx, &kgo.Record{Value: content}).FirstErr(); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return writers.Wait()
}

// readOnce fails unless each record is there once, without a gap in the offsets.
func (p *peer) readOnce(ctx context.Context, topic string, records int) error {
	c, err := p.client(kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer c.Close()
	seen, next := make([]bool, records), int64(0)
	for next < int64(records) {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		fetches.EachRecord(func(r *kgo.Record) {
			number := binary.BigEndian.Uint64(r.Value[len(r.Value)-8:])
			if r.Offset != next || seen[number] {
				err = errors.Join(err, fmt.Errorf("record %d at offset %d, where %d was to come", number, r.Offset, next))
			}
			seen[number], next = true, next+1
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// mostBatches looks every second until ctx ends.
func (p *peer) mostBatches(ctx context.Context) (most float64) {
	for ctx.Err() == nil {
		if n, err := p.batches(ctx); err == nil {
			most = max(most, n)
		}
		sleep.For(ctx, time.Second)
	}
	return most
}

// batches is how many rows of batches the state has.
func (p *peer) batches(ctx context.Context) (float64, error) {
	return scrape(ctx, p.cluster.Nodes[:1], "cpnode_batches")
}
