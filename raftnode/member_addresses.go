package raftnode

import (
	"context"
	"net"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/raftnode/peer"
)

// addresses returns the distinct addresses at which a member may be reached, most likely first: the one from its last
// handshake, the one in raft's configuration, and the one in Config.Peers.
func (m *members) addresses(id raft.ServerID) []string {
	all := []string{m.network.Heard(id)}
	if s, ok := findServer(m.servers(), id); ok {
		all = append(all, peer.AddrOf(s))
	}
	for _, p := range m.config.Peers {
		if p.ID == peer.NameOf(id) {
			all = append(all, p.Addr)
		}
	}
	var usable []string
	for _, addr := range all {
		if !slices.Contains(usable, addr) && peer.ValidAddr(addr, false) == nil {
			usable = append(usable, addr)
		}
	}
	return usable
}

// dialMember connects to the member at any of its addresses. The handshake rejects any other node, or other data
// directory, that it finds there.
func (m *members) dialMember(ctx context.Context, id raft.ServerID, kind peer.Kind) (peer.Dialed, error) {
	return m.network.DialAny(ctx, id, m.addresses(id), kind)
}

// dialKind returns a function that dials members with connections of the given kind.
func (m *members) dialKind(kind peer.Kind) peer.DialFunc {
	return func(ctx context.Context, id raft.ServerID) (net.Conn, error) {
		d, err := m.dialMember(ctx, id, kind)
		return d.Conn, err
	}
}
