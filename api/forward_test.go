package api

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/base/budget"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestFollowersForward(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		nodes := three(t, nil)
		leader, follower := nodes[0], nodes[1]
		body, err := wire.Append(wire.JSON, nil, newTopic(1))
		require.NoError(t, err)

		r := follower.post(t, "create-topics", string(body))
		require.Equal(t, http.StatusOK, r.status, "%s", r.body)
		require.Equal(t, leader.config.NodeID, r.header.Get(protocol.HeaderLeader))
		require.Equal(t, follower.config.NodeID, r.header.Get(protocol.HeaderNode))
		index := r.header.Get(protocol.HeaderIndex)
		require.NotEmpty(t, index)

		r = follower.post(t, "list-topics", `{}`)
		require.Equal(t, http.StatusOK, r.status, "%s", r.body)
		require.Equal(t, index, r.header.Get(protocol.HeaderAppliedIndex))
		require.Contains(t, string(r.body), `"topic_name":"t"`)
		require.EqualValues(t, 2, testutil.ToFloat64(follower.embedded.metrics.sent))
		require.EqualValues(t, 2, testutil.ToFloat64(leader.embedded.metrics.served))

		r = follower.post(t, "list-topics?consistency=stale&min_index="+index, `{}`)
		require.Contains(t, string(r.body), `"topic_name":"t"`)
		require.NotEmpty(t, r.header.Get(protocol.HeaderStaleness))
		require.EqualValues(t, 2, testutil.ToFloat64(follower.embedded.metrics.sent), "a stale read stays here")
	})
}

// forwardCounter counts the bytes of the responses to forwarded calls.
type forwardCounter struct {
	Node
	received int
}

func (n *forwardCounter) Forward(ctx context.Context, call []byte) ([]byte, error) {
	frame, err := n.Node.Forward(ctx, call)
	n.received = len(frame)
	return frame, err
}

func TestForwardedInlineRecordsAreCompressed(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		follower := three(t, func(c *raftnode.Config) { c.Settings.InlineBytes = ops.DefaultInlineBytes })[1]
		_, err := follower.embedded.CreateTopics(t.Context(), newTopic(1))
		require.NoError(t, err)
		content := strings.Repeat("record", 10_000)
		_, err = follower.embedded.CommitFile(t.Context(), &ops.CommitFileRequest{ObjectKey: "a", FileSize: int64(len(content)),
			Bytes: ops.Bytes(content), Batches: []ops.CommitBatch{ops.PlainBatch(testTopic, 0, 1).At(0, int64(len(content)))}})
		require.NoError(t, err)
		counter := &forwardCounter{Node: follower.node}
		found, err := NewEmbedded(counter, EmbeddedConfig{}).FindBatches(t.Context(),
			&ops.FindBatchesRequest{Inline: true, Requests: []ops.FindBatches{{TopicID: testTopic}}})
		require.NoError(t, err)
		require.Equal(t, ops.Content(content), found.Responses[0].Batches[0].Bytes)
		require.Less(t, counter.received, len(content)/10)
	})
}

func TestFollowersForwardRefusals(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		follower := three(t, nil)[1]
		r := follower.post(t, "commit-file", `{"object_keys":"k"}`)
		r.requireCode(t, http.StatusBadRequest, ops.InvalidRequest, "object_keys: unknown field (did you mean object_key?)")
		r = follower.send(t, http.MethodPost, "/v1/commit-file", []byte(`{}`), "Accept", protocol.MediaTypes[wire.Msgpack])
		require.Equal(t, protocol.MediaTypes[wire.Msgpack], r.header.Get("Content-Type"))
		e, ok := protocol.DecodeError(wire.Msgpack, r.body)
		require.True(t, ok)
		require.Equal(t, ops.InvalidRequest, e.Code)
	})
}

// movingNode is a node from which leadership moves away for a moment.
type movingNode struct {
	*raftnode.Node
	leaderless  bool        // no leader is known
	notLeading  atomic.Bool // the next call that only a leader answers is refused
	lost        atomic.Bool // the answer to the next call that is forwarded is lost
	forwardings atomic.Int64
}

func (n *movingNode) LeaderID() string {
	if n.leaderless {
		return ""
	}
	return n.Node.LeaderID()
}

func (n *movingNode) Propose(ctx context.Context, w ops.Write) (raftnode.Result, error) {
	if n.notLeading.Swap(false) {
		return raftnode.Result{}, raftnode.ErrNotLeader
	}
	return n.Node.Propose(ctx, w)
}

func (n *movingNode) View(ctx context.Context, o raftnode.ReadOptions, fn func(*store.ReadTx) error) (raftnode.ReadInfo, error) {
	if o.Level == raftnode.Linearizable && n.notLeading.Swap(false) {
		return raftnode.ReadInfo{}, raftnode.ErrNotLeader
	}
	return n.Node.View(ctx, o, fn)
}

func (n *movingNode) Forward(ctx context.Context, payload []byte) ([]byte, error) {
	n.forwardings.Add(1)
	if n.lost.Swap(false) {
		return nil, ops.Errorf(ops.OutcomeUnknown, "its leader has gone")
	}
	return n.Node.Forward(ctx, payload)
}

