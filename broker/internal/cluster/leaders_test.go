package cluster

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func brokersOf(racks ...string) (all []Broker) {
	for i, rack := range racks {
		listeners := map[string]Endpoint{ops.ProtocolPlaintext: {"host", int32(i)}}
		all = append(all, Broker{ID: int32(1_000_001 + i), Rack: rack, Listeners: listeners})
	}
	return all
}

func leadersFor(all []Broker, clientID string) Leaders {
	return NewView(all, ops.ProtocolPlaintext, clientID, "").Leaders
}

func topicOf(id byte, partitions int64) *ops.TopicInfo {
	return &ops.TopicInfo{TopicID: store.TopicID{id, 3}, Partitions: partitions}
}

func TestLeadersBalanceEveryTopic(t *testing.T) {
	require.Nil(t, leadersFor(nil, "").Of(topicOf(1, 1), 0))
	for _, racks := range []string{"a", "aaa", "abc", "abcabc", "aaaaabc", "abcabcabcabc"} {
		leaders := leadersFor(brokersOf(strings.Split(racks, "")...), "")
		singles := map[int32]int{}
		for id := range byte(240) {
			topic, counts := topicOf(id, 1+int64(id)), make([]int, len(leaders))
			for p := range int32(topic.Partitions) {
				counts[leaders.Of(topic, p).ID-1_000_001]++
			}
			require.LessOrEqual(t, slices.Max(counts)-slices.Min(counts), 1, "%d partitions on %s", topic.Partitions, racks)
			singles[leaders.Of(topicOf(id, 1), 0).ID]++
		}
		require.Len(t, singles, len(leaders), "topics of one partition reach every broker")
	}
}

// readersOf returns, for each broker of one zone, how many brokers of another lead some of its partitions.
func readersOf(all []Broker, writing, reading string) (counts []int) {
	topic, readers := topicOf(7, 3000), map[int32]map[int32]bool{}
	writers, others := leadersFor(all, zonePrefix+writing), leadersFor(all, zonePrefix+reading)
	for p := range int32(topic.Partitions) {
		writer := writers.Of(topic, p).ID
		if readers[writer] == nil {
			readers[writer] = map[int32]bool{}
		}
		readers[writer][others.Of(topic, p).ID] = true
	}
	for _, w := range writers {
		counts = append(counts, len(readers[w.ID]))
	}
	return counts
}

func TestZonesDividePartitionsAlike(t *testing.T) {
	equal := brokersOf(strings.Split("abbcacbacabc", "")...)
	require.Equal(t, []int{1, 1, 1, 1}, readersOf(equal, "a", "b"))
	require.Equal(t, []int{2, 2, 2}, readersOf(brokersOf(strings.Split("aaabbbb", "")...), "a", "b"))

	topic := topicOf(7, 300)
	for p := range int32(topic.Partitions) {
		leader := leadersFor(equal, "no zone").Of(topic, p)
		require.Equal(t, leader.ID, leadersFor(equal, zonePrefix+leader.Rack).Of(topic, p).ID)
	}
}

func TestLeadersOfAZone(t *testing.T) {
	all := brokersOf("az1", "az10", "az1")
	for client, want := range map[string]int{
		"": 3, "app": 3, "diskless_az=": 3, "diskless_az=az7": 3,
		"diskless_az=az1": 2, "diskless_az=az1-producer-3": 2, "app,diskless_az=az10,more": 1,
	} {
		require.Len(t, leadersFor(all, client), want, client)
	}
}

func TestReplicasAreSpreadOverTheZones(t *testing.T) {
	for _, racks := range []string{"a", "aaaa", "abc", "abcd", "abcabcabc", "aaaaabc"} {
		all := brokersOf(strings.Split(racks, "")...)
		zones := ZonesOf(all)
		for asked, want := range map[int16]int{0: max(3, len(zones)), 1: 1, 2: 2, 3: 3, 5: 5, 100: 100} {
			topic := topicOf(1, 30)
			topic.ReplicationFactor = asked
			for p := range int32(topic.Partitions) {
				leader := leadersFor(all, "").Of(topic, p)
				ids := zones.Replicas(topic, p, leader)
				require.Equal(t, leader.ID, ids[0])
				require.Len(t, slices.Compact(slices.Sorted(slices.Values(ids))), min(want, len(all)))
				seen := map[string]bool{leader.Rack: true}
				for _, id := range ids[1:min(len(ids), len(zones))] {
					rack := Leaders(all).ByID(id).Rack
					require.False(t, seen[rack], "%v of %s", ids, racks)
					require.Equal(t, leadersFor(all, zonePrefix+rack).Of(topic, p).ID, id, "it leads the partition in its zone")
					seen[rack] = true
				}
			}
		}
	}
}
