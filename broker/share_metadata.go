package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/share"
)

// nameHolders replaces the leaders of the topics that a client reads in a share group by the holders of their locks. A client
// that only looks like a member is served by those too, so at worst it crosses zones.
func (b *Broker) nameHolders(ctx context.Context, c *call, view *cluster.View, topics []kmsg.MetadataResponseTopic) {
	if len(view.Listed) < 2 || len(topics) == 0 || !b.sharers.Has(ctx, c.clientID) {
		return
	}
	groups := b.holder.GroupsOf(ctx, b.sharePeer(c))
	var routes []share.Route
	var routed []*kmsg.MetadataResponseTopic
	for i := range topics {
		t := &topics[i]
		if t.ErrorCode != 0 || groups[text(t.Topic)] == nil {
			continue
		}
		info, err := b.topics.Find(ctx, "", t.TopicID, int32(len(t.Partitions)-1))
		if err == nil && info != nil {
			routes = append(routes, share.Route{Topic: info, Groups: groups[text(t.Topic)]})
			routed = append(routed, t)
		}
	}
	b.holder.FindHolders(ctx, b.brokers.List(ctx), routes)
	for i, route := range routes {
		followRoute(view, route, routed[i].Partitions)
	}
}

// followRoute leaves a partition's leader if the client cannot reach its holder. A member waits either way, and any other client
// can go on.
func followRoute(view *cluster.View, route share.Route, partitions []kmsg.MetadataResponseTopicPartition) {
	for i := range min(len(partitions), len(route.Holders)) {
		if holder := view.Listed.ByID(route.Holders[i]); holder != nil {
			p := &partitions[i]
			p.Leader = holder.ID
			p.Replicas = view.Replicas(route.Topic, p.Partition, holder)
			p.ISR = p.Replicas
		}
	}
}

// sharePeer takes an address for the client's own if the operator has mapped it to a zone.
func (b *Broker) sharePeer(c *call) share.Peer {
	return share.Peer{Client: c.client(), User: c.shareUser(), OwnAddress: b.zones.Of(c.conn.clientAddr(), "") != ""}
}
