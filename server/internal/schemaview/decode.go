package schemaview

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/internal/kafka/schemaframe"
	"github.com/cpnode/cpnode/registry/serde"
)

const (
	// decodeTimeout is the part of the web UI's timeout that remains after the records were read. A record that is being decoded at the
	// deadline is finished.
	decodeTimeout = 1500 * time.Millisecond
	// maxDecodedBytes bounds the JSON of one page, which can be far larger than the records.
	maxDecodedBytes = 128 << 20
)

// Decoder implements api.ConsoleSchemas. The decoder fetches each schema once, however many pages the decoder is called for.
func (v *View) Decoder(ctx context.Context, by *access.Identity, topic string) console.Decoder {
	client := v.clientFor(by)
	hides := func(subject string) bool { return v.hides(by, subject) }
	return func(records []console.Record, fieldBytes int) {
		ctx, cancel := context.WithTimeout(ctx, decodeTimeout)
		defer cancel()
		if v.decoding.Acquire(ctx, 1) == nil { // otherwise ctx has ended, and each field reports the timeout
			defer v.decoding.Release(1)
		}
		d := pageDecoder{client: client, fieldBytes: fieldBytes, hides: hides}
		d.decode(ctx, topic, records)
	}
}

// decode decodes the keys and values of records with their schemas, and skips transaction markers.
func (d *pageDecoder) decode(ctx context.Context, topic string, records []console.Record) {
	for i := range records {
		shown := &records[i]
		if shown.Kind == console.KindCommit || shown.Kind == console.KindAbort {
			continue
		}
		record := &kgo.Record{Topic: topic, Key: bytesOf(shown.Key), Value: bytesOf(shown.Value)}
		for _, h := range shown.Headers {
			record.Headers = append(record.Headers, kgo.RecordHeader{Key: string(h.Key.Bytes), Value: h.Value.Bytes})
		}
		shown.Key.Decoded, shown.Value.Decoded = d.field(ctx, record, serde.Key, shown.Key), d.field(ctx, record, serde.Value, shown.Value)
	}
}

// bytesOf returns a field's bytes. The result is nil only for a null field, and not for an empty field.
func bytesOf(f console.Field) []byte {
	if f.Size == 0 {
		return []byte{}
	}
	return f.Bytes
}

type pageDecoder struct {
	client     *serde.Client
	fieldBytes int
	hides      func(subject string) bool
	jsonBytes  int // of the page so far
}

// field decodes a record's key or value. The result is nil if the field has no schema, and a failure is reported in Decoded.Problem. The
// JSON is truncated to d.fieldBytes, and a subject that the user may not see is omitted.
func (d *pageDecoder) field(ctx context.Context, record *kgo.Record, part serde.Part, f console.Field) *console.Decoded {
	switch {
	case !serde.HasSchema(record, part):
		return nil
	case int64(len(f.Bytes)) < f.Size:
		return &console.Decoded{Problem: "only its beginning is loaded"}
	case ctx.Err() != nil:
		return &console.Decoded{Problem: "decoding timed out; the schema registry may be unavailable"}
	case d.jsonBytes > maxDecodedBytes:
		return &console.Decoded{Problem: "the page is too large to decode"}
	}
	decoded, err := d.client.Decode(ctx, record, part)
	isLong := serde.IsUnknownSchema(err) && schemaframe.LooksLikeLong(f.Bytes)
	if isLong || errors.Is(err, serde.ErrNoSchema) {
		return nil
	}
	if err != nil {
		return &console.Decoded{Problem: fmt.Sprintf("%.500s", err)}
	}
	schema, text := decoded.Schema, decoded.JSON
	shown := &console.Decoded{
		JSON: console.Field{Bytes: bytes.Clone(text[:min(len(text), d.fieldBytes)]), Size: int64(len(text))},
		ID:   schema.ID, Type: string(schema.Type), Subject: schema.Subject, Version: schema.Version,
	}
	d.jsonBytes += len(shown.JSON.Bytes)
	if d.hides(shown.Subject) { // subjects with equal schemas share their ID
		shown.Subject = ""
		shown.Version = 0
	}
	return shown
}
