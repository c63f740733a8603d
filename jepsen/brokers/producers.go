package brokers

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// producers are ids of producers, with their latest epochs.
type producers map[int64]int16

// describe adds the producers that a topic remembers to those found, and returns them all.
func (r *running) describe(ctx context.Context, topic string, found producers) producers {
	admin := r.looker()
	defer admin.Close()
	described := must.Get(admin.DescribeProducers(ctx, kadm.TopicsSet{topic: nil}))
	described.EachProducer(func(p kadm.DescribedProducer) { found[p.ProducerID] = max(found[p.ProducerID], p.ProducerEpoch) })
	return found
}

// awaitProducers waits until so many producers write to a topic.
func (r *running) awaitProducers(ctx context.Context, topic string, writers int) {
	must.Await(ctx, fmt.Sprintf("%d clients to write", writers), func() bool {
		return len(r.describe(ctx, topic, producers{})) >= writers
	})
}

// checkProducers looks for producers that began anew: with another epoch, or another id than is known.
func (r *running) checkProducers(ctx context.Context, topic string, known producers, writers int) {
	r.describe(ctx, topic, known)
	for id, epoch := range known {
		if epoch > 0 {
			r.clients.Failed(fmt.Sprintf("producer %d", id), fmt.Sprintf("it has begun epoch %d, at %s", epoch, topic))
		}
	}
	if len(known) != writers {
		r.clients.Failed("producers", fmt.Sprintf("%d writers have had %d ids", writers, len(known)))
	}
}

// forgetProducers has the state forget all producers, as after a day without a record.
func (r *running) forgetProducers(ctx context.Context, topic string) {
	must.Await(ctx, "no producer to be remembered", func() bool {
		must.Get(r.Control.ExpireProducers(ctx, &ops.ExpireProducersRequest{IdleBefore: time.Now().UnixMilli()}))
		return len(r.describe(ctx, topic, producers{})) == 0
	})
}

// brokerIDs are the numbers by which clients know the nodes.
func (r *running) brokerIDs(ctx context.Context) map[string]int32 {
	admin := r.looker()
	defer admin.Close()
	ids := map[string]int32{}
	must.Await(ctx, "clients to know all brokers", func() bool {
		for _, b := range must.Get(admin.ListBrokers(ctx)) {
			if n := r.nodeAt(b.Host, b.Port); n != nil {
				ids[n.ID] = b.NodeID
			}
		}
		return len(ids) == len(r.Nodes)
	})
	return ids
}

// nodeAt is the node whose broker listens there, or nil.
func (r *running) nodeAt(host string, port int32) *localcluster.Node {
	if i := slices.Index(r.KafkaAddrs(), net.JoinHostPort(host, fmt.Sprint(port))); i >= 0 {
		return r.Nodes[i]
	}
	return nil
}

// looker asks brokers what they think; the history has nothing of it.
func (r *running) looker() *kadm.Client {
	client := must.Get(kgo.NewClient(kgo.SeedBrokers(r.KafkaAddrs()...)))
	return kadm.NewClient(client)
}
