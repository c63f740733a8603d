package lifeline

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/internal/net/peerlink"
)

// fenceLatency is how long the control plane of a world takes to fence a broker.
const fenceLatency = 30 * time.Millisecond

// world is a control plane, and brokers that are connected by pipes.
type world struct {
	t       *testing.T
	changed wake.All

	mu         sync.Mutex
	registered []cluster.Broker
	processes  map[string]*process // by peer address
	fenced     []int64             // the epoch of each request
	isOldLevel bool
	warnings   atomic.Int32
}

// Write counts a line of the brokers' logs.
func (w *world) Write(line []byte) (int, error) {
	w.warnings.Add(1)
	return len(line), nil
}

// process is a broker. Its connections close when the process ends.
type process struct {
	*Set
	world *world
	self  cluster.Broker
	end   context.CancelFunc

	// The world's mu guards these.
	dialError  error
	isWalledIn bool          // a firewall rejects the connections that the process opens
	thawed     chan struct{} // nil unless the process is frozen
	accepted   []net.Conn
}

func startWorld(t *testing.T, brokers int) (*world, []*process) {
	w := &world{t: t, processes: map[string]*process{}}
	var all []*process
	for id := range int32(brokers) {
		all = append(all, w.start(id, int64(id)+1))
	}
	time.Sleep(time.Second)
	return w, all
}

// start runs a broker, and registers it in place of an earlier epoch.
func (w *world) start(id int32, epoch int64) *process {
	ctx, end := context.WithCancel(context.Background())
	self := cluster.Broker{ID: id, Epoch: epoch, PeerAddr: fmt.Sprint("host-", id), PeerKey: fmt.Sprint("key-", epoch)}
	p := &process{world: w, self: self, end: end}
	p.Set = New(ctx, p, self.PeerKey, slog.New(slog.NewTextHandler(w, nil)))
	w.change(func() {
		w.processes[self.PeerAddr] = p
		w.registered = append(slices.DeleteFunc(w.registered, func(b cluster.Broker) bool { return b.ID == id }), self)
		slices.SortFunc(w.registered, func(a, b cluster.Broker) int { return int(a.ID - b.ID) })
	})
	var running sync.WaitGroup
	running.Go(p.Run)
	w.t.Cleanup(func() {
		end()
		running.Wait()
	})
	return p
}

func (w *world) change(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
	w.changed.Wake()
}

func (w *world) isRegistered(p *process) bool {
	all, _ := p.Registered()
	return slices.ContainsFunc(all, func(b cluster.Broker) bool { return b.Epoch == p.self.Epoch })
}

func (w *world) fenceRequests() (epochs []int64) {
	w.change(func() { epochs = slices.Clone(w.fenced) })
	return epochs
}

func (p *process) Registered() ([]cluster.Broker, <-chan struct{}) {
	p.world.mu.Lock()
	defer p.world.mu.Unlock()
	return slices.Clone(p.world.registered), p.world.changed.Next()
}

func (p *process) MayFence() (may bool) {
	p.world.mu.Lock()
	defer p.world.mu.Unlock()
	return !p.world.isOldLevel
}

func (p *process) FenceCrashed(ctx context.Context, crashed *cluster.Broker) error {
	w := p.world
	w.change(func() { w.fenced = append(w.fenced, crashed.Epoch) })
	if err := sleep.For(ctx, fenceLatency); err != nil {
		return err
	}
	w.change(func() {
		w.registered = slices.DeleteFunc(w.registered, func(b cluster.Broker) bool { return b.Epoch == crashed.Epoch })
	})
	return nil
}

func (p *process) Dial(ctx context.Context, to *cluster.Broker) (net.Conn, error) {
	p.world.mu.Lock()
	target := p.world.processes[to.PeerAddr]
	err, isFrozen := target.dialError, target.thawed != nil
	if p.isWalledIn {
		err = syscall.ECONNREFUSED
	}
	near, far := net.Pipe()
	if err == nil && !isFrozen {
		target.accepted = append(target.accepted, far)
	}
	p.world.mu.Unlock()
	switch {
	case err != nil:
		return nil, err
	case isFrozen:
		sleep.For(ctx, peerlink.Timeout)
		return nil, os.ErrDeadlineExceeded
	}
	target.Serve(freezingConn{far, target})
	return near, nil
}

