package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	nodes "github.com/cpnode/cpnode/server/localcluster"
)

// voters counts them in what status says.
func voters(status string) int {
	return strings.Count(status, " voter ") + strings.Count(status, " leader ")
}

// A node joins, leads and leaves; a cluster without a leader still says what is
// left of it.
func TestClusterVerbs(t *testing.T) {
	t.Parallel()
	c := testCluster(t)
	endpoints := "--endpoints=" + c.nodes[0].URL() + "," + c.nodes[1].URL() + "," + c.nodes[2].URL()
	var out string
	require.NoError(t, nodes.Eventually(t.Context(), "all to be heard", func() (bool, error) {
		out = mustRun(t, "cluster", "status", endpoints)
		return strings.Contains(out, "tolerates 1 more"), nil
	}))
	require.Regexp(t,
		fmt.Sprintf(`^cluster [0-9a-f]{32}, term \d+\nfeature level %d, tolerates 1 more failure\nNAME +ROLE +UP`, ops.FeatureLevel), out)
	require.Equal(t, 3, voters(out))
	require.Equal(t, 1, strings.Count(out, " leader "))
	for line := range strings.Lines(out) {
		require.LessOrEqual(t, len(line), 81, "a terminal shows it whole")
	}

	asJSON := mustRun(t, "cluster", "status", "-o=json", endpoints)
	require.Contains(t, asJSON, `"failures_tolerated": 1`)
	require.Contains(t, asJSON, `"findings": [`)

	leader, err := c.leader(t.Context())
	require.NoError(t, err)
	other := c.nodes[0]
	if other == leader {
		other = c.nodes[1]
	}
	require.Contains(t, mustRun(t, "cluster", "transfer", other.ID, endpoints), "leadership was transferred to")
	require.NoError(t, nodes.Eventually(t.Context(), "it to lead", func() (bool, error) { return leads(t, endpoints) == other.ID, nil }))

	fourth, err := c.Add("d")
	require.NoError(t, err)
	fourth.Flags = []string{"--peers", c.Nodes[0].Flags[1] + ",d=" + fourth.RaftAddr}
	require.NoError(t, fourth.Start())
	require.NoError(t, nodes.Eventually(t.Context(), "the node to join", func() (bool, error) {
		return cpnode(t, "cluster", "join", "d="+fourth.RaftAddr, endpoints).code == exitOK, nil
	}))
	require.NoError(t, nodes.Eventually(t.Context(), "four voters", func() (bool, error) {
		return voters(mustRun(t, "cluster", "status", endpoints)) == 4, nil
	}))
	require.NoError(t, fourth.AwaitReady(t.Context()))

	r := cpnode(t, "cluster", "remove", "d", endpoints) // the answer is empty
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "Remove d from the cluster? It can rejoin only with an empty data directory. [y/N]")
	require.Contains(t, mustRun(t, "cluster", "remove", "d", "--yes", endpoints), "d was removed")
	require.Equal(t, 3, voters(mustRun(t, "cluster", "status", endpoints)))
	require.NoError(t, nodes.Eventually(t.Context(), "the node to say that it was removed", func() (bool, error) {
		said := cpnode(t, "cluster", "status", "--endpoints="+fourth.URL())
		return said.code == exitFailed && strings.Contains(said.stdout, "this node was removed from the cluster"), nil
	}))
	r = cpnode(t, "cluster", "remove", "d", "--yes", endpoints)
	require.Contains(t, r.stderr, `node_id: "d" is not a member`)

	c.nodes[0].Kill()
	c.nodes[1].Kill()
	var status struct {
		Nodes []struct {
			Error  string                     `json:"error"`
			Status *api.ClusterStatusResponse `json:"status"`
		} `json:"nodes"`
	}
	require.NoError(t, nodes.Eventually(t.Context(), "the leader to be missed", func() (bool, error) {
		r = cpnode(t, "cluster", "status", "-o=json", endpoints)
		return r.code == exitFailed && json.Unmarshal([]byte(r.stdout), &status) == nil, nil
	}))
	require.Len(t, status.Nodes, 3)
	require.Contains(t, status.Nodes[0].Error, "nothing is listening at")
	require.Equal(t, "c", own(status.Nodes[2].Status).NodeID)
	require.Contains(t, cpnode(t, "cluster", "status", "-o=json", endpoints).stdout, `"code": "no_leader"`)
	r = cpnode(t, "cluster", "status", endpoints)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stdout, "NO LEADER.")
}

// leads is who leads, by cluster status.
func leads(t *testing.T, endpoints string) string {
	var s api.ClusterStatusResponse
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "cluster", "status", "-o=json", endpoints)), &s))
	return s.LeaderID
}

// own is the part of a node's own status about itself.
func own(s *api.ClusterStatusResponse) api.MemberStatus {
	for _, m := range s.Members {
		if m.Reachable {
			return m
		}
	}
	return api.MemberStatus{}
}
