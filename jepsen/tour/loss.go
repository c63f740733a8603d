package main

import (
	"context"

	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// wipeOne has a node lose its data while another one is down: the wiped one has no
// vote to give until the others, being a majority again, have taken it back.
func (t *tour) wipeOne(ctx context.Context) {
	leader, followers := t.roles(ctx)
	wiped, down := followers[0], followers[1]
	before := t.instances(ctx, wiped)
	must.Do(down.Stop())
	wipe(wiped)
	t.say("   %s is down, %s has lost its data", down.ID, wiped.ID)
	t.watchAlone(ctx, leader)
	t.awaitReason(ctx, wiped, wiped.ID+" has lost its data and requests to rejoin")
	t.say("   %s is started", down.ID)
	must.Do(down.Start())
	t.awaitNew(ctx, before)
}

// wipe has nodes lose their data at once, and starts them again.
func wipe(nodes ...*localcluster.Node) {
	for _, n := range nodes {
		n.Kill()
	}
	for _, n := range nodes {
		must.Do(n.Wipe())
		must.Do(n.Start())
	}
}

// instances is the directories that the cluster knows nodes by.
func (t *tour) instances(ctx context.Context, nodes ...*localcluster.Node) map[string]string {
	s := t.status(ctx)
	all := map[string]string{}
	for _, n := range nodes {
		m, _ := member(s, n.ID)
		all[n.ID] = m.Instance
	}
	return all
}

// wipeTwo has the followers lose their data at once. They are a majority, of nodes
// that know nothing: the leader that was keeps all it has acknowledged, until an
// operator says that it is to go on alone.
func (t *tour) wipeTwo(ctx context.Context) {
	survivor, lost := t.roles(ctx)
	before := t.instances(ctx, lost...)
	wipe(lost...)
	t.say("   %s and %s have lost their data, %s has not", lost[0].ID, lost[1].ID, survivor.ID)
	t.awaitStranded(ctx, survivor)
	for _, n := range lost {
		t.awaitReason(ctx, n, "2 of 3 voters have lost their data: see cpnode recover")
	}
	t.goOnWith(ctx, survivor, localcluster.Peers(t.cluster.Nodes...))
	t.awaitNew(ctx, before)
}

// awaitStranded waits until a node that led is alone, and checks that it has all that
// was acknowledged. A follower might lack some of it, so the tour always keeps the leader.
func (t *tour) awaitStranded(ctx context.Context, survivor *localcluster.Node) {
	own := t.watchAlone(ctx, survivor)
	records := must.Get(t.recorder.SoFar())
	commits, index := acknowledged(records)
	must.Hold(own.LastIndex >= int64(index), "the log of %s ends at %d, a commit at %d was acknowledged", survivor.ID, own.LastIndex, index)
	t.say("     the log of %s ends at %d, the last of %d acknowledged commits is at %d", survivor.ID, own.LastIndex, commits, index)
}

// goOnWith recovers the cluster from the directory of one node, after a look at what
// there is.
func (t *tour) goOnWith(ctx context.Context, survivor *localcluster.Node, peers string) {
	must.Do(survivor.Stop())
	t.verb(ctx, "recover", survivor.Dir, "--dry-run")
	invoked := t.recorder.Now()
	t.verb(ctx, "recover", survivor.Dir, "--peers", peers, "--yes")
	t.recordOffsetGaps(survivor, invoked)
	must.Do(survivor.Start())
}

// loseTwo deletes the directories of the followers, which never come back, and has
// new nodes join what is recovered from the third. A copy of one is kept.
func (t *tour) loseTwo(ctx context.Context) {
	survivor, lost := t.roles(ctx)
	for _, n := range lost {
		n.Kill()
	}
	must.Do(lost[0].CopyDir(oldDir(t.dir)))
	for _, n := range lost {
		must.Do(n.Wipe())
		t.cluster.Drop(n)
	}
	t.direct()
	t.say("   the directories of %s and %s are deleted", lost[0].ID, lost[1].ID)
	t.awaitStranded(ctx, survivor)
	survivor.Flags = nil
	t.goOnWith(ctx, survivor, localcluster.Peers(survivor))
	t.awaitVoters(ctx)
	t.old = lost[0]
	t.join(ctx, "n6", "n7")
}
