package api

import (
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
)

// hosts are the names by which a listener on loopback may be called. Any web page can point a name of its own at
// 127.0.0.1, and the browser would let it read the answers.
type hosts map[string]bool

func newHosts(allowed []string) hosts {
	machine, _ := os.Hostname() // without one, the empty name of HTTP/1.0 is there twice
	short, _, _ := strings.Cut(machine, ".")
	h := hosts{}
	for _, name := range append([]string{"", "localhost", machine, short}, allowed...) {
		h[hostName(strings.TrimSpace(name))] = true
	}
	return h
}

func hostName(hostport string) string {
	return strings.ToLower(strings.TrimSuffix((&url.URL{Host: hostport}).Hostname(), "."))
}

// allow also takes any name over TLS, where the certificate has vouched for it.
func (h hosts) allow(r *http.Request) bool {
	if r.TLS != nil || !access.OnLoopback(entranceOf(r).addr) {
		return true
	}
	name := hostName(r.Host)
	if h[name] || h["*"] {
		return true
	}
	_, err := netip.ParseAddr(name)
	return err == nil
}

func errHost(r *http.Request) error {
	return ops.Errorf(ops.InvalidRequest,
		"Host: %q is not an allowed host name: use the node's address, or add the name to http.allowed.hosts", hostName(r.Host))
}
