package api

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/connlimit"
	"github.com/cpnode/cpnode/ops"
)

// ServerConfig says how to serve a node over HTTP. The zero value will do.
type ServerConfig struct {
	// Version is the release, for /version.
	Version string
	// Gatherer is what /metrics shows; nil is nothing.
	Gatherer prometheus.Gatherer
	// Access says which listeners ask for a user, and where passwords are taken.
	Access access.Policy
	// AllowedHosts are the names by which a listener on loopback may be called, besides addresses, localhost and
	// this machine's name, with commas between them; * is any.
	AllowedHosts string
	// Console gives the web UI records and the members of groups; nil shows neither.
	Console *Console
	// SchemaRegistry is served under SchemaRegistryPath; it may be nil.
	SchemaRegistry GuardedService
}

// Server is the HTTP side of a node: HTTP/1.1 and cleartext HTTP/2 on one port.
type Server struct {
	embedded  *Embedded
	config    ServerConfig
	readiness func() error     // for /readyz
	routes    map[string]route // by path
	http      *http.Server
	hosts     hosts
	clock     nodeClock
	sites     *http.CrossOriginProtection // browsers of people who can reach the node also run the pages of others
	// closing ends when Shutdown begins, and with it the watches.
	closing   context.Context
	heartbeat time.Duration // of watches
	maxBehind uint64        // of their clients, in events
}

// What a connection may take. Answers wait for an outcome for 10 s and for a
// confirmation for 5 s; a body of 8 MiB takes a slow client a while.
const (
	headerTimeout  = 10 * time.Second
	readTimeout    = time.Minute
	writeTimeout   = 2 * time.Minute
	idleTimeout    = 5 * time.Minute
	maxHeaderBytes = 16 << 10
	// maxStreams lets one HTTP/2 connection carry the calls of a whole broker.
	maxStreams = 1024
)

// NewServer serves e over HTTP.
func NewServer(e *Embedded, config ServerConfig) *Server {
	s := &Server{
		embedded: e, config: config, readiness: e.node.Ready, sites: http.NewCrossOriginProtection(),
		heartbeat: protocol.WatchHeartbeat, maxBehind: maxBehind,
	}
	closing, end := context.WithCancel(context.Background())
	s.closing = closing
	s.clock = newNodeClock()
	s.hosts = newHosts(strings.Split(config.AllowedHosts, ","))
	s.routes = s.makeRoutes()
	s.http = newHTTPServer(s, e.guard)
	s.http.RegisterOnShutdown(end)
	return s
}

// ReadyWhen has /readyz report ready's result instead of the node's, for a program that needs more than its node to
// serve. It must be called before Serve.
func (s *Server) ReadyWhen(ready func() error) { s.readiness = ready }

func newHTTPServer(h http.Handler, guard *access.Guard) *http.Server {
	headerBytes := maxHeaderBytes
	if guard.AcceptsOAuth() {
		headerBytes += oauth.MaxTokenBytes
	}
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Server{
		Handler: h, Protocols: &protocols, HTTP2: &http.HTTP2Config{MaxConcurrentStreams: maxStreams},
		ReadHeaderTimeout: headerTimeout, ReadTimeout: readTimeout, WriteTimeout: writeTimeout,
		IdleTimeout: idleTimeout, MaxHeaderBytes: headerBytes, BaseContext: withEntrance,
		ConnState: connlimit.HTTP, // who waits for an answer need not make room for others
	}
}

// Serve answers on l until Shutdown, after which it returns nil.
func (s *Server) Serve(l net.Listener) error { return serveUntilShutdown(s.http, l) }

func serveUntilShutdown(server *http.Server, l net.Listener) error {
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve HTTP: %w", err)
	}
	return nil
}

// Shutdown takes no more connections, ends watches, and waits until what is being answered has
// been, or ctx ends: then it cuts the rest off and returns ctx's error.
func (s *Server) Shutdown(ctx context.Context) error { return shutDown(ctx, s.http) }

func shutDown(ctx context.Context, server *http.Server) error {
	err := server.Shutdown(ctx)
	if err != nil {
		return errors.Join(err, server.Close())
	}
	return nil
}

// route is what answers on one path.
type route struct {
	methods []string
	serve   http.HandlerFunc
}

func (s *Server) makeRoutes() map[string]route {
	routes := map[string]route{}
	for _, p := range pages() {
		methods := []string{http.MethodGet, http.MethodHead}
		if p.streams {
			methods = methods[:1]
		}
		methods = append(methods, slices.Sorted(maps.Keys(p.Also))...)
		if p.Path != metricsPath || s.config.Gatherer != nil {
			routes[p.Path] = route{methods, func(w http.ResponseWriter, r *http.Request) { p.serve(s, w, r) }}
		}
	}
	for name, op := range s.embedded.operations {
		routes[protocol.OperationPath+name] = route{
			[]string{http.MethodPost}, func(w http.ResponseWriter, r *http.Request) { s.operation(w, r, op) },
		}
	}
	s.addConsoleRoutes(routes)
	return routes
}

// ServeHTTP answers one request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.setCommon(w.Header())
	rt, ok := s.routeFor(r)
	switch foreign := s.checkCluster(w, r); {
	case foreign != nil:
		s.refuse(w, r, foreign)
	case !s.hosts.allow(r):
		s.refuse(w, r, errHost(r))
	case !ok && serveUI(w, r):
	case !ok:
		s.refuse(w, r, ops.Errorf(ops.UnknownOperation, "no such route %q; /openapi.json lists the routes",
			strings.TrimPrefix(r.URL.Path, protocol.OperationPath)))
	case !slices.Contains(rt.methods, r.Method):
		w.Header().Set("Allow", strings.Join(rt.methods, ", "))
		s.refuse(w, r, ops.Errorf(ops.MethodNotAllowed, "%s accepts only %s", r.URL.Path, strings.Join(rt.methods, " or ")))
	case s.sites.Check(r) != nil:
		s.refuse(w, r, ops.Errorf(ops.InvalidRequest, "Origin: cross-origin requests are not allowed: %s", r.Header.Get("Origin")))
	default:
		rt.serve(w, r)
	}
}

// refuse answers what reaches no operation, in the format that Accept likes where
// it can be told.
func (s *Server) refuse(w http.ResponseWriter, r *http.Request, err error) {
	e, _ := protocol.ErrorFor(err)
	s.embedded.metrics.requests.WithLabelValues(unknownName, string(e.Code)).Inc()
	sendRefusal(w, r, e)
}

func sendRefusal(w http.ResponseWriter, r *http.Request, e *ops.Error) {
	out, _ := protocol.AnswerFormat(r.Header, wire.JSON)
	challenge(w, r, e.Code)
	send(w, out, failed(out, nil, e))
}
