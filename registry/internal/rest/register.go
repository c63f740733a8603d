package rest

import (
	"encoding/json"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/registry/format"
	"github.com/cpnode/cpnode/registry/internal/catalog"
	"github.com/cpnode/cpnode/registry/internal/index"
	"github.com/cpnode/cpnode/registry/internal/journal"
	"github.com/cpnode/cpnode/registry/internal/records"
	"github.com/cpnode/cpnode/registry/internal/refusal"
)

// schemaRequest is the body of a registration, a look-up or a check. Clients send 0 or -1 for no id or version.
type schemaRequest struct {
	Text        string              `json:"schema"`
	Type        string              `json:"schemaType"`
	References  []records.Reference `json:"references"`
	ID          int32               `json:"id"`
	Version     int32               `json:"version"`
	Metadata    json.RawMessage     `json:"metadata"`
	RuleSet     json.RawMessage     `json:"ruleSet"`
	AddedTags   json.RawMessage     `json:"schemaTagsToAdd"`
	RemovedTags json.RawMessage     `json:"schemaTagsToRemove"`
}

var errNoSchema = refusal.InvalidSchema.Errorf("schema: is missing or empty")

func (q *request) decodeSchema() (*schemaRequest, error) {
	body, err := q.decodeRegistration()
	if err == nil && body.Text == "" {
		return nil, errNoSchema
	}
	return body, err
}

// decodeRegistration also takes metadata without a schema.
func (q *request) decodeRegistration() (*schemaRequest, error) {
	body := new(schemaRequest)
	switch err := q.decodeBody(body); {
	case err != nil:
		return nil, err
	case !records.IsEmpty(body.AddedTags) || !records.IsEmpty(body.RemovedTags):
		return nil, refusal.Unsupported("changing tags (schemaTagsToAdd, schemaTagsToRemove)")
	case strings.TrimSpace(body.Text) == "" && (body.Text != "" || records.IsEmpty(body.Metadata)):
		return nil, errNoSchema
	}
	if err := checkMetadata("metadata", body.Metadata); err != nil {
		return nil, err
	}
	body.Type = strings.ToUpper(body.Type)
	if body.Type == string(format.Avro) {
		body.Type = ""
	}
	for i := range body.References {
		subject, err := withoutContext(body.References[i].Subject)
		if err != nil {
			return nil, err
		}
		body.References[i].Subject = subject
	}
	return body, nil
}

// maxMetadataBytes leaves room for a tag on each of some thousand fields.
const maxMetadataBytes = 256 << 10

func checkMetadata(field string, value []byte) error {
	if len(value) > maxMetadataBytes {
		return refusal.SchemaTooLarge.Errorf("%s: has %d bytes, and the limit is %d", field, len(value), maxMetadataBytes)
	}
	if _, err := records.ParseMetadata(value); err != nil {
		return refusal.BadRequest.Errorf("%s: must have properties with strings, and lists of strings in tags and sensitive", field)
	}
	return nil
}

// candidate refuses references that the caller may not read, since a schema gives access to its references.
func (q *request) candidate(x *index.Index, body *schemaRequest) (catalog.Candidate, error) {
	for _, r := range body.References[:min(len(body.References), format.MaxReferences)] { // the catalog refuses more
		if q.sees(r.Subject) {
			continue
		}
		if resolved, err := catalog.Resolve(x, []records.Reference{r}); err == nil && q.mayReadReference(x, resolved[0]) {
			continue
		}
		if err := q.guard.Authorize(q.caller, rightOn(r.Subject, access.Describe)); err != nil {
			return catalog.Candidate{}, err
		}
	}
	byDefault := catalog.EffectiveConfig(x, q.subject).Normalize
	normalize := q.flag("normalize") || byDefault != nil && *byDefault
	return catalog.Candidate{
		Type: body.Type, Text: body.Text, References: body.References, Normalize: normalize,
		Metadata: records.OrNil(body.Metadata), RuleSet: records.OrNil(body.RuleSet),
		ClearsMetadata: isGiven(body.Metadata) && records.IsEmpty(body.Metadata),
	}, nil
}

