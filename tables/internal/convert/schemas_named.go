package convert

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/registry/format"
	"github.com/cpnode/cpnode/registry/serde"
)

// namedSchema is the latest schema of the subject in table.value.subject, which decodes the values without a schema id.
type namedSchema struct {
	subject, messageName string

	schema  *format.Schema // nil until the first such value
	id      int
	message []int
}

// decodingOf returns the decoding of a value without a schema id. decodingOf returns an error while the subject has no usable schema. The
// table then waits, because the config may be wrong.
func (n *namedSchema) decodingOf(ctx context.Context, l *lookups, value []byte) (decoding, error) {
	if n.schema == nil {
		if err := n.load(ctx, l); err != nil {
			return decoding{}, fmt.Errorf("table.value.subject: the schema of %s cannot be used: %w", n.subject, err)
		}
	}
	reader, err := l.reader(readerKey{schema: n.schema, fromJSON: n.isForeignJSON(value)}, value, n.message)
	if err != nil {
		return decoding{schemaID: n.id, reason: fmt.Sprintf("schema %d: %v", n.id, err)}, nil
	}
	return decoding{reader: reader, schemaID: n.id}, nil
}

// load fetches the latest schema of the subject in table.value.subject, and finds the Protobuf message that table.value.message names.
func (n *namedSchema) load(ctx context.Context, l *lookups) error {
	const latest = -1
	version, err := l.registry.client.SchemaByVersion(ctx, n.subject, latest)
	if err != nil {
		return serde.Explain(err)
	}
	found, err := l.schema(ctx, schemaKey{subject: n.subject, id: version.ID})
	if err != nil {
		return err
	}
	if found.schema == nil {
		return errors.New(found.reason)
	}
	n.message, err = found.schema.Message(n.messageName)
	if err != nil {
		return fmt.Errorf("table.value.message: %w", err)
	}
	n.schema = found.schema
	n.id = version.ID
	return nil
}

// isForeignJSON reports whether a value is JSON that must be decoded with an Avro or Protobuf schema. With Avro, JSON is always assumed,
// because Avro's binary encoding cannot be read safely without a schema id. With Protobuf, a leading brace means JSON, because in the
// binary encoding the brace's byte would begin a group, which is obsolete.
func (n *namedSchema) isForeignJSON(value []byte) bool {
	if n.schema.Type() == format.Protobuf {
		return bytes.HasPrefix(value, []byte("{"))
	}
	return n.schema.Type() == format.Avro
}

// transcoder is a datum.Reader that decodes JSON with an Avro or Protobuf schema.
type transcoder struct {
	datum.Reader
	schema  *format.Schema
	message []int
}

// Read encodes JSON text with the Avro or Protobuf schema, and decodes the result. The encoded bytes count against the arena's budget.
func (t *transcoder) Read(text []byte, a *datum.Arena) (datum.Value, error) {
	record, err := t.schema.Encode(a.RepairJSON(text), t.message)
	a.Charge(0, len(record)) // the encoded record includes the schema's defaults
	if errors.Is(err, datum.ErrBudget) {
		a.Charge(0, format.MaxRecordBytes)
	}
	if err != nil {
		return datum.Value{}, err
	}
	return t.Reader.Read(record, a)
}

// typesOf returns the types of the latest versions of a subject, oldest first. A Protobuf schema contributes the type of the first message.
// The rewrite of a legacy table uses the types to learn which columns belong to the same field.
func (l *lookups) typesOf(ctx context.Context, subject string) (types []*datum.Type, _ error) {
	const maxVersions = 100
	ctx = sr.WithParams(ctx, sr.ShowDeleted)
	numbers, err := l.registry.client.SubjectVersions(ctx, subject)
	// The registry's error codes for "not found" are 404 followed by two digits.
	if response, ok := errors.AsType[*sr.ResponseError](err); ok && response.ErrorCode/100 == http.StatusNotFound {
		return nil, nil
	}
	for i := max(len(numbers)-maxVersions, 0); i < len(numbers) && err == nil; i++ {
		var t *datum.Type
		t, err = l.typeOf(ctx, subject, numbers[i])
		if t != nil {
			types = append(types, t)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("the schema registry does not return the versions of %s: %w", subject, serde.Explain(err))
	}
	return types, nil
}

// typeOf returns the type of one version of a subject, or nil if the schema could not have decoded any record.
func (l *lookups) typeOf(ctx context.Context, subject string, number int) (*datum.Type, error) {
	version, err := l.registry.client.SchemaByVersion(ctx, subject, number)
	if err != nil {
		return nil, err
	}
	found, err := l.schema(ctx, schemaKey{subject: subject, id: version.ID})
	if found.schema == nil {
		return nil, err
	}
	message, _ := found.schema.Message("")
	if reader, err := l.newReader(readerKey{schema: found.schema}, nil, message); err == nil {
		return reader.Type(), nil
	}
	return nil, nil
}
