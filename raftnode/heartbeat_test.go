package raftnode

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

// gate holds up the storing of one term.
type gate struct {
	at            atomic.Uint64
	once          sync.Once
	entered, pass chan struct{}
}

func (g *gate) hold(term uint64) {
	if term == g.at.Load() {
		g.once.Do(func() { close(g.entered) })
		<-g.pass
	}
}

// raft handles heartbeats beside its main loop. While a node stored the term of a vote it
// took the heartbeat of an earlier term, was in that one then, and took entries from the
// leader it had voted down.
func TestVoterTakesNothingFromAnEarlierTerm(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCluster(t, nil)
		createTopic(t, c.nodes[c.leader()])
		c.settled()
		at := c.followers()[0]
		c.stopAll()
		for i := range c.configs {
			neverElects(&c.configs[i])
		}
		g := &gate{entered: make(chan struct{}), pass: make(chan struct{})}
		c.configs[at].beforeTerm = g.hold
		n, other := c.start(at), c.start((at+1)%3)
		var others []raft.RPCHeader
		for _, s := range n.servers() {
			if s.ID != n.id() {
				others = append(others,
					raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(s.ID),
						Addr: n.transport.EncodePeer(s.ID, s.Address)})
			}
		}
		term, last := n.raft.CurrentTerm(), n.raft.LastIndex()
		earlier, later := term+1, term+2
		g.at.Store(later)

		var voted raft.RequestVoteResponse
		var beaten, appended raft.AppendEntriesResponse
		vote, beat := make(chan error, 1), make(chan error, 1)
		go func() {
			vote <- other.transport.RequestVote(n.id(), "",
				&raft.RequestVoteRequest{RPCHeader: others[0], Term: later, LastLogIndex: last + 10, LastLogTerm: term}, &voted)
		}()
		<-g.entered
		go func() {
			beat <- other.transport.AppendEntries(n.id(), "", &raft.AppendEntriesRequest{RPCHeader: others[1], Term: earlier}, &beaten)
		}()
		time.Sleep(100 * time.Millisecond) // it waits for its turn; once it did not
		close(g.pass)
		require.NoError(t, <-vote)
		require.True(t, voted.Granted)
		require.NoError(t, <-beat)
		require.NoError(t, other.transport.AppendEntries(n.id(), "", &raft.AppendEntriesRequest{
			RPCHeader: others[1], Term: earlier, Entries: []*raft.Log{{Index: last + 1, Term: earlier, Type: raft.LogNoop}},
		}, &appended))
		require.False(t, appended.Success)
		require.Equal(t, later, appended.Term)
		require.Equal(t, later, n.raft.CurrentTerm())
	})
}
