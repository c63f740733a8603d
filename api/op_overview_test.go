package api

import (
	"io/fs"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// awaitHealth waits until the worst finding has this title; an empty one stands for none.
func (s *served) awaitHealth(t *testing.T, verdict Severity, title string) (h *ClusterHealthResponse) {
	t.Helper()
	eventually(t, string(verdict)+": "+title, func() bool {
		var err error
		h, err = s.embedded.ClusterHealth(t.Context(), &ClusterHealthRequest{}, Stale())
		return err == nil && h.Verdict == verdict && (title == "" || h.Findings[0].Title == title)
	})
	return h
}

// lagBehind leaves the group g with 6 unread records in each of three partitions.
func (s *served) lagBehind(t *testing.T) {
	t.Helper()
	_, err := s.embedded.CreateTopics(t.Context(), newTopic(3))
	require.NoError(t, err)
	_, err = s.embedded.CommitFile(t.Context(), commitOf("a", 3))
	require.NoError(t, err)
	s.post(t, "register-broker", `{"broker_id":1,"incarnation_id":"i","endpoints":["b:1"],"clean_shutdown":true}`)
	s.post(t, "broker-heartbeat", `{"broker_id":1,"broker_epoch":1}`)
	claimed, err := s.embedded.ClaimGroups(t.Context(),
		&ops.ClaimGroupsRequest{Groups: []ops.ClaimGroup{{GroupID: "g", BrokerID: 1, BrokerEpoch: 1}}})
	require.NoError(t, err)
	commit := ops.OffsetCommit{GroupID: "g", GroupEpoch: claimed.Groups[0].GroupEpoch}
	for p := range int32(3) {
		commit.Offsets = append(commit.Offsets, ops.CommittedOffset{TopicID: testTopic, Partition: p, Offset: 4})
	}
	_, err = s.embedded.CommitOffsets(t.Context(), &ops.CommitOffsetsRequest{Commits: []ops.OffsetCommit{commit}})
	require.NoError(t, err)
}

func TestOverviewWhileNodesFail(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		nodes := three(t, nil)
		nodes[0].lagBehind(t)
		h := nodes[1].awaitHealth(t, Healthy, "")
		require.True(t, h.Status.Complete, "a follower asks the leader")
		require.Equal(t, nodes[1].config.NodeID, h.NodeID)

		require.NoError(t, nodes[2].node.Close())
		h = nodes[1].awaitHealth(t, Degraded, "node "+nodes[2].config.NodeID+" is unreachable")
		require.Contains(t, h.Findings[0].Cure, "cluster remove "+nodes[2].config.NodeID)

		require.NoError(t, nodes[1].node.Close())
		alone, validate := nodes[0], answerValidator(t)
		alone.awaitHealth(t, Down, "no leader")
		eventually(t, "the survey has the group", func() bool {
			o, err := alone.embedded.GetOverview(t.Context(), &GetOverviewRequest{Limit: 1}, Stale())
			return err == nil && len(o.Groups) == 1
		})
		for verb, c := range map[string]struct{ body, has string }{
			"cluster-health": {`{}`, `"verdict":"down"`}, "get-overview": {`{}`, `"bytes":300`},
			"get-cost": {`{}`, `"ready":true`}, "get-group-lag": {`{"group_id":"g"}`, `"lag_records":18`},
		} {
			r := alone.post(t, verb+"?consistency=stale", c.body)
			validate(verb, r)
			require.Contains(t, string(r.body), c.has)
		}
	})
}

// The cures go by the words of raftnode.
func TestHealthKnowsTheCure(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		full := single(t, func(c *raftnode.Config) { c.DiskMinFree = 1 << 60 })
		full.awaitHealth(t, Degraded, "node n1 is low on disk space")

		config := testConfig(t, "n1")
		config.RaftAddr = simtime.FreeAddr(t)
		config.Peers = []raftnode.Peer{
			{ID: "n1", Addr: config.RaftAddr}, {ID: "n2", Addr: simtime.FreeAddr(t)}, {ID: "n3", Addr: simtime.FreeAddr(t)},
		}
		serve(t, config).awaitHealth(t, Down, "node n1 is not part of a cluster yet")
	})
}

func TestHealthSaysWhenMergingIsBehind(t *testing.T) {
	status := ClusterStatusResponse{Complete: true, MergeLagMs: 60_000}
	require.Empty(t, status.Findings())
	status.MergeLagMs = 400_000
	found := status.Findings()
	require.Len(t, found, 1)
	require.Equal(t, Degraded, found[0].Severity)
	require.Contains(t, found[0].Cause, "6m40s")
}

func TestGroupLagInPages(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil)
		s.lagBehind(t)
		first, err := s.embedded.GetGroupLag(t.Context(), &GetGroupLagRequest{GroupID: "g", Limit: 2})
		require.NoError(t, err)
		require.Len(t, first.Partitions, 2)
		require.Equal(t, []ops.LogRef{{TopicID: testTopic, Partition: 2}}, first.Next)
		last, err := s.embedded.GetGroupLag(t.Context(),
			&GetGroupLagRequest{GroupID: "g", FromTopicID: testTopic, FromPartition: 2, Limit: 1})
		require.NoError(t, err)
		require.Empty(t, last.Next)
		require.EqualValues(t, 2, last.Partitions[0].Partition)
		require.EqualValues(t, 6, last.Partitions[0].LagRecords)

		require.Contains(t, string(s.post(t, "get-group-lag", `{"group_id":"other"}`).body), ops.GroupIDNotFound)
		s.post(t, "get-group-lag", `{"group_id":"g","limit":1001}`).
			requireCode(t, http.StatusBadRequest, ops.InvalidRequest, "limit: must be <= 1000")
		s.post(t, "get-overview", `{"sort":"size"}`).requireCode(t, http.StatusBadRequest, ops.InvalidRequest, "sort: must be name")
		s.post(t, "get-overview", `{"limit":1001}`).requireCode(t, http.StatusBadRequest, ops.InvalidRequest, "limit: must be <= 1000")
	})
}

func TestPageIsServed(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil)
		for _, path := range []string{"/", "/ui", "/ui/"} {
			r := s.send(t, http.MethodGet, path, nil, "Accept", "text/html,*/*")
			require.Contains(t, string(r.body), "<title>cpnode</title>", path)
			require.Contains(t, r.header.Get("Content-Security-Policy"), "default-src 'none'")
		}
		for _, path := range []string{"/", "/ui/none.js"} {
			s.send(t, http.MethodGet, path, nil, "Accept", "*/*").requireCode(t, http.StatusNotFound, ops.UnknownOperation, "/openapi.json")
		}
		names, err := fs.Glob(uiFiles, "ui/*")
		require.NoError(t, err)
		for _, name := range names {
			r := s.send(t, http.MethodGet, "/"+name, nil)
			require.Regexp(t, "^(text|image)/", r.header.Get("Content-Type"), name)
			require.Equal(t, http.StatusNotModified,
				s.send(t, http.MethodGet, "/"+name, nil, "If-None-Match", r.header.Get("ETag")).status, name)
		}
	})
}
