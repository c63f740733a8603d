package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// View is the brokers as one client sees them.
type View struct {
	// All are the brokers in service that have the client's listener, with their addresses for it, ordered by id.
	All Leaders
	// Listed has one broker for each address, ordered by id. A client cannot choose among those behind an address, and
	// librdkafka before 2.10 takes them for one broker.
	Listed Leaders
	// Zone is the client's; empty if that is unknown. It may have no broker.
	Zone string
	// Leaders are the listed brokers of that zone, or all if it has none, in the order of their ranges.
	Leaders Leaders

	zones  Zones   // of Listed
	absent []int32 // the ids of the nodes that are not in All; the newest first, because older ones may have been replaced
}

// NewView takes brokers that are ordered by id. A zone in the client ID takes precedence over the zone argument.
func NewView(brokers []Broker, listener, clientID, zone string) *View {
	v := &View{Zone: zone}
	places := map[Endpoint]int{}
	for _, b := range brokers {
		if b.Endpoint = b.Listeners[listener]; b.Endpoint == (Endpoint{}) {
			continue
		}
		v.All = append(v.All, b)
		at, shared := places[b.Endpoint]
		if !shared {
			places[b.Endpoint] = len(v.Listed)
			v.Listed = append(v.Listed, b)
			continue
		}
		v.Listed[at].ID = sharedID(b.Endpoint)
		if v.Listed[at].Rack != b.Rack {
			v.Listed[at].Rack = ""
		}
	}
	if len(v.All) == 1 && v.All[0].sharedBefore[v.All[0].Endpoint] { // the last one behind a load balancer
		v.Listed[0].ID = sharedID(v.Listed[0].Endpoint)
	}
	slices.SortFunc(v.Listed, func(x, y Broker) int { return cmp.Compare(x.ID, y.ID) })
	if named := zoneIn(clientID, brokers); named != "" {
		v.Zone = named
	}
	v.zones = ZonesOf(v.Listed)
	if v.Leaders = v.zones.named(v.Zone); v.Leaders == nil {
		v.Leaders = interleaved(v.Listed)
	}
	return v
}

// WithNodes tells the view of the nodes' broker ids, in service or not, and returns it. A node that is away still counts as a
// replica, as in Kafka. Otherwise each restart would lower the replication factor, and declarative tools would try to raise it.
func (v *View) WithNodes(ids []int32) *View {
	for _, id := range slices.Backward(ids) {
		if v.All.ByID(id) == nil {
			v.absent = append(v.absent, id)
		}
	}
	return v
}

// Leader is the broker that Metadata names for a partition. It is nil without brokers.
func (v *View) Leader(topic *ops.TopicInfo, partition int32) *Broker {
	return v.Leaders.Of(topic, partition)
}

// The IDs of shared addresses lie above those that the control plane gives to brokers.
const firstSharedID, sharedIDs = 1_100_000_000, 1_000_000_000

// sharedID stays the same while the brokers behind an address come and go. librdkafka fails the requests to a broker that is
// no longer listed, and with them a transaction. A consumer of kafkajs can end if the ID of its bootstrap address changes.
func sharedID(e Endpoint) int32 {
	return firstSharedID + int32(hashOf(fmt.Sprint(e.Host, ":", e.Port))%sharedIDs)
}

// IsSharedID reports whether an ID is that of a shared address, and not of one broker.
func IsSharedID(id int32) bool { return id >= firstSharedID }

// ByID returns a broker that is in service or listed; nil if there is none.
func (v *View) ByID(id int32) *Broker { return cmp.Or(v.All.ByID(id), v.Listed.ByID(id)) }

// Knows reports whether a broker is in service, listed, or that of a node which is away.
func (v *View) Knows(id int32) bool { return v.ByID(id) != nil || slices.Contains(v.absent, id) }

// zonePrefix is how a client names its zone in its client.id.
const zonePrefix = "diskless_az="

// zoneIn returns the zone that a client ID names. Clients append suffixes to their ID, so the longest rack that is a prefix
// wins. If no rack matches, it returns the whole rest of the ID.
func zoneIn(clientID string, brokers []Broker) (zone string) {
	_, suffix, _ := strings.Cut(clientID, zonePrefix)
	for i := range brokers {
		if rack := brokers[i].Rack; len(rack) > len(zone) && strings.HasPrefix(suffix, rack) {
			zone = rack
		}
	}
	if zone == "" {
		return suffix
	}
	return zone
}

