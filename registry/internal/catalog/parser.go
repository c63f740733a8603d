package catalog

import (
	"context"
	"runtime"
	"slices"

	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/registry/format"
	"github.com/cpnode/cpnode/registry/internal/index"
	"github.com/cpnode/cpnode/registry/internal/records"
	"github.com/cpnode/cpnode/registry/internal/refusal"
)

// Catalog has the rules that need parsed schemas. It is safe for concurrent use.
type Catalog struct {
	// work bounds the parses and comparisons that run at once, which share the process with a broker.
	work *semaphore.Weighted
}

const maxParallelWork = 4

// New returns a catalog.
func New() *Catalog {
	return &Catalog{work: semaphore.NewWeighted(int64(min(runtime.GOMAXPROCS(0), maxParallelWork)))}
}

func (c *Catalog) limited(ctx context.Context, work func()) error {
	if err := c.work.Acquire(ctx, 1); err != nil {
		return err
	}
	defer c.work.Release(1)
	work()
	return nil
}

// Candidate is a schema that a client sent.
type Candidate struct {
	Type       string // empty for Avro
	Text       string
	References []records.Reference
	// Metadata and RuleSet are nil unless the client sent some.
	Metadata, RuleSet []byte
	// ClearsMetadata means that it sent empty metadata, so that a new version inherits none.
	ClearsMetadata bool
	// Normalize disregards all order that has no meaning.
	Normalize bool
}

// parsed is a candidate that could be read. The versions of its references are numbers.
type parsed struct {
	Candidate
	schema  *format.Schema
	digests *index.Digests
	stored  string // the text to store
	printed string // the canonical or normalized text, which earlier releases stored
	// invalid is why the schema cannot be a new one. Another registry may have stored it all the same.
	invalid error
}

func (c *Catalog) parseCandidate(ctx context.Context, x *index.Index, candidate Candidate) (*parsed, error) {
	if len(candidate.Text) > format.MaxBytes {
		return nil, refusal.SchemaTooLarge.Errorf("schema: has %d bytes, and the limit is %d", len(candidate.Text), format.MaxBytes)
	}
	references, err := Resolve(x, candidate.References)
	if err != nil {
		return nil, err
	}
	p := &parsed{Candidate: candidate}
	p.References = references
	source, err := newSources(x).of(p.Type, p.Text, references)
	if err != nil {
		return nil, err
	}
	err = c.limited(ctx, func() { p.parse(source) })
	if err == nil && p.schema == nil {
		return nil, p.invalid
	}
	return p, err
}

func (p *parsed) parse(source *format.Source) {
	schema, err := format.Parse(source)
	if err != nil {
		p.invalid = refusal.InvalidSchema.Errorf("Invalid schema: %v", err)
		schema, err = format.ParseStored(source)
	}
	if err != nil {
		return
	}
	p.schema, p.digests = schema, digestsOf(schema)
	p.stored, p.printed = schema.Stored(p.Normalize), schema.Canonical()
	if p.Normalize {
		p.printed = schema.Normalized()
	}
}

// isCanonical reports whether the text to store is the canonical or normalized text.
func (p *parsed) isCanonical() bool { return p.stored == p.printed }

// Resolve checks that references exist, and returns them with a number in place of Latest.
func Resolve(x *index.Index, references []records.Reference) ([]records.Reference, error) {
	if len(references) > format.MaxReferences {
		return nil, refusal.InvalidSchema.Errorf("references: there are %d, and the limit is %d", len(references), format.MaxReferences)
	}
	resolved := slices.Clone(references)
	for i, r := range resolved {
		filter := WithDeleted
		if r.Version == Latest {
			filter = Live
		}
		v, err := Find(x, r.Subject, r.Version, filter)
		if err != nil {
			return nil, missingReference(r)
		}
		resolved[i].Version = v.Version
	}
	return resolved, nil
}

func missingReference(r records.Reference) error {
	return refusal.InvalidSchema.Errorf("Invalid schema: the reference %.200q is to version %d of subject '%.255s', which does not exist",
		r.Name, r.Version, r.Subject)
}

// Parse parses a stored version.
func (c *Catalog) Parse(ctx context.Context, x *index.Index, v *index.Version) (*format.Schema, error) {
	source, invalid := newSources(x).of(v.Type, v.Text, v.References)
	var schema *format.Schema
	err := c.limited(ctx, func() {
		if invalid == nil {
			schema, invalid = format.ParseStored(source)
		}
	})
	if err == nil && invalid != nil {
		err = refusal.InvalidSchema.Errorf("Version %d of subject '%s' cannot be parsed: %v", v.Version, v.Subject, invalid)
	}
	return schema, err
}

// sources collects a schema's references, each once. format.Parse rejects their cycles and enforces their limits.
type sources struct {
	index *index.Index
	known map[*index.Version]*format.Source
}

func newSources(x *index.Index) sources { return sources{x, map[*index.Version]*format.Source{}} }

func (s sources) of(typ, text string, references []records.Reference) (*format.Source, error) {
	source := &format.Source{Type: format.Type(typ), Text: text}
	return source, s.addReferences(source, references)
}

func (s sources) addReferences(source *format.Source, references []records.Reference) error {
	for _, r := range references {
		v := s.index.Version(r.Subject, r.Version)
		switch {
		case v == nil:
			return missingReference(r)
		case s.known[v] != nil:
		case len(s.known) == format.MaxReferences:
			return refusal.InvalidSchema.Errorf("references: they lead to more than %d schemas", format.MaxReferences)
		default:
			s.known[v] = &format.Source{Type: format.Type(v.Type), Text: v.Text}
			if err := s.addReferences(s.known[v], v.References); err != nil {
				return err
			}
		}
		source.References = append(source.References, format.Reference{Name: r.Name, Source: s.known[v]})
	}
	return nil
}
