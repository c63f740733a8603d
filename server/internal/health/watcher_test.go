package health

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/server/internal/storehealth"
)

// process is all that a Watcher sees. The tests change the process only while the watcher sleeps.
type process struct {
	sync.Mutex
	reading    storehealth.Reading
	wrongStore string
	staleness  time.Duration
	leader     string
	leading    bool
	hangs      bool
	response   api.ReportHealthResponse
	reported   api.ReportHealthRequest
	out        bool
	deaf       bool // the process gets no responses
	hasClients bool
	hasJobs    bool // share groups hold locks
	paused     bool // the broker gives share groups no records
	// withdrawals counts the times that the broker has left.
	withdrawals       int
	asked, askedLarge bool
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

func (p *process) Read() storehealth.Reading {
	return locked(p, func() storehealth.Reading { return p.reading })
}
func (p *process) Ask(small, large bool) {
	p.change(func() {
		p.asked = small
		p.askedLarge = large
	})
}
func (p *process) NoteDamage()         {}
func (p *process) DamagedReads() int64 { return 0 }
func (p *process) WrongStore() string  { return locked(p, func() string { return p.wrongStore }) }
func (p *process) LeaderID() string    { return locked(p, func() string { return p.leader }) }
func (p *process) Leading() bool       { return locked(p, func() bool { return p.leading }) }
func (p *process) Staleness() time.Duration {
	return locked(p, func() time.Duration { return p.staleness })
}
func (p *process) DiskHangs() bool { return locked(p, func() bool { return p.hangs }) }
func (p *process) ID() int32       { return 1 }
func (p *process) InService() bool { return locked(p, func() bool { return !p.out }) }
func (p *process) Rejoin() {
	p.change(func() {
		p.out = false
		p.paused = false
	})
}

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

func readingOf(result, problem string) storehealth.Reading {
	rounds := slices.Repeat([]outlier.Round{{AgeMs: outlier.SickAfter.Milliseconds(), Result: result}}, 3)
	return storehealth.Reading{Rounds: rounds, Problem: problem}
}

var (
	lost = readingOf(outlier.Failed, "PUT failed")
	well = readingOf(outlier.Passed, "")
)

func watch(t *testing.T, addresses ...Address) (*process, *Watcher) {
	p := &process{leader: "b", response: api.ReportHealthResponse{HasSuccessor: true, NextLeader: "c"}}
	w := New(Config{
		Name: "a", Addresses: addresses, Plane: p, Store: p, StoreFailover: true, WrongStore: p.WrongStore, Node: p,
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
		"the store is lost":  {func(p *process) { p.reading = lost }, true},
		"the state is stale": {func(p *process) { p.staleness = outlier.SickAfter }, true},
		"the disk hangs":     {func(p *process) { p.hangs = true }, true},
		"the store is wrong": {func(p *process) {
			p.wrongStore = "another prefix"
			p.deaf = true
		}, true},
		"an election": {func(p *process) {
			p.leader = ""
			p.staleness = 3 * time.Second
		}, false},
		"no successor": {func(p *process) {
			p.reading = lost
			p.response.HasSuccessor = false
		}, false},
		"throttling":         {func(p *process) { p.reading.Throttled = "SlowDown" }, false},
		"slowness":           {func(p *process) { p.reading.Slow = "3 s" }, false},
		"an overload":        {func(p *process) { p.reading.Stuck = time.Minute }, false},
		"silent connections": {func(p *process) { p.reading.Silent = "no progress" }, false},
		"a lost object":      {func(p *process) { p.reading.Unreadable = "missing" }, false},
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
		p.change(func() {
			p.leader = "a"
			p.leading = true
			p.reading = lost
			p.response = api.ReportHealthResponse{}
		})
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
		p.change(func() { p.reading = lost })
		time.Sleep(time.Minute)
		p.change(func() { p.reading = well })
		time.Sleep(outlier.MinProbation - time.Second)
		require.False(t, p.InService())
		time.Sleep(2 * time.Second)
		require.True(t, p.InService())

		p.change(func() { p.reading = lost })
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
			p.change(func() { p.reading = lost })
			time.Sleep(5 * time.Second)
			p.change(func() { p.reading = well })
			time.Sleep(30 * time.Second)
		}
		require.Equal(t, 3, locked(p, func() int { return p.withdrawals }))
	})
}

