package write

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/sessions"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

const clusterBudget = 4 << 20

// sharing is writers whose real heartbeats reach the real sessions of a leader. Its state takes every broker.
type sharing struct {
	t       *testing.T
	ctx     context.Context
	brokers []*inlineWriter
	leader  atomic.Pointer[sessions.Sessions]
	ids     atomic.Int32
	beats   atomic.Int64
	demands atomic.Int64 // heartbeats with one
}

func (*sharing) Events() uint64 { return 0 }

func (*sharing) Leading() bool { return true }

func (*sharing) ConfirmLeadership(context.Context) error { return nil }

func (*sharing) Propose(context.Context, ops.Write) (raftnode.Result, error) {
	return raftnode.Result{Answer: &ops.BrokerHeartbeatResponse{Error: ops.None}}, nil
}

func (*sharing) View(context.Context, raftnode.ReadOptions, func(*store.ReadTx) error) (raftnode.ReadInfo, error) {
	return raftnode.ReadInfo{}, nil
}

func (s *sharing) RegisterNodeBroker(context.Context, *ops.RegisterNodeBrokerRequest,
	...api.Option) (*ops.RegisterNodeBrokerResponse, error) {
	return &ops.RegisterNodeBrokerResponse{Error: ops.None, BrokerID: s.ids.Add(1)}, nil
}

func (s *sharing) BrokerHeartbeat(ctx context.Context, r *ops.BrokerHeartbeatRequest,
	_ ...api.Option) (*ops.BrokerHeartbeatResponse, error) {
	s.beats.Add(1)
	s.demands.Add(min(r.InlineDemand, 1))
	response, _, err := s.leader.Load().Heartbeat(ctx, r)
	return response, err
}

func (*sharing) FenceBroker(context.Context, *ops.FenceBrokerRequest, ...api.Option) (*ops.FenceBrokerResponse, error) {
	return &ops.FenceBrokerResponse{}, nil
}

func (*sharing) FeatureLevel() uint64 { return ops.FeatureLevel }

// elect makes a leader that knows nothing.
func (s *sharing) elect() {
	leader := sessions.New(s, sessions.Config{Timeout: 8 * time.Second, InlineBudgetBytes: clusterBudget})
	go leader.Run(s.ctx)
	synctest.Wait()
	s.leader.Store(leader)
}

// share runs a test with the given number of brokers.
func share(t *testing.T, brokers int, test func(*sharing)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		s := &sharing{t: t, ctx: ctx}
		s.elect()
		for i := range brokers {
			l := newBulkWriter(defaultBudget)
			config := cluster.Config{NodeID: fmt.Sprint(i), Logger: slog.New(slog.DiscardHandler), HeldBack: l.HeldBack}
			registry := cluster.NewRegistry(s, config, func() string { return "broker:9092" }, func(cluster.Broker, bool) {})
			registry.ShareBudget(l.Writer)
			registry.Start(ctx)
			s.brokers = append(s.brokers, l)
			defer l.Close(t.Context())
		}
		defer time.Sleep(time.Second) // for the clients to end
		defer cancel()
		test(s)
	})
}

// load has a producer send so many records a second to a broker, until stop.
func (s *sharing) load(broker, perSecond int) (stop func()) {
	ctx, stop := context.WithCancel(s.ctx)
	s.brokers[broker].produce(ctx, java.with(func(c *client) { c.perSecond = perSecond }), 0)
	return stop
}

// expect asserts the MiB/s that each broker sends through the log, after some seconds.
func (s *sharing) expect(after time.Duration, want ...float64) {
	s.t.Helper()
	const seconds = 4
	time.Sleep(after)
	got := make([]float64, len(s.brokers))
	for i, l := range s.brokers {
		got[i] = -testutil.ToFloat64(l.metrics.inline)
	}
	time.Sleep(seconds * time.Second)
	for i, l := range s.brokers {
		got[i] = (got[i] + testutil.ToFloat64(l.metrics.inline)) / seconds / (1 << 20)
	}
	require.InDeltaSlice(s.t, want, got, 0.15, "%v", got)
}

func TestBrokersShareTheBudgetOfTheCluster(t *testing.T) {
	t.Parallel()
	share(t, 4, func(s *sharing) {
		s.load(0, 8000)
		s.expect(5*time.Second, 4, 0, 0, 0)
		stops := []func(){s.load(1, 8000), s.load(2, 8000), s.load(3, 8000)}
		s.expect(6*time.Second, 1, 1, 1, 1)
		s.elect()
		s.expect(time.Second, 1, 1, 1, 1)
		for _, stop := range stops {
			stop()
		}
		s.expect(3*time.Second, 4, 0, 0, 0)
	})
}

func TestModestBrokerLeavesTheRestOfItsShare(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: simulates two brokers under load")
	}
	t.Parallel()
	share(t, 2, func(s *sharing) {
		s.load(0, 8000)
		s.load(1, 1000)
		s.expect(10*time.Second, 3, 1)
	})
}

func TestIdleBrokersAskForNoShare(t *testing.T) {
	t.Parallel()
	share(t, 1, func(s *sharing) {
		stop := s.load(0, 8000)
		time.Sleep(3 * time.Second)
		stop()
		time.Sleep(demandTTL + time.Second)
		require.NotZero(t, s.demands.Swap(0))
		s.beats.Store(0)
		time.Sleep(time.Minute)
		require.Zero(t, s.demands.Load())
		require.InDelta(t, 30, s.beats.Load(), 1, "four in a session")
		require.EqualValues(t, defaultBudget, testutil.ToFloat64(s.brokers[0].metrics.budget))
	})
}
