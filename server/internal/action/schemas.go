package action

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/admin/schemaadmin"
)

const noRegistry = "this node has no schema registry: set `schema.registry.addr`"

// requireOwnRegistry returns why schemas cannot be registered, or "" if the node runs its own registry. An external registry is excluded
// because such a registry knows only the node's credentials, so every user would get the node's permissions.
func requireOwnRegistry(c *Config) string {
	switch {
	case c.Schemas == nil:
		return noRegistry
	case !c.Schemas.IsOwn():
		return "the registry of `ui.schema.registry.url` does not know your login, so the web UI only reads it: " +
			"use `cpnode schema register --registry URL`"
	}
	return ""
}

type newSchema struct {
	Subject string        `json:"subject"`
	Type    sr.SchemaType `json:"type"`
	Text    string        `json:"text"`
	// References are each NAME=SUBJECT[:VERSION].
	References []string `json:"references"`
}

// registerSchema plans the registration of a schema as a subject's next version. Planning fails if the subject already has the schema, or
// if the schema is incompatible.
func registerSchema(ctx context.Context, s *session, in *newSchema) (*plan, error) {
	if in.Subject == "" {
		return nil, errors.New("subject: is required")
	}
	registry, err := s.config.Schemas.ClientFor(s.user, in.Subject)
	if err != nil {
		return nil, err
	}
	schema := sr.Schema{Schema: in.Text, Type: in.Type}
	for _, text := range in.References {
		reference, err := schemaadmin.Resolve(ctx, registry.Client, text)
		if err != nil {
			return nil, fmt.Errorf("references: %w", err)
		}
		schema.References = append(schema.References, reference)
	}
	registration, err := schemaadmin.PlanRegistration(ctx, registry.Client, in.Subject, schema)
	if err != nil {
		return nil, err
	}
	if found := registration.Existing; found != nil {
		return nil, fmt.Errorf("subject %s already has this schema, as version %d with the ID %d", in.Subject, found.Version, found.ID)
	}
	latest := registration.LatestVersion
	p := &plan{facts: []any{latest, schema.References}}
	switch {
	case !registration.Checked:
		p.Question = fmt.Sprintf("Register this schema in %s, if it is compatible?", in.Subject)
	case latest == 0:
		p.Question = fmt.Sprintf("Create subject %s with this schema?", in.Subject)
	default:
		p.Question = fmt.Sprintf("The schema is compatible with %s. Register it after version %d?", in.Subject, latest)
	}
	p.apply = func(ctx context.Context) (string, error) {
		id, err := registration.Apply(ctx, registry.Client)
		return fmt.Sprintf("The schema was registered in %s with the ID %d.", in.Subject, id), err
	}
	return p, nil
}
