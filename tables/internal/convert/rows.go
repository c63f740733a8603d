package convert

import (
	"runtime"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/datum"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/datafile"
)

// shape is what the rows with the same schemas of key and value have in common. A reader is nil for a part that is not decoded.
type shape struct {
	key, value datum.Reader
	typ        *datum.Type
	isStruct   bool // the value's fields are columns of their own
}

func newShape(key, value datum.Reader) *shape {
	typeOf := func(r datum.Reader) *datum.Type {
		if r == nil {
			return nil
		}
		return r.Type()
	}
	return &shape{key, value, columns.RowType(typeOf(key), typeOf(value)), value != nil && value.Type().Kind == datum.Struct}
}

// undecoded is the shape of a row that has only bytes. Every table has its columns.
var undecoded = newShape(nil, nil)

// row is a record that waits for its row group.
type row struct {
	shape              *shape
	timestampMs        int64
	offset             int64
	partition          int32
	keyFrom, valueFrom int32 // where the encoded records begin
	key, value         []byte
	headers            []kgo.RecordHeader
	reason             string // why the value has no reader
}

// rowBytes and headerBytes are about what a row and a header take beside their bytes.
const rowBytes, headerBytes = 160, 48

// buffer holds rows with copies of their bytes, so that a few rows do not keep a whole response in memory.
type buffer struct {
	rows  []row
	size  int64
	spare []byte
}

func (b *buffer) add(r row) (size int64) {
	size = int64(rowBytes + len(r.key) + len(r.value) + len(r.reason))
	r.key = b.keep(r.key)
	r.value = b.keep(r.value)
	r.headers = append([]kgo.RecordHeader(nil), r.headers...)
	for i, h := range r.headers {
		size += int64(headerBytes + len(h.Key) + len(h.Value))
		r.headers[i] = kgo.RecordHeader{Key: strings.ToValidUTF8(strings.Clone(h.Key), "\uFFFD"), Value: b.keep(h.Value)}
	}
	b.rows = append(b.rows, r)
	b.size += size
	return size
}

// keep returns a copy, which is nil only for nil.
func (b *buffer) keep(content []byte) []byte {
	const maxChunk = 256 << 10
	if content == nil {
		return nil
	}
	if b.spare == nil || len(content) > len(b.spare) {
		b.spare = make([]byte, max(len(content), int(min(b.size, maxChunk))))
	}
	kept := b.spare[:len(content):len(content)]
	b.spare = b.spare[copy(kept, content):]
	return kept
}

// encode decodes rows into a row group, and returns how many of them have an error.
func encode(rows []row, group *datafile.RowGroup) (failed int64, err error) {
	const maxValues, yieldRows = 64 << 10, 256
	var arena datum.Arena
	for i := range rows {
		r := rows[i]
		before := arena.Count
		v := r.decode(&arena)
		if !group.Add(r.shape.typ, &v, arena.Count-before) {
			r.shape = undecoded
			r.reason = "the record has too many values for the table's columns"
			v = r.decode(&arena)
			group.Add(r.shape.typ, &v, 0)
		}
		if v.Items[columns.Kafka].Items[columns.Error].Present {
			failed++
		}
		if group.NeedsFlush() || arena.Count >= maxValues {
			if err := group.Flush(); err != nil {
				return 0, err
			}
			arena.Reset()
		}
		if i%yieldRows == yieldRows-1 {
			runtime.Gosched() // to producers and consumers
		}
	}
	return failed, nil
}

func nullable(b []byte) datum.Value { return datum.Value{Present: b != nil, Bytes: b} }

// decode returns the row as a value of its shape's type.
func (r *row) decode(a *datum.Arena) datum.Value {
	fields := a.Values(len(r.shape.typ.Fields))
	fields[columns.Timestamp] = datum.Integer(r.timestampMs * 1000)
	kafka := a.Values(len(r.shape.typ.Fields[columns.Kafka].Type.Fields))
	fields[columns.Kafka] = datum.Nested(kafka)
	kafka[columns.Partition] = datum.Integer(int64(r.partition))
	kafka[columns.Offset] = datum.Integer(r.offset)
	kafka[columns.Key] = nullable(r.key)
	kafka[columns.Headers] = headersOf(r.headers, a)
	if r.shape.key != nil {
		// A key that does not decode is no error: its bytes are there anyway, and a plain number may look like a schema's id.
		if key, err := r.shape.key.Read(r.key[r.keyFrom:], a); err == nil {
			kafka[columns.DecodedKey] = key
		}
	}
	if reason := r.decodeValue(fields[columns.Builtins:], a); reason != "" {
		kafka[columns.RawValue] = nullable(r.value)
		kafka[columns.Error] = datum.Bytes([]byte(strings.ToValidUTF8(reason, "\uFFFD")))
	}
	return datum.Nested(fields)
}

// decodeValue sets the fields of the record's value. It returns the reason if they do not hold all of it.
func (r *row) decodeValue(fields []datum.Value, a *datum.Arena) (reason string) {
	if r.shape.value == nil {
		return r.reason
	}
	a.Loss = ""
	value, err := r.shape.value.Read(r.value[r.valueFrom:], a)
	switch {
	case err != nil:
		return "the value does not fit its schema: " + err.Error()
	case r.shape.isStruct:
		copy(fields, value.Items)
	default:
		fields[0] = value
	}
	return a.Loss
}

func headersOf(headers []kgo.RecordHeader, a *datum.Arena) datum.Value {
	items := a.Values(len(headers))
	for i, h := range headers {
		pair := a.Values(2)
		pair[0] = datum.Bytes([]byte(h.Key))
		pair[1] = nullable(h.Value)
		items[i] = datum.Nested(pair)
	}
	return datum.Nested(items)
}
