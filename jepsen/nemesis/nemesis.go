// Package nemesis does to a cluster what happens to clusters: nodes die, stop for a
// while, lose each other, their disk, their bucket or their clock, are restarted,
// replaced and upgraded.
package nemesis

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/server/localcluster"
)

// Bounds of times, chosen evenly between them.
var (
	pauseFor       = bounds{500 * time.Millisecond, 3 * time.Second}
	downFor        = bounds{0, 1500 * time.Millisecond}
	secondAfter    = bounds{200 * time.Millisecond, 800 * time.Millisecond}
	secondPauseFor = bounds{300 * time.Millisecond, 1500 * time.Millisecond}
	isolateFor     = bounds{600 * time.Millisecond, 1200 * time.Millisecond}
	cutFor         = bounds{500 * time.Millisecond, 4 * time.Second}
	linkDelay      = bounds{5 * time.Millisecond, 200 * time.Millisecond}
	fullFor        = bounds{500 * time.Millisecond, 3 * time.Second}
	skewFor        = bounds{500 * time.Millisecond, 2 * time.Second}
	bootAhead      = bounds{20 * time.Second, 40 * time.Second}
	bootWrongFor   = bounds{2 * time.Second, 4 * time.Second} // below clock.settle.ms of the nodes
	quietFor       = bounds{300 * time.Millisecond, 900 * time.Millisecond}
)

// About how long one fault takes, with the quiet after it.
const (
	period     = 2300 * time.Millisecond
	slowPeriod = 17 * time.Second
	sickPeriod = 20 * time.Second
)

// Periods is about how long so many faults of these kinds take.
func Periods(count int, kinds []string) (all time.Duration) {
	for i := range count {
		all += Kinds[slices.Index(Names(), kinds[i%len(kinds)])].takes
	}
	return all
}

type bounds struct{ from, to time.Duration }

func (b bounds) choose(r *rand.Rand) time.Duration {
	return b.from + time.Duration(r.Int64N(int64(b.to-b.from)))
}

// Nemesis does one thing after the other.
type Nemesis struct {
	Cluster *localcluster.Cluster
	Random  *rand.Rand
	Now     func() int64 // the history's clock
	Disk    *SmallDisk   // nil when no node is on one
	Next    string       // binary of a release of the next feature level, taken by the first upgrade
	// Doors are the ways of the processes to the bucket.
	Doors map[*localcluster.Node]*s3sim.Door

	turns    map[string]int       // the latest case of each kind of sickness
	restedAt map[string]time.Time // when each node may be made sick again
	released bool                 // the next release runs
	spares   int                  // nodes that joined and were removed
	slowed   int                  // faults of KindSlow
}

// Inject injects one fault of a kind, from a whole cluster to a whole cluster. It fails when the cluster does not come back.
func (n *Nemesis) Inject(ctx context.Context, kind string) (f Fault, err error) {
	i := slices.Index(Names(), kind)
	if i < 0 {
		return f, fmt.Errorf("no kind of fault is called %q", kind)
	}
	leader, err := n.Cluster.Leader(ctx)
	if err != nil {
		return f, err
	}
	if err := f.Take(ctx, n.Cluster, n.Now, func() { Kinds[i].do(n, ctx, &f, leader) }); err != nil {
		return f, err
	}
	n.noteReturn(f)
	return f, sleep.For(ctx, quietFor.choose(n.Random))
}

// other is any node but that one.
func (n *Nemesis) other(not *localcluster.Node) *localcluster.Node {
	for {
		if node := n.any(); node != not {
			return node
		}
	}
}

func (n *Nemesis) any() *localcluster.Node {
	return n.Cluster.Nodes[n.Random.IntN(len(n.Cluster.Nodes))]
}

// role says what the node was when the fault began.
func role(node, leader *localcluster.Node) string {
	if node == leader {
		return "leader"
	}
	return "follower"
}
