package api

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/certs"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func remoteAt(t *testing.T, token string, endpoints ...string) *Remote {
	config := DefaultClientConfig(endpoints...)
	config.Token, config.RetryFor = token, 0
	return remoteWith(t, config)
}

func remoteWith(t *testing.T, config ClientConfig) *Remote {
	hostnet.Set(&config, simtime.Network(t))
	client, err := NewClient(config)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	r := NewRemote(client, RemoteConfig{})
	t.Cleanup(r.Close)
	return r
}

// requireProblem waits for Ready to say something; "<nil>" is that it is ready.
func requireProblem(t *testing.T, r *Remote, text string) {
	t.Helper()
	eventually(t, text, func() bool { return strings.Contains(fmt.Sprint(r.Ready()), text) })
}

// atLevel is a node that says it is at a feature level.
type atLevel struct {
	*raftnode.Node
	level atomic.Uint64
}

func (n *atLevel) FeatureLevel() uint64 { return n.level.Load() }

func TestRemoteSaysWhyItIsNotReady(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil)
		stranger := simtime.HTTPServer(t, http.NotFoundHandler())
		t.Cleanup(stranger.Close)
		gone := simtime.HTTPServer(t, http.NotFoundHandler())
		gone.Close()
		for text, endpoints := range map[string][]string{
			"is unreachable":           {gone.URL},
			"not a control plane node": {stranger.URL},
		} {
			r := remoteAt(t, "", endpoints...)
			requireProblem(t, r, text)
			_, err := r.CommitFile(t.Context(), commitOf("k", 1))
			requireCode(t, err, ops.NoLeader)
			require.False(t, r.Guard().Current())
			require.False(t, r.Guard().Allows(&access.Identity{}, access.Read.Topic("t")))
		}

		node := &atLevel{Node: s.node}
		node.level.Store(ops.PreviousFeatureLevel - 1)
		behind := simtime.HTTPServer(t, NewServer(NewEmbedded(node, EmbeddedConfig{}), ServerConfig{}))
		t.Cleanup(behind.Close)
		r := remoteAt(t, "", behind.URL)
		requireProblem(t, r, fmt.Sprintf("requires level %d; run cpnode cluster upgrade", ops.PreviousFeatureLevel))
		node.level.Store(ops.PreviousFeatureLevel)
		requireProblem(t, r, "<nil>")
		require.Equal(t, s.node.Settings(), r.Settings())
	})
}

func TestOnlyAdministratorsAreFed(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil)
		credentials, err := access.Credentials("open sesame")
		require.NoError(t, err)
		_, err = s.embedded.PutUser(t.Context(), &ops.PutUserRequest{Name: "b", Credentials: credentials})
		require.NoError(t, err)
		token, request := access.NewToken("b", time.Now().Add(time.Hour))
		_, err = s.embedded.CreateToken(t.Context(), request)
		require.NoError(t, err)
		_, err = s.embedded.SetAccess(t.Context(), &ops.SetAccessRequest{On: true})
		require.NoError(t, err)
		allow := func(operation access.Operation) {
			_, err := s.embedded.CreateAcls(t.Context(),
				&ops.CreateAclsRequest{ACLs: []ops.ACL{{ResourceType: ops.ResourceCluster, ResourceName: ops.ClusterName,
					PatternType: "LITERAL", Principal: "User:b", Host: "*", Operation: string(operation), Permission: ops.Allow}}})
			require.NoError(t, err)
		}
		requireProblem(t, remoteAt(t, "", s.url), "give the broker a valid token")
		requireProblem(t, remoteAt(t, "wrong", s.url), "give the broker a valid token")
		r := remoteAt(t, token, s.url)
		requireProblem(t, r, "lacks the permission CLUSTER_ACTION")
		allow(access.ClusterAction)
		requireProblem(t, r, "lacks the permission ALTER")
		s.send(t, http.MethodPost, protocol.FeedPath, nil, "Authorization", "Bearer "+token).
			requireCode(t, http.StatusForbidden, ops.Unauthorized, "ALTER")
		allow(access.Alter)
		requireProblem(t, r, "<nil>")
		_, err = s.embedded.DeleteToken(t.Context(), &ops.DeleteTokenRequest{User: "b", TokenID: request.TokenID})
		require.NoError(t, err)
		requireProblem(t, r, "give the broker a valid token")
		require.False(t, r.Guard().Current())
	})
}