// NamesZone reports whether a client ID names a zone, which takes precedence over all other ways to determine it.
func NamesZone(clientID string) bool { return zoneIn(clientID, nil) != "" }

// Listing returns the entry of Listed that represents a broker of All; nil for nil.
func (v *View) Listing(b *Broker) *Broker {
	if b == nil {
		return nil
	}
	return &v.Listed[slices.IndexFunc(v.Listed, func(listed Broker) bool { return listed.Endpoint == b.Endpoint })]
}

// SameAddress reports whether both brokers are in service, and the client cannot choose between them.
func (v *View) SameAddress(id, other int32) bool {
	a := v.All.ByID(id)
	b := v.All.ByID(other)
	return a != nil && b != nil && a.Endpoint == b.Endpoint
}

// AssignedReplicas returns the list that a client has named for a partition. It is nil if there is none, while one of its brokers
// is not in service, and if the topic is by now shown with another number of replicas. The caller must not change it.
func (v *View) AssignedReplicas(topic *ops.TopicInfo, partition int32) []int32 {
	at, found := slices.BinarySearchFunc(topic.Replicas, partition, func(list store.ReplicaList, partition int32) int {
		return cmp.Compare(list.Partition, partition)
	})
	if !found {
		return nil
	}
	ids := topic.Replicas[at].Brokers
	hasLeft := func(id int32) bool { return v.ByID(id) == nil }
	if len(ids) != v.ReplicationFactor(topic.ReplicationFactor) || slices.ContainsFunc(ids, hasLeft) {
		return nil
	}
	return ids
}

// Replicas are the assigned replicas of a partition, which need not include its leader. Without those, the leader comes first, and
// brokers that are not listed complete the replication factor, as replicas that are offline do in Kafka.
func (v *View) Replicas(topic *ops.TopicInfo, partition int32, leader *Broker) []int32 {
	if assigned := v.AssignedReplicas(topic, partition); assigned != nil {
		return slices.Clone(assigned)
	}
	ids := v.zones.Replicas(topic, partition, leader)
	factor := v.ReplicationFactor(topic.ReplicationFactor)
	for i := 0; i < len(v.All) && len(ids) < factor; i++ {
		if id := v.All[i].ID; !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return append(ids, v.absent[:min(factor-len(ids), len(v.absent))]...)
}

// ReplicationFactor is how many replicas a topic is shown with. Absent nodes count only towards a factor that was asked for, so that
// the others follow a cluster that has shrunk.
func (v *View) ReplicationFactor(asked int16) int {
	brokers := len(v.All)
	if asked > 0 {
		brokers += len(v.absent)
	}
	return replicationFactor(asked, len(v.zones), brokers)
}

// FullReplicationFactor is what ReplicationFactor will be once all nodes are back.
func (v *View) FullReplicationFactor(asked int16) int {
	return replicationFactor(asked, len(v.zones), len(v.All)+len(v.absent))
}

// ReplicaIn returns the replica of a partition in a zone; nil if it has none there.
func (v *View) ReplicaIn(zone string, topic *ops.TopicInfo, partition int32) *Broker {
	replica := v.zones.named(zone).Of(topic, partition)
	if assigned := v.AssignedReplicas(topic, partition); replica != nil && assigned != nil {
		return v.assignedIn(assigned, replica, v.Leader(topic, partition))
	}
	if replica == nil || v.ReplicationFactor(topic.ReplicationFactor) >= len(v.zones) {
		return replica
	}
	if slices.Contains(v.Replicas(topic, partition, v.Leaders.Of(topic, partition)), replica.ID) {
		return replica
	}
	return nil
}

// assignedIn returns a broker in the zone of usual from which a consumer can fetch: that one if it is the leader or among the
// assigned replicas, and otherwise one of these; nil if the zone has none.
func (v *View) assignedIn(assigned []int32, usual, leader *Broker) *Broker {
	if usual.ID == leader.ID || slices.Contains(assigned, usual.ID) {
		return usual
	}
	for _, id := range assigned {
		if b := v.Listed.ByID(id); b != nil && b.Rack == usual.Rack {
			return b
		}
	}
	return nil
}

// HasZone reports whether a broker is in that zone.
func (v *View) HasZone(zone string) bool {
	return slices.ContainsFunc(v.All, func(b Broker) bool { return b.Rack == zone })
}

// SpansZones reports whether the brokers are in more than one zone.
func (v *View) SpansZones() bool {
	return slices.ContainsFunc(v.All, func(b Broker) bool { return b.Rack != v.All[0].Rack })
}