// Clients that ask only once hear nothing of a leader that moves, unless their write may have
// been carried out.
func TestCallsFollowTheLeader(t *testing.T) {
	for name, c := range map[string]struct {
		moves       func(*movingNode)
		reads, both int64 // how often a read is forwarded, and then a write
		unknown     bool  // the write's outcome
	}{
		"stays":               {func(*movingNode) {}, 0, 0, false},
		"none is known":       {func(n *movingNode) { n.leaderless = true }, 1, 2, false},
		"moves meanwhile":     {func(n *movingNode) { n.notLeading.Store(true) }, 1, 2, false},
		"goes with an answer": {func(n *movingNode) { n.leaderless = true; n.lost.Store(true) }, 2, 3, true},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				s := single(t, nil)
				n := &movingNode{Node: s.node}
				s.registry = prometheus.NewRegistry()
				s.listen(t, n)
				synctest.Wait() // the sessions begin with a linearizable read of their own
				body, err := wire.Append(wire.JSON, nil, newTopic(1))
				require.NoError(t, err)
				c.moves(n)
				r := s.post(t, "list-topics", `{}`)
				require.Equal(t, http.StatusOK, r.status, "%s", r.body)
				require.Equal(t, c.reads, n.forwardings.Load())
				c.moves(n)
				r = s.post(t, "create-topics", string(body))
				require.Equal(t, c.unknown, r.status == http.StatusGatewayTimeout, "%s", r.body)
				require.Equal(t, c.unknown, r.status != http.StatusOK, "%s", r.body)
				require.Equal(t, c.both, n.forwardings.Load())

				c.moves(n)
				_, err = s.embedded.ListTopics(t.Context(), &ops.ListTopicsRequest{})
				require.NoError(t, err)
				c.moves(n)
				_, err = s.embedded.CreateTopics(t.Context(), newTopic(1))
				require.Equal(t, c.unknown, err != nil, "%v", err)
				require.Equal(t, 2*c.both, n.forwardings.Load())
			})
		})
	}
}

func TestForwardedCallGoesNoFurther(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		follower := three(t, nil)[1]
		frame := appendCall(nil, forwardVersion, &wireCall{op: follower.embedded.operations["list-topics"], body: []byte(`{}`)})
		answer := follower.embedded.serveForwarded(t.Context(), frame)
		require.Nil(t, answer)
	})
}

// What other nodes hand on takes of the leader's memory too.
func TestForwardedCallsHaveABudget(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		e := single(t, nil).embedded
		ask := func(bytes int) ops.Code {
			frame := appendCall(nil, forwardVersion,
				&wireCall{op: e.operations["list-topics"], body: []byte(strings.Repeat(" ", bytes) + "{}")})
			a, err := parseResponse(e.serveForwarded(t.Context(), frame))
			require.NoError(t, err)
			return a.code
		}
		others := e.memory.Part()
		require.NoError(t, others.Take(DefaultRequestMemory/8*7/budget.Weight))
		require.Equal(t, ops.Overloaded, ask(1<<20))
		require.Empty(t, ask(0), "a small one")
		others.Release()
		require.Empty(t, ask(1<<20))
		require.Zero(t, e.memory.Held())
	})
}

func TestForwardedCallOfAnotherRelease(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		e := single(t, nil).embedded
		frame := appendCall(nil, forwardVersion, &wireCall{op: &operation{verb: &verb{name: "of-tomorrow"}}, out: wire.Msgpack})
		a, err := parseResponse(e.serveForwarded(t.Context(), frame))
		require.NoError(t, err)
		require.Equal(t, ops.UnsupportedFeatureLevel, a.code)
		frame[0] = forwardAcceptsCompressed + 1
		a, err = parseResponse(e.serveForwarded(t.Context(), frame))
		require.NoError(t, err)
		require.Equal(t, ops.UnsupportedFeatureLevel, a.code)
		frame = appendResponse(a)
		frame[len(frame)-1] = forwardCompressedResponse + 1
		_, err = parseResponse(frame)
		require.ErrorIs(t, err, errForwardFrame)
	})
}

func TestWithoutMajorityThereIsNoLeader(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		nodes := three(t, nil)
		require.NoError(t, nodes[1].node.Close())
		require.NoError(t, nodes[2].node.Close())
		var r reply
		eventually(t, "the leader has stepped down", func() bool {
			r = nodes[0].post(t, "list-topics", `{}`)
			return r.status == http.StatusServiceUnavailable
		})
		r.requireCode(t, http.StatusServiceUnavailable, ops.NoLeader, "")
		require.Equal(t, "1", r.header.Get("Retry-After"))
		r = nodes[0].post(t, "list-topics?consistency=stale", `{}`)
		require.Equal(t, http.StatusOK, r.status, "stale reads go on")
	})
}

// FuzzFrames holds frames to their round trip; what is not a frame is refused.
func FuzzFrames(f *testing.F) {
	f.Add(appendCall(nil, forwardWithCaller,
		&wireCall{op: &operation{verb: &verb{name: "x"}}, identity: &access.Identity{Kind: access.ByToken, Name: "ada"}}))
	f.Add(appendCall(nil, forwardVersion,
		&wireCall{op: &operation{verb: &verb{name: "commit-file"}}, in: wire.Msgpack, body: []byte("body")}))
	f.Add(appendResponse(wireResponse{code: ops.NoLeader, info: Info{Index: 1 << 60, AppliedIndex: 7}, body: []byte("body")}))
	f.Fuzz(func(t *testing.T, frame []byte) {
		if name, c, err := parseCall(frame); err == nil {
			c.op = &operation{verb: &verb{name: name}}
			_, again, err := parseCall(appendCall(nil, frame[0], &c))
			require.NoError(t, err)
			again.op = c.op
			require.Equal(t, c, again)
		}
		if a, err := parseResponse(frame); err == nil {
			a.body = append([]byte(nil), a.body...)
			require.Equal(t, frame, appendResponse(a))
		}
	})
}
