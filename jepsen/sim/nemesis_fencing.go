package sim

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/sim/simnet"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// firewallShape selects the connections that the fault Firewall rejects. Clients always get through.
type firewallShape struct {
	name      string
	port      uint16 // 0 for all ports
	isFromOne bool   // only the machine To is on the other side
	isMutual  bool   // the victim's own connections are rejected too
}

// firewallShapes are indexed by Fault.Arg.
var firewallShapes = []firewallShape{
	{name: "links from all brokers", port: kafkaPort},
	{name: "links from one broker", port: kafkaPort, isFromOne: true},
	{name: "all connections from other machines"},
	{name: "all connections with other machines", isMutual: true},
	{name: "all connections with one machine", isFromOne: true, isMutual: true},
}

// reject gives other machines false evidence that a process has ended.
func (n *nemesis) reject(ctx context.Context, at *machine, f Fault) {
	shape := firewallShapes[f.Arg]
	others := n.machinesBut(at)
	if shape.isFromOne {
		others = []*machine{others[f.To%len(others)]}
	}
	var rules []simnet.Rule
	at.mayBeFenced.Store(true)
	for _, other := range others {
		rules = append(rules, simnet.Rule{From: other.ip, To: at.ip, Port: shape.port})
		if shape.isMutual {
			other.mayBeFenced.Store(true)
			rules = append(rules, simnet.Rule{From: at.ip, To: other.ip, Port: shape.port})
		}
	}
	defer n.network.Reject(rules...)()
	sleep.For(ctx, f.For)
}

func (c *cluster) machinesBut(but *machine) []*machine {
	return slices.DeleteFunc(c.allMachines(), func(m *machine) bool { return m == but })
}

// fence calls fence-broker for a running broker. A node applies entries late meanwhile, so that its state does not show the fencing.
func (n *nemesis) fence(ctx context.Context, at *machine, f Fault) bool {
	// A cluster that is still recovering from other faults may have no leader, or may have fenced the broker already.
	_ = await(ctx, shortSession, n.allReady)
	at.mayBeFenced.Store(true)
	at.lag.Add(int64(ms(f.Arg)))
	defer at.lag.Add(-int64(ms(f.Arg)))
	err := must.Try(func() {
		n.atLeader(ctx, func(ctx context.Context, leader *process) {
			must.Get(leader.plane.FenceBroker(ctx, &ops.FenceBrokerRequest{BrokerID: leader.brokerID(ctx, at.name)}))
		})
	})
	if err != nil {
		n.say("%s may not have been fenced: %v", at.name, err)
		return false
	}
	sleep.For(ctx, f.For)
	return true
}

// brokerID fails unless a machine's broker is in service.
func (p *process) brokerID(ctx context.Context, machine string) int32 {
	found := int32(-1)
	must.Do(p.view(ctx, func(tx *store.ReadTx) error {
		return tx.Brokers(func(id int32, b *store.Broker) bool {
			if b.NodeID == machine && !b.Fenced {
				found = id
			}
			return true
		})
	}))
	must.Hold(found >= 0, "the broker of %s is not in service", machine)
	return found
}

// restartQuickly kills a process, which restarts immediately. The requests of one other machine are delayed, so that its report of the
// crash arrives after the new process has registered.
func (n *nemesis) restartQuickly(ctx context.Context, at *machine, f Fault) bool {
	others := n.machinesBut(at)
	witness := others[f.To%len(others)]
	for _, to := range others {
		n.network.Change(witness.ip, to.ip, func(l *simnet.Link) { l.Delay += ms(f.Arg) })
		defer n.network.Change(witness.ip, to.ip, func(l *simnet.Link) { l.Delay -= ms(f.Arg) })
	}
	defer sleep.For(ctx, f.For)
	return n.crash(at, Fault{}, false)
}

// fencedWhileRunning is a part of the warning that a broker logs when it is fenced before its session has ended.
const fencedWhileRunning = "was fenced while it was running"

// fencingCheck is the log handler of a broker's process. Only an operator or false evidence may fence a running broker within its
// session. Silence must not, and neither may the crash or the shutdown of the machine's previous process.
type fencingCheck struct {
	slog.Handler
	machine *machine
	process *process
}

// Enabled implements slog.Handler.
func (h fencingCheck) Enabled(ctx context.Context, level slog.Level) bool {
	return level == slog.LevelWarn || h.Handler.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (h fencingCheck) Handle(ctx context.Context, r slog.Record) error {
	switch m := h.machine; {
	case !strings.Contains(r.Message, fencedWhileRunning) || h.process.dead():
	case m.mayBeFenced.Load():
		m.cluster.reach(fencedFalsely)
	default:
		m.cluster.fail("a running broker is fenced without cause: %s", m.name)
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h fencingCheck) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

// WithGroup implements slog.Handler.
func (h fencingCheck) WithGroup(name string) slog.Handler {
	h.Handler = h.Handler.WithGroup(name)
	return h
}
