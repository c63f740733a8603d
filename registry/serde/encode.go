package serde

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/registry/format"
)

// Encoder writes records with one schema. It is safe for concurrent use.
type Encoder struct {
	schema  *format.Schema
	message []int
	prefix  []byte
}

// Encoder returns an encoder for a version of a subject, or for Latest. message names a Protobuf message; empty is the first.
func (c *Client) Encoder(ctx context.Context, subject string, version int, message string) (*Encoder, error) {
	found, err := c.SchemaByVersion(ctx, subject, version)
	if err != nil {
		return nil, Explain(err)
	}
	e := &Encoder{}
	e.schema, _, err = c.parse(ctx, found.Schema)
	if err != nil {
		return nil, err
	}
	e.message, err = e.schema.Message(message)
	if err != nil {
		return nil, err
	}
	e.prefix, err = new(sr.ConfluentHeader).AppendEncode(nil, found.ID, e.message)
	return e, err
}

// Encode turns JSON into a key or a value.
func (e *Encoder) Encode(text []byte) ([]byte, error) {
	record, err := e.schema.Encode(text, e.message)
	if err != nil {
		return nil, err
	}
	return slices.Concat(e.prefix, record), nil
}
