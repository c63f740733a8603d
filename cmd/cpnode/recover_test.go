package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/recovery"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// What is left of a cluster goes on from one directory, after a look that changes
// nothing and a question.
func TestRecover(t *testing.T) {
	t.Parallel()
	dir := stoppedDev(t)
	before := mustRun(t, "check", dir)
	var found []recovery.Candidate
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "recover", dir, "--dry-run", "-o=json")), &found))
	require.Equal(t, "dev", found[0].NodeID)
	require.NotZero(t, found[0].LastIndex)
	require.Contains(t, mustRun(t, "recover", dir, "--dry-run"), "how much cannot be determined from here")
	require.Equal(t, before, mustRun(t, "check", dir))

	r := cpnode(t, "recover", dir) // the answer is empty
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "Create a new cluster from "+dir+"? [y/N] cpnode: aborted; nothing was changed")
	require.Equal(t, before, mustRun(t, "check", dir))

	require.Contains(t, mustRun(t, "recover", dir, "--yes"), "is node dev of the new cluster")
	require.NotContains(t, mustRun(t, "check", dir), found[0].ClusterID)
	n := startDev(t, dir)
	files, err := n.client.ListFiles(t.Context(), &ops.ListFilesRequest{Limit: 100})
	require.NoError(t, err)
	require.Len(t, files.Files, 10)
}

// What two clusters hold says nothing of which has come further.
func TestRecoverComparesOneClusterOnly(t *testing.T) {
	t.Parallel()
	a, b := stoppedDev(t), stoppedDev(t)
	r := cpnode(t, "recover", a, b, "--dry-run")
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "their logs cannot be compared")
	require.Contains(t, mustRun(t, "recover", a, a, "--dry-run"), "recover from "+a)
}

func TestRecoverSaysThatANodeWasRemoved(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	recovery.PrintCandidates(&output.Printer{Out: &out},
		[]recovery.Candidate{
			{Dir: "a", LastIndex: 9},
			{Dir: "b", LastIndex: 5, Removed: true},
		})
	require.Contains(t, out.String(), "b was removed from its cluster")
	require.NotContains(t, out.String(), "a was removed")
}

// From the first directory at hand, what another one has would be lost.
func TestRecoverSaysToCompareTheOthers(t *testing.T) {
	t.Parallel()
	const advice = "compare all surviving nodes with --dry-run"
	printed := func(found ...recovery.Candidate) string {
		var out strings.Builder
		recovery.PrintCandidates(&output.Printer{Out: &out}, found)
		return out.String()
	}
	three := raftnode.RecoverReport{LastIndex: 9, Members: make([]raftnode.RecoverMember, 3)}
	a := recovery.Candidate{Dir: "a", RecoverReport: three}
	require.Contains(t, printed(a), advice)
	require.NotContains(t, printed(a, recovery.Candidate{Dir: "b", RecoverReport: three}), advice)
	a.Members = a.Members[:1]
	require.NotContains(t, printed(a), advice)
}

func TestFurthestIsWhomAnElectionWouldPrefer(t *testing.T) {
	t.Parallel()
	at := func(dir string, term, index uint64) recovery.Candidate {
		return recovery.Candidate{Dir: dir, LastTerm: term, LastIndex: index}
	}
	require.Equal(t, "b", recovery.Furthest([]recovery.Candidate{at("a", 3, 90), at("b", 4, 10), at("c", 4, 9)}).Dir)
	require.Equal(t, "a", recovery.Furthest([]recovery.Candidate{at("a", 4, 11), at("b", 4, 10), at("c", 2, 99)}).Dir)
}
