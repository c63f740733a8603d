package traffic

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/store"
)

func TestReportCoversTwoPeriods(t *testing.T) {
	clock, topic := clockwork.NewFakeClock(), store.TopicID{1}
	m := NewMeter(clock, nil)
	m.Produced(Client{ID: "gone", Locality: UnknownZone}, topic, 1, 1, 0)
	clock.Advance(period)
	m.Produced(Client{ID: "near"}, topic, 30, 30, 10)
	m.Produced(Client{"far", "b", CrossZone}, topic, 200, 200, 0)
	clock.Advance(period)
	m.Fetched(Client{"far", "b", CrossZone}, topic, 400)
	m.Fetched(Client{"lost", "b", UnknownZone}, topic, 5)

	total := console.Flow{Bucket: 200, Log: 10, CrossZone: 600, UnknownZone: 5, Batches: 2}
	require.Equal(t, &console.Flows{Ms: period.Milliseconds(), Total: total, Topics: []console.TopicFlow{{TopicID: topic, Flow: total}},
		Clients: []console.ClientFlow{{ClientID: "far", Zone: "b", Produced: 200, Fetched: 400}, {ClientID: "lost", Fetched: 5}}},
		m.Report())
	require.Equal(t, 2*3, testutil.CollectAndCount(m.series), "far, lost and the rest")
}

func TestClientsCannotFillAHeartbeatOrTheMetrics(t *testing.T) {
	m := NewMeter(clockwork.NewFakeClock(), nil)
	for i := range 1000 {
		name := fmt.Sprint(i, strings.Repeat("<", 1000), "\xff")
		m.Produced(Client{name, name, CrossZone}, store.TopicID{byte(i)}, math.MaxInt32*1000, math.MaxInt32*1000, math.MaxInt32*1000)
		m.Produced(Client{"\xff\n", "", UnknownZone}, store.TopicID{byte(i)}, math.MaxInt32*1000, math.MaxInt32*1000, 0)
	}
	require.Equal(t, 2*(maxClients+1), testutil.CollectAndCount(m.series))
	text, err := json.Marshal(m.Report())
	require.NoError(t, err)
	require.Less(t, len(text), 6500, "a heartbeat has 8,192 bytes for all of the usage")
}

func TestReportListsATopicForItsBatches(t *testing.T) {
	m := NewMeter(clockwork.NewFakeClock(), nil)
	for i := range reportedTopics {
		m.Produced(Client{}, store.TopicID{1, byte(i)}, 20_000, 20_000, 0)
	}
	for range 100 {
		m.Produced(Client{}, store.TopicID{2}, 100, 100, 0)
	}
	require.Equal(t, console.TopicFlow{TopicID: store.TopicID{2}, Bucket: 10_000, Batches: 100}, m.Report().Topics[0])
}
