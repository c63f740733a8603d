package serde

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/internal/kafka/schemaframe"
	"github.com/cpnode/cpnode/registry/format"
)

// lookupTimeout bounds the wait for one schema with its references.
const lookupTimeout = 10 * time.Second

// ErrNoSchema: the key or value is not in the wire format.
var ErrNoSchema = errors.New("the record has no schema id")

// ErrUnusable: the registry does not have the schema, or has one that cannot be parsed.
var ErrUnusable = errors.New("the registry has no such schema that can be used")

// Part is the key or the value of a record.
type Part string

// The parts, as subjects and headers spell them.
const (
	Key   Part = "key"
	Value Part = "value"
)

// Schema names the schema of a record. Subject and Version are empty if the registry shows none with the id.
type Schema struct {
	ID      int         `json:"id,omitempty"`
	Type    format.Type `json:"type"`
	Subject string      `json:"subject,omitempty"`
	Version int         `json:"version,omitempty"`
}

// Decoded is a key or a value as JSON on one line.
type Decoded struct {
	Schema Schema
	JSON   []byte
}

func frameOf(r *kgo.Record, part Part) (schemaframe.Frame, bool) {
	if part == Key {
		return schemaframe.OfKey(r.Key, r.Headers)
	}
	return schemaframe.OfValue(r.Value, r.Headers)
}

// HasSchema reports whether a part of r is in the wire format, so that Decode looks for its schema.
func HasSchema(r *kgo.Record, part Part) bool {
	_, ok := frameOf(r, part)
	return ok
}

// Decode returns the key or the value of r as JSON. Other errors than ErrNoSchema begin with the schema's id.
//
// A key of eight bytes whose schema is registered only for other topics is probably a number of Kafka's LongSerializer, so Decode returns
// ErrNoSchema for such a key.
func (c *Client) Decode(ctx context.Context, r *kgo.Record, part Part) (*Decoded, error) {
	f, ok := frameOf(r, part)
	if !ok {
		return nil, ErrNoSchema
	}
	subject := r.Topic + "-" + string(part)
	key := schemaKey{id: f.ID, guid: f.GUID}
	if key.guid == "" {
		key.subject = subject
	}
	e := c.lookUp(ctx, key)
	if e.err != nil {
		return nil, fmt.Errorf("schema %s: %w", key, e.err)
	}
	if part == Key && !f.IsInHeader() && schemaframe.LooksLikeLong(r.Key) && e.isOfOtherTopics(r.Topic) {
		return nil, ErrNoSchema
	}
	text, err := decode(&f, e.schema)
	if err != nil {
		return nil, fmt.Errorf("schema %s: %w", key, err)
	}
	return &Decoded{Schema: e.describe(subject), JSON: text}, nil
}

func (k schemaKey) String() string {
	if k.guid != "" {
		return k.guid
	}
	return fmt.Sprint(k.id)
}

func decode(f *schemaframe.Frame, schema *format.Schema) ([]byte, error) {
	record, message, err := f.Record(schema.Type() == format.Protobuf)
	if err != nil {
		return nil, err
	}
	return schema.Decode(record, message)
}

func (e *entry) isOfOtherTopics(topic string) bool {
	var subjects []string
	for _, use := range e.uses {
		subjects = append(subjects, use.Subject)
	}
	return topic != "" && schemaframe.Key.AreOfOtherTopics(subjects, topic, "")
}

// describe prefers the subject that is named after the topic.
func (e *entry) describe(subject string) Schema {
	s := Schema{ID: e.id, Type: e.schema.Type()}
	if len(e.uses) > 0 {
		use := e.uses[max(slices.IndexFunc(e.uses, func(use sr.SubjectVersion) bool { return use.Subject == subject }), 0)]
		s.Subject, s.Version = use.Subject, use.Version
	}
	return s
}

func (c *Client) lookUp(ctx context.Context, key schemaKey) *entry {
	if e := c.cache.get(key); e != nil {
		return e
	}
	bounded, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if !c.mayLookUp(bounded, key) {
		return &entry{err: errNotListed}
	}
	e, err := c.fetch(bounded, key)
	if err != nil {
		c.misses.add(c.cache.now())
		e = &entry{err: Explain(err)}
	}
	if ctx.Err() == nil { // else the failure is this caller's alone
		c.cache.put(key, e)
	}
	return e
}

// Fetch returns the schema with a GUID, or else with an id in the context of a subject. Unlike Decode it always asks the registry.
// The error wraps ErrUnusable if asking again would not help.
func (c *Client) Fetch(ctx context.Context, subject string, id int, guid string) (*format.Schema, error) {
	found, err := c.find(ctx, schemaKey{id, guid, subject})
	var schema *format.Schema
	if err == nil {
		schema, _, err = c.parse(ctx, found.Schema)
	}
	_, isInvalid := errors.AsType[invalidSchema](err)
	if isInvalid || IsUnknownSchema(err) {
		return nil, fmt.Errorf("%w: %w", ErrUnusable, err)
	}
	return schema, Explain(err)
}

// IsUnknownSchema reports whether an error means that the registry does not have the requested schema.
func IsUnknownSchema(err error) bool {
	if response, ok := errors.AsType[*sr.ResponseError](err); ok {
		return response.ErrorCode/100 == http.StatusNotFound
	}
	return errors.Is(err, errNotListed)
}

func (c *Client) fetch(ctx context.Context, key schemaKey) (*entry, error) {
	found, err := c.find(ctx, key)
	if err != nil {
		return nil, err
	}
	e := &entry{id: found.ID}
	e.schema, e.bytes, err = c.parse(ctx, found.Schema)
	if err == nil && e.id > 0 {
		e.uses, _ = c.SchemaVersionsByID(sr.WithParams(ctx, sr.ShowDeleted), e.id) // a record can be read without its subject
	}
	for _, use := range e.uses {
		e.bytes += len(use.Subject)
	}
	return e, err
}

func (c *Client) find(ctx context.Context, key schemaKey) (sr.SubjectSchema, error) {
	if key.guid == "" {
		schema, err := c.SchemaByID(sr.WithParams(ctx, sr.Subject(key.subject)), key.id)
		return sr.SubjectSchema{ID: key.id, Schema: schema}, err
	}
	found, err := c.SchemaByGUID(ctx, key.guid)
	if err != nil {
		return found, err
	}
	if ids, _ := c.SchemaIDsByGUID(ctx, key.guid); len(ids) > 0 { // it only leads to the subject
		found.ID = ids[0].ID
	}
	return found, nil
}