func TestRemoteAuthenticatesWithACertificate(t *testing.T) {
	t.Parallel()
	embedded := NewEmbedded(single(t, nil).node, EmbeddedConfig{SuperUsers: "User:CN=broker"})
	_, err := embedded.SetAccess(t.Context(), &ops.SetAccessRequest{On: true})
	require.NoError(t, err)
	authority := certs.New(t)
	own := authority.Issue(t.TempDir()).Client(t)
	server := httptest.NewUnstartedServer(NewServer(embedded, ServerConfig{}))
	server.TLS = &tls.Config{Certificates: own.Certificates, ClientCAs: own.RootCAs, ClientAuth: tls.VerifyClientCertIfGiven}
	server.StartTLS()
	t.Cleanup(server.Close)
	for name, text := range map[string]string{"broker": "<nil>", "shop": "User:CN=shop lacks the permission"} {
		config := DefaultClientConfig(server.URL)
		config.TLS = authority.Issue(t.TempDir(), func(c *x509.Certificate) { c.Subject = pkix.Name{CommonName: name} }).Client(t)
		requireProblem(t, remoteWith(t, config), text)
	}
}

func TestRemoteRefusesEndpointsOfTwoClusters(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		a, b := single(t, nil), single(t, nil)
		eventually(t, "both answer in time", func() bool {
			r := remoteAt(t, "", a.url, b.url)
			defer r.Close()
			eventually(t, "it has tried", func() bool { return !strings.Contains(fmt.Sprint(r.Ready()), "connecting") })
			return strings.Contains(fmt.Sprint(r.Ready()), "different clusters")
		})
	})
}

func TestWriteThatWasLongOnItsWayIsRefused(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil)
		r := remoteAt(t, "", s.url)
		requireProblem(t, r, "<nil>")
		_, err := r.CreateTopics(t.Context(), newTopic(1))
		require.NoError(t, err)
		server := r.client.pin.clocks[0]
		require.NotEmpty(t, server.id)
		late := NewServer(s.embedded, ServerConfig{})
		late.clock = nodeClock{server.id, server.origin.Add(-2 * maxTransit)} // as if it was frozen since the request was sent
		frozen := simtime.HTTPServer(t, late)
		t.Cleanup(frozen.Close)
		r.client.config.Endpoints[0] = frozen.URL
		_, err = r.CommitFile(t.Context(), commitOf("k", 1))
		require.ErrorContains(t, err, "took more than")
		_, err = r.CommitFile(t.Context(), commitOf("k", 1))
		require.NoError(t, err, "the refusal has told the time")
	})
}

func TestFeedNamesSubscribedLogsOnce(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil)
		topic := newTopic(2)
		_, err := s.embedded.CreateTopics(t.Context(), topic)
		require.NoError(t, err)
		f, log := s.embedded.newFeed(), ops.LogRef{TopicID: topic.Topics[0].TopicID}
		var commits int
		after := func(n int) feedFrame {
			var done Info
			for range n {
				commits++
				_, err := s.embedded.CommitFile(t.Context(), commitOf(fmt.Sprint(commits), 1), Observe(&done))
				require.NoError(t, err)
			}
			eventually(t, "the changes are visible", func() bool { return s.node.LogChanges(0, nil).Index >= done.Index })
			frame, err := f.nextFrame(t.Context(), 0)
			require.NoError(t, err)
			return frame
		}
		first := after(1)
		require.True(t, first.Reset && first.AllLogs)
		require.Empty(t, first.Events[0].Topics)
		require.Empty(t, after(1).Logs)
		f.subscribe(&brokerFrame{Subscribe: []ops.LogRef{log}})
		require.Equal(t, []ops.LogRef{log}, after(0).Logs, "it may have changed since the broker looked")
		require.Equal(t, []ops.LogRef{log}, after(5).Logs)
		f.subscribe(&brokerFrame{Unsubscribe: []ops.LogRef{log}})
		require.Empty(t, after(1).Logs)
		f.subscribe(&brokerFrame{Subscribe: make([]ops.LogRef, maxFeedLogs+1)})
		require.Contains(t, after(1).Logs, log, "too many subscriptions stand for all")
	})
}

func TestMalformedFrameEndsAFeed(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil)
		for _, frame := range [][]byte{{0xff, 0xff, 0xff, 0xff}, {0, 0, 0, 1, 0xc1}} {
			rest, out := io.Pipe()
			resp, err := simtime.HTTPClient(t).Post(s.url+protocol.FeedPath, feedMediaType, io.MultiReader(bytes.NewReader(frame), rest))
			require.NoError(t, err)
			_, err = io.Copy(io.Discard, resp.Body)
			require.NoError(t, err)
			require.NoError(t, resp.Body.Close())
			require.NoError(t, out.Close())
		}
	})
}

