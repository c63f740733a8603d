package share

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
)

const (
	// routeTimeout bounds the reads of pins for one Metadata request.
	routeTimeout = time.Second
	// maxRoutedGroups bounds the groups whose pins are read for one topic.
	maxRoutedGroups = 8
)

// Peer is what a broker knows of the sender of a request.
type Peer struct {
	Client group.Client
	User   group.Viewer // zero unless it has authenticated
	// OwnAddress says that Client.Host is the client's own. Otherwise it may be a proxy's, and differ from broker to broker.
	OwnAddress bool
}

// GroupsOf returns, by topic, the share groups in which a client may be a member. Metadata names no member, so this goes by the
// client id, the user, the address and the subscription. If members have the client's address, only their groups count.
func (h *Holder) GroupsOf(ctx context.Context, peer Peer) map[string][]string {
	candidates := h.members(ctx).byClientID[peer.Client.ID]
	here := map[string][]string{}
	elsewhere := map[string][]string{}
	for _, e := range candidates {
		switch {
		case e.User != group.Viewer{} && e.User != peer.User:
		case e.Client.Host == peer.Client.Host || h.hasSessionFrom(e, peer.Client.Host):
			e.addTo(here)
		case !peer.OwnAddress:
			e.addTo(elsewhere)
		}
	}
	for topic, groups := range elsewhere {
		if here[topic] == nil {
			here[topic] = groups
		}
	}
	return here
}

// hasSessionFrom recognizes a member that reaches this broker from another address than its coordinator.
func (h *Holder) hasSessionFrom(e enrolment, host string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	m := h.member(e.groupID, e.ID)
	return m != nil && m.peer.Client.Host == host
}

func (e enrolment) addTo(groupsByTopic map[string][]string) {
	for _, topic := range e.Topics {
		if groups := groupsByTopic[topic]; len(groups) < maxRoutedGroups && !slices.Contains(groups, e.groupID) {
			groupsByTopic[topic] = append(groups, e.groupID)
		}
	}
}

// Route is a topic that a client reads in some share groups.
type Route struct {
	Topic  *ops.TopicInfo
	Groups []string
	// Holders has the id of a broker for each partition. FindHolders fills it.
	Holders []int32
}

// FindHolders names the holder of each partition: its leader among all brokers, unless another broker has it pinned. Clients drop
// their acknowledgements as soon as Metadata names another broker, so a pin of any of the groups wins.
func (h *Holder) FindHolders(ctx context.Context, brokers []cluster.Broker, routes []Route) {
	if len(brokers) == 0 {
		return
	}
	leaders := cluster.Holders(brokers)
	for i := range routes {
		r := &routes[i]
		for partition := range int32(r.Topic.Partitions) {
			r.Holders = append(r.Holders, leaders.Of(r.Topic, partition).ID)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, routeTimeout)
	defer cancel()
	for _, r := range routes {
		for _, id := range r.Groups {
			h.followPins(ctx, r, id, leaders)
		}
	}
}

// followPins leaves the leaders if the rows cannot be read. A member that is sent to the wrong broker asks again.
func (h *Holder) followPins(ctx context.Context, r Route, groupID string, leaders cluster.Leaders) {
	keys := make([]ops.SharePartition, len(r.Holders))
	for i := range keys {
		keys[i] = ops.SharePartition{GroupID: groupID, TopicID: r.Topic.TopicID, Partition: int32(i)}
	}
	for some := range slices.Chunk(keys, h.config.Limits.Items) {
		stored, err := h.plane.GetSharePartitions(ctx, &ops.GetSharePartitionsRequest{Partitions: some}, api.Stale())
		if err != nil {
			return
		}
		for i, key := range some {
			if pin := stored.Partitions[i].Pin; pin.Excludes(leaders.Of(r.Topic, key.Partition).ID) {
				r.Holders[key.Partition] = pin.BrokerID
			}
		}
	}
}
