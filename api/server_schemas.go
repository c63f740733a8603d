package api

import (
	"context"
	"net/http"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/ops"
)

// SchemaRegistryPath is where a node's HTTP listeners also serve its schema registry, if it has one. A command that can
// reach and log in to a node thus needs no second address.
const SchemaRegistryPath = "/schema-registry"

// ConsoleSchemas shows the web UI a schema registry, as far as the caller may see it.
type ConsoleSchemas interface {
	// Decode sets Decoded in the keys and values of a page that name a schema.
	Decode(ctx context.Context, by *access.Identity, r *console.RecordsRequest, page *console.RecordsPage)
	Subjects(ctx context.Context, by *access.Identity, r *console.SchemaSubjectsRequest) (*console.SchemaSubjects, error)
	Subject(ctx context.Context, by *access.Identity, r *console.SchemaSubjectRequest) (*console.SchemaSubject, error)
}

// addSchemaRoutes adds the web UI's routes that list the schema registry's subjects and describe one. Without a registry, the list
// is empty.
func (s *Server) addSchemaRoutes(routes map[string]route) {
	schemas := s.config.Console.Schemas
	routes[consolePath+"subjects"] = consoleRoute(s, nil,
		func(ctx context.Context, identity *access.Identity, r *console.SchemaSubjectsRequest) (any, error) {
			if schemas == nil {
				return &console.SchemaSubjects{Subjects: []console.SchemaVersion{}}, nil
			}
			return schemas.Subjects(ctx, identity, r)
		})
	routes[consolePath+"subject"] = consoleRoute(s, nil,
		func(ctx context.Context, identity *access.Identity, r *console.SchemaSubjectRequest) (any, error) {
			if schemas == nil {
				return nil, ops.Errorf(ops.InvalidRequest, "this node knows no schema registry")
			}
			return schemas.Subject(ctx, identity, r)
		})
}

// routeFor also finds the schema registry, which has routes and methods of its own, and the actions of the web UI.
func (s *Server) routeFor(r *http.Request) (route, bool) {
	if s.config.SchemaRegistry != nil && strings.HasPrefix(r.URL.Path, SchemaRegistryPath+"/") {
		return route{[]string{r.Method}, s.serveSchemaRegistry}, true
	}
	if s.isAction(r) {
		return route{[]string{http.MethodPost}, s.serveAction}, true
	}
	rt, ok := s.routes[r.URL.Path]
	return rt, ok
}

// serveSchemaRegistry authenticates a request, and passes it to the schema registry's handler. Errors are sent in the registry's
// format.
func (s *Server) serveSchemaRegistry(w http.ResponseWriter, r *http.Request) {
	// A schema is a client's text, and this origin holds the web UI's session.
	w.Header().Set("X-Content-Type-Options", "nosniff")
	identity, err := s.identify(r)
	if err == nil {
		err = s.hosts.checkChange(r, identity)
	}
	if err != nil {
		addChallenge(w, r, protocol.CodeOf(err))
		s.config.SchemaRegistry.WriteError(w, err)
		return
	}
	http.StripPrefix(SchemaRegistryPath, s.config.SchemaRegistry.Handler(identity)).ServeHTTP(w, r)
}
