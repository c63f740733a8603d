package assignor

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// pool is a set of topics with the same subscribers. The partitions of a pool are interchangeable, so the cost of assigning a group with
// one subscription does not depend on the number of topics.
type pool struct {
	topics  []int
	members []int32 // ascending
}

// pools groups the topics into pools, sorted by ascending number of subscribers. The partitions of topics without subscribers are
// unassigned.
func (g *Group) pools() (all []*pool) {
	members := make([][]int32, len(g.Subscriptions))
	for m, s := range g.Members {
		members[s] = append(members[s], int32(m))
	}
	keys := make([][]byte, len(g.Owners)) // for each topic, the encoded indexes of the subscriptions with the topic
	for s, topics := range g.Subscriptions {
		for i := 0; i < len(topics) && len(members[s]) > 0; i++ {
			keys[topics[i]] = binary.BigEndian.AppendUint32(keys[topics[i]], uint32(s))
		}
	}
	byKey := map[string]*pool{}
	for topic, key := range keys {
		if len(key) == 0 {
			for n := range g.Owners[topic] {
				g.Owners[topic][n] = Nobody
			}
			continue
		}
		p := byKey[string(key)]
		if p == nil {
			p = &pool{}
			for s := range slices.Chunk(key, 4) {
				p.members = append(p.members, members[binary.BigEndian.Uint32(s)]...)
			}
			slices.Sort(p.members)
			byKey[string(key)] = p
			all = append(all, p)
		}
		p.topics = append(p.topics, topic)
	}
	slices.SortStableFunc(all, func(a, b *pool) int { return cmp.Compare(len(a.members), len(b.members)) })
	return all
}
