package nemesis

import (
	"context"
	"slices"

	"github.com/cpnode/cpnode/internal/localcluster"
)

// Kind is one kind of fault.
type Kind struct {
	Name  string
	Needs Needs
	do    func(n *Nemesis, ctx context.Context, f *Fault, leader *localcluster.Node)
}

// Needs is what a fault needs beyond processes and signals. The runner provides it, or leaves the fault out.
type Needs int

// The bits of Needs.
const (
	Hooks       Needs = 1 << iota // a build with cluster.FaultsTag
	Proxies                       // cluster.Interpose
	LogPipes                      // cluster.ReadLogs
	OwnDisk                       // a SmallDisk
	NextRelease                   // Nemesis.Next
)

// Names of kinds that other packages treat specially.
const (
	KindCut   = "cut"
	KindSlow  = "slow"
	KindClock = "clock"
	KindBoot  = "boot"
	KindDisk  = "disk"
)

// Kinds are the faults that can meet any workload, in the order of the documentation.
var Kinds = []Kind{
	{"kill", 0, (*Nemesis).kill},
	{"pause", 0, (*Nemesis).pause},
	{KindCut, Hooks | Proxies, (*Nemesis).cut},
	{"mix", Hooks | Proxies, (*Nemesis).mix},
	{KindSlow, Hooks | Proxies | LogPipes, (*Nemesis).slow},
	{"restart", 0, (*Nemesis).restartAll},
	{"upgrade", NextRelease, (*Nemesis).upgrade},
	{"members", 0, (*Nemesis).changeMembers},
	{"transfer", 0, (*Nemesis).transfer},
	{KindClock, Hooks, (*Nemesis).skewClock},
	{KindBoot, Hooks, (*Nemesis).bootWrong},
	{KindDisk, OwnDisk, (*Nemesis).fillDisk},
	{"corrupt", 0, (*Nemesis).corrupt},
}

// Names are those of Kinds.
func Names() (names []string) {
	for _, k := range Kinds {
		names = append(names, k.Name)
	}
	return names
}

// NeedsOf returns what the kind of that name needs, and nothing for another name.
func NeedsOf(name string) Needs {
	if i := slices.Index(Names(), name); i >= 0 {
		return Kinds[i].Needs
	}
	return 0
}
