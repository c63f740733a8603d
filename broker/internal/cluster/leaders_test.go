package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/store"
)

func brokersOf(racks ...string) (all []Broker) {
	for i, rack := range racks {
		all = append(all, Broker{ID: int32(1_000_001 + i), Rack: rack})
	}
	return all
}

// Each broker leads its share, and one that goes takes only that along.
func TestLeadersMoveOnlyWithTheirBroker(t *testing.T) {
	const partitions = 3000
	all := Leaders(brokersOf("", "", ""))
	topic, count := store.TopicID{7, 3}, map[int32]int{}
	for p := range int32(partitions) {
		before := all.Of(topic, p)
		count[before]++
		if after := all[1:].Of(topic, p); before != all[0].ID {
			require.Equal(t, before, after)
		}
	}
	for _, n := range count {
		require.InDelta(t, partitions/3, n, partitions/20)
	}
	require.Len(t, count, 3)
	require.Equal(t, int32(-1), Leaders(nil).Of(topic, 0))
}

func TestLeadersOfAZone(t *testing.T) {
	all := brokersOf("az1", "az10", "az1")
	for client, want := range map[string]int{
		"": 3, "app": 3, "diskless_az=": 3, "diskless_az=az7": 3,
		"diskless_az=az1": 2, "diskless_az=az1-producer-3": 2, "app,diskless_az=az10,more": 1,
	} {
		require.Len(t, LeadersFor(all, client), want, client)
	}
}
