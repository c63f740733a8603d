package main

import (
	"github.com/cpnode/cpnode/jepsen/spoil"
	"github.com/cpnode/cpnode/test/framework/mutation"
	"github.com/cpnode/cpnode/test/framework/overlay"
)

const mirrorDir = "archive/internal/mirror/"

var mirrorBugs = []mutation.Row{
	{"mirror: segment before its objects", mirrorDir + "follow.go", "	t := m.newTransfer(ctx, b.copied)\n",
		"	for _, s := range b.segments {\n_ = m.target.Put(ctx, s.key, s.content)\n}\nt := m.newTransfer(ctx, b.copied)\n",
		workload("mirror", "refused-objects", "the copy has a state without its objects")},
	{"mirror: a rebuild from a corrupt object", mirrorDir + "rebuild.go", "err == nil && !sums.matches(from, content)", "false",
		simulatedMirror(spoil.RebuiltDiffers)},
	{"mirror: a state before its rebuilt objects", mirrorDir + "follow.go", "	m.addObjects(t, b)\n", stateBeforeRebuiltObjects,
		simulatedMirror("lacks objects")},
	{"mirror: deletion follows the source", mirrorDir + "survivors.go", "	return mayGo && isOld",
		"	if ops.IsBrokerKey(o.Key) {\nif _, err := s.source.Stat(context.Background(), o.Key); layout.IsLost(err) {\n" +
			"return true\n}\n}\nreturn mayGo && isOld",
		mirrorsEnd("the mirror has deleted an object that the copy needs")},
	{"mirror: new cluster is followed", mirrorDir + "source.go", "		if at < 0 {", "		if at = max(at, 0); at < 0 {",
		withoutKinshipChecks(mirrorsEnd("the mirror has followed a new cluster"))},
	{"damage: a repair from a corrupt copy", "scrub/copy.go",
		"	case problem != (walk.Problem{}):\n		return copiedObject{",
		"	case problem != (walk.Problem{}) && problem.Kind != walk.Damaged:\n		return copiedObject{", repairs(spoil.BadRepair)},
	{"damage: a repair does not verify the files of tables", "scrub/copy.go", "copied.Read(ctx, c.Tables, f.Need(), &content)",
		"copied.Read(ctx, walk.Tables{}, f.Need(), &content)", damaged(spoil.NotRepaired + "|" + spoil.BadRepair)},
	{"damage: a repair that recreates a deleted object", "scrub/repairer_examine.go",
		"cmp.Or(r.deleteIfDeleted(ctx, f), err)", "err", repairs(spoil.Recreated)},
	{"damage: a disabled key marks objects", "archive/walk/unreadable.go", "	isUnreadable := cause == objectstore.CauseArchived ",
		"	if cause == objectstore.CauseEncryption {\nreturn Problem{Kind: Unreadable, Cause: cause}\n}\n" +
			"isUnreadable := cause == objectstore.CauseArchived ", repairs("lists intact objects|cannot be restored")},
	{"damage: the walk skips delete files", "tables/files.go", "		if !w.visit(w.folder.PathOf(&m), m.Bytes) {",
		"		if !w.visit(w.folder.PathOf(&m), m.Bytes) || !m.HasData() {", damaged("cannot be restored|" + spoil.NotFound)},
	{"damage: a download is not checked", mirrorDir + "transfer.go", "func() error { return t.check(n, spool) })",
		"func() error { return nil })", damaged(spoil.CopyDiffers + "|cannot be restored")},
}

// stateBeforeRebuiltObjects copies the downloaded objects in time, and rebuilds the merged objects after the segments.
const stateBeforeRebuiltObjects = `early := &batch{recipes: b.recipes}
late := &batch{recipes: b.recipes}
for _, n := range b.objects {
	if len(b.recipes.pieces[n.Key]) > 0 {
		late.objects = append(late.objects, n)
	} else {
		early.objects = append(early.objects, n)
	}
}
m.addObjects(t, early)
defer func() {
	for ctx.Err() == nil {
		after := m.newTransfer(ctx, b.copied)
		m.addObjects(after, late)
		if _, err := after.wait(); err == nil {
			return
		}
	}
}()
`

// simulatedMirror finds a bug with the simulator's seeds that have a mirror.
func simulatedMirror(says string) tool {
	return tool{simulator, []string{"--brokers", "--with", "mirror,merging", "--seed", "1", "--for", "10m", "--tries", "0"}, says}
}

// damaged finds a bug with the simulator's seeds that damage and repair.
func damaged(says string) tool {
	return tool{simulator, []string{"--brokers", "--with", "damage,upserts", "--seed", "1", "--for", "10m", "--tries", "0"}, says}
}

// repairs is damaged for the bugs that need no tables.
func repairs(says string) tool {
	return tool{simulator, []string{"--brokers", "--with", "damage", "--seed", "1", "--for", "10m", "--tries", "0"}, says}
}

// mirrorsEnd finds a bug with the steps that end every run of that workload.
func mirrorsEnd(says string) tool { return workload("mirror", "quick", says, "--count", "0") }

// withoutKinshipChecks lets a mirror copy the state of a stranger, and a claim with the number of one that the copy has.
func withoutKinshipChecks(by tool) mutation.Catcher {
	state := overlay.Change{File: mirrorDir + "backlog.go", Old: "sharesTopic && a.epoch > earlier.epoch", New: "true"}
	claim := overlay.Change{File: mirrorDir + "target.go", Old: "other.Number == own.Number", New: "other == own"}
	return also{state, also{claim, by}}
}
