package sim

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/sim/simbucket"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/must"
)

// machine has a disk, a clock, and a supervisor that starts its process again whenever that has ended. The process is a node, or a
// broker without disks.
type machine struct {
	cluster *cluster
	name    string
	ip      netip.Addr
	zone    string
	isNode  bool
	disk    *disk
	bucket  atomic.Pointer[simbucket.Path]
	lag     atomic.Int64 // nanoseconds by which it applies entries late
	skew    atomic.Int64 // nanoseconds that its clock is ahead
	random  *rand.Rand   // of what power cuts leave; one process at a time draws from it
	// excused says that its disk has done what a node must not go on from.
	excused atomic.Bool
	// lied says that its disk has forgotten records of the state.
	lied atomic.Bool
	// mayBeFenced is true once a firewall or an operator has had the chance to fence the machine's running broker.
	mayBeFenced atomic.Bool
	// retired says that no further process is started.
	retired atomic.Bool
	orders  chan order

	mu      sync.Mutex
	process *process // nil while none runs
	down    time.Duration
}

// order is what an operator does to a process that runs.
type order struct {
	wipe       bool          // end it, and give the machine an empty disk; else stop it properly
	down       time.Duration // until it is started again
	skipsDrain bool
}

// restartAfter is how soon a supervisor starts a process that ended by itself.
const restartAfter = time.Second

func (m *machine) peer() raftnode.Peer { return raftnode.Peer{ID: m.name, Addr: m.addr(raftPort)} }

// supervise runs processes one after the other until ctx ends, or the machine is retired.
func (m *machine) supervise(ctx context.Context) {
	for ctx.Err() == nil && !m.retired.Load() {
		if !m.cluster.mayStart() {
			sleep.For(ctx, look)
			continue
		}
		p, err := m.start()
		if err != nil {
			m.failedToStart(p, err)
		} else {
			m.set(p)
			m.attend(ctx, p)
			m.set(nil)
			m.cluster.countMetrics(p.metrics)
		}
		sleep.For(ctx, max(restartAfter/10, m.takeDown()))
	}
}

// attend waits for the end of a process, and clears up after it.
func (m *machine) attend(ctx context.Context, p *process) {
	select {
	case <-p.over:
		m.bury(p)
	case <-p.program.Done():
		if p.dead() {
			m.bury(p)
			return
		}
		err := p.program.Err()
		if !m.excused.Load() {
			m.cluster.fail("%s has stopped by itself: %v", m.name, err)
		}
		m.cluster.say("%s stopped by itself: %v", m.name, err)
		m.downFor(restartAfter)
		_ = p.program.Close() // it has said why already
		m.exited(p)
	case o := <-m.orders:
		p.stopping.Store(true)
		m.downFor(o.down)
		if o.wipe {
			p.crash(false)
			m.bury(p)
			m.check(m.disk.wipe(), "empty the disk")
			return
		}
		if !o.skipsDrain {
			p.program.Drain(ctx)
		}
		m.close(p)
	case <-ctx.Done():
		m.close(p)
	}
}

// close stops a process properly.
func (m *machine) close(p *process) {
	if err := p.program.Close(); err != nil && !p.dead() && !m.excused.Load() {
		m.cluster.fail("%s did not stop properly: %v", m.name, err)
	}
	m.exited(p)
}

// exited is for a process that has closed. It may have crashed meanwhile.
func (m *machine) exited(p *process) {
	p.host.Stop()
	if p.dead() {
		m.bury(p)
	}
}

// bury puts the disk of a process that has crashed in the state that it was left in. Only its node is awaited, which has the disk's
// lock: the rest of a program may wait for many seconds, and a real one would be gone at once.
func (m *machine) bury(p *process) {
	if p.node != nil {
		_ = p.node.Close() // it has lost its disk
	}
	if p.program != nil {
		m.cluster.living.Go(func() { _ = p.program.Close() })
	}
	m.check(p.restoreDisk(), "put the disk in order")
}

// start starts a process. Its error comes with the process that did not come up.
func (m *machine) start() (p *process, err error) {
	m.excused.Store(m.disk.unsound())
	p = newProcess(m.disk, m.cluster.network.Start(m.ip), m.random)
	switch {
	case !m.isNode:
		err = m.startBroker(p)
	case m.cluster.scenario.Brokers:
		err = m.startServer(p)
	default:
		err = m.startNode(p)
	}
	if err != nil {
		return p, err
	}
	// The node would fetch another state, and no client would notice.
	if _, err := os.Stat(filepath.Join(m.disk.dir, "state.db.damaged")); err == nil && !m.disk.forgot.Load() {
		m.cluster.fail("node %s found its state damaged on a disk that kept all that was synced", m.name)
	}
	return p, nil
}

// failedToStart is for a process whose end came while it started, or whose disk fails:
// nothing else may keep a process from starting.
func (m *machine) failedToStart(p *process, err error) {
	m.cluster.say("%s does not start: %v", m.name, err)
	m.downFor(restartAfter)
	m.exited(p)
	switch {
	case p.dead() || m.disk.faulty():
	case m.lied.Load() && errors.Is(err, raftnode.ErrLogLost):
		if m.cluster.othersReady(m) {
			m.check(m.disk.wipe(), "empty the disk")
		}
	default:
		m.cluster.fail("%s does not start: %v", m.name, err)
	}
}

func (m *machine) check(err error, what string) {
	if err != nil {
		m.cluster.fail("the simulator could not %s of %s: %v", what, m.name, err)
	}
}

func (m *machine) logger() *slog.Logger { return m.cluster.logger(m.name) }

// isVacant reports whether the last process has been cleared away.
func (m *machine) isVacant() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.process == nil
}

func (m *machine) set(p *process) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.process = p
}

// running is the process, nil while there is none that lives.
func (m *machine) running() *process {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.process == nil || m.process.dead() {
		return nil
	}
	return m.process
}

// downFor keeps the supervisor from starting the next process for a while.
func (m *machine) downFor(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.down = max(m.down, d)
}

func (m *machine) takeDown() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.down
	m.down = 0
	return d
}

// up is the process, which must run.
func (m *machine) up() *process {
	p := m.running()
	must.Hold(p != nil, "%s is down", m.name)
	return p
}

// ready fails unless the process runs and serves.
func (m *machine) ready() {
	err := m.up().program.Ready()
	must.Hold(err == nil, "%s: %w", m.name, err)
}
