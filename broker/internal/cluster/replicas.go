package cluster

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/placement"
	"github.com/cpnode/cpnode/ops"
)

// defaultReplicas is what tools expect of a topic that asked for no replication factor.
const defaultReplicas = 3

// Zones has the brokers of each zone, in the order of their ranges. Any broker serves any partition, so replicas exist
// only for tools and clients that look at them.
type Zones []Leaders

// ZonesOf takes brokers that are ordered by id.
func ZonesOf(all []Broker) (zones Zones) {
	for _, b := range slices.SortedStableFunc(slices.Values(all), func(x, y Broker) int { return cmp.Compare(x.Rack, y.Rack) }) {
		if len(zones) == 0 || zones[len(zones)-1][0].Rack != b.Rack {
			zones = append(zones, nil)
		}
		zones[len(zones)-1] = append(zones[len(zones)-1], b)
	}
	return zones
}

// named returns the brokers of a zone; nil if it has none, or if name is empty.
func (z Zones) named(name string) Leaders {
	for _, zone := range z {
		if name != "" && zone[0].Rack == name {
			return zone
		}
	}
	return nil
}

// replicationFactor is the topic's requested factor, capped by the number of brokers. 0 means one replica per zone, and at
// least defaultReplicas.
func replicationFactor(asked int16, zones, brokers int) int {
	return min(cmp.Or(int(asked), max(defaultReplicas, zones)), brokers)
}

// DefaultReplicationFactor is how many replicas a topic that asks for no factor is shown with.
func DefaultReplicationFactor(brokers []Broker) int {
	return max(replicationFactor(0, len(ZonesOf(brokers)), len(brokers)), 1)
}

// Replicas begins with a partition's leader. Next come the brokers that have its range in the other zones, and then
// the neighbors of all these.
func (z Zones) Replicas(topic *ops.TopicInfo, partition int32, leader *Broker) []int32 {
	brokers := 0
	for _, zone := range z {
		brokers += len(zone)
	}
	ids := append(make([]int32, 0, replicationFactor(topic.ReplicationFactor, len(z), brokers)), leader.ID)
	position := placement.Position(topic.TopicID, partition, topic.Partitions)
	home := slices.IndexFunc(z, func(zone Leaders) bool { return zone[0].Rack == leader.Rack })
	for step := 0; len(ids) < cap(ids); step++ {
		for i := 1; i <= len(z) && len(ids) < cap(ids); i++ {
			zone := z[(home+i)%len(z)]
			b := &zone[(placement.Range(position, len(zone))+step)%len(zone)]
			if step < len(zone) && b.ID != leader.ID {
				ids = append(ids, b.ID)
			}
		}
	}
	return ids
}
