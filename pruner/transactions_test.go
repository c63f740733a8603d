package pruner

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

// begin opens a transaction, and returns the request that commits it.
func (c *cluster) begin(id string, timeout time.Duration) *ops.EndTransactionRequest {
	p, err := c.InitProducer(c.t.Context(), &ops.InitProducerRequest{TransactionalID: id, TimeoutMs: int32(timeout.Milliseconds()), ProducerID: -1, ProducerEpoch: -1})
	require.NoError(c.t, err)
	end := &ops.EndTransactionRequest{TransactionalID: id, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Commit: true}
	c.beginAgain(end)
	return end
}

func (c *cluster) beginAgain(p *ops.EndTransactionRequest) {
	added, err := c.AddToTransaction(c.t.Context(), &ops.AddToTransactionRequest{TransactionalID: p.TransactionalID, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch})
	require.NoError(c.t, err)
	require.Equal(c.t, ops.None, added.Error)
	p.Number = added.Number
	_, err = c.ListTransactions(c.t.Context(), &ops.ListTransactionsRequest{}) // after which stale reads see it
	require.NoError(c.t, err)
}

func (c *cluster) end(r *ops.EndTransactionRequest) ops.Code {
	ended, err := c.EndTransaction(c.t.Context(), r)
	require.NoError(c.t, err)
	return ended.Error
}

// aborter has a monotonic clock that stands still until the test moves it.
func (c *cluster) aborter() (run func() int64, monotonic *time.Time) {
	config := DefaultConfig()
	config.TopicsPerPage = 2
	a, monotonic := NewTransactionAborter(c, config, c.deps), new(time.Unix(1, 0))
	a.monotonic = func() time.Time { return *monotonic }
	return func() int64 {
		totals, err := a.RunOnce(c.t.Context())
		require.NoError(c.t, err)
		return totals.Aborted
	}, monotonic
}

func TestTransactionsAreAbortedAtTheirTimeout(t *testing.T) {
	c := newCluster(t)
	patient := c.begin("patient", time.Hour)
	var short *ops.EndTransactionRequest
	for i := range 5 {
		short = c.begin(fmt.Sprint("short-", i), time.Minute)
	}
	run, _ := c.aborter()
	c.clock.Advance(time.Minute - time.Millisecond)
	require.Zero(t, run())
	c.clock.Advance(time.Millisecond)
	require.EqualValues(t, 5, run())
	require.Equal(t, ops.ProducerFenced, c.end(short))
	require.Equal(t, ops.None, c.end(patient))
}

func TestTimeoutsAreMonotonicWhileClocksAreInDoubt(t *testing.T) {
	c := newCluster(t)
	c.deps.KnowsAge = func(time.Duration) bool { return false }
	p := c.begin("t", time.Minute)
	run, monotonic := c.aborter()
	c.clock.Advance(time.Hour)
	require.Zero(t, run())

	*monotonic = monotonic.Add(59 * time.Second)
	require.Equal(t, ops.None, c.end(p))
	c.beginAgain(p)
	require.Zero(t, run())
	*monotonic = monotonic.Add(59 * time.Second)
	require.Zero(t, run(), "the next transaction has its own time")
	*monotonic = monotonic.Add(time.Second)
	require.EqualValues(t, 1, run())
}

func TestANewLeaderDoesNotBeginATimeoutAgain(t *testing.T) {
	c := newCluster(t)
	c.deps.KnowsAge = func(time.Duration) bool { return false }
	c.begin("t", time.Minute)
	a := NewTransactionAborter(c, DefaultConfig(), c.deps)
	ctx, stop := context.WithCancel(t.Context())
	a.monotonic = func() time.Time {
		stop()
		return time.Unix(1, 0)
	}
	a.Watch(ctx)

	a.monotonic = func() time.Time { return time.Unix(61, 0) }
	totals, err := a.RunOnce(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 1, totals.Aborted)
}

func TestUnusedTransactionalIDsExpire(t *testing.T) {
	c, config := newCluster(t), DefaultConfig()
	for i := range 7 {
		require.Equal(t, ops.None, c.end(c.begin(fmt.Sprint("idle-", i), time.Minute)))
	}
	c.begin("open", time.Minute)
	c.clock.Advance(config.TransactionalIDExpiration + time.Second)
	require.Equal(t, ops.None, c.end(c.begin("recent", time.Minute)))
	totals, err := NewTransactionExpirer(c, config, c.deps).RunOnce(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 7, totals.Removed)
}
