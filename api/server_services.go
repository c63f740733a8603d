package api

import (
	"net/http"
	"strings"

	"github.com/cpnode/cpnode/api/internal/protocol"
)

// routeFor also finds the schema registry and the catalog, which have routes and methods of their own, and the actions of the web UI.
func (s *Server) routeFor(r *http.Request) (route, bool) {
	switch {
	case s.isForCatalog(r):
		return s.catalogRoute(r), true
	case listenerOf(r).onlyCatalog && r.URL.Path != "/readyz": // a load balancer can probe only the port that it forwards to
		return s.beyondCatalogRoute(r), true
	case s.config.SchemaRegistry != nil && strings.HasPrefix(r.URL.Path, SchemaRegistryPath+"/"):
		return s.serviceRoute(r, SchemaRegistryPath, s.config.SchemaRegistry), true
	case s.isAction(r):
		return route{[]string{http.MethodPost}, s.serveAction}, true
	}
	rt, ok := s.routes[r.URL.Path]
	return rt, ok
}

// serviceRoute authenticates a request, and passes it to the service at path. Errors are sent in the service's format.
func (s *Server) serviceRoute(r *http.Request, path string, service GuardedService) route {
	return route{[]string{r.Method}, func(w http.ResponseWriter, r *http.Request) {
		// A schema is a client's text, and this origin holds the web UI's session.
		w.Header().Set("X-Content-Type-Options", "nosniff")
		identity, err := s.identify(r)
		if err != nil {
			addChallenge(w, r, protocol.CodeOf(err))
			service.WriteError(w, err)
			return
		}
		http.StripPrefix(path, service.Handler(identity)).ServeHTTP(w, r)
	}}
}
