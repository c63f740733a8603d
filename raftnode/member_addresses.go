package raftnode

import (
	"context"
	"net"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/raftnode/peer"
)

// addresses is where the node may be reached, the likeliest first: what it said
// last, the configuration, what this node was started with.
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

// dialMember connects to the node, wherever it is, and to no other.
func (m *members) dialMember(ctx context.Context, id raft.ServerID, kind peer.Kind) (peer.Dialed, error) {
	return m.network.DialAny(ctx, id, m.addresses(id), kind)
}

// dialKind makes connections of one kind.
func (m *members) dialKind(kind peer.Kind) peer.DialFunc {
	return func(ctx context.Context, id raft.ServerID) (net.Conn, error) {
		d, err := m.dialMember(ctx, id, kind)
		return d.Conn, err
	}
}
