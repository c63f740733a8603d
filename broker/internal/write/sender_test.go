package write

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
)

// client is a model of a Kafka producer with records of 1 KiB.
type client struct {
	perSecond     int // records; the producer sends at most one request a millisecond
	inFlight      int
	batchRecords  int
	partitions    int
	linger        time.Duration
	transactional bool
	latency       ops.Latency
	backlog       int           // records that are due at the start
	flushEvery    int           // records; it then waits for all of them
	paced         bool          // it sends nothing during the pause that comes with a response
	roundTrip     time.Duration // delays its requests after a response
}

var (
	java    = client{perSecond: 1000, inFlight: 5, batchRecords: 16, partitions: 1, linger: 5 * time.Millisecond}
	franzGo = client{perSecond: 1000, inFlight: 5, batchRecords: 1000, partitions: 1, linger: 10 * time.Millisecond}
	flushes = client{perSecond: 10_000, inFlight: 1000, batchRecords: 1000, partitions: 1, linger: 5 * time.Millisecond, flushEvery: 200}
)

func (c client) with(change func(*client)) client {
	change(&c)
	return c
}

// javaWith returns Java's producer for so many partitions and records a second.
func javaWith(partitions, perSecond int) client {
	c := java
	c.partitions = partitions
	c.perSecond = perSecond
	return c
}

// produced counts what was acknowledged, in records.
type produced struct {
	records, slow atomic.Int64
	// waited is the sum of the nanoseconds from when each of allRecords was due until its response.
	allRecords, waited atomic.Int64
	paused             atomic.Int64 // nanoseconds
}

// clientTick is slightly more than a millisecond. At whole milliseconds, a client would wake together with the writer's timers and the
// store's responses, and the scheduler would decide which comes first.
const clientTick = time.Millisecond + time.Nanosecond

// produce runs a client on its own partitions until ctx ends.
func (l *inlineWriter) produce(ctx context.Context, c client, number int) *produced {
	var o produced
	go func() {
		var inFlight, resumesAt atomic.Int64
		s, began, sentAt, sent := &Sender{}, time.Now(), time.Now(), 0
		for sleep.For(ctx, clientTick) == nil {
			if time.Now().UnixNano() < resumesAt.Load() {
				continue
			}
			due := int(time.Since(began).Seconds()*float64(c.perSecond)) + c.backlog - sent
			if c.flushEvery > 0 && (due < c.flushEvery || inFlight.Load() > 0) {
				continue
			} else if c.flushEvery > 0 {
				due, sent = c.flushEvery, sent+due-c.flushEvery // it does not catch up
			}
			if due == 0 || inFlight.Load() == int64(c.inFlight) || due < c.batchRecords*c.partitions && time.Since(sentAt) < c.linger {
				continue
			}
			sentAt = time.Now()
			inFlight.Add(1)
			first, records := sent-c.backlog, 0
			respond := func() {
				dueAt := began.Add(time.Duration(first+records/2) * time.Second / time.Duration(c.perSecond))
				o.allRecords.Add(int64(records))
				o.waited.Add(int64(records) * int64(time.Since(dueAt)))
				var pause time.Duration
				if c.paced {
					pause = l.Pace(s)
				}
				o.paused.Add(int64(pause))
				resumesAt.Store(time.Now().Add(pause + c.roundTrip).UnixNano())
				inFlight.Add(-1)
			}
			batches := c.request(number, due, &o, func() { go respond() }) // the writer's lock is held
			for _, b := range batches {
				records += int(b.Records.Count())
			}
			sent += records
			time.Sleep(l.Add(s, batches))
		}
	}()
	return &o
}

func (c client) request(number, due int, o *produced, answered func()) []*Batch {
	var pending atomic.Int64
	batches, began := make([]*Batch, min(due, c.partitions)), time.Now()
	pending.Store(int64(len(batches)))
	records := min(due/len(batches), c.batchRecords)
	header := batchtest.Of(1, func(b *kmsg.RecordBatch) {
		b.ProducerID = 7
		b.NumRecords = int32(records)
		if c.transactional { // it would be invalid without an epoch
			b.ProducerEpoch = 0
			b.FirstSequence = 0
		}
	})
	content := append(header, make([]byte, records<<10)...)
	for i := range batches {
		batches[i] = &Batch{Log: ops.LogRef{Partition: int32(number*1000 + i)}, ClientID: fmt.Sprint("client-", number), Topic: "orders",
			Records: content, Latency: c.latency, Deadline: began.Add(time.Hour),
			Done: func(Result) {
				o.records.Add(int64(records))
				if time.Since(began) >= 100*time.Millisecond {
					o.slow.Add(int64(records))
				}
				if pending.Add(-1) == 0 {
					answered()
				}
			}}
		if c.transactional {
			batches[i].TransactionalID = "id"
		}
	}
	return batches
}

