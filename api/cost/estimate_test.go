package cost

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/store"
)

// threeZones has a leader in zone a. Zone b writes 1 MB/s of each of three topics: into objects, through the log, and for
// a client of unknown zone. A fourth one is too small to be named.
func threeZones(kind string) *Cluster {
	bulk, low, far, small := store.TopicID{1}, store.TopicID{2}, store.TopicID{3}, store.TopicID{4}
	flows := &console.Flows{Ms: 1000, Total: console.Flow{Bucket: 2e6, Log: 1e6 + 1e3, UnknownZone: 1e6},
		Topics: []console.TopicFlow{{TopicID: bulk, Bucket: 1e6}, {TopicID: low, Log: 1e6},
			{TopicID: far, Bucket: 1e6, UnknownZone: 1e6}},
		Clients: []console.ClientFlow{{ClientID: "shop", Produced: 1e6}}}
	busy := &console.Usage{Store: kind, Long: console.Counts{Ms: 1000, Put: console.Requests{Count: 4}}, Flows: flows}
	c := &Cluster{LeaderID: "a", Overview: survey.Overview{MonthBytes: 1e12, BytesPerSecond: 3e6 + 1e3, Topics: []survey.TopicSize{
		{TopicID: bulk, TopicName: "bulk", BytesPerSecond: 1e6, MonthBytes: 1e12}, {TopicID: low, TopicName: "low", BytesPerSecond: 1e6},
		{TopicID: far, TopicName: "far", BytesPerSecond: 1e6}, {TopicID: small, TopicName: "small", BytesPerSecond: 1e3}}}}
	c.Nodes = []console.Node{{ID: "a", Usage: &console.Usage{Store: kind}}, {ID: "b", Usage: busy}, {ID: "c"}}
	for _, n := range c.Nodes {
		c.Brokers = append(c.Brokers, console.Broker{Name: n.ID, Zone: "zone-" + n.ID})
	}
	return c
}

func TestEachTopicPaysForItsOwnTraffic(t *testing.T) {
	e := threeZones("s3").Estimate(nil, 10)
	require.Equal(t, Bill{Cents: 27000, StorageCents: 2300, RequestCents: 5200, ZoneCents: 19000}, e.Bill)
	require.EqualValues(t, 1, e.Silent)
	var names []string
	var bills []Bill
	for _, topic := range e.Topics {
		names, bills = append(names, topic.TopicName), append(bills, topic.Bill)
	}
	require.Equal(t, []string{"low", "far", "bulk", "small"}, names)
	require.Equal(t, []Bill{{17000, 0, 1700, 16000}, {5200, 0, 1700, 3500}, {4000, 2300, 1700, 0}, {17, 0, 2, 16}}, bills)
	require.Equal(t, []Client{{"shop", "", 1e6, 0, 3500, "Add the client's subnet to `client.subnet.zone.map`."}}, e.Clients)
}

func TestDirectoryHasNoPrice(t *testing.T) {
	c := threeZones("directory")
	e := c.Estimate(nil, 10)
	require.False(t, e.Priced)
	require.Zero(t, e.Bill)
	require.EqualValues(t, 10e6, e.Items[2].Amount, "requests are still counted")
	require.Equal(t, Bill{Cents: 100_000, StorageCents: 100_000}, c.Estimate(&Prices{Storage: 1}, 10).Bill)
}

func TestDeadBytesAreBilledToNoTopic(t *testing.T) {
	c := threeZones("s3")
	before := c.Estimate(nil, 10)
	c.DeadBytes = 2e12
	e := c.Estimate(nil, 10)
	require.Contains(t, e.Items, Item{Storage, "Dead bytes not yet deleted", 2e12, 4600})
	require.EqualValues(t, 6900, e.Bill.StorageCents)
	require.Equal(t, before.Topics, e.Topics)
}

func TestTablesHaveAnItemOnlyIfThereAreAny(t *testing.T) {
	c := threeZones("s3")
	before := c.Estimate(nil, 10)
	c.TableBytes = 3e12
	e := c.Estimate(nil, 10)
	require.Equal(t, slices.Insert(before.Items, 2, Item{Storage, "Tables at their current size", 3e12, 6900}), e.Items)
	require.EqualValues(t, 9200, e.Bill.StorageCents)
	require.Equal(t, before.Topics, e.Topics)
}

func TestRetrievalFeesOfAScrubAreNotInTheBill(t *testing.T) {
	c := threeZones("s3")
	c.TableBytes = 1e12
	before := c.Estimate(nil, 10)
	c.ObjectBytes = 2e12
	e := c.Estimate(nil, 10)
	require.Equal(t, Item{Storage, "Retrieval fees of a scrub", 3e12, 3000}, e.ScrubRetrieval)
	require.Equal(t, before.Bill, e.Bill)
	require.EqualValues(t, 9000, c.Estimate(&Prices{Retrieval: 0.03}, 10).ScrubRetrieval.Cents)
}

func TestRough(t *testing.T) {
	for n, want := range map[float64]int64{-1: 0, 0.4: 0, 7.5: 8, 99.6: 100, 1249: 1200, 1e300: 1 << 53} {
		require.Equal(t, want, roundToTwoDigits(n), n)
	}
}
