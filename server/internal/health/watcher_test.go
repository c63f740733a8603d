package health

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/internal/storehealth"
)

// process is all that a Watcher sees. The tests change it only while the watcher sleeps.
type process struct {
	sync.Mutex
	level      uint64
	vitals     storehealth.Vitals
	staleness  time.Duration
	leader     string
	leading    bool
	hangs      bool
	response   api.ReportHealthResponse
	reported   api.ReportHealthRequest
	out        bool
	deaf       bool // it gets no responses
	hasClients bool
	hasJobs    bool // share groups hold locks
	paused     bool // it gives them no records
	// withdrawals counts the times that the broker has left.
	withdrawals int
	largeProbes int
}

func locked[T any](p *process, read func() T) T {
	p.Lock()
	defer p.Unlock()
	return read()
}

func (p *process) change(fn func()) {
	p.Lock()
	defer p.Unlock()
	fn()
}

func (p *process) ReportHealth(_ context.Context, r *api.ReportHealthRequest, _ ...api.Option) (*api.ReportHealthResponse, error) {
	p.change(func() { p.reported = *r })
	if locked(p, func() bool { return p.deaf }) {
		return nil, context.DeadlineExceeded
	}
	return locked(p, func() *api.ReportHealthResponse { return new(p.response) }), nil
}

func (p *process) FeatureLevel() uint64 { return locked(p, func() uint64 { return p.level }) }
func (p *process) Vitals() storehealth.Vitals {
	return locked(p, func() storehealth.Vitals { return p.vitals })
}
func (p *process) Probe()           {}
func (p *process) ProbeLarge(bool)  { p.change(func() { p.largeProbes++ }) }
func (p *process) LeaderID() string { return locked(p, func() string { return p.leader }) }
func (p *process) Leading() bool    { return locked(p, func() bool { return p.leading }) }
func (p *process) Staleness() time.Duration {
	return locked(p, func() time.Duration { return p.staleness })
}
func (p *process) DiskHangs() bool { return locked(p, func() bool { return p.hangs }) }
func (p *process) ID() int32       { return 1 }
func (p *process) InService() bool { return locked(p, func() bool { return !p.out }) }
func (p *process) Rejoin()         { p.change(func() { p.out, p.paused = false, false }) }

func (p *process) ListenerUse(string) (bool, []int32) {
	return locked(p, func() bool { return p.hasClients }), nil
}

func (p *process) UnreachablePeer() error { return nil }

func (p *process) PrepareWithdraw() bool {
	p.change(func() { p.paused = true })
	return locked(p, func() bool { return !p.hasJobs })
}

func (p *process) Withdraw(context.Context) {
	p.change(func() {
		p.out = true
		p.withdrawals++
	})
}

func (p *process) Transfer(_ context.Context, id string) error {
	p.change(func() {
		p.leader = id
		p.leading = false
	})
	return nil
}

var lost = storehealth.Vitals{Lost: "PUT failed", InDoubt: true}

func watch(t *testing.T, addresses ...Address) (*process, *Watcher) {
	p := &process{level: ops.HealthLevel, leader: "b", response: api.ReportHealthResponse{HasSuccessor: true, NextLeader: "c"}}
	w := New(Config{
		Name: "a", Addresses: addresses, Plane: p, Store: p, Node: p,
		Broker: func() Broker { return p }, Logger: slog.New(slog.DiscardHandler),
	})
	go w.Run(t.Context())
	return p, w
}

func TestWhatMovesWork(t *testing.T) {
	for name, test := range map[string]struct {
		fault  func(*process)
		leaves bool
	}{
		"the store is lost":  {func(p *process) { p.vitals = lost }, true},
		"the state is stale": {func(p *process) { p.staleness = staleAfter }, true},
		"the disk hangs":     {func(p *process) { p.hangs = true }, true},
		"an election":        {func(p *process) { p.leader, p.staleness = "", 3*time.Second }, false},
		"no successor":       {func(p *process) { p.vitals, p.response.HasSuccessor = lost, false }, false},
		"throttling":         {func(p *process) { p.vitals.Throttled = "SlowDown" }, false},
		"slowness":           {func(p *process) { p.vitals.Slow = "3 s" }, false},
		"an overload":        {func(p *process) { p.vitals.Starved = true }, false},
		"silent connections": {func(p *process) { p.vitals.Silent = "no progress" }, false},
		"a lost object":      {func(p *process) { p.vitals.Unreadable = "missing" }, false},
		"an earlier level":   {func(p *process) { p.vitals, p.level = lost, ops.HealthLevel-1 }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, w := watch(t)
			p.change(func() { test.fault(p) })
			time.Sleep(time.Minute)
			require.Equal(t, test.leaves, !p.InService(), name)
			require.Equal(t, test.leaves, w.Withdrawn() != nil, name)
		})
	}
}

func TestOnlyALeaderWithASuccessorStepsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := watch(t)
		p.change(func() { p.leader, p.leading, p.vitals, p.response = "a", true, lost, api.ReportHealthResponse{} })
		time.Sleep(time.Minute)
		require.True(t, p.Leading())
		p.change(func() { p.response.NextLeader = "c" })
		time.Sleep(time.Second)
		require.Equal(t, "c", p.LeaderID())
	})
}

func TestABrokerReturnsWhenItIsWellOrNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := watch(t)
		p.change(func() { p.vitals = lost })
		time.Sleep(time.Minute)
		p.change(func() { p.vitals = storehealth.Vitals{} })
		time.Sleep(minProbation - time.Second)
		require.False(t, p.InService())
		time.Sleep(2 * time.Second)
		require.True(t, p.InService())

		p.change(func() { p.vitals = lost })
		time.Sleep(time.Minute)
		require.False(t, p.InService())
		p.change(func() { p.response = api.ReportHealthResponse{Needed: true} })
		time.Sleep(time.Second)
		require.True(t, p.InService())
	})
}

func TestAFaultThatComesAndGoesKeepsABrokerOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := watch(t)
		for range 50 {
			p.change(func() { p.vitals = lost })
			time.Sleep(5 * time.Second)
			p.change(func() { p.vitals = storehealth.Vitals{} })
			time.Sleep(30 * time.Second)
		}
		require.Equal(t, 3, locked(p, func() int { return p.withdrawals }))
	})
}

func TestABrokerThatRegainsItsSessionHasTimeToCatchUp(t *testing.T) {
	for catchUp, withdrawals := range map[time.Duration]int{staleAfter - time.Second: 0, staleAfter + time.Second: 1} {
		synctest.Test(t, func(t *testing.T) {
			p, _ := watch(t)
			p.change(func() {
				p.out = true
				p.staleness = time.Minute
			})
			time.Sleep(time.Minute)
			p.Rejoin()
			time.Sleep(catchUp)
			p.change(func() { p.staleness = 0 })
			time.Sleep(time.Minute)
			require.Equal(t, withdrawals, locked(p, func() int { return p.withdrawals }), catchUp)
		})
	}
}

func TestTheFirstToRegainTheStoreIsNoSuccessorAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := watch(t)
		vouches := func() bool { return p.reported.Uploaded }
		p.change(func() {
			p.vitals = lost
			p.response.HasSuccessor = false
		})
		time.Sleep(time.Minute)
		p.change(func() { p.vitals = storehealth.Vitals{Uploaded: true} })
		time.Sleep(minProbation - time.Second)
		require.False(t, locked(p, vouches))
		time.Sleep(2 * reportInterval)
		require.True(t, locked(p, vouches))
	})
}

func TestAStaleBrokerThatLosesItsSessionRaisesTheAlert(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, w := watch(t)
		alertAfter := func(out bool, staleness time.Duration) float64 {
			p.change(func() {
				p.out = out
				p.staleness = staleness
			})
			time.Sleep(time.Minute)
			return testutil.ToFloat64(w.unhealthy.WithLabelValues(api.CauseStaleState))
		}
		require.Zero(t, alertAfter(true, time.Hour), "it is still starting")
		require.Zero(t, alertAfter(false, 0))
		require.EqualValues(t, 1, alertAfter(true, staleAfter))
		require.Zero(t, alertAfter(false, 0))
	})
}

func TestABrokerThatHearsNoNodeSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &process{level: ops.HealthLevel}
		go New(Config{Name: "x", Plane: p, Broker: func() Broker { return p }, Logger: slog.New(slog.DiscardHandler)}).Run(t.Context())
		cause := func() string {
			time.Sleep(2 * reportInterval)
			return locked(p, func() string { return p.reported.Cause })
		}
		require.Empty(t, cause())
		p.change(func() { p.deaf, p.out = true, true })
		require.Equal(t, api.CauseStaleState, cause())
		p.change(func() { p.deaf, p.out = false, false })
		require.Empty(t, cause())
	})
}

func TestLargeProbesFollowTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := watch(t)
		p.change(func() { p.vitals.Starved = true })
		time.Sleep(time.Minute)
		require.True(t, locked(p, func() bool { return p.reported.Starved }))
		require.Zero(t, locked(p, func() int { return p.largeProbes }))
		p.change(func() { p.response.ProbeLarge = true })
		time.Sleep(time.Second)
		require.NotZero(t, locked(p, func() int { return p.largeProbes }))
	})
}

func TestAStandbyCountsWhileTheLeaderRespondsSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, w := watch(t)
		p.change(func() { p.response.HasStandby = true })
		time.Sleep(2 * reportInterval)
		require.True(t, w.HasStandby())
		p.change(func() { p.deaf = true })
		time.Sleep(2 * reportInterval)
		require.False(t, w.HasStandby())
	})
}
