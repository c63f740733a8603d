package api

import (
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// electingNode is not ready while isElecting is set.
type electingNode struct {
	*raftnode.Node
	isElecting atomic.Bool
}

func (n *electingNode) Ready() error {
	if n.isElecting.Load() {
		return errors.New("no leader")
	}
	return n.Node.Ready()
}

func TestRemoteStaysReadyDuringAnElection(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		node := &electingNode{Node: single(t, nil).node}
		handler := NewServer(NewEmbedded(node, EmbeddedConfig{}), ServerConfig{})
		var requests atomic.Int32
		server := simtime.HTTPServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			handler.ServeHTTP(w, r)
		}))
		t.Cleanup(server.Close)
		r := remoteAt(t, "", server.URL)
		requireProblem(t, r, "<nil>")
		hasFeed := func() bool {
			r.mu.Lock()
			defer r.mu.Unlock()
			return r.hasFeed
		}
		loseLeader := func() {
			time.Sleep(5 * time.Second)
			node.isElecting.Store(true)
			requests.Store(0)
			server.CloseClientConnections()
		}

		for range 3 {
			loseLeader()
			for range 70 {
				time.Sleep(10 * time.Millisecond)
				require.NoError(t, r.Ready())
			}
			require.False(t, hasFeed())
			require.LessOrEqual(t, requests.Load(), int32(35))
			node.isElecting.Store(false)
			time.Sleep(50 * time.Millisecond)
			require.True(t, hasFeed())
		}

		loseLeader()
		time.Sleep(failoverGrace + 100*time.Millisecond)
		require.ErrorIs(t, r.Ready(), errNotReady)
		requests.Store(0)
		time.Sleep(10 * time.Second)
		require.LessOrEqual(t, requests.Load(), int32(26), "the pauses grow once the grace has ended")
	})
}
