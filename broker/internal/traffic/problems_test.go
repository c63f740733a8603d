package traffic

import (
	"fmt"
	"testing"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/store"
)

func TestProblemsAreReportedForTwoPeriods(t *testing.T) {
	clock := clockwork.NewFakeClock()
	p := NewProblems(clock, nil)
	p.Rejected("gone", Schema)
	clock.Advance(period)
	p.Rejected("orders", Schema)
	p.Throttled("shop\xff", "Fetch", 1500)
	clock.Advance(period)
	p.Rejected("orders", Schema)
	p.Rejected("orders", TooLarge)
	require.Equal(t, console.ClientProblems{
		Rejected:  []console.Rejection{{Topic: "orders", Reason: "schema", Batches: 2}, {Topic: "orders", Reason: "too_large", Batches: 1}},
		Throttled: []console.Throttling{{User: label("shop\xff", maxUser), Request: "Fetch", Ms: 1500}},
	}, p.Report())
	require.Equal(t, 2, testutil.CollectAndCount(p.throttled))
	clock.Advance(2 * period)
	require.Zero(t, p.Report())
}

func TestProblemSeriesAreBounded(t *testing.T) {
	clock := clockwork.NewFakeClock()
	p := NewProblems(clock, nil)
	for i := range maxProblemSeries + 7 {
		p.Throttled(fmt.Sprint(i), "Produce", 1000)
	}
	require.Equal(t, maxProblemSeries+1, testutil.CollectAndCount(p.throttled))
	require.Len(t, p.Report().Throttled, maxProblemSeries+1)
	require.Equal(t, console.IncompleteProblems{Throttled: true}, p.Report().Incomplete)
	clock.Advance(problemIdleTime)
	require.Zero(t, p.Report())
	require.EqualValues(t, 7, testutil.ToFloat64(p.throttled), "only the series without a name stays")
}

func TestFailedRecordsOfManyGroupsAreAllReported(t *testing.T) {
	p := NewProblems(clockwork.NewFakeClock(), nil)
	for i := range 9 {
		p.Failed(fmt.Sprint("group-", i), store.TopicID{1}, "rejected", 1)
		p.Failed(fmt.Sprint("group-", i), store.TopicID{1}, "dead_lettered", 1)
	}
	require.Len(t, p.Report().Failed, 18)
	require.Zero(t, p.Report().Incomplete)
}
