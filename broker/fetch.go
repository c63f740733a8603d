package broker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// fetch begins when the connection's earlier responses are sent, so that no more than one waits in memory.
func (b *Broker) fetch(ctx context.Context, c *call, r *kmsg.FetchRequest) func() kmsg.Response {
	return func() kmsg.Response {
		if b.draining() {
			r.MaxWaitMillis = min(r.MaxWaitMillis, int32(drainFetchWait.Milliseconds()))
		}
		first := c.conn.consumer == nil
		if first {
			c.conn.consumer = b.reader.NewConsumer(c.conn.ended)
		}
		return b.fetchWithinQuota(c, first, &r.MaxBytes, func() *read.Response {
			c.conn.fetchDue.Store(time.Now().Add(time.Duration(r.MaxWaitMillis) * time.Millisecond).UnixNano())
			defer c.conn.fetchDue.Store(0)
			return c.conn.consumer.Fetch(ctx, fetchClient{b, c, r.Rack}, r)
		})
	}
}

// fetchWithinQuota lowers a request's maxBytes to one second of its client's quota. Kafka drops the records of a response that
// exceeds the quota; here they are sent and paid for afterwards, since reading them again may cost a GET.
func (b *Broker) fetchWithinQuota(c *call, isFirst bool, maxBytes *int32, fetch func() *read.Response) kmsg.Response {
	q, limited := b.fetchQuotas.Find(c.quotaClient())
	if !limited || c.conn.isOwn() {
		return fetch()
	}
	throttle := &c.conn.throttle
	if isFirst { // reconnecting does not cancel a debt
		throttle.charge(q, 0, b.metrics.fetchThrottled)
	}
	throttle.wait(c.conn.unmuted) // a pipelined fetch was read before the one ahead of it was charged
	*maxBytes = int32(min(int64(*maxBytes), q.Rate()))
	response := fetch()
	response.SetThrottle(throttle.charge(q, response.Size(), b.metrics.fetchThrottled))
	return response
}

// readsTransactions reports whether every node understands requests for last stable offsets.
func (b *Broker) readsTransactions() bool { return b.featureLevel() >= ops.TransactionsLevel }

// fetchClient implements read.Client.
type fetchClient struct {
	broker *Broker
	call   *call
	rack   string // client.rack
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
	return f.broker.leadersFor(ctx, f.call)
}

func (f fetchClient) Stays() bool { return f.call.conn.local || f.broker.keepsConsumer(f.call) }

func (f fetchClient) Relocation(ctx context.Context) func(*ops.TopicInfo, int32) bool {
	if f.Stays() {
		return nil
	}
	if _, settled := f.call.conn.fetchMembership.advance(f.broker.brokers.Membership()); !settled {
		return nil
	}
	relocation := f.broker.relocationFor(ctx, f.call)
	view := f.broker.viewOf(ctx, f.call)
	return func(topic *ops.TopicInfo, partition int32) bool {
		moves := relocation.moves(topic, partition)
		// Also if the leader stays: older Java clients ignore a preferred replica until an error makes them ask for metadata.
		if replica := f.preferredReplica(view, topic, partition); replica != nil && relocation.leaders != nil {
			moves = replica.Endpoint != relocation.here
		}
		if moves {
			f.broker.metrics.fetchRedirects.Inc()
		}
		return moves
	}
}
