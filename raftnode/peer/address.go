package peer

import (
	"fmt"
	"net"
	"strings"

	"github.com/cpnode/cpnode/internal/hostport"
)

// MaxNodeID is how many bytes a name has at most.
const MaxNodeID = 64

// ValidNodeID says whether a node may have that name.
func ValidNodeID(id string) bool {
	if id == "" || len(id) > MaxNodeID {
		return false
	}
	return strings.IndexFunc(id, func(r rune) bool {
		return !((r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || (r >= '0' && r <= '9') || r == '.' || r == '_' || r == '-')
	}) < 0
}

// ValidAddr checks host:port. Others cannot dial a wildcard address or port 0.
func ValidAddr(addr string, toListen bool) error {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("%q is not host:port", addr)
	}
	if _, err := net.LookupPort("tcp", port); err != nil {
		return fmt.Errorf("%q: invalid port %q", addr, port)
	}
	if !toListen && (port == "0" || hostport.Wildcard(addr)) {
		return fmt.Errorf("%q is not an address that other nodes can connect to", addr)
	}
	return nil
}
