package peer

import (
	"fmt"
	"strings"

	"github.com/hashicorp/raft"
)

// Peer is one node of the cluster.
type Peer struct {
	ID   string `json:"id"`
	Addr string `json:"addr"` // host:port of its raft port, resolved at each dial
}

// CheckList says what is wrong with the peers that the node self was given: each of them is there
// once, and it is one of them. No peers are no error.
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
		ids[p.ID], addrs[p.Addr] = true, true
	}
	if len(peers) > 0 && !ids[self] {
		return fmt.Errorf("this node (%s) is missing; add %s=host:port", self, self)
	}
	return nil
}

// AddrOf is where the configuration says that a server is reached, empty where it
// holds a placeholder: raft wants addresses to differ.
func AddrOf(s raft.Server) string {
	if string(s.Address) == string(s.ID) {
		return ""
	}
	return string(s.Address)
}

// FormatList is peers as the command line takes them: id=host:port, with commas.
func FormatList(peers []Peer) string {
	items := make([]string, len(peers))
	for i, p := range peers {
		items[i] = p.ID + "=" + p.Addr
	}
	return strings.Join(items, ",")
}