func (q *request) mayReadReference(x *index.Index, r records.Reference) bool {
	v := x.Version(r.Subject, r.Version)
	return v != nil && q.mayRead(x, v)
}

// maxImportedID keeps the owner of one subject from using up the ids of all: later ids are above an imported one.
const maxImportedID = 1 << 30

func (q *request) register() (any, error) {
	if err := q.authorize(access.Write); err != nil {
		return nil, err
	}
	body, err := q.decodeRegistration()
	if err == nil && body.ID > maxImportedID {
		err = q.guard.Authorize(q.caller, access.AlterConfigs.Cluster())
	}
	if err != nil {
		return nil, err
	}
	var registered *records.Schema
	var isNew bool // in any attempt: after a write with an unknown outcome, the next one finds the schema
	err = q.update(q.firstInTurn(func(view *journal.View) (planned []records.Record, _ error) {
		candidate, err := q.candidate(view.Index, body)
		if err != nil {
			return nil, err
		}
		r := &catalog.Registration{Candidate: candidate, Subject: q.subject, ID: max(body.ID, 0), Version: max(body.Version, 0)}
		registered, planned, err = q.catalog.Register(q.ctx, view, r)
		isNew = isNew || len(planned) > 0
		return planned, err
	}))
	if isNew || err != nil {
		q.auditRegistration(registered, err)
	}
	if err != nil {
		return nil, err
	}
	return describeVersion(registered), nil
}

// firstInTurn makes only the first call of a plan wait for the caller's turn. Other writers wait during the later ones.
func (q *request) firstInTurn(plan journal.Plan) journal.Plan {
	isRepeated := false
	return func(view *journal.View) ([]records.Record, error) {
		if isRepeated {
			return plan(view)
		}
		isRepeated = true
		return inTurn(q, func() ([]records.Record, error) { return plan(view) })
	}
}

func (q *request) lookUp() (any, error) {
	body, err := q.decodeSchema()
	if err != nil {
		return nil, err
	}
	return q.respondWith(q.readVersion(func(x *index.Index) (*index.Version, error) {
		candidate, err := q.candidate(x, body)
		if err != nil {
			return nil, err
		}
		return inTurn(q, func() (*index.Version, error) { return q.catalog.Lookup(q.ctx, x, q.subject, candidate, q.filter()) })
	}))
}

type compatibilityResponse struct {
	IsCompatible bool     `json:"is_compatible"`
	Messages     []string `json:"messages,omitzero"`
}

func (q *request) checkCompatibility() (any, error) {
	view, err := q.read()
	if err != nil {
		return nil, err
	}
	body, err := q.decodeSchema()
	if err != nil {
		return nil, err
	}
	candidate, err := q.candidate(view.Index, body)
	if err != nil {
		return nil, err
	}
	problems, err := inTurn(q, func() ([]string, error) { return q.incompatibilities(view.Index, candidate) })
	response := compatibilityResponse{IsCompatible: len(problems) == 0}
	if q.flag("verbose") {
		response.Messages = append([]string{}, problems...)
	}
	return response, err
}

// incompatibilities compares with the version of the path, if it has one. A subject without versions accepts any schema.
func (q *request) incompatibilities(x *index.Index, candidate catalog.Candidate) ([]string, error) {
	if q.http.PathValue("version") == "" {
		return q.catalog.CheckSubject(q.ctx, x, candidate, q.subject)
	}
	number, err := q.version()
	if err != nil {
		return nil, err
	}
	switch v, err := catalog.Find(x, q.subject, number, catalog.Live); {
	case err == nil:
		return q.catalog.Check(q.ctx, x, candidate, v)
	case number == catalog.Latest:
		return q.catalog.CheckSubject(q.ctx, x, candidate, q.subject)
	}
	return nil, refusal.VersionNotFound.Errorf("Version %d not found.", number)
}
