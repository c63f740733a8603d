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
	return r.TLS != nil || !access.OnLoopback(entranceOf(r).addr) || h.knows(r)
}

// checkChange is allow for a request that changes something, on any listener. One beyond loopback may admit clients
// without a login, as that of a container whose port is published does, and a web page can point its name at that too.
// Programs may call it by any name, and are told from browsers by the Origin that those send with every change. A user
// may too, since a page of another name has no credentials.
func (h hosts) checkChange(r *http.Request, by *access.Identity) error {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	if reads || r.TLS != nil || by.Kind != access.Anonymous || r.Header.Get("Origin") == "" || h.knows(r) {
		return nil
	}
	return errHost(r)
}

func (h hosts) knows(r *http.Request) bool {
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
