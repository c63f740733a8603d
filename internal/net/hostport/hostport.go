// Package hostport tells what a host:port is good for.
package hostport

import (
	"net"
	"strings"
)

// Loopback says whether nobody beyond this machine can reach an address. A name other than
// localhost may become anything.
func Loopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	ip := net.ParseIP(host)
	return err == nil && (strings.EqualFold(host, "localhost") || ip != nil && ip.IsLoopback())
}

// Wildcard says whether an address stands for all of a machine's, and is none that others can dial.
func Wildcard(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	ip := net.ParseIP(host)
	return err == nil && (host == "" || ip != nil && ip.IsUnspecified())
}
