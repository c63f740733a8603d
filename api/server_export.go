package api

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
)

// exportRecords returns the records of a search as JSON lines. It requires the same permission as records. The audit log gets the size of
// each export.
func (s *Server) exportRecords(ctx context.Context, identity *access.Identity, r *console.RecordsRequest) (any, error) {
	const action = "ui-export"
	r.Limit = 1 // the exporter chooses the sizes of its pages
	r.FieldBytes = console.MaxFieldBytes
	r.Ranges = nil
	if err := r.Validate(); err != nil {
		return nil, err
	}
	guard := s.embedded.guard
	permission := access.Read.Topic(r.Topic)
	if err := guard.AuthorizeRequest(identity, permission, action); err != nil {
		return nil, err
	}
	if schemas := s.config.Console.Schemas; schemas != nil {
		r.Decode = schemas.Decoder(ctx, identity, r.Topic)
	}
	export, err := s.config.Console.Export(ctx, r)
	if err == nil { // the permission may have been revoked during the search
		err = guard.Authorize(identity, permission)
	}
	if err != nil {
		return nil, err
	}
	// The filter is not logged, because it may be personal data from the records.
	guard.Record(identity, access.AuditEvent{
		Kind: access.AuditRead, Action: action, Resource: fmt.Sprintf("%s %q", ops.ResourceTopic, r.Topic),
		Details: fmt.Sprintf("topic %q, %d records, %d bytes", r.Topic, export.Records, len(export.Lines)), Outcome: access.AuditOK,
	})
	return export, nil
}
