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

// allowedHosts are the names by which a listener on loopback may be called. They prevent DNS rebinding: any web page can point a name
// of its own at 127.0.0.1, and the browser would then let it read the responses.
type allowedHosts map[string]bool

// newAllowedHosts returns the accepted values of the Host header: the given names, localhost, and this machine's full and short
// name.
func newAllowedHosts(allowed []string) allowedHosts {
	// The empty name is for HTTP/1.0, which has no Host header. If the machine has no name, that is merely added twice.
	machine, _ := os.Hostname()
	short, _, _ := strings.Cut(machine, ".")
	h := allowedHosts{}
	for _, name := range append([]string{"", "localhost", machine, short}, allowed...) {
		h[hostName(strings.TrimSpace(name))] = true
	}
	return h
}

func hostName(hostport string) string {
	return strings.ToLower(strings.TrimSuffix((&url.URL{Host: hostport}).Hostname(), "."))
}

// allow reports whether a request may be served at all. Any name is accepted beyond loopback, and over TLS, where the certificate
// vouches for it.
func (h allowedHosts) allow(r *http.Request) bool {
	return r.TLS != nil || !access.OnLoopback(listenerOf(r).addr) || h.contains(r)
}

// checkChange applies the list of names to a browser's anonymous changes on every listener. One beyond loopback may admit anonymous
// clients, as in a container with a published port, and a web page can point its name at that too.
//
// Programs may use any name. They differ from browsers in sending no Origin. A user who has logged in may too, since the browser gives
// a page of another name no credentials.
func (h allowedHosts) checkChange(r *http.Request, identity *access.Identity) error {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	if reads || r.TLS != nil || identity.Kind != access.Anonymous || r.Header.Get("Origin") == "" || h.contains(r) {
		return nil
	}
	return errHost(r)
}

// contains reports whether a request's host is an allowed name, or an IP address, which cannot be rebound.
func (h allowedHosts) contains(r *http.Request) bool {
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
