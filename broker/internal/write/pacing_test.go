package write

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

// wideJava keeps up through the bucket, with five requests for each object.
var wideJava = client{perSecond: 2000, inFlight: 5, batchRecords: 16, partitions: 64, linger: java.linger}

// pacedRun is what clients have achieved in simulated time.
type pacedRun struct {
	meanWait, paused time.Duration // of the first client
	puts             int
}

func runPaced(t *testing.T, put time.Duration, paced bool, clients ...client) (run pacedRun) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(defaultBudget)
		l.store.takes = func(int) time.Duration { return put }
		clients[0].paced = paced
		var first *produced
		l.observe = func(outcomes []*produced) { first = outcomes[0] }
		l.steadyState(t, clients...)
		run.paused = time.Duration(first.paused.Load())
		run.meanWait = time.Duration(first.waited.Load() / first.allRecords.Load())
		run.puts = l.store.heal()
	})
	return run
}

func TestPacedRecordsWaitLessForAsManyPuts(t *testing.T) {
	t.Parallel()
	for put, most := range map[time.Duration]time.Duration{100 * time.Millisecond: 260, 5 * time.Millisecond: 170} {
		plain := runPaced(t, put, false, wideJava)
		paced := runPaced(t, put, true, wideJava)
		require.Greater(t, plain.meanWait, 300*time.Millisecond)
		require.Less(t, paced.meanWait, most*time.Millisecond)
		require.LessOrEqual(t, paced.puts, plain.puts)
	}
}

func viaBucket(c *client) { c.latency = ops.LatencyBucket }

func TestNoBacklogOrFlushIsPaced(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: simulates several kinds of producer under load")
	}
	t.Parallel()
	for name, c := range map[string]client{
		"a backlog":              java.with(func(c *client) { c.perSecond = 3000 }),
		"a backlog, one request": java.with(func(c *client) { c.inFlight = 1 }).with(viaBucket),
		"a backlog, the bucket":  java.with(viaBucket),
		"a wide backlog":         client{perSecond: 100_000, inFlight: 5, batchRecords: 16, partitions: 8}.with(viaBucket),
		"flushes":                flushes,
		"flushes, the bucket":    flushes.with(viaBucket),
		"low latency":            wideJava.with(func(c *client) { c.latency = ops.LatencyLow }),
	} {
		require.Zero(t, runPaced(t, 100*time.Millisecond, true, c).paused, name)
	}
}

func TestADistantProducerIsPacedToArriveInTime(t *testing.T) {
	t.Parallel()
	distant := wideJava.with(func(c *client) { c.roundTrip = 60 * time.Millisecond })
	// The second producer keeps an object open, which a late request would miss.
	neighbor := client{perSecond: 20, inFlight: 1000, batchRecords: 16, partitions: 1}.with(viaBucket)
	run := runPaced(t, 100*time.Millisecond, true, distant, neighbor)
	require.Positive(t, run.paused)
	require.Less(t, run.meanWait, 270*time.Millisecond)
}

func TestNobodyIsPacedWhileObjectsFillUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(0)
		paced := new(Sender)
		paced.rounds.ended[0].verdict = roundKeptUp
		l.store.takes = func(int) time.Duration { return 0 }
		<-l.send(bucketPartition, 10)
		require.Equal(t, l.config.CommitInterval-paceLead, l.Pace(paced))
		<-l.send(bucketPartition, fullBytes)
		require.Zero(t, l.Pace(paced))
	})
}
