package cluster

import (
	"encoding/binary"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/store"
)

// Leaders spread the clients over the brokers, and do nothing else: every broker takes and
// serves every partition.
type Leaders []Broker

// zonePrefix is how a client names its zone in its client.id.
const zonePrefix = "diskless_az="

// LeadersFor are the brokers of the client's zone, or all where it names none that has any.
// Clients write more behind the zone, so it is the longest name that fits.
func LeadersFor(all []Broker, clientID string) Leaders {
	_, said, _ := strings.Cut(clientID, zonePrefix)
	zone := ""
	for i := range all {
		if rack := all[i].Rack; len(rack) > len(zone) && strings.HasPrefix(said, rack) {
			zone = rack
		}
	}
	if zone == "" {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(m Broker) bool { return m.Rack != zone })
}

// Of is the leader of a partition, -1 without any. Each broker draws a number for it, and the
// highest wins: one that comes or goes moves only its own share.
func (l Leaders) Of(topic store.TopicID, partition int32) int32 {
	return l.highest(binary.LittleEndian.Uint64(topic[:8]) ^ mix(binary.LittleEndian.Uint64(topic[8:])+uint64(partition)))
}

// Replicas has, for each leader, the ids of all brokers with that one first: it is the preferred replica.
func (l Leaders) Replicas() map[int32][]int32 {
	replicas := make(map[int32][]int32, len(l))
	for i := range l {
		ids := make([]int32, len(l))
		for j := range ids {
			ids[j] = l[(i+j)%len(l)].ID
		}
		replicas[l[i].ID] = ids
	}
	return replicas
}

// Coordinator is the broker for a transactional ID, or for a group that has none; nil without brokers.
func (l Leaders) Coordinator(group string) *Broker { return l.ByID(l.highest(hashOf(group))) }

func hashOf(group string) uint64 {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(group)) // it never fails
	return hash.Sum64()
}

// ByID is nil if there is no such broker.
func (l Leaders) ByID(id int32) *Broker {
	for i := range l {
		if l[i].ID == id {
			return &l[i]
		}
	}
	return nil
}

func (l Leaders) highest(of uint64) int32 {
	leader, best := int32(-1), uint64(0)
	for i := range l {
		if drawn := mix(of ^ mix(uint64(l[i].ID))); leader < 0 || drawn > best {
			leader, best = l[i].ID, drawn
		}
	}
	return leader
}

// mix spreads every bit of x over all others (the finalizer of SplitMix64).
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
