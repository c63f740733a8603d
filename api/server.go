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
	"github.com/cpnode/cpnode/internal/net/connlimit"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// ServerConfig configures the HTTP server of a node. The zero value is valid.
type ServerConfig struct {
	// Version is the release, for /version.
	Version string
	// Gatherer supplies /metrics. If it is nil, that route does not exist.
	Gatherer prometheus.Gatherer
	// Access says which listeners require a login, and on which passwords are accepted.
	Access access.Policy
	// AllowedHosts are the names by which a listener without TLS may be called, besides addresses, localhost and
	// this machine's name, with commas between them; * is any.
	AllowedHosts string
	// Console gives the web UI records and the members of groups; nil shows neither.
	Console *Console
	// SchemaRegistry is served under SchemaRegistryPath; it may be nil.
	SchemaRegistry GuardedService
	// Catalog is Iceberg's REST catalog, which is served under CatalogPath; it may be nil.
	Catalog GuardedService
}

// Server is the HTTP side of a node: HTTP/1.1 and cleartext HTTP/2 on one port.
type Server struct {
	embedded  *Embedded
	config    ServerConfig
	readiness func() error     // for /readyz
	routes    map[string]route // by path
	http      *http.Server
	hosts     allowedHosts
	clock     nodeClock
	// sites rejects cross-origin requests. The browser of anybody who can reach the node also runs the pages of other sites.
	sites *http.CrossOriginProtection
	// closing is canceled when Shutdown begins, which ends the watches and feeds.
	closing context.Context
	// heartbeat is the interval of a watch's heartbeats.
	heartbeat time.Duration
	// maxBehind is how many events the client of a watch may lag.
	maxBehind uint64
}

// The limits of a connection. A write waits up to 10 s for its outcome, and a read 5 s for the leader's confirmation. A slow client
// needs a while for a body of 8 MiB.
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
	s.hosts = newAllowedHosts(strings.Split(config.AllowedHosts, ","))
	s.routes = s.makeRoutes()
	s.http = newHTTPServer(s, e.guard)
	s.http.RegisterOnShutdown(end)
	return s
}

// ReadyWhen has /readyz report ready's result instead of the node's, for a program that needs more than its node to
// serve. It must be called before Serve.
func (s *Server) ReadyWhen(ready func() error) { s.readiness = ready }

// newHTTPServer returns a server for h with the API's timeouts and limits. It speaks HTTP/1 and HTTP/2, also without TLS, and allows
// larger headers if guard accepts OAuth tokens.
func newHTTPServer(h http.Handler, guard *access.Guard) *http.Server {
	headerBytes := maxHeaderBytes
	if guard.AcceptsOAuth() {
		// Beside the token, a proxy that logs users in passes on its cookie, which holds tokens too, and a list of the groups.
		headerBytes += 4 * oauth.MaxTokenBytes
	}
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Server{
		Handler: h, Protocols: &protocols, HTTP2: &http.HTTP2Config{MaxConcurrentStreams: maxStreams},
		ReadHeaderTimeout: headerTimeout, ReadTimeout: readTimeout, WriteTimeout: writeTimeout,
		IdleTimeout: idleTimeout, MaxHeaderBytes: headerBytes, BaseContext: withListener,
		// This keeps a connection that waits for a response from being evicted for a new one.
		ConnState: connlimit.HTTP,
	}
}

// Serve accepts connections on l until Shutdown, after which it returns nil.
func (s *Server) Serve(l net.Listener) error { return serveUntilShutdown(s.http, l) }

func serveUntilShutdown(server *http.Server, l net.Listener) error {
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve HTTP: %w", err)
	}
	return nil
}

// Shutdown stops accepting connections, ends watches, and waits for the requests in progress. If ctx ends first, it closes their
// connections and returns the error of ctx.
func (s *Server) Shutdown(ctx context.Context) error { return shutDown(ctx, s.http) }

func shutDown(ctx context.Context, server *http.Server) error {
	err := server.Shutdown(ctx)
	if err != nil {
		return errors.Join(err, server.Close())
	}
	return nil
}

// route is the handler of one path, with the methods that it accepts.
type route struct {
	methods []string
	serve   http.HandlerFunc
}

// makeRoutes returns the routes of all pages, verbs and calls of the web UI, by path.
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
			[]string{http.MethodPost}, func(w http.ResponseWriter, r *http.Request) { s.serveOperation(w, r, op) },
		}
	}
	s.addConsoleRoutes(routes)
	return routes
}

// ServeHTTP checks a request's cluster, host, method and origin, and passes it to its route.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r = withForwardedToken(s.embedded.guard, r)
	s.setCommon(w.Header())
	if node := s.embedded.node; node.LeaderID() == "" && errors.Is(node.Ready(), raftnode.ErrRemoved) {
		// Behind a load balancer, a retry reaches another node only on a new connection.
		w.Header().Set("Connection", "close")
	}
	rt, ok := s.routeFor(r)
	switch foreign := s.checkCluster(w, r); {
	case foreign != nil:
		s.reject(w, r, foreign)
	case !s.hosts.allow(r):
		s.reject(w, r, errHost(r))
	case !ok && serveUI(w, r):
	case !ok:
		s.reject(w, r, ops.Errorf(ops.UnknownOperation, "no such route %q; /openapi.json lists the routes",
			strings.TrimPrefix(r.URL.Path, protocol.OperationPath)))
	case !slices.Contains(rt.methods, r.Method):
		w.Header().Set("Allow", strings.Join(rt.methods, ", "))
		s.reject(w, r, ops.Errorf(ops.MethodNotAllowed, "%s accepts only %s", r.URL.Path, strings.Join(rt.methods, " or ")))
	case s.sites.Check(r) != nil:
		s.reject(w, r, ops.Errorf(ops.InvalidRequest, "Origin: cross-origin requests are not allowed: %s", r.Header.Get("Origin")))
	default:
		rt.serve(w, r)
	}
}

// reject responds with an error to a request that has reached no operation, and counts it.
func (s *Server) reject(w http.ResponseWriter, r *http.Request, err error) {
	e, _ := protocol.ErrorFor(err)
	s.embedded.metrics.requests.WithLabelValues(unknownName, string(e.Code)).Inc()
	sendError(w, r, e)
}

// sendError writes an error object, in the format that the request accepts, or else in JSON.
func sendError(w http.ResponseWriter, r *http.Request, e *ops.Error) {
	out, _ := protocol.AnswerFormat(r.Header, wire.JSON)
	addChallenge(w, r, e.Code)
	send(w, out, errorResponse(out, nil, e))
}
