package nemesis

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Sickness is a way in which a process is half broken: it runs, and its clients still reach it.
type Sickness struct {
	Name  string
	Needs Needs
	begin func(n *Nemesis, ctx context.Context, victim *localcluster.Node) (heal func())
}

// The sicknesses. Each belongs to one of Kinds.
var (
	FailingBucket   = atDoor("failing-bucket", s3sim.Trouble{Unavailable: true})
	RefusedBucket   = atDoor("refused-bucket", s3sim.Trouble{Refused: true})
	BlackholeBucket = atDoor("blackhole-bucket", s3sim.Trouble{SilentOld: true, SilentNew: true})
	SlowBucket      = atDoor("slow-bucket", s3sim.Trouble{Delay: 2 * time.Second})
	ThrottledBucket = atDoor("throttled-bucket", s3sim.Trouble{ThrottledShare: 0.5})
	SilentBucket    = Sickness{"silent-bucket", Doors, (*Nemesis).silenceConnections}
	HungDisk        = Sickness{"hung-disk", Hooks | HangingDisks, (*Nemesis).hangDisk}
	DropsOutgoing   = oneWay("drops-outgoing", true)
	DropsIncoming   = oneWay("drops-incoming", false)
)

// These belong to none of Kinds, and are only for workloads that call Sicken.
var (
	FlakyBucket      = atDoor("flaky-bucket", s3sim.Trouble{UnavailableShare: 0.85})
	UnreadableBucket = atDoor("unreadable-bucket", s3sim.Trouble{ReadsDenied: true})
	// Killed keeps a process down for as long as the workload says, so that its clients cannot wait for its return.
	Killed = Sickness{Name: "killed", begin: func(_ *Nemesis, _ context.Context, victim *localcluster.Node) func() {
		victim.Kill()
		return func() { must.Do(victim.Start()) }
	}}
)

// sickFor ends a shared fault before, while or after a broker with default settings withdraws.
var sickFor = bounds{5 * time.Second, 20 * time.Second}

func atDoor(name string, trouble s3sim.Trouble) Sickness {
	return Sickness{name, Doors, func(n *Nemesis, _ context.Context, victim *localcluster.Node) func() {
		return n.troubleDoor(victim, trouble)
	}}
}

func (n *Nemesis) troubleDoor(victim *localcluster.Node, trouble s3sim.Trouble) (heal func()) {
	door := n.Doors[victim]
	must.Hold(door != nil, "%s has no door to the bucket", victim.ID)
	must.Do(door.SetTrouble(trouble))
	return func() { must.Do(door.SetTrouble(s3sim.Trouble{})) }
}

// silenceConnections begins with a slow moment, which leaves connections in the victim's pool. With only one or two, a
// hedged request would find a new one by luck.
func (n *Nemesis) silenceConnections(ctx context.Context, victim *localcluster.Node) (heal func()) {
	const (
		delay   = 1500 * time.Millisecond
		slowFor = 4 * time.Second
		// idleFor lets the slow requests end, so that their connections are idle and their latency is no longer expected.
		idleFor = 8 * time.Second
	)
	speedUp := n.troubleDoor(victim, s3sim.Trouble{Delay: delay})
	must.Sleep(ctx, slowFor)
	speedUp()
	must.Sleep(ctx, idleFor)
	return n.troubleDoor(victim, s3sim.Trouble{SilentOld: true})
}

func (n *Nemesis) hangDisk(_ context.Context, victim *localcluster.Node) (heal func()) {
	must.Do(cluster.HangDisk(victim))
	return func() { must.Do(cluster.ReleaseDisk(victim)) }
}

// oneWay drops what a node sends to the other nodes, or what they send to it.
func oneWay(name string, outgoing bool) Sickness {
	return Sickness{name, Hooks | Proxies, func(n *Nemesis, _ context.Context, victim *localcluster.Node) func() {
		cluster.CutOff(n.Cluster, victim, outgoing, !outgoing)
		return cluster.Links(n.Cluster).Heal
	}}
}

// sickKind is the shared fault in which the leader or a follower has one of these sicknesses. They take turns.
func sickKind(name string, ways ...Sickness) Kind {
	return Kind{name, ways[0].Needs, sickPeriod, func(n *Nemesis, ctx context.Context, f *Fault, leader *localcluster.Node) {
		turn := n.nextTurn(name, 2*len(ways))
		victim := leader
		if turn%2 == 0 {
			victim = n.RestedFollower(leader)
		}
		way := ways[turn/2]
		n.sicken(ctx, f, way, []*localcluster.Node{victim}, func() { must.Sleep(ctx, sickFor.choose(n.Random)) })
		f.Kind += " of " + role(victim, leader)
	}}
}

// nextTurn goes round a number of cases. It begins anywhere, so that short runs do not all meet the same one.
func (n *Nemesis) nextTurn(kind string, cases int) int {
	if n.turns == nil {
		n.turns = map[string]int{}
	}
	last, begun := n.turns[kind]
	if !begun {
		last = n.Random.IntN(cases)
	}
	n.turns[kind] = (last + 1) % cases
	return n.turns[kind]
}

// Sicken has processes be sick until meanwhile returns, and then waits until all nodes are ready.
func (n *Nemesis) Sicken(ctx context.Context, s Sickness, victims []*localcluster.Node, meanwhile func()) (f Fault, err error) {
	err = f.Take(ctx, n.Cluster, n.Now, func() { n.sicken(ctx, &f, s, victims, meanwhile) })
	n.noteReturn(f)
	return f, err
}

// A broker that falls sick again within restFor of its return stays out twice as long each time, and would soon outlast
// the patience of the harness. So a node that was out of service is given that rest before it is made sick again.
const (
	restFor = 30 * time.Second
	// withdrawnFrom is how long a node must take to become ready after a fault to count as having been out of service.
	withdrawnFrom = 5 * time.Second
)

func (n *Nemesis) noteReturn(f Fault) {
	if time.Duration(f.Ready-f.End) < withdrawnFrom {
		return
	}
	if n.restedAt == nil {
		n.restedAt = map[string]time.Time{}
	}
	for _, id := range f.Nodes {
		n.restedAt[id] = time.Now().Add(restFor)
	}
}

// RestedFollower returns any follower, but one that has had its rest if there is one.
func (n *Nemesis) RestedFollower(leader *localcluster.Node) *localcluster.Node {
	isResting := func(node *localcluster.Node) bool { return time.Now().Before(n.restedAt[node.ID]) }
	rested := slices.DeleteFunc(n.Cluster.Others(leader), isResting)
	if len(rested) == 0 {
		return n.other(leader)
	}
	return rested[n.Random.IntN(len(rested))]
}

func (n *Nemesis) sicken(ctx context.Context, f *Fault, s Sickness, victims []*localcluster.Node, meanwhile func()) {
	f.Kind = s.Name
	f.Nodes = localcluster.IDs(victims)
	for _, victim := range victims {
		must.Sleep(ctx, max(0, time.Until(n.restedAt[victim.ID])))
	}
	before := n.doorHits()
	for _, victim := range victims {
		defer s.begin(n, ctx, victim)()
	}
	meanwhile()
	if s.Needs&Doors != 0 {
		f.Note = fmt.Sprintf("%d requests or connections hit", n.doorHits()-before)
	}
}

func (n *Nemesis) doorHits() (hits int64) {
	for _, door := range n.Doors {
		hits += door.Hits()
	}
	return hits
}