func TestSlowWatcherOfARemoteGetsAReset(t *testing.T) {
	var w remoteWatchers
	var position uint64
	add := func(index int64, fenced bool) {
		w.add([]ops.WatchEvent{{Index: index,
			Brokers: []ops.WatchedBroker{{BrokerID: int32(index / 2), NodeID: "b", Transient: true, Fenced: fenced}}}}, index == 0)
	}
	add(0, false)
	events, _ := w.since(&position)
	require.Equal(t, ops.WatchReset, events[0].Kind)
	add(1, true)
	events, _ = w.since(&position)
	require.Len(t, events, 1)
	for index := range int64(keptEvents + 1) {
		add(index+2, index%2 == 1)
	}
	events, _ = w.since(&position)
	require.Equal(t, ops.WatchReset, events[0].Kind)
	require.Len(t, events[1].Brokers, 1)
}

// lagging is a node whose stale reads say for which index they would wait.
type lagging struct {
	*raftnode.Node
	mu       sync.Mutex
	minIndex uint64
}

func (n *lagging) View(ctx context.Context, o raftnode.ReadOptions, fn func(*store.ReadTx) error) (raftnode.ReadInfo, error) {
	n.mu.Lock()
	n.minIndex = max(n.minIndex, o.MinIndex)
	n.mu.Unlock()
	return n.Node.View(ctx, o, fn)
}

func TestStaleReadsOfARemoteWaitForItsCommits(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		node := &lagging{Node: single(t, nil).node}
		server := simtime.HTTPServer(t, NewServer(NewEmbedded(node, EmbeddedConfig{}), ServerConfig{}))
		t.Cleanup(server.Close)
		r := remoteAt(t, "", server.URL)
		requireProblem(t, r, "<nil>")
		_, err := r.CreateTopics(t.Context(), newTopic(1))
		require.NoError(t, err)
		var done Info
		_, err = r.CommitFile(t.Context(), commitOf("k", 1), Observe(&done))
		require.NoError(t, err)
		_, err = r.ListTopics(t.Context(), &ops.ListTopicsRequest{}, Stale())
		require.NoError(t, err)
		node.mu.Lock()
		defer node.mu.Unlock()
		require.Equal(t, done.Index, node.minIndex)
	})
}

// Brokers and nodes of different releases read these: a field may be added, but none renamed.
func TestFeedKeepsItsFieldNames(t *testing.T) {
	text := jsonText([]any{feedFacts{}, access.Snapshot{ACLs: make([]store.ACL, 1),
		Users: map[string]*store.User{"u": {Credentials: make([]store.Credential, 1), Tokens: make([]store.Token, 1)}}}})
	for name := range strings.FieldsSeq(
		`FeatureLevel Leads Settings Limits Batches Items Partitions ObjectKey AnswerRows EntryBytes RequestBytes ListedMaximum
		ForgottenKeyRetentionMs ObjectFenceRetentionMs BrokerSessionMs InlineBytes Compaction Lineage LeaderEpoch Archive Other
		Access Version On DecoyKey Users Created PasswordSet Admin Credentials Mechanism Iterations Salt StoredKey ServerKey
			Tokens Hash ExpiresAt
		ACLs ResourceType ResourceName PatternType Principal Host Operation Permission SuperUsers`) {
		require.Contains(t, text, `"`+name+`":`)
	}
}

func TestRawFormatCarriesBytesAsTheyAre(t *testing.T) {
	type body struct {
		Bytes   ops.Bytes   `json:"bytes"`
		Content ops.Content `json:"content"`
	}
	sent := body{bytes.Repeat([]byte{0xff}, 70_000), "\xfe\x00"}
	encoded, err := wire.Append(wire.MsgpackRaw, nil, &sent)
	require.NoError(t, err)
	require.Less(t, len(encoded), 70_100)
	var got body
	require.Error(t, wire.Decode(wire.Msgpack, encoded, &got, wire.Limits{}), "plain msgpack stays as it was released")
	require.NoError(t, wire.Decode(wire.MsgpackRaw, encoded, &got, wire.Limits{}))
	clear(encoded)
	require.Equal(t, sent, got)
}
