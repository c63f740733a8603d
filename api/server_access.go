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

// ServeOwner is Serve for a listener that only the owner of the node's data directory can reach. Its clients have every permission.
func (s *Server) ServeOwner(l net.Listener) error { return s.Serve(ownerListener{l}) }

type ownerListener struct{ net.Listener }

// listenerKey is the key of the listenerInfo in a request's context.
type listenerKey struct{}

// listenerInfo describes the listener on which a request has arrived.
type listenerInfo struct {
	addr        net.Addr
	owner       bool
	onlyCatalog bool
}

func withListener(l net.Listener) context.Context {
	_, owner := l.(ownerListener)
	_, onlyCatalog := l.(catalogListener)
	return context.WithValue(context.Background(), listenerKey{}, listenerInfo{l.Addr(), owner, onlyCatalog})
}

// listenerOf returns the zero value if the request comes from an embedder's own server, which calls ServeHTTP.
func listenerOf(r *http.Request) listenerInfo {
	e, _ := r.Context().Value(listenerKey{}).(listenerInfo)
	return e
}

func (s *Server) peerOf(r *http.Request) access.Peer { return s.config.peerOf(r) }

func (c *ServerConfig) peerOf(r *http.Request) access.Peer {
	return c.Access.Peer(access.PortHTTP, listenerOf(r).addr, r.RemoteAddr, r.TLS)
}

// logIn authenticates a request.
func (s *Server) logIn(r *http.Request) (*access.Identity, error) {
	if listenerOf(r).owner {
		owner := &access.Identity{Kind: access.Owner, Name: s.embedded.id, Port: access.PortHTTP}
		s.embedded.guard.Record(owner, access.AuditEvent{Kind: access.AuditLogin, Outcome: access.AuditOK, Routine: true})
		return owner, nil
	}
	guard := s.embedded.guard
	if token := bearerToken(r); token != "" && s.isForCatalog(r) && !ignoresCredentials(guard, s.peerOf(r)) {
		return guard.CatalogToken(r.Context(), s.peerOf(r), token)
	}
	return s.hosts.logIn(guard, s.peerOf(r), r)
}

// authenticate identifies the caller by a password, a token or a client certificate, or as anonymous.
func authenticate(guard *access.Guard, peer access.Peer, r *http.Request) (*access.Identity, error) {
	// An OAuth token is never ignored, since it needs no stored user.
	isOAuth := guard.AcceptsOAuth() && oauth.IsJWT(bearerToken(r))
	meantForProxy := !isOAuth && ignoresCredentials(guard, peer)
	if !hasCredentials(r) || meantForProxy {
		return guard.Unnamed(peer)
	}
	if name, password, ok := r.BasicAuth(); ok {
		return guard.Password(r.Context(), peer, name, password)
	}
	return guard.Token(r.Context(), peer, bearerToken(r))
}

// ignoresCredentials is true in a cluster that has never had a user. Credentials must then be meant for a proxy in front of it.
func ignoresCredentials(guard *access.Guard, peer access.Peer) bool {
	return guard.Version() == 0 && !guard.Asks(peer)
}

// identify is logIn for clients that can retry at another node. If this node is not ready, it may lack a new user, so a failed login
// gets a retriable error. The web UI cannot go elsewhere, and gets the real one.
func (s *Server) identify(r *http.Request) (*access.Identity, error) {
	identity, err := s.logIn(r)
	if err != nil && hasCredentials(r) && !isFromWebUI(r) {
		err = s.embedded.retriableIfStale(err)
	}
	return identity, err
}

func hasCredentials(r *http.Request) bool { return len(r.Header["Authorization"]) > 0 }

// withForwardedToken gives a request without credentials the access token that a proxy such as oauth2-proxy has added to it. That
// header needs no trust, since the token is verified like any other.
func withForwardedToken(guard *access.Guard, r *http.Request) *http.Request {
	token := r.Header.Get("X-Forwarded-Access-Token")
	if !oauth.IsJWT(token) || hasCredentials(r) || !guard.AcceptsOAuth() {
		return r
	}
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+token)
	return r
}

// isFromWebUI reports whether the web UI's script has sent the request. That has a login form of its own. Sec-Fetch-Dest would tell the
// same, but browsers send it only over TLS and loopback.
func isFromWebUI(r *http.Request) bool { return r.Header.Get("X-Cpnode-Page") != "" }

// bearerToken returns the token in the Authorization header, or "".
func bearerToken(r *http.Request) string {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(token)
}

// addChallenge adds the WWW-Authenticate headers to a response that requires a login.
func addChallenge(w http.ResponseWriter, r *http.Request, code ops.Code) {
	if code != ops.Unauthenticated {
		return
	}
	// For Basic, a browser would open its own dialog over the web UI.
	if !isFromWebUI(r) && r.URL.Path != sessionPath {
		w.Header().Add("WWW-Authenticate", `Basic realm="cpnode", charset="UTF-8"`)
	}
	challenge := `Bearer realm="cpnode"`
	// This is RFC 6750. It also tells the web UI that a proxy has sent a token for it, so that it asks for no password.
	if token := bearerToken(r); oauth.IsJWT(token) || (token != "" && !isFromWebUI(r)) {
		challenge += `, error="invalid_token"`
	}
	w.Header().Add("WWW-Authenticate", challenge)
}

// admit authenticates a request, and checks its permission unless n is nil. If either fails, it sends the error and returns nil.
func (s *Server) admit(w http.ResponseWriter, r *http.Request, n need) *access.Identity {
	identity, err := s.identify(r)
	if err == nil && n != nil {
		err = s.embedded.requireClusterPermission(identity, n, r.URL.Path)
	}
	if err != nil {
		s.reject(w, r, err)
		return nil
	}
	return identity
}

// mayObserve reports whether a public page may show the caller details. A probe without credentials is not counted as a failed login.
func (s *Server) mayObserve(r *http.Request) bool {
	if !hasCredentials(r) && !listenerOf(r).owner && s.embedded.guard.Asks(s.peerOf(r)) {
		return false
	}
	identity, err := s.logIn(r)
	return err == nil && s.embedded.hasClusterPermission(identity, forObservers)
}
