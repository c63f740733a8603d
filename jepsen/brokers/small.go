package brokers

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// small tests records that travel inline: first their way in, then their way out.
func (r *running) small(ctx context.Context) {
	r.numbered(ctx, "slow-puts", cluster.Delays{Put: 300 * time.Millisecond}, 0, 0, 0, 0, 0, 0, 0, 0, kafka.LargeBytes)
	// These fill the state, so that a repeat is refused. When its first try arrives, there is room again.
	r.numbered(ctx, "late-commits", cluster.Delays{Commit: 2 * time.Second}, kafka.LargeBytes*3/4)
	r.whileFollowed(ctx, []kafka.Writing{
		{Name: "writer", Every: 200 * time.Millisecond, Mixed: true}, {Name: "plain", Every: 200 * time.Millisecond, Plain: true},
	})
}

const (
	numberedRecords = 100
	numberedEvery   = 80 * time.Millisecond
)

// numbered writes records of these sizes in turn to one broker that is slow. The producer is not idempotent and has
// many requests under way, so only the broker keeps each record once and in its place.
func (r *running) numbered(ctx context.Context, topic string, by cluster.Delays, sizes ...int) {
	r.brokerIDs(ctx) // the producer must not change brokers
	admin := r.looker()
	defer admin.Close()
	must.Get(admin.CreateTopic(ctx, 1, -1, nil, topic))
	n := r.any()
	client := must.Get(kgo.NewClient(kgo.SeedBrokers(n.KafkaAddr), kgo.ClientID("diskless_az="+n.ID), kgo.DefaultProduceTopic(topic),
		kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(numberedRecords), kgo.ProducerLinger(0)))
	defer client.Close()
	var first sync.Once
	r.slowWhile(ctx, topic, n, by, func() {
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
		must.Do(patiently(ctx, client.Flush))
	})
}

// disturbGatherings cuts a topic, deletes one, and kills the leader, each between the put of a gathering and its entry.
func (f *followed) disturbGatherings(ctx context.Context) {
	f.duringGathering(ctx, "cut while gathering", func(*localcluster.Node) { f.trim(ctx) })
	f.reborn.again(ctx) // so that it has inline records
	f.duringGathering(ctx, "deleted while gathering", func(*localcluster.Node) { f.reborn.again(ctx) })
	f.duringGathering(ctx, "killed while gathering", func(leader *localcluster.Node) {
		leader.Kill()
		must.Sleep(ctx, f.between(0, 3*time.Second))
		must.Do(leader.Start())
	})
}

// duringGathering does something when the leader's next object is in the store, and the leader does not know yet.
func (r *running) duringGathering(ctx context.Context, kind string, do func(leader *localcluster.Node)) {
	r.brokerIDs(ctx)
	leader := must.Get(r.Cluster.Leader(ctx))
	pattern := r.Path("records/*/gathered/*/[0-9]*")
	r.slowWhile(ctx, kind, leader, cluster.Delays{Stored: time.Second}, func() {
		before := must.Get(filepath.Glob(pattern))
		must.Await(ctx, "a gathering", func() bool {
			now := must.Get(filepath.Glob(pattern))
			return slices.ContainsFunc(now, func(path string) bool { return !slices.Contains(before, path) })
		})
		do(leader)
	})
}