// freezingConn sends nothing while its process is frozen.
type freezingConn struct {
	net.Conn
	process *process
}

func (c freezingConn) Write(b []byte) (int, error) {
	c.process.world.mu.Lock()
	thawed := c.process.thawed
	c.process.world.mu.Unlock()
	if thawed != nil && wake.Wait(c.process.ctx, thawed) != nil {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

func (p *process) freeze() { p.world.change(func() { p.thawed = make(chan struct{}) }) }

func (p *process) thaw() {
	p.world.change(func() {
		close(p.thawed)
		p.thawed = nil
	})
}

// reset closes the connections to the process, and makes new connections fail with dialError.
func (p *process) reset(dialError error) {
	p.world.change(func() {
		p.dialError = dialError
		for _, conn := range p.accepted {
			conn.Close()
		}
	})
}

func (p *process) kill() {
	p.reset(syscall.ECONNREFUSED)
	p.end()
}

// confirm returns how long a Metadata request waits.
func (p *process) confirm() time.Duration {
	began := time.Now()
	p.Confirm(p.ctx)
	return time.Since(began)
}

func TestCrashedBrokerIsFencedBeforeMetadataResponds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, brokers := startWorld(t, 3)
		require.Zero(t, brokers[0].confirm(), "a healthy cluster costs only a round trip")
		brokers[2].kill()
		require.Less(t, brokers[0].confirm(), 2*fenceLatency)
		require.False(t, w.isRegistered(brokers[2]))
		require.Zero(t, brokers[0].confirm())
	})
}

func TestOnlyACrashedBrokerIsRememberedAndOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, brokers := startWorld(t, 4)
		require.NoError(t, brokers[0].FenceCrashed(t.Context(), &brokers[3].self))
		synctest.Wait()
		require.False(t, w.isRegistered(brokers[3]))
		require.Empty(t, brokers[0].RecentlyCrashed(), "that broker is still running")

		brokers[2].kill()
		brokers[0].confirm()
		require.Equal(t, []cluster.Broker{brokers[2].self}, brokers[0].RecentlyCrashed())
		time.Sleep(crashKeptFor + time.Millisecond)
		require.Empty(t, brokers[0].RecentlyCrashed())
	})
}

func TestBrokerThatCrashesAtItsFirstRequestIsFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, brokers := startWorld(t, 2)
		newcomer := w.start(2, 100)
		time.Sleep(time.Millisecond)
		newcomer.kill()
		brokers[0].confirm()
		require.False(t, w.isRegistered(newcomer))
	})
}

func TestMetadataWaitsForEvidenceThatIsSlowerThanTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, brokers := startWorld(t, 3)
		brokers[2].freeze() // the process has ended, and its kernel has closed only the client's connection so far
		time.AfterFunc(pongWait/2, brokers[2].kill)
		brokers[0].confirm()
		require.False(t, w.isRegistered(brokers[2]))
	})
}

func TestSilenceFencesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, brokers := startWorld(t, 3)
		brokers[2].freeze()
		require.Equal(t, pongWait, brokers[0].confirm())
		for range 60 {
			require.Zero(t, brokers[0].confirm(), "only the first requests wait for a frozen broker")
			time.Sleep(time.Second)
		}
		brokers[2].thaw()
		time.Sleep(time.Minute)
		require.Empty(t, w.fenceRequests())
	})
}

func TestFrozenBrokerIsFencedOnceItsProcessEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, brokers := startWorld(t, 2)
		brokers[1].freeze()
		brokers[0].confirm()
		time.Sleep(5 * time.Second)
		brokers[1].kill()
		time.Sleep(peerlink.Timeout + 2*redialInterval)
		require.False(t, w.isRegistered(brokers[1]))
	})
}

func TestClosedLifelineWithoutARefusalFencesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, brokers := startWorld(t, 3)
		brokers[2].reset(nil)
		require.Less(t, brokers[0].confirm(), 10*time.Millisecond)

		time.Sleep(time.Minute)
		brokers[2].reset(syscall.EHOSTUNREACH)
		require.Equal(t, suspectWait, brokers[0].confirm())
		time.Sleep(time.Minute)
		require.Empty(t, w.fenceRequests())
	})
}

func TestRejectingFirewallFencesEachBrokerOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, brokers := startWorld(t, 2)
		brokers[1].reset(syscall.ECONNREFUSED)
		time.Sleep(time.Second)
		require.False(t, w.isRegistered(brokers[1]))

		brokers[1].self.Epoch = 100
		w.change(func() { w.registered = append(w.registered, brokers[1].self) })
		time.Sleep(time.Minute)
		require.NotContains(t, w.fenceRequests(), int64(100), "no lifeline to this epoch has worked")
		require.EqualValues(t, 1, w.warnings.Load())
		require.Zero(t, brokers[0].confirm())
	})
}

func TestBrokerThatReachesNoOtherFencesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, brokers := startWorld(t, 3)
		w.change(func() { brokers[0].isWalledIn = true })
		for _, p := range brokers {
			p.reset(nil)
		}
		time.Sleep(time.Minute)
		require.Empty(t, w.fenceRequests())
	})
}

func TestLateFencingSparesTheRestartedBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, brokers := startWorld(t, 3)
		brokers[2].kill()
		time.Sleep(fenceLatency / 2)
		restarted := w.start(2, 100)
		time.Sleep(time.Minute)
		require.True(t, w.isRegistered(restarted))
		require.NotContains(t, w.fenceRequests(), restarted.self.Epoch)
	})
}

func TestNobodyIsFencedBelowTheFeatureLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, processes: map[string]*process{}, isOldLevel: true}
		forwarder, coordinator := w.start(0, 1), w.start(1, 2)
		require.NoError(t, forwarder.Check(t.Context(), &coordinator.self))
		time.Sleep(time.Second)
		coordinator.kill()
		require.Zero(t, forwarder.confirm())
		time.Sleep(10 * time.Second)
		require.Empty(t, w.fenceRequests())
	})
}

func TestLargeClusterHasFewLifelinesAndEveryBrokerWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, brokers := startWorld(t, 120)
		lifelines := 0
		for _, p := range brokers {
			p.update(func() { lifelines += len(p.lines) })
		}
		require.Equal(t, 1848, lifelines)

		victim, bystander := brokers[100], brokers[50]
		forwarder := brokers[60]
		require.NoError(t, forwarder.Failure(&victim.self))
		time.Sleep(2 * time.Second)
		victim.kill()
		time.Sleep(time.Millisecond)
		var waiting sync.WaitGroup
		for _, p := range []*process{bystander, forwarder} {
			waiting.Go(func() {
				p.confirm()
				assert.False(t, w.isRegistered(victim))
			})
		}
		waiting.Wait()
		require.LessOrEqual(t, len(w.fenceRequests()), maxMonitors)
	})
}

func TestForwardingLearnsOfASilentPathAndOfItsReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, brokers := startWorld(t, 2)
		forwarder, coordinator := brokers[0], brokers[1]
		coordinator.freeze()
		forwarder.confirm()
		time.Sleep(2 * peerlink.Timeout)
		require.NoError(t, forwarder.Unreachable(), "no request was forwarded")
		require.Error(t, forwarder.Failure(&coordinator.self))
		time.Sleep(time.Second)
		require.ErrorContains(t, forwarder.Unreachable(), "broker 1 at host-1")

		coordinator.thaw()
		time.Sleep(peerlink.Timeout + 2*redialInterval)
		require.NoError(t, forwarder.Failure(&coordinator.self))
		require.NoError(t, forwarder.Unreachable())
	})
}
