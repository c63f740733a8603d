package raftnode

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/raftnode/peer"
)

// members is who belongs to the cluster, what they say of themselves, and how they come and go.
type members struct {
	*core
	leadership *leadership

	polls    polls
	changing chan struct{}          // held by who changes the configuration
	waiting  atomic.Pointer[string] // why this node is not part of a cluster yet, or who refuses it
	removed  chan struct{}          // closed when the node finds that it is no member any more
	mayForm  atomic.Bool            // Config.MayForm has agreed
	cutOff   atomic.Pointer[cutOff] // nil unless this node cannot connect to its leader
}

func newMembers(c *core, l *leadership) *members {
	return &members{core: c, leadership: l, changing: make(chan struct{}, 1), removed: make(chan struct{})}
}

// tolerated is how many of the voters that take entries a majority can do without.
func (m *members) tolerated(servers []raft.Server) int {
	all := voters(servers)
	return max(0, count(all, m.takesEntries)-(len(all)/2+1))
}

// outvotes says whether the voters that take entries are a majority once id is gone.
func (m *members) outvotes(servers []raft.Server, id raft.ServerID) bool {
	left := slices.DeleteFunc(voters(servers), func(s raft.Server) bool { return s.ID == id })
	take := count(left, m.takesEntries)
	rest := len(left)
	return take > rest/2
}

// reachable says whether the member answered lately.
func (m *members) reachable(id raft.ServerID) bool {
	return id == m.id() || time.Since(m.polls.of(id).at) < m.silentAfter()
}

// takesEntries says whether the member answers, and its log has what was committed some polls ago.
func (m *members) takesEntries(s raft.Server) bool {
	return m.reachable(s.ID) && m.lag(s.ID) < m.silentAfter()
}

// lag is for how long the log of another member has lacked something that was committed.
func (m *members) lag(id raft.ServerID) time.Duration {
	p := m.polls.of(id)
	return p.replication.lag(time.Now())
}

// silentAfter leaves room for one attempt that times out.
func (m *members) silentAfter() time.Duration {
	return silentPolls*m.config.pollInterval + controlTimeout
}

// soleVoter says that there is nobody to make way for.
func (m *members) soleVoter() bool { return len(voters(m.servers())) <= 1 }

// peersByName are the other members. While one replaces another of its name, that is
// the one which answered last.
func (m *members) peersByName(servers []raft.Server) map[string]raft.ServerID {
	byName := map[string]raft.ServerID{}
	for _, s := range m.others(servers) {
		name := peer.NameOf(s.ID)
		if other, twice := byName[name]; !twice || m.polls.of(s.ID).at.After(m.polls.of(other).at) {
			byName[name] = s.ID
		}
	}
	return byName
}

func voters(servers []raft.Server) []raft.Server {
	return slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
}

// called is the directories under a name, of which there are two while one replaces the other.
func called(servers []raft.Server, name string) []raft.Server {
	return slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return peer.NameOf(s.ID) != name })
}

func count[T any](all []T, counts func(T) bool) (n int) {
	for _, one := range all {
		if counts(one) {
			n++
		}
	}
	return n
}

func findServer(servers []raft.Server, id raft.ServerID) (raft.Server, bool) {
	for _, s := range servers {
		if s.ID == id {
			return s, true
		}
	}
	return raft.Server{}, false
}

// peersOf is the members as the command line takes them.
func peersOf(servers []raft.Server) []Peer {
	peers := make([]Peer, len(servers))
	for i, s := range servers {
		peers[i] = Peer{ID: peer.NameOf(s.ID), Addr: peer.AddrOf(s)}
	}
	return peers
}
