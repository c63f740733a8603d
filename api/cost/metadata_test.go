package cost

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/store"
)

// withManyBatches has a leader in zone a, and a stateless broker in zone b that writes three topics. In 10 s, the broker has exchanged
// 10 MB with the leader, and the leader 5 MB with each follower.
func withManyBatches() *Cluster {
	keyed := store.TopicID{1}
	logs := store.TopicID{2}
	bulk := store.TopicID{3}
	usage := func(bytes map[string]int64) *console.Usage {
		return &console.Usage{Store: "s3", Long: console.Counts{Ms: 10_000}, Metadata: &console.MetadataTraffic{ByNode: bytes}}
	}
	broker := usage(map[string]int64{"a": 10e6, "b": 500e6})
	broker.Flows = &console.Flows{Ms: 1000, Total: console.Flow{Bucket: 30e6, Batches: 20_000}, Topics: []console.TopicFlow{
		{TopicID: keyed, Bucket: 6e6, Batches: 15_000},
		{TopicID: logs, Bucket: 9e6, Batches: 4500},
		{TopicID: bulk, Bucket: 15e6, Batches: 500},
	}}
	c := &Cluster{LeaderID: "a", Overview: survey.Overview{Topics: []survey.TopicSize{
		{TopicID: bulk, TopicName: "bulk"}, {TopicID: logs, TopicName: "logs"}, {TopicID: keyed, TopicName: "keyed"},
	}}}
	c.Nodes = []console.Node{
		{ID: "a", Zone: "zone-a", Usage: usage(map[string]int64{"b": 5e6, "c": 5e6})},
		{ID: "b", Zone: "zone-b", Usage: usage(nil)},
		{ID: "c", Zone: "zone-c", Usage: usage(nil)},
	}
	c.Brokers = []console.Broker{{Name: "x", Diskless: true, Zone: "zone-b", Usage: broker}}
	return c
}

func TestMetadataIsTheMeasuredTrafficBetweenZones(t *testing.T) {
	for name, test := range map[string]struct {
		change         func(c *Cluster)
		bytesPerSecond float64
	}{
		"traffic within a zone is free":                   {func(*Cluster) {}, 2e6},
		"a follower shares the leader's zone":             {func(c *Cluster) { c.Nodes[2].Zone = "zone-a" }, 1.5e6},
		"a broker without a zone is in a zone of its own": {func(c *Cluster) { c.Brokers[0].Zone = "" }, 52e6},
		"an unknown node is in another zone":              {func(c *Cluster) { c.Brokers[0].Usage.Metadata.ByNode[""] = 10e6 }, 3e6},
		"a process reports no traffic":                    {func(c *Cluster) { c.Nodes[0].Usage.Metadata = nil }, 1e6},
	} {
		c := withManyBatches()
		test.change(c)
		e := c.Estimate(nil, 10)
		want := Item{
			Cause: Zones, Title: "Cross-zone metadata",
			Amount: roundToTwoDigits(test.bytesPerSecond * Month.Seconds()), Cents: cents(ListPrices().OfZones(test.bytesPerSecond)),
		}
		require.Contains(t, e.Items, want, name)
		require.Equal(t, want.Cents, e.Bill.ZoneCents, name)
	}
}

func TestTopicsPayForMetadataByTheirBatches(t *testing.T) {
	e := withManyBatches().Estimate(nil, 10)
	require.Equal(t, []TopicBatches{{"keyed", 15_000, 400, 7800, batchesRemedy}, {"logs", 4500, 2000, 2300, batchesRemedy}}, e.MostBatches)
	zoneCents := map[string]int64{}
	for _, topic := range e.Topics {
		zoneCents[topic.TopicName] = topic.Bill.ZoneCents
	}
	require.Equal(t, map[string]int64{"keyed": 7800, "logs": 2300, "bulk": 260}, zoneCents)
	require.Equal(t, e.MostBatches[:1], withManyBatches().Estimate(nil, 1).MostBatches)
}

func TestBatchesWithinOneZoneNeedNoRemedy(t *testing.T) {
	c := withManyBatches()
	for i := range c.Nodes {
		c.Nodes[i].Zone = "zone-b"
	}
	require.Empty(t, c.Estimate(nil, 10).MostBatches)
}
