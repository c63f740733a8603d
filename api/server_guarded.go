package api

import (
	"context"
	"net"
	"net/http"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/ops"
)

// GuardedService is an HTTP API with its own routes, permissions and form of errors.
type GuardedService interface {
	// Handler serves the requests of an authenticated caller.
	Handler(caller *access.Identity) http.Handler
	// WriteError responds to a request that was not admitted. err is an *ops.Error.
	WriteError(w http.ResponseWriter, err error)
}

// GuardedServer serves a GuardedService with the logins, time limits and checks of host and origin that Server has.
type GuardedServer struct {
	guard   *access.Guard
	service GuardedService
	config  ServerConfig
	hosts   allowedHosts
	sites   *http.CrossOriginProtection
	http    *http.Server
}

// NewGuardedServer returns an HTTP server for service, whose callers guard authenticates. It uses only Access and AllowedHosts of
// config.
func NewGuardedServer(guard *access.Guard, service GuardedService, config ServerConfig) *GuardedServer {
	s := &GuardedServer{
		guard: guard, service: service, config: config,
		hosts: newAllowedHosts(strings.Split(config.AllowedHosts, ",")), sites: http.NewCrossOriginProtection(),
	}
	s.http = newHTTPServer(s, guard)
	return s
}

// Serve responds on l until Shutdown, after which it returns nil.
func (s *GuardedServer) Serve(l net.Listener) error { return serveUntilShutdown(s.http, l) }

// Shutdown is as for Server.
func (s *GuardedServer) Shutdown(ctx context.Context) error { return shutDown(ctx, s.http) }

// ServeHTTP responds to one request.
func (s *GuardedServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r = withForwardedToken(s.guard, r)
	caller, err := s.admit(r)
	if err != nil {
		addChallenge(w, r, protocol.CodeOf(err))
		s.service.WriteError(w, err)
		return
	}
	s.service.Handler(caller).ServeHTTP(w, r)
}

// admit checks a request's host and origin, and authenticates its caller.
func (s *GuardedServer) admit(r *http.Request) (*access.Identity, error) {
	switch {
	case !s.hosts.allow(r):
		return nil, errHost(r)
	case s.sites.Check(r) != nil:
		return nil, ops.Errorf(ops.InvalidRequest, "Origin: cross-origin requests are not allowed: %s", r.Header.Get("Origin"))
	case !s.guard.Current():
		return nil, errNoRules
	}
	return s.hosts.logIn(s.guard, s.config.peerOf(r), r)
}
