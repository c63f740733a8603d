package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/kafka"
)

// small tests records that travel inline: first their way in, then their way out.
func (r *running) small(ctx context.Context) error {
	if err := r.numbered(ctx, "slow-puts", cluster.Delays{Put: 300 * time.Millisecond}, 0, 0, 0, 0, 0, 0, 0, 0, kafka.LargeBytes); err != nil {
		return err
	}
	// These fill the state, so that a repeat is refused. When its first try arrives, there is room again.
	if err := r.numbered(ctx, "late-commits", cluster.Delays{Commit: 2 * time.Second}, kafka.LargeBytes*3/4); err != nil {
		return err
	}
	return r.whileFollowed(ctx, []kafka.Writing{
		{Name: "writer", Every: 200 * time.Millisecond, Mixed: true}, {Name: "plain", Every: 200 * time.Millisecond, Plain: true},
	}, r.disturbGatherings)
}

const (
	numberedRecords = 100
	numberedEvery   = 80 * time.Millisecond
)

// numbered writes records of these sizes in turn to one broker that is slow. The producer is not idempotent and has
// many requests under way, so only the broker keeps each record once and in its place.
func (r *running) numbered(ctx context.Context, topic string, by cluster.Delays, sizes ...int) error {
	if _, err := r.brokerIDs(ctx); err != nil { // the producer must not change brokers
		return err
	}
	admin, err := r.looker()
	if err != nil {
		return err
	}
	defer admin.Close()
	if _, err := admin.CreateTopic(ctx, 1, -1, nil, topic); err != nil {
		return err
	}
	n := r.any()
	client, err := kgo.NewClient(kgo.SeedBrokers(n.KafkaAddr), kgo.ClientID("diskless_az="+n.ID), kgo.DefaultProduceTopic(topic),
		kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(numberedRecords), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer client.Close()
	var first sync.Once
	return r.slowWhile(ctx, topic, n, by, func() error {
		for i := 0; i < numberedRecords && sleep.For(ctx, numberedEvery) == nil; i++ {
			client.Produce(ctx, &kgo.Record{Value: kafka.Ballast(sizes[i%len(sizes)])}, func(record *kgo.Record, err error) {
				if err == nil && record.Offset != int64(i) {
					err = fmt.Errorf("a record of %s is out of its place: number %d has offset %d", topic, i, record.Offset)
				}
				if err != nil {
					first.Do(func() { r.clients.Failed("writer of "+topic, err.Error()) })
				}
			})
		}
		return patiently(ctx, client.Flush)
	})
}

// disturbGatherings cuts a topic, deletes one, and kills the leader, each between the put of a gathering and its entry.
func (r *running) disturbGatherings(ctx context.Context, b *rebirths) error {
	return errors.Join(
		r.duringGathering(ctx, "cut while gathering", func(*cluster.Node) error { return r.trim(ctx) }),
		b.again(ctx), // so that it has inline records
		r.duringGathering(ctx, "deleted while gathering", func(*cluster.Node) error { return b.again(ctx) }),
		r.duringGathering(ctx, "killed while gathering", func(leader *cluster.Node) error {
			leader.Kill()
			return errors.Join(sleep.For(ctx, r.between(0, 3*time.Second)), leader.Start())
		}),
	)
}

// duringGathering does something when the leader's next object is in the store, and the leader does not know yet.
func (r *running) duringGathering(ctx context.Context, kind string, do func(leader *cluster.Node) error) error {
	if _, err := r.brokerIDs(ctx); err != nil {
		return err
	}
	leader, err := r.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	pattern := r.path("records/*/gathered/*/[0-9]*")
	return r.slowWhile(ctx, kind, leader, cluster.Delays{Stored: time.Second}, func() error {
		before, err := filepath.Glob(pattern)
		if err != nil {
			return err
		}
		err = cluster.Eventually(ctx, "a gathering", func() (bool, error) {
			now, err := filepath.Glob(pattern)
			return slices.ContainsFunc(now, func(path string) bool { return !slices.Contains(before, path) }), err
		})
		if err != nil {
			return err
		}
		return do(leader)
	})
}
