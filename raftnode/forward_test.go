package raftnode

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// echo makes a node answer with its name and the request.
func echo(n *Node) {
	n.HandleForwarded(func(_ context.Context, payload []byte) []byte {
		return append([]byte(n.config.NodeID+" "), payload...)
	})
}

func TestForwardReachesTheLeader(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCluster(t, nil)
		for _, n := range c.nodes {
			echo(n)
		}
		leader := c.nodes[c.leader()].config.NodeID
		large := bytes.Repeat([]byte("x"), c.configs[0].Settings.Limits.RequestBytes)
		var all sync.WaitGroup
		for _, i := range c.followers() {
			for j := range 100 {
				all.Go(func() {
					answer, err := c.nodes[i].Forward(t.Context(), fmt.Append(nil, j))
					if err != nil || string(answer) != fmt.Sprintf("%s %d", leader, j) {
						t.Errorf("answer %q, %v", answer, err)
					}
				})
			}
			answer, err := c.nodes[i].Forward(t.Context(), large)
			require.NoError(t, err)
			require.Len(t, answer, len(large)+3)
			_, err = c.nodes[i].Forward(t.Context(), append(large, make([]byte, forwardSlack+1)...))
			requireCode(t, err, ops.RequestTooLarge)
		}
		all.Wait()
		answer, err := c.nodes[c.leader()].Forward(t.Context(), []byte("self"))
		require.NoError(t, err)
		require.Equal(t, leader+" self", string(answer))
	})
}

// patient nodes wait for the next leader however slow the machine is.
func patient(c *Config) { c.leaderWait = time.Minute }

// Followers said that there is no leader while it moved, also to clients that ask only once.
func TestForwardWaitsForTheNextLeader(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCluster(t, patient)
		for _, n := range c.nodes {
			echo(n)
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var all sync.WaitGroup
		var answered atomic.Int64
		for _, n := range c.nodes {
			for range 4 {
				all.Go(func() {
					for ctx.Err() == nil {
						if _, err := n.Forward(ctx, nil); err != nil && ctx.Err() == nil {
							t.Errorf("%s: %v", n.config.NodeID, err)
							return
						}
						answered.Add(1)
						pace()
					}
				})
			}
		}
		for range 5 {
			old, seen := c.leader(), answered.Load()
			require.NoError(t, c.nodes[old].Transfer(t.Context(), ""))
			eventually(t, func() bool { return answered.Load() > seen+100 }, "it goes on")
		}
		cancel()
		all.Wait()
	})
}

// A leader that is being stopped, or finds that it leads no longer, sends nobody away who came
// through another node.
func TestForwardPassesOverALeaderThatGoes(t *testing.T) {
	for name, goes := range map[string]func(*Node){
		"is stopped":    func(n *Node) { n.closing.Store(true) },
		"does not lead": func(n *Node) { n.HandleForwarded(func(context.Context, []byte) []byte { return nil }) },
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				c := startCluster(t, patient)
				for _, n := range c.nodes {
					echo(n)
				}
				old, follower := c.leader(), c.nodes[c.followers()[0]]
				goes(c.nodes[old])
				answer := make(chan string, 1)
				go func() {
					said, err := follower.Forward(t.Context(), nil)
					answer <- fmt.Sprint(string(said), err)
				}()
				eventually(t, func() bool { return follower.leadership.waiting.Load() == 1 }, "it waits")
				c.stop(old)
				require.Equal(t, c.nodes[c.leader()].config.NodeID+" <nil>", <-answer)
			})
		})
	}
}

// While a node takes over, who asks it waits, whoever it is; but not for ever, and not all.
func TestForwardToALeaderThatTakesOver(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCluster(t, patient)
		leader, follower := c.nodes[c.leader()], c.nodes[c.followers()[0]]
		echo(leader)
		tenure := leader.leadership.current.Swap(nil)
		answers := make(chan error, 2)
		for _, n := range []*Node{leader, follower} {
			go func() {
				_, err := n.Forward(t.Context(), nil)
				answers <- err
			}()
		}
		eventually(t, func() bool { return leader.leadership.waiting.Load() == 2 }, "both wait")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := leader.Forward(ctx, nil)
		require.ErrorIs(t, err, context.Canceled)
		leader.leadership.waiting.Add(maxWaiting)
		_, err = leader.Forward(t.Context(), nil)
		require.ErrorIs(t, err, ErrNotLeader)
		leader.leadership.waiting.Add(-maxWaiting)
		require.True(t, leader.leadership.activate(tenure))
		require.NoError(t, <-answers)
		require.NoError(t, <-answers)
	})
}

