package raftnode

import (
	"context"
	"encoding/json"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/certs"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func echoQuestions(n *Node) {
	n.HandleQuestions(func(_ context.Context, question json.RawMessage) json.RawMessage { return question })
}

func requireAllEcho(t *testing.T, from *Node, question string) {
	t.Helper()
	members, replies := from.Ask(t.Context(), json.RawMessage(question))
	for range members {
		reply := <-replies
		require.NoError(t, reply.Err)
		require.Equal(t, question, string(reply.Content))
	}
}

func TestCanceledQuestionsKeepTheirConnections(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		ca := certs.New(t)
		var dials atomic.Int64
		var asker atomic.Value // the name of the node whose dials are counted
		var afterDial atomic.Pointer[context.CancelFunc]
		c := startCluster(t, func(c *Config) {
			c.RaftTLS = TLSFiles(ca.Issue(t.TempDir()))
			dial := c.Surroundings.Dial
			c.Surroundings.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := dial(ctx, addr)
				if cancel := afterDial.Load(); cancel != nil && asker.Load() == c.NodeID {
					dials.Add(1)
					(*cancel)()
				}
				return conn, err
			}
		})
		c.settled()
		refusals := func() (total uint64) {
			for _, n := range c.nodes {
				total += n.network.Refusals()
			}
			return total
		}
		for _, n := range c.nodes {
			echoQuestions(n)
		}
		leader := c.nodes[c.leader()]
		asker.Store(leader.config.NodeID)
		before := refusals()

		const questions = 20
		for range questions {
			ctx, cancel := context.WithCancel(t.Context())
			afterDial.Store(&cancel) // cancels during the handshake, if there is one
			members, replies := leader.Ask(ctx, json.RawMessage(`"canceled"`))
			for range members {
				<-replies
			}
			cancel()
			time.Sleep(100 * time.Millisecond) // simulated time, in which the exchanges end
		}
		require.Equal(t, before, refusals())
		require.Less(t, dials.Load(), int64(questions))

		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		leader.Ask(canceled, json.RawMessage(`"abandoned"`))
		time.Sleep(100 * time.Millisecond)
		requireAllEcho(t, leader, `"no response to an earlier question is left on a connection"`)

		follower := c.followers()[0]
		c.stop(follower)
		ready(t, c.start(follower))
		echoQuestions(c.nodes[follower])
		requireAllEcho(t, leader, `"after a restart"`)
	})
}
