package api

import (
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/ops"
)

// allowedHosts are the names by which a listener without TLS may be called. They prevent DNS rebinding: any web page can point a name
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

// checkAnonymous applies the list of names to the anonymous requests of every listener. A listener beyond loopback may admit anonymous
// clients, as in a container with a published port, and a web page can point its name at that port too. An authenticated user may use
// any name, since the browser gives a page of another name no credentials.
func (h allowedHosts) checkAnonymous(r *http.Request, identity *access.Identity) error {
	if identity.Kind != access.Anonymous || r.TLS != nil || h.contains(r) || isPrivateName(hostName(r.Host)) || isFromProgram(r) {
		return nil
	}
	return errHost(r)
}

// privateSuffixes end the names that no public DNS server can resolve.
var privateSuffixes = []string{".localhost", ".internal", ".svc", ".cluster.local"}

// isPrivateName reports whether a name cannot belong to a web page, such as the name of a container or of a Kubernetes service.
func isPrivateName(name string) bool {
	hasSuffix := func(suffix string) bool { return strings.HasSuffix(name, suffix) }
	return !strings.Contains(name, ".") || slices.ContainsFunc(privateSuffixes, hasSuffix)
}

// monitoringPaths have no records, and are read by programs that use any name for a node.
var monitoringPaths = []string{metricsPath, "/readyz", "/version", brokersPath, protocol.FeedPath}

// isFromProgram reports whether a request lacks a header that every browser would have sent. Only Origin is certain to be sent, and only
// with a change, so Accept-Language decides for nothing but the monitoring paths.
func isFromProgram(r *http.Request) bool {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return r.Header["Origin"] == nil
	}
	return r.Header["Accept-Language"] == nil && slices.Contains(monitoringPaths, r.URL.Path)
}

// logIn authenticates a request, and checks the host name of an anonymous request.
func (h allowedHosts) logIn(guard *access.Guard, peer access.Peer, r *http.Request) (*access.Identity, error) {
	identity, err := authenticate(guard, peer, r)
	if err != nil {
		return nil, err
	}
	return identity, h.checkAnonymous(r, identity)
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
