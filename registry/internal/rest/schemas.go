package rest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/registry/format"
	"github.com/cpnode/cpnode/registry/internal/catalog"
	"github.com/cpnode/cpnode/registry/internal/index"
	"github.com/cpnode/cpnode/registry/internal/records"
	"github.com/cpnode/cpnode/registry/internal/refusal"
)

// The limits of lists. That of searches is Confluent's.
const unlimited, searchLimit = math.MaxInt, 1000

// schemaResponse is a schema, alone or as a version.
type schemaResponse struct {
	Subject    string              `json:"subject,omitempty"`
	Version    int32               `json:"version,omitempty"`
	ID         *int32              `json:"id,omitempty"`
	GUID       string              `json:"guid"`
	Type       string              `json:"schemaType,omitempty"`
	References []records.Reference `json:"references,omitempty"`
	Metadata   json.RawMessage     `json:"metadata,omitempty"`
	RuleSet    json.RawMessage     `json:"ruleSet,omitempty"`
	Text       string              `json:"schema"`
	Deleted    bool                `json:"deleted,omitempty"`
	MaxID      int32               `json:"maxId,omitempty"`
}

func describeSchema(s *records.Schema) *schemaResponse {
	return &schemaResponse{
		GUID: s.GUID, Type: s.Type, References: s.References, Text: s.Text,
		Metadata: json.RawMessage(s.Metadata), RuleSet: json.RawMessage(s.RuleSet),
	}
}

func describeVersion(s *records.Schema) *schemaResponse {
	r := describeSchema(s)
	r.Subject, r.Version, r.ID, r.Deleted = s.Subject, s.Version, &s.ID, s.Deleted
	return r
}

// text returns that of v in the form that the parameter format names. Only Protobuf has another.
func (q *request) text(x *index.Index, v *index.Version) (string, error) {
	if v.Type != string(format.Protobuf) || !strings.EqualFold(q.query.Get("format"), "serialized") {
		return v.Text, nil
	}
	schema, err := inTurn(q, func() (*format.Schema, error) { return q.catalog.Parse(q.ctx, x, v) })
	if err != nil {
		return "", err
	}
	return schema.Serialized(), nil
}

// readSchema returns the versions of one schema. An id never changes its schema, so a hit needs no Sync.
func (q *request) readSchema(name string, find func(*index.Index) []*index.Version) (*index.Index, []*index.Version, error) {
	x := q.journal.Current().Index
	if versions := find(x); q.mayRead(x, versions...) && !q.meansContext(x, name) {
		return x, versions, nil
	}
	return q.readCurrentSchema(name, find)
}

func (q *request) readCurrentSchema(name string, find func(*index.Index) []*index.Version) (*index.Index, []*index.Version, error) {
	view, err := q.syncUntil(func(x *index.Index) bool { return len(find(x)) > 0 })
	if err != nil {
		return nil, nil, err
	}
	versions := find(view.Index)
	switch {
	case q.meansContext(view.Index, name):
		return nil, nil, refusal.Unsupported("contexts, and schema " + name + " of this subject was in one at the old registry")
	case len(versions) == 0:
		return nil, nil, refusal.SchemaNotFound.Errorf("Schema %.40s not found", name)
	case !q.mayRead(view.Index, versions...):
		// This records the denial. Its error would tell the caller the subject.
		_ = q.guard.AuthorizeRequest(q.caller, rightOn(versions[0].Subject, access.Describe), q.http.Method+" "+q.http.Pattern)
		return nil, nil, refusal.Forbidden.Errorf("%s lacks the permission DESCRIBE on a subject that uses schema %s",
			q.caller.Principal(), name)
	}
	return view.Index, versions, nil
}

// meansContext reports whether a client asks for the schema of another context. Each context counts its ids from 1, so a
// deserializer names its subject too.
func (q *request) meansContext(x *index.Index, name string) bool {
	id, err := strconv.ParseInt(name, 10, 32)
	subject := strings.TrimPrefix(q.query.Get("subject"), ":*:")
	if config, _ := x.Config(subject); config.Alias != "" {
		subject = config.Alias
	}
	if records.InContext(subject) && !strings.HasPrefix(subject, ":.:") {
		return err == nil
	}
	return err == nil && x.IsInContext(subject, int32(id))
}

// byID returns the id of the path, and a function that finds its versions.
func (q *request) byID() (string, func(*index.Index) []*index.Version) {
	name := q.http.PathValue("id")
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		id = -1
	}
	return name, func(x *index.Index) []*index.Version { return x.ByID(int32(id)) }
}

// byGUID is like byID.
func (q *request) byGUID() (string, func(*index.Index) []*index.Version) {
	guid := strings.ToLower(q.http.PathValue("guid"))
	return guid, func(x *index.Index) (versions []*index.Version) {
		for _, id := range x.IDsOf(guid) {
			versions = append(versions, x.ByID(id)...)
		}
		return versions
	}
}

