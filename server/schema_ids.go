package server

import (
	"context"

	"github.com/cpnode/cpnode/internal/kafka/schemaid"
	"github.com/cpnode/cpnode/registry"
)

// onDemandSchemas lets a broker without the registry's listener validate schema ids all the same. It reads no schema before a topic
// needs one, and follows the registry's topic from then on.
type onDemandSchemas struct {
	schemaid.Registry
	run    func(context.Context)
	needed chan struct{}
}

func (h *host) openSchemasOnDemand(config registry.Config) {
	r := registry.New(config)
	schemas := &onDemandSchemas{Registry: schemaid.Of(r), run: r.Run, needed: make(chan struct{}, 1)}
	h.schemaIDs = schemas
	h.background(schemas.follow)
}

// Sync implements schemaid.Registry. The first id is always unknown, so it leads here.
func (s *onDemandSchemas) Sync(ctx context.Context) error {
	select {
	case s.needed <- struct{}{}:
	default:
	}
	return s.Registry.Sync(ctx)
}

func (s *onDemandSchemas) follow(ctx context.Context) {
	select {
	case <-s.needed:
		s.run(ctx)
	case <-ctx.Done():
	}
}