// steadyState runs clients, and returns their total records per second, and the fraction of records that waited for a PUT, once the broker
// has had time to classify the clients.
func (l *inlineWriter) steadyState(t *testing.T, clients ...client) (perSecond, slow float64) {
	ctx, cancel := context.WithCancel(t.Context())
	defer l.Close(t.Context())
	defer time.Sleep(maxDelay) // for the clients to end
	defer cancel()
	outcomes := make([]*produced, len(clients))
	for i, c := range clients {
		outcomes[i] = l.produce(ctx, c, i)
	}
	count := func() (records, slow float64) {
		for _, o := range outcomes {
			records, slow = records+float64(o.records.Swap(0)), slow+float64(o.slow.Swap(0))
		}
		return records, slow
	}
	time.Sleep(cmp.Or(l.warmUp, 8*time.Second))
	count()
	outcomes[0].allRecords.Store(0)
	outcomes[0].waited.Store(0)
	outcomes[0].paused.Store(0)
	if l.observe != nil {
		l.observe(outcomes)
	}
	time.Sleep(steadyTime)
	perSecond, slow = count()
	return perSecond / steadyTime.Seconds(), slow / perSecond
}

const steadyTime = 4 * time.Second

func TestWhoGoesThroughTheLog(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: simulates each kind of producer under load")
	}
	for name, test := range map[string]struct {
		client    client
		log       bool
		perSecond float64 // 0: it depends on how the requests fall into objects
	}{
		"Java":                  {java, true, 1000},
		"Java, ten partitions":  {javaWith(10, 5000), true, 5000},
		"Java over the budget":  {javaWith(10, 50_000), true, 16 << 10},
		"Java, single records":  {java.with(func(c *client) { c.batchRecords, c.perSecond = 1, 600 }), true, 600},
		"one request at a time": {java.with(func(c *client) { c.inFlight = 1 }), true, 1000},
		"Java, tuned":           {java.with(func(c *client) { c.batchRecords, c.linger = 1000, 100*time.Millisecond }), false, 1000},
		"Java, 500 partitions":  {java.with(func(c *client) { c.partitions = 500 }), false, 1000},
		"Java, 16 partitions":   {javaWith(16, 700), false, 700},
		"Java, a marginal rate": {javaWith(16, 375), false, 375},
		"franz-go":              {franzGo, false, 1000},
		"franz-go, wide":        {franzGo.with(func(c *client) { c.partitions = 100 }), false, 1000},
		"flushes":               {flushes, true, 10_000},
		"flushes, wide":         {flushes.with(func(c *client) { c.partitions = 100 }), true, 10_000},
		"flushes large bursts":  {flushes.with(func(c *client) { c.flushEvery = 900 }), false, 0},
		"bucket":                {java.with(func(c *client) { c.latency = ops.LatencyBucket }), false, 0},
		"low, large batches":    {franzGo.with(func(c *client) { c.latency, c.perSecond = ops.LatencyLow, 20_000 }), true, 20_000},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := newBulkWriter(defaultBudget)
				l.warmUp = 11 * time.Second // a marginal rate needs that long to exceed the limit of small writes
				if test.log {
					l.warmUp += 3 * time.Second // for two trials, and to catch up
				}
				perSecond, slow := l.steadyState(t, test.client)
				require.Equal(t, test.log && test.client.latency != ops.LatencyLow, len(l.heldBack.named) > 0, "whether it was ever tried")
				if test.perSecond > 0 {
					require.InEpsilon(t, test.perSecond, perSecond, 0.15)
				}
				require.InDelta(t, map[bool]float64{true: 0, false: 1}[test.log], slow, 0, "the share that waited for a put")
			})
		})
	}
}

const defaultBudget = 16 << 20

func TestRateIsTheBoundWithoutABudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(0)
		perSecond, _ := l.steadyState(t, java.with(func(c *client) { c.perSecond = 5000 }))
		require.Less(t, perSecond, 1000.0)
		require.Empty(t, l.HeldBack())
	})
}

func TestSteadyProducerStaysOnTheBucketAfterABacklog(t *testing.T) {
	for name, test := range map[string]struct {
		client client
		tried  bool
	}{
		"100 partitions": {java.with(func(c *client) { c.partitions, c.perSecond, c.backlog = 64, 3300, 30_000 }), false},
		"33 partitions":  {java.with(func(c *client) { c.partitions, c.perSecond, c.backlog = 33, 1100, 15_000 }), false},
		"10 partitions":  {javaWith(10, 500), true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := newBulkWriter(defaultBudget)
				l.inline.rate.limit = 1
				l.store.takes = func(put int) time.Duration {
					if put == 10 || put == 11 { // the second is the hedge
						return 3 * time.Second
					}
					return 150 * time.Millisecond
				}
				_, slow := l.steadyState(t, test.client)
				require.InDelta(t, 1, slow, 0, "the share that waited for a put")
				require.Equal(t, test.tried, len(l.heldBack.named) > 0)
			})
		})
	}
}

func TestWideProducerWithABacklogGoesThroughTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(defaultBudget)
		_, slow := l.steadyState(t, javaWith(20, 10_000))
		require.Zero(t, slow)
	})
}

func TestOnlyTheLargeBurstsOfAHeldBackProducerGoIntoObjects(t *testing.T) {
	w, s, now := newBulkWriter(defaultBudget).Writer, &Sender{}, time.Now()
	s.startTrial(1000, now)
	heldBack, _ := w.classifySender(s, requestSummary{bytes: maxBurst, large: true}, now)
	require.True(t, heldBack)
	heldBack, _ = w.classifySender(s, requestSummary{bytes: maxBurst + 1, large: true}, now)
	require.False(t, heldBack)
	heldBack, _ = w.classifySender(s, requestSummary{bytes: maxBurst / 2, large: true}, now)
	require.True(t, heldBack)
}

func TestSmallTransactionsNeverWaitForAPut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, clients := newBulkWriter(defaultBudget), make([]client, 16)
		for i := range clients {
			clients[i] = client{perSecond: 50, inFlight: 1, batchRecords: 1, partitions: 1, transactional: true}
		}
		perSecond, _ := l.steadyState(t, clients...)
		require.InEpsilon(t, 800, perSecond, 0.01)
		require.Zero(t, l.store.puts)
	})
}

func TestProducerThatIsNoFasterOnTheLogGoesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(defaultBudget)
		l.inline.rate.limit = 1
		_, slow := l.steadyState(t, franzGo.with(func(c *client) { c.inFlight, c.perSecond = 1, 100 }))
		require.InDelta(t, 1, slow, 0)
		require.NotZero(t, l.plane.inline, "it was tried")
	})
}

func TestNarrowProducerGetsItsShareOfTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(4 << 20)
		ctx, cancel := context.WithCancel(t.Context())
		l.produce(ctx, javaWith(4, 10_000), 1)
		defer time.Sleep(time.Second)
		defer cancel()
		perSecond, _ := l.steadyState(t, java.with(func(c *client) { c.perSecond = 10_000 }))
		require.InEpsilon(t, 2<<10, perSecond, 0.15)
	})
}

func TestHeldBackProducerLeavesSmallWritesTheirRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(defaultBudget)
		ctx, cancel := context.WithCancel(t.Context())
		l.produce(ctx, java.with(func(c *client) { c.perSecond = 4000 }), 1)
		time.Sleep(3 * time.Second)
		require.LessOrEqual(t, <-l.send(0, 10), inlineInterval)
		cancel()
		time.Sleep(maxDelay)
		l.Close(t.Context())
	})
}

func TestProofThatTheLogIsNeededExpires(t *testing.T) {
	w, s, now := newBulkWriter(defaultBudget).Writer, &Sender{trial: trial{pause: maxTrialPause}}, time.Now()
	s.startTrial(1000, now)
	for _, step := range []struct {
		after    time.Duration
		bytes    int
		heldBack bool
	}{{clearPassTime, 3000, true}, {50 * time.Second, 60_000, true}, {50 * time.Second, 10, true}, {20 * time.Second, 10, false}} {
		now = now.Add(step.after)
		for range step.bytes / 10 {
			w.classifySender(s, requestSummary{bytes: 10}, now)
		}
		require.Equal(t, step.heldBack, s.trial.heldBack, step)
	}
	require.Zero(t, s.trial.pause)
}

func TestHeldBackProducersAreNamedWithinBounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(defaultBudget)
		l.steadyState(t, java, franzGo.with(func(c *client) { c.perSecond = 1 }))
		named := l.HeldBack()
		require.Len(t, named, 1)
		require.Equal(t, [2]string{"client-0", "orders"}, [2]string{named[0].ClientID, named[0].Topic})
		require.InEpsilon(t, 1<<20, named[0].BytesPerSecond, 0.3)

		for i := range 3 * maxSeries {
			l.heldBack.add(fmt.Sprint(i, strings.Repeat("\xff", 1000)), "orders", 100, time.Now())
		}
		require.Len(t, l.HeldBack(), ops.MaxHeldBack)
		require.Equal(t, maxSeries+1, testutil.CollectAndCount(l.metrics.heldBack))
		time.Sleep(seriesTTL)
		require.Empty(t, l.HeldBack())
		l.heldBack.add("late", "orders", 100, time.Now())
		require.Equal(t, 2, testutil.CollectAndCount(l.metrics.heldBack))
	})
}
