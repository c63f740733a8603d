package main

import (
	"github.com/cpnode/cpnode/test/mutation"
	"github.com/cpnode/cpnode/test/overlay"
)

const mirrorDir = "archive/internal/mirror/"

var mirrorBugs = []mutation.Row{
	{"mirror: segment before its objects", mirrorDir + "follow.go", "	t := m.newTransfer(ctx, b.copied)\n",
		"	for _, s := range b.segments {\n_ = m.target.Put(ctx, s.key, s.content)\n}\nt := m.newTransfer(ctx, b.copied)\n",
		workload("mirror", "refused-objects", "the copy has a state without its objects")},
	{"mirror: deletion follows the source", mirrorDir + "survivors.go", "	return mayGo && s.floor > 0",
		"	if ops.IsBrokerKey(o.Key) {\nif _, err := s.source.Stat(s.ctx, o.Key); layout.IsLost(err) {\nreturn true\n}\n}\n" +
			"return mayGo && s.floor > 0",
		mirrorsEnd("the mirror has deleted an object that the copy needs")},
	{"mirror: new cluster is followed", mirrorDir + "source.go", "		if at < 0 {", "		if at = max(at, 0); at < 0 {",
		withoutKinshipChecks(mirrorsEnd("the mirror has followed a new cluster"))},
}

// mirrorsEnd finds a bug with the steps that end every run of that workload.
func mirrorsEnd(says string) tool { return workload("mirror", "quick", says, "--count", "0") }

// withoutKinshipChecks lets a mirror copy the state of a stranger, and a claim with the number of one that the copy has.
func withoutKinshipChecks(by tool) mutation.Catcher {
	state := overlay.Change{File: mirrorDir + "backlog.go", Old: "sharesTopic && a.epoch > earlier.epoch", New: "true"}
	claim := overlay.Change{File: mirrorDir + "target.go", Old: "other.Number == own.Number", New: "other == own"}
	return also{state, also{claim, by}}
}
