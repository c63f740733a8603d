package write

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

const distantCommit = 20 * time.Millisecond

func newDistantWriter() *inlineWriter {
	l := newInlineWriter()
	l.plane.meddle = func(*ops.CommitFileRequest) error {
		time.Sleep(distantCommit)
		return nil
	}
	return l
}

// sendInWindow sends requests of one batch as librdkafka does: each takes a moment, and waits for a place among those in flight.
func (l *inlineWriter) sendInWindow(requests, window int) (slowest time.Duration) {
	var inFlight []<-chan time.Duration
	for i := range requests {
		if i >= window {
			slowest = max(slowest, <-inFlight[i-window])
		}
		time.Sleep(100 * time.Microsecond)
		inFlight = append(inFlight, l.send(0, 100))
	}
	for _, took := range inFlight[requests-window:] {
		slowest = max(slowest, <-took)
	}
	return slowest
}

func TestAFullWindowSharesOneCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newDistantWriter()
		l.sendInWindow(50, usualInFlight)
		l.verify(t)
		require.Equal(t, 50, l.plane.inline)
		require.Len(t, l.plane.files, 11, "the first request alone, and then five at a time")
	})
}

func TestASynchronousProducerWaitsForNoRefill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newDistantWriter()
		require.Equal(t, distantCommit, l.sendInWindow(20, 1))
		l.verify(t)
	})
}

func TestTheWaitForARefillIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newDistantWriter()
		require.Less(t, l.sendInWindow(usualInFlight, usualInFlight), 2*distantCommit+distantCommit/refillDivisor)
		l.verify(t)
	})
}

// commitsOf runs a client that becomes held back. The results are the records and the inline commits per second.
func commitsOf(t *testing.T, c client) (perSecond float64, commits int64) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(defaultBudget)
		var counted atomic.Int64
		l.plane.meddle = func(*ops.CommitFileRequest) error {
			counted.Add(1)
			time.Sleep(2 * time.Millisecond)
			return nil
		}
		l.observe = func([]*produced) { counted.Store(0) }
		perSecond, _ = l.steadyState(t, c)
		commits = counted.Load() / int64(steadyTime/time.Second)
	})
	return perSecond, commits
}

func TestHeldBackRequestsShareCommits(t *testing.T) {
	t.Parallel()
	steady := java.with(func(c *client) { c.perSecond = 3000 })
	const requests = 200
	perSecond, commits := commitsOf(t, steady)
	require.InEpsilon(t, 3000, perSecond, 0.05)
	require.LessOrEqual(t, commits, int64(requests/4))

	for name, impatient := range map[string]client{
		"low latency":   steady.with(func(c *client) { c.latency = ops.LatencyLow }),
		"transactional": steady.with(func(c *client) { c.transactional = true }),
		"small writes":  steady.with(func(c *client) { c.perSecond = 200 }),
	} {
		_, commits = commitsOf(t, impatient)
		require.InEpsilon(t, requests, commits, 0.05, name)
	}
}

func TestNoBacklogOrBurstLingers(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: simulates several kinds of producer under load")
	}
	t.Parallel()
	// With a commit of 2 ms, and 1 ms for each request, a round takes that much longer than its requests. Lingering would take 25 ms.
	for _, limit := range []int{1, 2, usualInFlight} {
		perSecond, _ := commitsOf(t, client{perSecond: 1_000_000, inFlight: limit, batchRecords: 8, partitions: 1, linger: java.linger})
		require.GreaterOrEqual(t, perSecond, float64(8*limit*1000/(limit+3)), "%d in flight", limit)
	}
	perSecond, _ := commitsOf(t, flushes)
	require.InEpsilon(t, flushes.perSecond, perSecond, 0.1)
}

func TestNoCommitLingersForAFullWindow(t *testing.T) {
	for _, limit := range []int{1, 2, usualInFlight} {
		synctest.Test(t, func(t *testing.T) {
			l := newBulkWriter(defaultBudget)
			fillWindow := func(partition int32) (last <-chan time.Duration) {
				for range limit {
					last = l.send(partition, 16<<10)
				}
				return last
			}
			<-fillWindow(bucketPartition)
			l.holdBack()
			require.Zero(t, <-fillWindow(0), "%d in flight", limit)
			if limit == usualInFlight {
				require.Equal(t, bulkLinger, <-l.send(0, 16<<10))
			}
		})
	}
}

// holdBack makes the sender permanently held back.
func (l *inlineWriter) holdBack() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sender.startTrial(0, time.Now())
	l.confirmTrial(l.sender, time.Now())
}

func TestAHeldBackProducerThatBeginsToFlushSeldomLingers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(defaultBudget)
		l.sender.mostRequests = usualInFlight
		l.holdBack()
		lingered := 0
		for range 200 {
			if <-l.send(0, 16<<10) >= bulkLinger {
				lingered++
			}
			time.Sleep(noLingerFor / 100)
		}
		require.Equal(t, 2, lingered)
	})
}
