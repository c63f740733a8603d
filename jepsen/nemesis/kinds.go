package nemesis

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/localcluster"
)

// Kind is one kind of fault.
type Kind struct {
	Name string
	do   func(n *Nemesis, ctx context.Context, f *Fault, leader *localcluster.Node)
}

// Names of kinds that need more than processes and signals.
const (
	KindCut     = "cut"     // cluster.Interpose, and so a build with the tag faults
	KindClock   = "clock"   // the same build
	KindBoot    = "boot"    // the same build
	KindMix     = "mix"     // the same as KindCut
	KindSlow    = "slow"    // the same as KindCut, and cluster.ReadLogs
	KindDisk    = "disk"    // a SmallDisk
	KindUpgrade = "upgrade" // the next release's binary
)

// kinds are all, in the order of the documentation.
var kinds = []Kind{
	{"kill", (*Nemesis).kill},
	{"pause", (*Nemesis).pause},
	{KindCut, (*Nemesis).cut},
	{KindMix, (*Nemesis).mix},
	{KindSlow, (*Nemesis).slow},
	{"restart", (*Nemesis).restartAll},
	{KindUpgrade, (*Nemesis).upgrade},
	{"members", (*Nemesis).changeMembers},
	{"transfer", (*Nemesis).transfer},
	{KindClock, (*Nemesis).skewClock},
	{KindBoot, (*Nemesis).bootWrong},
	{KindDisk, (*Nemesis).fillDisk},
	{"corrupt", (*Nemesis).corrupt},
}

// Select is the kinds of a list with commas; "all" is all.
func Select(list string) (chosen []Kind, err error) {
	if list == "all" {
		return kinds, nil
	}
	for name := range strings.SplitSeq(list, ",") {
		i := slices.Index(Names(kinds), name)
		if i < 0 {
			return nil, fmt.Errorf("no kind of fault is called %q; there are %s", name, strings.Join(Names(kinds), ", "))
		}
		chosen = append(chosen, kinds[i])
	}
	return chosen, nil
}

// Names are those of kinds, in their order.
func Names(of []Kind) (names []string) {
	for _, k := range of {
		names = append(names, k.Name)
	}
	return names
}
