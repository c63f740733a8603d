package raftnode

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

var (
	linkBehind = flag.Int("link.behind", 4_000_000, "bytes that the follower of TestFollowerBehindASlowLink lacks")
	linkRate   = flag.Int("link.rate", 2_000_000, "bytes a second that its link carries")
)

// link is what connects one node with the others, once it is put in their way.
type link struct {
	network hostnet.Network
	to      string // the node's raft address

	mu      sync.Mutex
	changed chan struct{}
	frozen  bool // no byte moves, and nobody is told
	rate    int  // bytes a second, 0: as they come
	busy    time.Time
}

func newLink(t *testing.T) *link {
	return &link{network: simtime.Network(t), changed: make(chan struct{})}
}

// joins puts the link in the way of a node, which is the one it is for or another one.
func (l *link) joins(c *Config, own bool) {
	c.Surroundings.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		out, err := l.network.Dial(ctx, addr)
		if err != nil || !own && addr != l.to {
			return out, err
		}
		return l.relay(ctx, out)
	}
}

// relay makes a connection whose bytes go through the link.
func (l *link) relay(ctx context.Context, out net.Conn) (net.Conn, error) {
	at, err := l.network.Listen("127.0.0.1:0")
	if err != nil {
		return nil, errors.Join(err, out.Close())
	}
	defer at.Close()
	near, err := l.network.Dial(ctx, at.Addr().String())
	if err != nil {
		return nil, errors.Join(err, out.Close())
	}
	far, err := at.Accept()
	if err != nil {
		return nil, errors.Join(err, out.Close(), near.Close())
	}
	for _, way := range [][2]net.Conn{{out, far}, {far, out}} {
		go func() {
			_, _ = io.Copy(way[0], &carried{way[1], l})
			_, _ = out.Close(), far.Close()
		}()
	}
	return &sender{Conn: near, link: l}, nil
}

// socketBuffers is about how much a real connection takes while nothing is read. A simulated one takes everything.
const socketBuffers = 4 << 20

// sender is the end of a connection that leads into a link.
type sender struct {
	net.Conn
	link     *link
	buffered atomic.Int64 // bytes that were written while the link was frozen
}

// Write stalls once a frozen link has filled the buffers. It goes on byte by byte, to notice a deadline or the connection's end.
func (s *sender) Write(p []byte) (int, error) {
	written := 0
	if s.link.isFrozen() && s.buffered.Add(int64(len(p))) > socketBuffers {
		for ; written < len(p) && s.link.isFrozen(); written++ {
			pace()
			if _, err := s.Conn.Write(p[written : written+1]); err != nil {
				return written, err
			}
		}
	}
	n, err := s.Conn.Write(p[written:])
	return written + n, err
}

func (l *link) isFrozen() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.frozen
}

// carried is what arrives through a link.
type carried struct {
	net.Conn
	link *link
}

func (c *carried) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), 16<<10)])
	c.link.carry(n)
	return n, err
}

// linkSlack is how late a busy machine may wake who carries, at the same rate.
const linkSlack = 50 * time.Millisecond

// carry waits until n bytes have gone through.
func (l *link) carry(n int) {
	l.mu.Lock()
	for l.frozen {
		changed := l.changed
		l.mu.Unlock()
		<-changed
		l.mu.Lock()
	}
	if idle := time.Now().Add(-linkSlack); l.busy.Before(idle) {
		l.busy = idle
	}
	if l.rate > 0 {
		l.busy = l.busy.Add(time.Duration(n) * time.Second / time.Duration(l.rate))
	}
	until := l.busy
	l.mu.Unlock()
	time.Sleep(time.Until(until))
}

func (l *link) set(frozen bool, rate int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.frozen, l.rate = frozen, rate
	close(l.changed)
	l.changed = make(chan struct{})
}

// incompressible returns bytes that take their full size on a link, although nodes compress their connections.
func incompressible(size int) []byte {
	random := make([]byte, size)
	rand.Read(random)
	return random
}

// startLinked starts a cluster whose last node is behind a link, and does not lead.
func startLinked(t *testing.T, changes ...func(*Config)) (c *cluster, at int, l *link) {
	t.Helper()
	l = newLink(t)
	c = newCluster(t, func(c *Config) {
		for _, change := range changes {
			change(c)
		}
	})
	at = len(c.configs) - 1
	l.to = c.configs[at].RaftAddr
	for i := range c.configs {
		l.joins(&c.configs[i], i == at)
		c.start(i)
	}
	t.Cleanup(func() { l.set(false, 0) }) // before the nodes are closed
	for _, n := range c.nodes {
		ready(t, n)
	}
	if c.leader() == at {
		c.makeLeader(0)
	}
	createTopic(t, c.nodes[c.leader()])
	return c, at, l
}

// A follower behind a link that could not carry a message in time never caught up. It
// answered, and so it was counted on: with another one stopped, all writes ended.
func TestFollowerBehindASlowLink(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c, slow, l := startLinked(t)
		leader := c.nodes[c.leader()]
		tolerated := func() int {
			s, err := leader.Cluster(t.Context())
			require.NoError(t, err)
			return s.FailuresTolerated
		}
		eventually(t, func() bool { return tolerated() == 1 }, "all keep up")
		c.stop(slow)
		mustCommit(t, leader, "a", 0)
		var entry raft.Log
		require.NoError(t, leader.log.GetLog(leader.raft.LastIndex(), &entry))
		const padding = 90_000 // which the state does not look at
		for range *linkBehind / padding {
			require.NoError(t, leader.raft.ApplyLog(raft.Log{Data: entry.Data, Extensions: incompressible(padding)}, 0).Error())
		}
		l.set(false, *linkRate)
		began := time.Now()
		n := c.start(slow)
		name := c.configs[slow].NodeID
		eventually(t, func() bool { return c.status()[name].Reachable && tolerated() == 0 }, "it answers, and does not count")
		eventually(t, func() bool {
			return c.status()[name].Problem != ""
		}, "the status says why")
		require.Equal(t, "node_lagging", c.status()[name].ProblemCode)
		other := c.configs[(slow+1)%3].NodeID
		if other == leader.config.NodeID {
			other = c.configs[(slow+2)%3].NodeID
		}
		requireCode(t, leader.Remove(t.Context(), other, false), ops.InvalidRequest)
		for n.raft.LastIndex() < leader.raft.LastIndex() {
			require.Less(t, time.Since(began), 10*time.Minute)
			time.Sleep(10 * time.Millisecond)
		}
		t.Logf("%.1f MB over %.1f MB/s: caught up after %s",
			float64(*linkBehind)/1e6, float64(*linkRate)/1e6, time.Since(began).Round(100*time.Millisecond))
		eventually(t, func() bool { return tolerated() == 1 }, "it counts again")
	})
}