func TestForwardAfterTheLeaderWentAway(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCluster(t, nil)
		for _, n := range c.nodes {
			echo(n)
		}
		gone := c.leader()
		follower := c.nodes[c.followers()[0]]
		for range 5 { // leaves an idle connection
			_, err := follower.Forward(t.Context(), nil)
			require.NoError(t, err)
		}
		c.crash(gone)
		time.Sleep(10 * time.Millisecond) // the ends of its connections cross the network
		// What failed was not sent: the dead leader's idle connections are not used.
		eventually(t, func() bool {
			_, err := follower.Forward(t.Context(), []byte("again"))
			if err != nil {
				require.ErrorIs(t, err, ErrNotLeader)
			}
			return err == nil || follower.leadership.activeTerm() != nil
		}, "a new leader answers")
	})
}

// A leader that froze was waited for while another one led: its machine still takes requests.
func TestForwardLeavesAFrozenLeader(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		const large = 32 << 20 // more than the buffers on the way take
		c, frozen, l := startLinked(t, patient, electing, func(c *Config) { c.Settings.Limits.RequestBytes = large })
		c.makeLeader(frozen)
		used, unused := c.nodes[(frozen+1)%3], c.nodes[(frozen+2)%3]
		forward := func(n *Node, bytes int) <-chan error {
			done := make(chan error, 1)
			go func() {
				_, err := n.Forward(t.Context(), incompressible(bytes))
				done <- err
			}()
			return done
		}
		var both sync.WaitGroup
		both.Add(2)
		c.nodes[frozen].HandleForwarded(func(context.Context, []byte) []byte {
			both.Done()
			both.Wait()
			return []byte("both")
		})
		one, other := forward(used, 0), forward(used, 0)
		require.NoError(t, <-one)
		require.NoError(t, <-other) // and leave two idle connections
		for _, n := range c.nodes {
			echo(n)
		}

		l.set(true, 0)
		lost, cutShort, unsent := forward(used, 0), forward(used, large), forward(unused, 0)
		require.NoError(t, <-unsent, "the next leader answers")
		require.NoError(t, <-cutShort, "half a request does nothing")
		err := <-lost
		requireCode(t, err, ops.OutcomeUnknown)
		require.ErrorContains(t, err, errLeaderReplaced.Error())
	})
}

func TestForwardToANodeThatDoesNotLead(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCluster(t, nil)
		leader := c.nodes[c.leader()]
		echo(leader)
		follower := c.nodes[c.followers()[0]]
		_, err := follower.Forward(t.Context(), nil)
		require.NoError(t, err)
		leader.leadership.current.Store(nil) // as while it takes over
		for range 3 {
			_, err := follower.Forward(t.Context(), nil)
			require.ErrorIs(t, err, ErrNotLeader)
		}
	})
}

func TestForwardedRequestWithoutAnAnswer(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCluster(t, nil)
		leader := c.nodes[c.leader()]
		got, leave := make(chan struct{}, 2), make(chan struct{})
		leader.HandleForwarded(func(_ context.Context, _ []byte) []byte {
			got <- struct{}{}
			<-leave
			return nil
		})
		follower := c.nodes[c.followers()[0]]
		failed := make(chan error, 1)
		forward := func(ctx context.Context) {
			_, err := follower.Forward(ctx, nil)
			failed <- err
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go forward(ctx)
		<-got
		cancel()
		requireCode(t, <-failed, ops.OutcomeUnknown)

		go forward(t.Context())
		<-got
		crashed := make(chan struct{})
		go func() {
			defer close(crashed)
			c.crash(c.leader())
		}()
		requireCode(t, <-failed, ops.OutcomeUnknown)
		close(leave)
		<-crashed
	})
}

// A write of many parts may take longer than any wait for one of them, as long as
// its caller waits and its leader is there.
func TestForwardWaitsForALongAnswer(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCluster(t, nil)
		begun, ended := make(chan struct{}, 1), make(chan error, 1)
		for _, n := range c.nodes {
			n.HandleForwarded(func(ctx context.Context, payload []byte) []byte {
				begun <- struct{}{}
				d, err := time.ParseDuration(string(payload))
				if err == nil {
					err = sleep.For(ctx, d)
				}
				ended <- err
				return payload
			})
		}
		follower := c.nodes[c.followers()[0]]
		took := peer.Patience + keepAliveInterval
		answer, err := follower.Forward(t.Context(), []byte(took.String()))
		require.NoError(t, err)
		require.Equal(t, took.String(), string(answer))
		<-begun
		require.NoError(t, <-ended)

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() {
			<-begun
			cancel()
		}()
		_, err = follower.Forward(ctx, []byte("1h"))
		requireCode(t, err, ops.OutcomeUnknown)
		require.ErrorIs(t, <-ended, context.Canceled, "the leader hears that nobody waits")
	})
}
