package peer

import (
	"fmt"
	"strings"

	"github.com/hashicorp/raft"
)

// Peer is the name and raft address of one node.
type Peer struct {
	ID   string `json:"id"`
	Addr string `json:"addr"` // host:port of its raft port, resolved at each dial
}

// CheckList validates the peer list of the node named self. IDs and addresses must be valid and unique, and self must be
// in the list. An empty list is valid.
func CheckList(peers []Peer, self string) error {
	ids := map[string]bool{}
	addrs := map[string]bool{}
	for _, p := range peers {
		if !ValidNodeID(p.ID) {
			return fmt.Errorf("%q is not a valid node ID", p.ID)
		}
		if err := ValidAddr(p.Addr, false); err != nil {
			return fmt.Errorf("%s: %w", p.ID, err)
		}
		if ids[p.ID] || addrs[p.Addr] {
			return fmt.Errorf("%s=%s is listed twice", p.ID, p.Addr)
		}
		ids[p.ID] = true
		addrs[p.Addr] = true
	}
	if len(peers) > 0 && !ids[self] {
		return fmt.Errorf("this node (%s) is missing; add %s=host:port", self, self)
	}
	return nil
}

// AddrOf returns a server's address in raft's configuration, or "" if that is a placeholder. raft requires unique
// addresses, so a server whose address is still taken has its server ID there instead.
func AddrOf(s raft.Server) string {
	if string(s.Address) == string(s.ID) {
		return ""
	}
	return string(s.Address)
}

// FormatList formats peers as the command line takes them: id=host:port, separated by commas.
func FormatList(peers []Peer) string {
	items := make([]string, len(peers))
	for i, p := range peers {
		items[i] = p.ID + "=" + p.Addr
	}
	return strings.Join(items, ",")
}
