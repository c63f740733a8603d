package peer

import (
	"fmt"
	"net"
	"strings"

	"github.com/cpnode/cpnode/internal/net/hostport"
)

// MaxNodeID is the maximum length of a node ID, in bytes.
const MaxNodeID = 64

// ValidNodeID reports whether id consists of 1 to MaxNodeID ASCII letters, digits, '.', '_' or '-'.
func ValidNodeID(id string) bool {
	if id == "" || len(id) > MaxNodeID {
		return false
	}
	return !strings.ContainsFunc(id, func(r rune) bool {
		isLetter := (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z')
		isDigit := r >= '0' && r <= '9'
		return !isLetter && !isDigit && r != '.' && r != '_' && r != '-'
	})
}

// ValidAddr returns an error unless addr is a valid host:port. A wildcard host and port 0 are valid only if toListen is
// set, because other nodes cannot dial them.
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