func (q *request) getByID() (any, error) { return q.getSchema(q.byID()) }

func (q *request) getByGUID() (any, error) { return q.getSchema(q.byGUID()) }

func (q *request) getSchema(name string, find func(*index.Index) []*index.Version) (*schemaResponse, error) {
	x, versions, err := q.readSchema(name, find)
	if err != nil {
		return nil, err
	}
	q.noteAnonymous(versions[0].Subject)
	response := describeSchema(&versions[0].Schema)
	if q.flag("fetchMaxId") {
		response.MaxID = x.Marker().MaxID
	}
	response.Text, err = q.text(x, versions[0])
	return response, err
}

func (q *request) getTextByID() (any, error) {
	response, err := q.getSchema(q.byID())
	if err != nil {
		return nil, err
	}
	return rawText(response.Text), nil
}

type subjectVersion struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// usesOfID returns the versions with the id of the path that the caller may read, by subject.
func (q *request) usesOfID() ([]subjectVersion, error) {
	x, versions, err := q.readCurrentSchema(q.byID())
	var uses []subjectVersion
	for _, v := range versions {
		if q.filter().Matches(v) && q.mayRead(x, v) {
			uses = append(uses, subjectVersion{v.Subject, v.Version})
		}
	}
	slices.SortFunc(uses, func(a, b subjectVersion) int {
		return cmp.Or(strings.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
	})
	return uses, err
}

func (q *request) listVersionsOfID() (any, error) {
	uses, err := q.usesOfID()
	if err != nil {
		return nil, err
	}
	return page(q, uses, unlimited)
}

func (q *request) listSubjectsOfID() (any, error) {
	uses, err := q.usesOfID()
	if err != nil {
		return nil, err
	}
	var subjects []string
	for _, use := range uses {
		subjects = append(subjects, use.Subject)
	}
	return page(q, slices.Compact(subjects), unlimited)
}

type contextID struct {
	Context string `json:"context"`
	ID      int32  `json:"id"`
}

func (q *request) listIDsOfGUID() (any, error) {
	view, err := q.sync()
	if err != nil {
		return nil, err
	}
	guid, _ := q.byGUID()
	ids := []contextID{}
	for _, id := range view.IDsOf(guid) {
		if q.mayRead(view.Index, view.ByID(id)...) {
			ids = append(ids, contextID{".", id})
		}
	}
	return ids, nil
}

func (q *request) listSchemas() (any, error) {
	x, subjects, err := q.searchSubjects()
	if err != nil {
		return nil, err
	}
	filter := q.filter()
	latestOnly := q.flag("latestOnly")
	offset, _ := q.number("offset") // page reports the error
	var found []*index.Version
	for subject := range subjects {
		versions := filter.Of(x, subject)
		if latestOnly {
			versions = versions[max(len(versions)-1, 0):]
		}
		found = append(found, versions...)
		if len(found)-searchLimit >= max(offset, 0) { // no page extends further
			break
		}
	}
	found, err = page(q, found, searchLimit)
	return versionList(found), err
}

// versionList is a response that is encoded version by version, since it may have hundreds of megabytes.
type versionList []*index.Version

func (l versionList) writeTo(w io.Writer) error {
	if _, err := io.WriteString(w, "["); err != nil {
		return err
	}
	var separator string
	for _, v := range l {
		encoded, err := json.Marshal(describeVersion(&v.Schema))
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(w, "%s%s", separator, encoded); err != nil {
			return err
		}
		separator = ","
	}
	_, err := io.WriteString(w, "]\n")
	return err
}

// searchSubjects returns those with the parameter subjectPrefix that the caller may describe.
func (q *request) searchSubjects() (*index.Index, iter.Seq[string], error) {
	prefix, err := withoutContext(q.query.Get("subjectPrefix"))
	if err != nil {
		return nil, nil, err
	}
	view, err := q.sync()
	if err != nil {
		return nil, nil, err
	}
	return view.Index, func(yield func(string) bool) {
		for _, subject := range view.Subjects(prefix) {
			if q.sees(subject) && !yield(subject) {
				return
			}
		}
	}, nil
}

func (q *request) listSubjects() (any, error) {
	x, subjects, err := q.searchSubjects()
	if err != nil {
		return nil, err
	}
	filter := q.listFilter()
	return page(q, slices.DeleteFunc(slices.Collect(subjects), func(subject string) bool {
		isLive := len(catalog.Live.Of(x, subject)) > 0
		return filter == catalog.Live && !isLive || filter == catalog.OnlyDeleted && isLive
	}), unlimited)
}
