package api

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestCommitsThatComeAtOnceShareARequest(t *testing.T) {
	const queued = 10
	for name, c := range map[string]struct {
		format   wire.Format
		spoil    func(*ops.CommitFileRequest) // the first queued commit's
		together func(node http.Handler, w http.ResponseWriter, r *http.Request)
	}{
		"msgpack":        {format: wire.Msgpack},
		"one is refused": {spoil: func(r *ops.CommitFileRequest) { r.ObjectKey = "" }},
		"one is garbled": {spoil: func(r *ops.CommitFileRequest) { r.Batches[0].Partition = -1 }},
		"too large": {together: func(_ http.Handler, w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(protocol.HeaderNode, "n1")
			send(w, wire.JSON, errorResponse(wire.JSON, nil, ops.Errorf(ops.RequestTooLarge, "body: too many bytes")))
		}},
		"the answer is lost": {together: func(node http.Handler, _ http.ResponseWriter, r *http.Request) {
			node.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				s := single(t, nil)
				_, err := s.embedded.CreateTopics(t.Context(), newTopic(32))
				require.NoError(t, err)
				node, open := NewServer(s.embedded, ServerConfig{}), make(chan struct{})
				var shared atomic.Int32
				server := simtime.HTTPServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					<-open
					if strings.HasSuffix(r.URL.Path, commitFilesName) && shared.Add(1) == 1 && c.together != nil {
						c.together(node, w, r)
					} else {
						node.ServeHTTP(w, r)
					}
				}))
				defer server.Close()
				config := DefaultClientConfig(server.URL)
				config.Format = c.format
				client := newClient(t, config)
				var calls sync.WaitGroup
				for i := range coalesceAbove + queued {
					calls.Go(func() { commitsOnce(t, client, i, c.spoil) })
					awaitCoalesced(t, client, i+1)
				}
				ctx, cancel := context.WithCancel(t.Context())
				go func() { awaitCoalesced(t, client, coalesceAbove+queued+1); cancel() }()
				_, err = client.CommitFile(ctx, commitOf("withdrawn", 1))
				assert.NotErrorIs(t, err, &ops.Error{Code: ops.OutcomeUnknown}, "it was never sent")
				close(open)
				calls.Wait()
				require.Positive(t, shared.Load())
				require.NotContains(t, string(s.post(t, "list-files", `{}`).body), "withdrawn")
				awaitCoalesced(t, client, 0)
			})
		})
	}
}

// commitsOnce has a partition to itself, so that an answer for another caller shows.
func commitsOnce(t *testing.T, client *Client, i int, spoil func(*ops.CommitFileRequest)) {
	r, spoilt := commitOf(fmt.Sprint(i), 1), i == coalesceAbove && spoil != nil
	r.Batches[0].Partition = int32(i)
	if spoilt {
		spoil(r)
	}
	var info Info
	answer, err := client.CommitFile(t.Context(), r, Observe(&info))
	if spoilt {
		assert.ErrorIs(t, err, &ops.Error{Code: ops.InvalidRequest})
	} else if assert.NoError(t, err) {
		assert.EqualValues(t, i, answer.Batches[0].Partition)
		assert.Zero(t, answer.Batches[0].AssignedBaseOffset)
		assert.True(t, answer.Replayed || info.Index > 0)
	}
}

func awaitCoalesced(t *testing.T, client *Client, commits int) {
	g := &client.coalescers[0]
	eventually(t, "so many commits are under way", func() bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		return g.requests+len(g.waiting) == commits
	})
}
