package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// await asks for the status until it is as wanted, and shows how it changes.
func (t *tour) await(ctx context.Context, what string, wanted func(api.ClusterStatusResponse) bool) {
	var last error
	err := localcluster.Eventually(ctx, what, func() (bool, error) {
		var s api.ClusterStatusResponse
		if last = must.Try(func() { s = t.status(ctx) }); last != nil {
			return false, nil //nolint:nilerr // there may be a leader next time
		}
		if line := describe(s); line != t.shown {
			t.say("     %s", line)
			t.shown = line
		}
		return wanted(s), nil
	})
	must.Do(errors.Join(err, last))
}

// awaitVoters waits until the voters are all of the cluster's nodes, each where it
// is, and nobody else is a member.
func (t *tour) awaitVoters(ctx context.Context) {
	t.await(ctx, fmt.Sprintf("%d voters, each at its address", len(t.cluster.Nodes)), func(s api.ClusterStatusResponse) bool {
		for _, n := range t.cluster.Nodes {
			m, ok := member(s, n.ID)
			if !ok || m.Role != "voter" || !m.Reachable || m.RaftAddr != n.RaftAddr || m.HTTPAddr != n.HTTPAddr {
				return false
			}
		}
		return len(s.Members) == len(t.cluster.Nodes)
	})
	must.Do(t.cluster.AwaitReady(ctx))
}

// awaitNew waits until nodes are voters with other directories than before, by which
// the cluster knew them. Before they vote, they learn.
func (t *tour) awaitNew(ctx context.Context, before map[string]string) {
	t.await(ctx, "new nodes to learn and then to vote", func(s api.ClusterStatusResponse) bool {
		voting := 0
		for id, instance := range before {
			m, ok := member(s, id)
			if ok && m.Instance != instance && m.Role != "learner" {
				must.Hold(t.wasLearner(id, m.Instance), "node %s knew nothing, and votes without having been a learner", id)
				voting++
			}
		}
		return voting == len(before) && len(s.Members) == len(t.cluster.Nodes)
	})
	t.awaitVoters(ctx)
}

// wasLearner reads the leaders' logs: a node learns so briefly that a poll of the status can miss it.
func (t *tour) wasLearner(id, instance string) bool {
	return slices.ContainsFunc(t.cluster.Nodes, func(n *localcluster.Node) bool {
		log, _ := os.ReadFile(n.Log) // a node that never ran has none
		return strings.Contains(string(log), "command=AddNonvoter server-id="+id+"/"+instance)
	})
}

// awaitReason waits until a node says why it is not ready, in these words.
func (t *tour) awaitReason(ctx context.Context, n *localcluster.Node, words string) {
	reason := ""
	err := localcluster.Eventually(ctx, fmt.Sprintf("node %s to say %q", n.ID, words), func() (_ bool, err error) {
		reason, err = n.NotReady(ctx)
		return strings.Contains(reason, words), err
	})
	must.Hold(err == nil, "%w; it says %q", err, reason)
	t.say("     %s: %s", n.ID, reason)
}

// watchAlone waits until a node, which is no majority, knows no leader any more, and
// watches then that it neither finds one nor moves its term on.
func (t *tour) watchAlone(ctx context.Context, n *localcluster.Node) (own api.MemberStatus) {
	must.In("without a majority", func() {
		must.Await(ctx, n.ID+" to miss the leader", func() bool {
			s, _ := ownStatus(ctx, n)
			return s.LeaderID == ""
		})
	})
	first, _ := ownStatus(ctx, n)
	t.watching(ctx, func() {
		var s *api.ClusterStatusResponse
		s, own = ownStatus(ctx, n)
		must.Hold(s.LeaderID == "" && s.Term == first.Term,
			"without a majority, %s leads in term %d, after no leader in %d, says %s", s.LeaderID, s.Term, first.Term, n.ID)
	})
	t.say("     no leader for %s, the term stays %d", t.watch, first.Term)
	return own
}

// watchQuiet watches that what disturb begins changes nothing: all members have the
// same leader in the same term all the time.
func (t *tour) watchQuiet(ctx context.Context, disturb func() error) {
	first, _ := ownStatus(ctx, t.cluster.Nodes[0])
	must.Do(disturb())
	t.watching(ctx, func() {
		for _, n := range t.cluster.Nodes {
			s, _ := ownStatus(ctx, n)
			must.Hold(s.Term == first.Term && s.LeaderID == first.LeaderID,
				"the cluster is disturbed: %q led in term %d, %q does in %d, says %s", first.LeaderID, first.Term, s.LeaderID, s.Term, n.ID)
		}
	})
	t.say("     undisturbed for %s: %s leads in term %d", t.watch, first.LeaderID, first.Term)
}

// watching looks again and again, until the time is over or a look fails.
func (t *tour) watching(ctx context.Context, look func()) {
	const interval = 10 * time.Millisecond
	for began := time.Now(); time.Since(began) < t.watch; {
		look()
		must.Sleep(ctx, interval)
	}
}

// refusesReads checks that a node that is outside answers no linearizable read.
func refusesReads(ctx context.Context, n *localcluster.Node) {
	info, err := n.Ask(ctx)
	must.Hold(err != nil, "node %s is outside the cluster, and answers a linearizable read at index %d", n.ID, info.AppliedIndex)
}
