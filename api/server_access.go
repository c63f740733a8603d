package api

import (
	"context"
	"net"
	"net/http"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/ops"
)

// ServeOwner is Serve for a listener that only the owner of the node's data directory can reach. Its clients may do
// everything.
func (s *Server) ServeOwner(l net.Listener) error { return s.Serve(ownerListener{l}) }

type ownerListener struct{ net.Listener }

// entranceKey finds the entrance in the context of a request.
type entranceKey struct{}

// entrance is the listener that a request came by.
type entrance struct {
	addr  net.Addr
	owner bool
}

func withEntrance(l net.Listener) context.Context {
	_, owner := l.(ownerListener)
	return context.WithValue(context.Background(), entranceKey{}, entrance{l.Addr(), owner})
}

// entranceOf is the zero one where another server calls ServeHTTP.
func entranceOf(r *http.Request) entrance {
	e, _ := r.Context().Value(entranceKey{}).(entrance)
	return e
}

func (s *Server) peerOf(r *http.Request) access.Peer { return s.config.peerOf(r) }

func (c *ServerConfig) peerOf(r *http.Request) access.Peer {
	return c.Access.Peer(access.PortHTTP, entranceOf(r).addr, r.RemoteAddr, r.TLS)
}

// logIn says who asks.
func (s *Server) logIn(r *http.Request) (*access.Identity, error) {
	if entranceOf(r).owner {
		return &access.Identity{Kind: access.Owner, Name: s.embedded.id, Port: access.PortHTTP}, nil
	}
	return logInAt(s.embedded.guard, s.peerOf(r), r)
}

func logInAt(guard *access.Guard, peer access.Peer, r *http.Request) (*access.Identity, error) {
	// Where there never was a user, credentials are meant for a proxy on the way. Those of OAuth need no user.
	isOAuth := guard.AcceptsOAuth() && oauth.IsJWT(bearer(r))
	if !hasCredentials(r) || (!isOAuth && guard.Version() == 0 && !guard.Asks(peer)) {
		return guard.Unnamed(peer)
	}
	if name, password, ok := r.BasicAuth(); ok {
		return guard.Password(r.Context(), peer, name, password)
	}
	return guard.Token(r.Context(), peer, bearer(r))
}

// identify is logIn for clients that can ask another node.
func (s *Server) identify(r *http.Request) (*access.Identity, error) {
	by, err := s.logIn(r)
	if err != nil && hasCredentials(r) && !fromScript(r) {
		err = s.embedded.retriableIfStale(err)
	}
	return by, err
}

func hasCredentials(r *http.Request) bool { return len(r.Header["Authorization"]) > 0 }

// fromScript says whether a page in a browser asks, which has a login form of its own.
// Browsers say so themselves (Sec-Fetch-Dest) only over TLS and loopback.
func fromScript(r *http.Request) bool { return r.Header.Get("X-Cpnode-Page") != "" }

func bearer(r *http.Request) string {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(token)
}

// challenge says how to log in, with an answer that asks for it.
func challenge(w http.ResponseWriter, r *http.Request, code ops.Code) {
	if code != ops.Unauthenticated {
		return
	}
	if !fromScript(r) && r.URL.Path != sessionPath { // a browser would open a dialog over the page
		w.Header().Add("WWW-Authenticate", `Basic realm="cpnode", charset="UTF-8"`)
	}
	w.Header().Add("WWW-Authenticate", `Bearer realm="cpnode"`)
}

// admit says who asks for a page. It answers those who may not have it, and returns nil then.
func (s *Server) admit(w http.ResponseWriter, r *http.Request, n need) *access.Identity {
	by, err := s.identify(r)
	if err == nil && n != nil {
		err = s.embedded.demand(by, n)
	}
	if err != nil {
		s.refuse(w, r, err)
		return nil
	}
	return by
}

// mayObserve says whether a page that answers anybody may also give reasons. Probes are no failed logins.
func (s *Server) mayObserve(r *http.Request) bool {
	if !hasCredentials(r) && !entranceOf(r).owner && s.embedded.guard.Asks(s.peerOf(r)) {
		return false
	}
	by, err := s.logIn(r)
	return err == nil && s.embedded.meets(by, forObservers)
}
