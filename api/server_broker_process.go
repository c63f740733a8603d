package api

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/ops"
)

// BrokerServer is the HTTP side of a broker without a node: /healthz (or /livez), /readyz, /metrics and /log-level, under
// the rules of a node's Server.
type BrokerServer struct {
	remote *Remote
	ready  func() error
	config ServerConfig
	hosts  allowedHosts
	http   *http.Server
}

// NewBrokerServer returns the server of the broker that uses remote. ready returns why that is not ready, or nil.
func NewBrokerServer(remote *Remote, ready func() error, config ServerConfig) *BrokerServer {
	s := &BrokerServer{remote: remote, ready: ready, config: config, hosts: newAllowedHosts(strings.Split(config.AllowedHosts, ","))}
	s.http = newHTTPServer(s, s.remote.Guard())
	return s
}

// Serve accepts connections on l until Shutdown, after which it returns nil.
func (s *BrokerServer) Serve(l net.Listener) error { return serveUntilShutdown(s.http, l) }

// Shutdown is as for Server.
func (s *BrokerServer) Shutdown(ctx context.Context) error { return shutDown(ctx, s.http) }

// ServeHTTP serves one request.
func (s *BrokerServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r = withForwardedToken(s.remote.Guard(), r)
	if err := s.route(w, r); err != nil {
		e, _ := protocol.ErrorFor(err)
		sendError(w, r, e)
	}
}

// route serves a request, or returns the error to send.
func (s *BrokerServer) route(w http.ResponseWriter, r *http.Request) error {
	switch path := r.URL.Path; {
	case !s.hosts.allow(r):
		return errHost(r)
	case path == logLevelPath:
		return s.logLevel(w, r)
	case path != "/healthz" && path != "/livez" && path != "/readyz" && (path != metricsPath || s.config.Gatherer == nil):
		return ops.Errorf(ops.UnknownOperation,
			"no such route %q: this is a broker, which serves /healthz, /readyz and /metrics; use the address of a node", path)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		return ops.Errorf(ops.MethodNotAllowed, "%s accepts only GET or HEAD", path)
	case path == metricsPath:
		gatherer, err := s.admitObserver(r)
		if err != nil {
			return err
		}
		promhttp.HandlerFor(gatherer, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	case path == "/readyz":
		sendHealth(w, r, s.readiness(r))
	case s.remote.clusterReplaced.Load(): // as after a restore; only a restart helps, which a liveness probe then causes
		sendHealth(w, r, health{Reason: "all nodes belong to another cluster than this broker: restart it"})
	default:
		sendHealth(w, r, health{OK: true})
	}
	return nil
}

// readiness returns the result of /readyz. Only an observer is told why the broker is not ready.
func (s *BrokerServer) readiness(r *http.Request) health {
	err := s.ready()
	if err == nil {
		return health{OK: true}
	}
	guard := s.remote.Guard()
	// A probe without credentials must not count as a failed login.
	probe := guard.Current() && !hasCredentials(r) && guard.Asks(s.config.peerOf(r))
	switch {
	case !probe && s.mayObserve(r):
		return health{Reason: err.Error()}
	case !guard.Current():
		return health{Reason: "not ready: " + errNoRules.Message}
	}
	return health{Reason: "not ready"}
}

var errNoRules = ops.Errorf(ops.NoLeader, "this broker has no control plane, and cannot verify credentials; its log gives the reason")

func (s *BrokerServer) mayObserve(r *http.Request) bool {
	_, err := s.admitObserver(r)
	return err == nil
}

// admitObserver returns the metrics that a client may see, or an error for a client that may not see details and metrics. Before its
// first contact with the cluster, a broker has nothing of that to reveal, so it admits anybody unless the listener requires a login.
func (s *BrokerServer) admitObserver(r *http.Request) (prometheus.Gatherer, error) {
	peer := s.config.peerOf(r)
	guard := s.remote.Guard()
	if s.remote.ClusterID() == "" && !peer.Asked {
		return s.config.Gatherer, nil
	}
	if !guard.Current() {
		return nil, errNoRules
	}
	identity, err := s.hosts.logIn(guard, peer, r)
	if err != nil {
		return nil, err
	}
	return visibleMetrics(s.config.Gatherer, guard, identity), s.authorize(identity, forObservers)
}

// authorize returns an error unless the caller is allowed at least one of the operations on the cluster.
func (s *BrokerServer) authorize(identity *access.Identity, n need) error {
	guard := s.remote.Guard()
	if slices.ContainsFunc(n, func(o access.Operation) bool { return guard.Allows(identity, o.Cluster()) }) {
		return nil
	}
	return guard.Authorize(identity, n[0].Cluster())
}
