package api

import (
	"context"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
)

// SchemaRegistryPath is where a node's HTTP listeners also serve its schema registry, if it has one. A command that can
// reach and log in to a node thus needs no second address.
const SchemaRegistryPath = "/schema-registry"

// ConsoleSchemas shows the web UI a schema registry, as far as the caller may see it.
type ConsoleSchemas interface {
	// Decoder returns the decoder for one request's records of a topic.
	Decoder(ctx context.Context, by *access.Identity, topic string) console.Decoder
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
				return nil, ops.Errorf(ops.InvalidRequest, "this node does not know of any schema registry")
			}
			return schemas.Subject(ctx, identity, r)
		})
}
