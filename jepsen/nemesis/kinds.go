package nemesis

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/server/localcluster"
)

// Kind is one kind of fault.
type Kind struct {
	Name  string
	Needs Needs
	takes time.Duration // roughly, with the quiet after it
	do    func(n *Nemesis, ctx context.Context, f *Fault, leader *localcluster.Node)
}

// Needs is what a fault needs beyond processes and signals. The runner provides it, or leaves the fault out.
type Needs int

// The bits of Needs.
const (
	Hooks        Needs = 1 << iota // a build with cluster.FaultsTag
	Proxies                        // cluster.Interpose
	LogPipes                       // cluster.ReadLogs
	OwnDisk                        // a SmallDisk
	NextRelease                    // Nemesis.Next
	Doors                          // Nemesis.Doors, and so a simulated bucket
	HangingDisks                   // cluster.AllowHangs
)

// Names of kinds that other packages treat specially.
const (
	KindCut     = "cut"
	KindSlow    = "slow"
	KindClock   = "clock"
	KindBoot    = "boot"
	KindDisk    = "disk"
	KindUpgrade = "upgrade"
)

// Kinds are the faults that can meet any workload that has what they need, in the order of the documentation.
var Kinds = []Kind{
	{"kill", 0, period, (*Nemesis).kill},
	{"pause", 0, period, (*Nemesis).pause},
	{KindCut, Hooks | Proxies, period, (*Nemesis).cut},
	{"mix", Hooks | Proxies, period, (*Nemesis).mix},
	{KindSlow, Hooks | Proxies | LogPipes, slowPeriod, (*Nemesis).slow},
	{"restart", 0, period, (*Nemesis).restartAll},
	{KindUpgrade, NextRelease, period, (*Nemesis).upgrade},
	{"members", 0, period, (*Nemesis).changeMembers},
	{"transfer", 0, period, (*Nemesis).transfer},
	{KindClock, Hooks, period, (*Nemesis).skewClock},
	{KindBoot, Hooks, period, (*Nemesis).bootWrong},
	{KindDisk, OwnDisk, period, (*Nemesis).fillDisk},
	{"corrupt", 0, period, (*Nemesis).corrupt},
	sickKind("no-bucket", FailingBucket, RefusedBucket, BlackholeBucket),
	sickKind(SlowBucket.Name, SlowBucket),
	sickKind(ThrottledBucket.Name, ThrottledBucket),
	sickKind(SilentBucket.Name, SilentBucket),
	sickKind(HungDisk.Name, HungDisk),
	sickKind("one-way", DropsOutgoing, DropsIncoming),
}

// Names are those of Kinds.
func Names() (names []string) {
	for _, k := range Kinds {
		names = append(names, k.Name)
	}
	return names
}
