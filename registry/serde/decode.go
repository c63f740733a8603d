package serde

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/registry/format"
)

// lookupTimeout bounds the wait for one schema with its references.
const lookupTimeout = 10 * time.Second

// ErrNoSchema: the key or value is not in the wire format.
var ErrNoSchema = errors.New("the record names no schema")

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

// frame is a key or a value, taken apart.
type frame struct {
	key      schemaKey
	inHeader bool
	rest     []byte // follows the id or the GUID
	data     []byte
}

var wire sr.ConfluentHeader

func frameOf(r *kgo.Record, part Part) (f frame, ok bool) {
	f.data = r.Value
	if part == Key {
		f.data = r.Key
	}
	var err error
	for _, h := range slices.Backward(r.Headers) {
		if f.data != nil && h.Key == "__"+string(part)+"_schema_id" {
			f.inHeader = true
			f.key.id, f.key.guid, f.rest, err = wire.DecodeIDOrGUID(h.Value)
			return f, err == nil
		}
	}
	f.key.id, f.rest, err = wire.DecodeID(f.data)
	return f, err == nil && f.key.id > 0 // no schema has the id 0, and small integers begin with it
}

// HasSchema reports whether a part of r is in the wire format, so that Decode does not return ErrNoSchema.
func HasSchema(r *kgo.Record, part Part) bool {
	_, ok := frameOf(r, part)
	return ok
}

// Decode returns the key or the value of r as JSON. Other errors than ErrNoSchema begin with the schema's id.
func (c *Client) Decode(ctx context.Context, r *kgo.Record, part Part) (*Decoded, error) {
	f, ok := frameOf(r, part)
	if !ok {
		return nil, ErrNoSchema
	}
	subject := r.Topic + "-" + string(part)
	if f.key.guid == "" {
		f.key.subject = subject
	}
	e := c.lookUp(ctx, f.key)
	if e.err != nil {
		return nil, fmt.Errorf("schema %s: %w", f.key, e.err)
	}
	text, err := f.decode(e.schema)
	if err != nil {
		return nil, fmt.Errorf("schema %s: %w", f.key, err)
	}
	return &Decoded{Schema: e.describe(subject), JSON: text}, nil
}

func (k schemaKey) String() string {
	if k.guid != "" {
		return k.guid
	}
	return fmt.Sprint(k.id)
}

func (f frame) decode(schema *format.Schema) (_ []byte, err error) {
	var message []int
	record := f.rest
	if schema.Type() == format.Protobuf {
		message, record, err = wire.DecodeIndex(f.rest, format.MaxNesting)
		if err != nil {
			return nil, errors.New("the record does not say which message it is")
		}
	}
	if f.inHeader {
		record = f.data
	}
	return schema.Decode(record, message)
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
