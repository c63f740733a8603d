package sim

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// clockSettle is clock.settle.ms of the nodes, short for a run of a minute.
const clockSettle = 5 * time.Second

// bareNode is the program of a node without a broker.
type bareNode struct{ *raftnode.Node }

func (n bareNode) Done() <-chan struct{} { return n.Stopped() }
func (bareNode) Drain(context.Context)   {}

// startNode starts a node with its workers, and without a listener for clients.
func (m *machine) startNode(p *process) error {
	node, err := raftnode.Open(m.nodeConfig(p))
	if err != nil {
		return err
	}
	p.program = bareNode{node}
	p.node = node
	p.plane = api.NewEmbedded(node, api.EmbeddedConfig{Logger: m.logger()})
	m.cluster.startWorkers(p)
	return nil
}

func (m *machine) nodeConfig(p *process) raftnode.Config {
	c := raftnode.DefaultConfig()
	c.NodeID = m.name
	c.DataDir = m.disk.dir
	c.RaftAddr = m.addr(raftPort)
	for _, n := range m.cluster.nodes {
		c.Peers = append(c.Peers, n.peer())
	}
	c.Logger = m.logger()
	m.cluster.scenario.apply(&c)
	c.ClockSettle = clockSettle
	c.Now = func() time.Time { return time.Now().Add(time.Duration(m.skew.Load())) }
	c.Surroundings = raftnode.Surroundings{
		Listen:    func(addr string) (net.Listener, error) { return p.host.Listen(addr) },
		Dial:      p.host.Dial,
		Log:       func() (raftnode.LogDisk, error) { return &logUse{m.disk.log, p}, m.disk.log.adoptRestored() },
		State:     p.watch(),
		Apply:     func(taken time.Time) { m.applyLate(p, taken) },
		FreeBytes: m.disk.free,
		BootID:    m.disk.bootID,
	}
	return c
}

// applyLate holds committed entries back while the machine has a lag, so that its reads are stale.
func (m *machine) applyLate(p *process, taken time.Time) {
	for lag := time.Duration(m.lag.Load()); lag > 0 && time.Since(taken) < lag && !p.dead(); lag = time.Duration(m.lag.Load()) {
		time.Sleep(look / 2)
	}
}

// call carries out a call of a client. What a process answers after its end, nobody
// hears.
func (m *machine) call(fn func(api.ControlPlane) error) error {
	p := m.running()
	if p == nil {
		return ops.Errorf(ops.NoLeader, "node %s is down", m.name)
	}
	err := fn(p.plane)
	var answer *ops.Error
	switch {
	case p.dead():
		return ops.Errorf(ops.OutcomeUnknown, "node %s ended before it answered", m.name)
	case err == nil || errors.As(err, &answer):
		return err
	default: // the client's own patience
		return ops.Errorf(ops.OutcomeUnknown, "%v", err)
	}
}