func TestABrokerThatRegainsItsSessionHasTimeToCatchUp(t *testing.T) {
	for catchUp, withdrawals := range map[time.Duration]int{outlier.SickAfter - time.Second: 0, outlier.SickAfter + time.Second: 1} {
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

func TestABrokerWithTheWrongStoreReturnsOnlyWhenThatHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, w := watch(t)
		p.change(func() {
			p.wrongStore, p.reading, p.response = "another prefix", well, api.ReportHealthResponse{Needed: true}
		})
		time.Sleep(time.Minute)
		require.ErrorContains(t, w.Withdrawn(), "another prefix")
		p.change(func() { p.wrongStore = "" })
		time.Sleep(time.Second)
		require.True(t, p.InService())
	})
}

func TestWithoutFailoverTheStoreMovesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &process{leading: true, reading: lost}
		p.response = api.ReportHealthResponse{HasSuccessor: true, NextLeader: "c"}
		config := Config{Name: "a", Plane: p, Store: p, Node: p, WrongStore: p.WrongStore, Broker: func() Broker { return p }}
		config.Logger = slog.New(slog.DiscardHandler)
		go New(config).Run(t.Context())
		time.Sleep(time.Minute)
		require.True(t, p.InService() && p.Leading())
		require.Equal(t, api.CauseObjectStore, locked(p, func() string { return p.reported.Cause }))
	})
}

func TestABrokerOverTheLimitRaisesTheAlert(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, w := watch(t)
		p.change(func() {
			p.reading = lost
			p.response = api.ReportHealthResponse{OverLimit: true}
		})
		time.Sleep(time.Minute)
		require.True(t, p.InService())
		require.EqualValues(t, 1, testutil.ToFloat64(w.metrics.overLimit))
	})
}

func (p *process) isPaused() bool { return locked(p, func() bool { return p.paused }) }

func TestASickBrokerWaitsForRunningJobs(t *testing.T) {
	for name, test := range map[string]struct {
		then   func(*process)
		after  time.Duration
		leaves bool
	}{
		"the jobs end":          {func(p *process) { p.hasJobs = false }, time.Second, true},
		"the jobs go on":        {func(*process) {}, outlier.SickAfter, true},
		"the store returns":     {func(p *process) { p.reading = well }, time.Second, false},
		"the successor is gone": {func(p *process) { p.response.HasSuccessor = false }, outlier.SickAfter, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, _ := watch(t)
			p.change(func() {
				p.reading = lost
				p.hasJobs = true
				p.leading = true
			})
			time.Sleep(2 * time.Second)
			require.True(t, p.InService() && p.isPaused(), name)
			require.False(t, p.Leading(), "the leadership does not wait for jobs")
			p.change(func() { test.then(p) })
			time.Sleep(test.after)
			require.Equal(t, test.leaves, !p.InService(), name)
			require.Equal(t, test.leaves, p.isPaused(), name)
		})
	}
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
			return testutil.ToFloat64(w.metrics.unhealthy.WithLabelValues(api.CauseStaleState))
		}
		require.Zero(t, alertAfter(true, time.Hour), "it is still starting")
		require.Zero(t, alertAfter(false, 0))
		require.EqualValues(t, 1, alertAfter(true, outlier.SickAfter))
		require.Zero(t, alertAfter(false, 0))
	})
}

func TestABrokerThatHearsNoNodeSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &process{}
		config := Config{Name: "x", Plane: p, WrongStore: p.WrongStore, Broker: func() Broker { return p }}
		config.Logger = slog.New(slog.DiscardHandler)
		go New(config).Run(t.Context())
		cause := func() string {
			time.Sleep(2 * reportInterval)
			return locked(p, func() string { return p.reported.Cause })
		}
		require.Empty(t, cause())
		p.change(func() {
			p.deaf = true
			p.out = true
		})
		require.Equal(t, api.CauseStaleState, cause())
		p.change(func() {
			p.deaf = false
			p.out = false
		})
		require.Empty(t, cause())
	})
}

func TestRoundsFollowTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := watch(t)
		askedAfter := func(response api.ReportHealthResponse) [2]bool {
			p.change(func() { p.response = response })
			time.Sleep(2 * reportInterval)
			return locked(p, func() [2]bool { return [2]bool{p.asked, p.askedLarge} })
		}
		require.Equal(t, [2]bool{true, false}, askedAfter(api.ReportHealthResponse{Probe: true}))
		require.Equal(t, [2]bool{true, true}, askedAfter(api.ReportHealthResponse{Probe: true, ProbeLarge: true}))
		require.Zero(t, askedAfter(api.ReportHealthResponse{}))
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
