package cluster

import (
	"cmp"
	"context"
	"hash/fnv"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/placement"
	"github.com/cpnode/cpnode/ops"
)

// Leaders assigns partitions and groups to brokers. That only spreads the clients: every broker accepts writes and reads for
// every partition.
type Leaders []Broker

// interleaved orders the brokers of all zones by the midpoint of the partition range that each leads in its own zone. With
// zones of equal size, a broker's range in this order lies inside its zonal range. So clients without a zone add no partition
// to any broker.
func interleaved(all []Broker) Leaders {
	size := map[string]int{}
	rank := make(map[int32]int, len(all))
	for i := range all {
		rank[all[i].ID] = size[all[i].Rack]
		size[all[i].Rack]++
	}
	middle := func(b *Broker) float64 { return (float64(rank[b.ID]) + 0.5) / float64(size[b.Rack]) }
	return slices.SortedFunc(slices.Values(all), func(x, y Broker) int {
		return cmp.Or(cmp.Compare(middle(&x), middle(&y)), cmp.Compare(x.Rack, y.Rack))
	})
}

// Of is the leader of a partition; nil without brokers. Each broker has an equal range, so every zone divides the
// partitions alike, and an object is read by few brokers. The price is that one change moves about half of them.
func (l Leaders) Of(topic *ops.TopicInfo, partition int32) *Broker {
	if len(l) == 0 {
		return nil
	}
	return &l[placement.Range(placement.Position(topic.TopicID, partition, topic.Partitions), len(l))]
}

// Coordinator is the broker for a transactional ID, or for a group that has none; nil without brokers.
func (l Leaders) Coordinator(group string) *Broker { return l.ByID(l.rendezvous(hashOf(group))) }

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

// rendezvous picks a broker by rendezvous hashing, so a broker that joins or leaves moves only its own share.
func (l Leaders) rendezvous(of uint64) int32 {
	leader := int32(-1)
	best := uint64(0)
	for i := range l {
		if score := placement.Mix(of ^ placement.Mix(uint64(l[i].ID))); leader < 0 || score > best {
			leader = l[i].ID
			best = score
		}
	}
	return leader
}

// Leaders are those of clients without a zone, if all brokers have their listener.
func (r *Registry) Leaders(ctx context.Context) Leaders { return interleaved(r.List(ctx)) }

// Holders are the brokers whose leader of a partition holds its locks for share groups. They are all of the given ones,
// which are ordered by id, whatever their zones and listeners.
func Holders(brokers []Broker) Leaders { return interleaved(brokers) }
