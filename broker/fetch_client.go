package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/clientlib"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/share"
	"github.com/cpnode/cpnode/broker/internal/traffic"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// fetchClient implements read.Client and share.Client, through which the read path asks about the sender of a fetch.
type fetchClient struct {
	broker *Broker
	call   *call
	rack   string // client.rack
}

func (f fetchClient) Resolve(ctx context.Context, name string, id store.TopicID, partition int32) (*ops.TopicInfo, int16) {
	info, code := f.broker.partition(ctx, f.call, name, id, partition)
	if code == kerr.UnknownTopicID.Code && f.call.conn.readsTrash {
		return f.broker.topicInTrash(ctx, id)
	}
	return info, code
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

// InTheWay reports whether the request holds memory while other requests wait for some.
func (f fetchClient) InTheWay() bool { return f.call.lease.Pooled() && f.broker.memory.Contended() }

func (f fetchClient) Leaders(ctx context.Context) cluster.Leaders {
	return f.broker.leadersFor(ctx, f.call)
}

// Stays reports whether the consumer is served here instead of being redirected.
func (f fetchClient) Stays() bool { return f.call.conn.local || f.broker.keepsConsumer(f.call) }

// Relocation returns a function that tells which partitions the consumer is to fetch elsewhere, once after each change of the
// brokers. Otherwise it returns nil.
func (f fetchClient) Relocation(ctx context.Context) func(*ops.TopicInfo, int32) bool {
	if f.Stays() {
		return nil
	}
	if _, settled := f.call.conn.fetchMembership.Advance(f.broker.brokers.Membership()); !settled {
		return nil
	}
	relocation := f.broker.relocationFor(ctx, f.call)
	view := f.broker.viewOf(ctx, f.call)
	return func(topic *ops.TopicInfo, partition int32) bool {
		moves := relocation.Moves(topic, partition)
		// Also if the leader stays: older Java clients ignore a preferred replica until an error makes them ask for metadata.
		if replica := f.preferredReplica(view, topic, partition); replica != nil && relocation.Leaders != nil {
			moves = replica.Endpoint != relocation.Here
		}
		if moves {
			f.broker.metrics.fetchRedirects.Inc()
		}
		return moves
	}
}

// preferredReplica returns the broker in the consumer's client.rack that should serve a partition (KIP-392), or nil.
// Java fetches from the leader again if that broker is not among the replicas, so it would never get a record.
func (f fetchClient) preferredReplica(view *cluster.View, topic *ops.TopicInfo, partition int32) *cluster.Broker {
	if cluster.NamesZone(f.call.clientID) {
		return nil
	}
	return view.ReplicaIn(f.rack, topic, partition)
}

// PreferredReplicas implements read.Client.
func (f fetchClient) PreferredReplicas(ctx context.Context) func(*ops.TopicInfo, int32) *cluster.Broker {
	if f.rack == "" || f.rack == f.broker.config.Rack {
		return nil
	}
	view := f.broker.recentViewOf(ctx, f.call)
	return func(topic *ops.TopicInfo, partition int32) *cluster.Broker {
		return f.preferredReplica(view, topic, partition)
	}
}

// Counter implements read.Client.
func (f fetchClient) Counter(ctx context.Context) func(*ops.TopicInfo, int) {
	client := f.broker.trafficClient(ctx, f.call, f.rack)
	return func(topic *ops.TopicInfo, bytes int) {
		f.call.auditUse(access.AuditRead, topic.TopicName)
		f.broker.byTopic.Fetched(topic.TopicName, bytes)
		if client.Locality != traffic.Local {
			f.broker.meter.Fetched(client, topic.TopicID, bytes)
		}
	}
}

// Peer implements share.Client.
func (f fetchClient) Peer() share.Peer { return f.broker.sharePeer(f.call) }

// keepsConsumer reports whether a draining broker serves a fetch instead of redirecting it.
func (b *Broker) keepsConsumer(c *call) bool {
	if !b.isDraining() {
		return false
	}
	if c.needs(clientlib.RedirectInDrain) {
		return b.behindBalancer(c)
	}
	c.conn.kept.Store(true)
	return true
}
