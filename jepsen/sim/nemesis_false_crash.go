package sim

import (
	"context"
	"math/rand/v2"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/sim/simnet"
)

// FalseCrash is a firewall that resets and rejects the connections between a node and 1 to all of the other nodes, whose number is
// Fault.Arg. To those nodes, the node looks as if it had been killed. Clients still reach it, so a deposed leader is asked to serve reads.
const FalseCrash Kind = "false crash"

// maxFalseCrashes is how many a scenario has at most, in addition to maxFaults.
const maxFalseCrashes = 3

// addFalseCrashes adds false crashes to the scenario. Most hit the leader, and some end before an election can.
func (s *Scenario) addFalseCrashes() {
	r := rand.New(rand.NewPCG(s.Seed, 0xfa15e))
	for range r.IntN(maxFalseCrashes + 1) {
		f := Fault{Kind: FalseCrash, At: ms(r.Int64N(Length.Milliseconds())), For: ms(5 << r.IntN(11)), Node: Leader}
		if r.IntN(4) == 0 {
			f.Node = r.IntN(s.Nodes)
		}
		f.To = (max(f.Node, 0) + 1 + r.IntN(s.Nodes-1)) % s.Nodes
		f.Arg = 1 + r.Int64N(int64(s.Nodes-1))
		s.Faults = append(s.Faults, f)
	}
}

// feignCrash separates a node from f.Arg other nodes, beginning with the node f.To.
func (n *nemesis) feignCrash(ctx context.Context, at *machine, f Fault) {
	var rules []simnet.Rule
	for i, separated := 0, int64(0); i < len(n.nodes) && separated < f.Arg; i++ {
		if other := n.nodes[(f.To+i)%len(n.nodes)]; other != at {
			rules = append(rules, simnet.Rule{From: at.ip, To: other.ip}, simnet.Rule{From: other.ip, To: at.ip})
			separated++
		}
	}
	heal := n.network.Reject(rules...)
	defer heal()
	sleep.For(ctx, f.For)
}
