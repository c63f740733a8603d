package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// fetch begins when the connection's earlier responses are sent, so that no more than one waits in memory.
func (b *Broker) fetch(ctx context.Context, c *call, r *kmsg.FetchRequest) func() kmsg.Response {
	return func() kmsg.Response {
		if c.conn.consumer == nil {
			c.conn.consumer = b.reader.NewConsumer(c.conn.ended)
		}
		return c.conn.consumer.Fetch(ctx, fetchClient{b, c}, r)
	}
}

// readsTransactions reports whether every node understands requests for last stable offsets.
func (b *Broker) readsTransactions() bool { return b.featureLevel() >= ops.TransactionsLevel }

// fetchClient implements read.Client.
type fetchClient struct {
	broker *Broker
	call   *call
}

func (f fetchClient) Resolve(ctx context.Context, name string, id store.TopicID, partition int32) (*ops.TopicInfo, int16) {
	return f.broker.partition(ctx, f.call, name, id, partition)
}

func (f fetchClient) Gone(id store.TopicID) {
	f.broker.topics.Invalidate(id, kerr.UnknownTopicOrPartition.Code)
}

func (f fetchClient) MayRead(topic string) bool { return f.call.seesTopic(topic) }

func (f fetchClient) AccessVersion() uint64 {
	if f.call.guard == nil {
		return 0
	}
	return f.call.guard.Version()
}

func (f fetchClient) InTheWay() bool { return f.call.lease.Pooled() && f.broker.memory.Contended() }

func (f fetchClient) Leaders(ctx context.Context) cluster.Leaders {
	return cluster.LeadersFor(f.broker.brokersFor(ctx, f.call), f.call.clientID)
}
