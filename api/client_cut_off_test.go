package api

import (
	"context"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// leaderPath is a Remote of three nodes, with a proxy before the leader.
type leaderPath struct {
	*Remote
	leader  *served
	silent  atomic.Bool
	delay   atomic.Int64 // of writes, as on a slow disk
	commits atomic.Int32 // requests of commit-offsets, at all endpoints
}

func newLeaderPath(t *testing.T) *leaderPath {
	nodes := three(t, nil)
	p := &leaderPath{leader: nodes[0]}
	var endpoints []string
	for _, node := range nodes {
		target, err := url.Parse(node.url)
		require.NoError(t, err)
		proxy := httputil.NewSingleHostReverseProxy(target)
		proxy.Transport = simtime.HTTPClient(t).Transport
		proxy.ErrorLog = log.New(io.Discard, "", 0)
		server := simtime.HTTPServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "/commit-offsets") {
				p.commits.Add(1)
				_ = sleep.For(r.Context(), time.Duration(p.delay.Load()))
			}
			if node == p.leader && p.silent.Load() {
				_, _ = io.Copy(io.Discard, r.Body) // or the server would not notice that the client has gone
				<-r.Context().Done()
				return
			}
			if r.URL.Path == protocol.FeedPath && r.Method != http.MethodGet {
				_ = http.NewResponseController(w).EnableFullDuplex()
			}
			proxy.ServeHTTP(w, r)
		}))
		t.Cleanup(server.Close)
		endpoints = append(endpoints, server.URL)
	}
	p.Remote = remoteWith(t, DefaultClientConfig(endpoints...))
	requireProblem(t, p.Remote, "<nil>")
	eventually(t, "calls go to the leader", func() bool {
		_, err := p.CreateTopics(t.Context(), newTopic(1))
		return err == nil && p.client.route.first(false) == 0 && p.client.route.nodeAt(0) != ""
	})
	return p
}

// commit returns a request that the group accepts.
func (p *leaderPath) commit(t *testing.T) *ops.CommitOffsetsRequest {
	broker, err := p.leader.embedded.RegisterBroker(t.Context(), &ops.RegisterBrokerRequest{BrokerID: 1, IncarnationID: "a"})
	require.NoError(t, err)
	_, err = p.leader.embedded.UnfenceBroker(t.Context(), &ops.UnfenceBrokerRequest{BrokerID: 1})
	require.NoError(t, err)
	claimed, err := p.ClaimGroups(t.Context(), &ops.ClaimGroupsRequest{
		Groups: []ops.ClaimGroup{{GroupID: "g", BrokerID: 1, BrokerEpoch: broker.BrokerEpoch}},
	})
	require.NoError(t, err)
	require.Equal(t, ops.None, claimed.Groups[0].Error)
	return &ops.CommitOffsetsRequest{Commits: []ops.OffsetCommit{{
		GroupID: "g", GroupEpoch: claimed.Groups[0].GroupEpoch, Sequence: 1,
		Offsets: []ops.CommittedOffset{{TopicID: testTopic, Offset: 7}},
	}}}
}

// problems makes a report, and returns what the leader then knows.
func (p *leaderPath) problems(t *testing.T) []BrokerProblem {
	_, err := p.ReportHealth(t.Context(), &ReportHealthRequest{Name: "x"})
	require.NoError(t, err)
	return p.leader.embedded.health.problems()
}

func TestFencedWriteIsRepeatedWhenTheLeaderIsCutOff(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := newLeaderPath(t)
		request := p.commit(t)
		p.silent.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second) // less than AttemptTimeout
		defer cancel()
		response, err := p.CommitOffsets(ctx, request)
		require.NoError(t, err)
		require.Equal(t, []ops.Code{ops.None}, response.Commits[0].Errors)
		require.EqualValues(t, 2, p.commits.Load())

		eventually(t, "the status names the path", func() bool { return len(p.problems(t)) == 1 })
		require.Equal(t, "broker x cannot reach the leader directly", p.problems(t)[0].finding().Title)
		p.silent.Store(false)
		eventually(t, "calls return to the leader", func() bool { return len(p.problems(t)) == 0 && p.client.route.first(false) == 0 })
	})
}

func TestRejectedRepeatLeavesTheOutcomeUnknown(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := newLeaderPath(t)
		request := p.commit(t)
		request.Commits[0].GroupEpoch++
		p.silent.Store(true)
		_, err := p.CommitOffsets(t.Context(), request)
		requireCode(t, err, ops.OutcomeUnknown)
		require.ErrorIs(t, err, errCutOff)
	})
}

func TestUnfencedWriteEndsOnceTheLeaderWouldRejectIt(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := newLeaderPath(t)
		request := p.commit(t)
		request.Commits[0].TransactionalID = "without a number"
		p.silent.Store(true)
		began := time.Now()
		_, err := p.CommitOffsets(t.Context(), request)
		requireCode(t, err, ops.OutcomeUnknown)
		require.ErrorIs(t, err, errCutOff)
		require.Greater(t, time.Since(began), maxTransit)
		require.EqualValues(t, 1, p.commits.Load())
	})
}

func TestWriteWaitsForASlowLeader(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := newLeaderPath(t)
		request := p.commit(t)
		p.delay.Store(int64(3 * defaultSilence))
		_, err := p.CommitOffsets(t.Context(), request)
		require.NoError(t, err)
		require.EqualValues(t, 1, p.commits.Load())
		require.Empty(t, p.problems(t))
	})
}
