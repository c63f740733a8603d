package schemaadmin

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/admin/review"
)

// Registration is the plan to add a schema to a subject.
type Registration struct {
	Subject string
	Schema  sr.Schema
	// Existing is the version of the subject that already has the schema, or nil.
	Existing *sr.SubjectSchema
	// Checked means that the registry has accepted the schema, and has listed the subject's versions. Only then is LatestVersion set, which
	// is 0 for a new subject.
	Checked       bool
	LatestVersion int
}

// PlanRegistration changes nothing. A schema that the subject does not accept is an error with the code Incompatible. The
// registration repeats that check, so the plan continues if the registry does not offer the check or denies it to the user.
func PlanRegistration(ctx context.Context, registry *sr.Client, subject string, schema sr.Schema) (*Registration, error) {
	if subject == "" {
		return nil, review.Noticef(review.Invalid, "subject: is required")
	}
	plan := &Registration{Subject: subject, Schema: schema}
	if found, err := registry.LookupSchema(ctx, subject, schema); err == nil {
		plan.Existing = &found
		return plan, nil
	}
	verdict, err := Check(ctx, registry, subject, schema)
	if response, ok := errors.AsType[*sr.ResponseError](err); ok && response.StatusCode != http.StatusUnprocessableEntity {
		return plan, nil
	}
	if err != nil { // the schema is invalid, or the registry is unreachable
		return nil, err
	}
	if !verdict.Is {
		reasons := strings.Join(verdict.Messages, "\n")
		return nil, review.Noticef(review.Incompatible, "the schema is not compatible with %s:\n%s", subject, reasons)
	}
	versions, err := registry.SubjectVersions(ctx, subject)
	plan.Checked = err == nil || isSubjectNotFound(err)
	plan.LatestVersion = slices.Max(append(versions, 0))
	return plan, nil
}

// Apply registers the schema, and returns its id. A schema that the subject already has keeps its version and id.
func (r *Registration) Apply(ctx context.Context, registry *sr.Client) (id int, _ error) {
	const chosenByRegistry = -1
	return registry.RegisterSchema(ctx, r.Subject, r.Schema, chosenByRegistry, chosenByRegistry)
}

func isSubjectNotFound(err error) bool {
	response, ok := errors.AsType[*sr.ResponseError](err)
	return ok && response.ErrorCode == sr.ErrSubjectNotFound.Code
}
