package convert

import (
	"errors"
	"runtime"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/missed"
)

// row is a buffered record that has not been encoded yet.
type row struct {
	shape              *shape
	timestampMs        int64
	offset             int64
	partition          int32
	schemaID           int32 // the value's schema id
	keyFrom, valueFrom int32 // the offsets of the payloads, after any schema id
	key, value         []byte
	headers            []kgo.RecordHeader
	reason             string // why the value has no reader
	leftOut            string // which parts of the record were too large to keep
	isTombstone        bool
}

// rowBytes and headerBytes are the approximate memory overhead of a row and of a header.
const rowBytes, headerBytes = 160, 48

// buffer holds rows with copies of their bytes, so that a few rows do not keep a whole response in memory.
type buffer struct {
	rows  []row
	size  int64
	spare []byte
}

// add appends a row with copies of the key, value and headers, and returns the row's approximate size in memory.
func (b *buffer) add(r row) (size int64) {
	size = int64(rowBytes + len(r.key) + len(r.value) + len(r.reason) + len(r.leftOut))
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

// keep copies content into the buffer. The copy is nil only if content is nil.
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

// encoder fills a row group.
type encoder struct {
	group  *datafile.RowGroup
	arena  datum.Arena
	rows   int
	failed int64 // rows with an error
}

// sharedTally collects the missed rows of row groups that are encoded at the same time.
type sharedTally struct {
	mu sync.Mutex
	missed.Tally
}

// commit adds a row group's missed rows to the tally, commits the row group, and returns the group's size in its file.
func (t *sharedTally) commit(group *datafile.RowGroup) (int64, error) {
	t.mu.Lock()
	t.Add(&group.Missed)
	t.mu.Unlock()
	return group.Commit()
}

// encode adds rows to the Parquet row group, after decoding each row's record within the limits on work and memory from setBudget. A row
// that would take too much memory in columns is stored as raw bytes.
func (e *encoder) encode(rows []row) (err error) {
	for i := 0; i < len(rows) && err == nil; i++ {
		r := rows[i]
		e.setBudget(&r)
		before := e.arena.Count
		v := r.decode(&e.arena)
		// The last argument of Add is the number of values in the row. Add reports false if the row is too large.
		if !e.group.Add(r.shape.typ, &v, e.arena.Count-before) {
			r.fallBackToRaw(errColumns)
			v = r.decode(&e.arena)
			e.group.Add(r.shape.typ, &v, 0)
		}
		err = e.endRow(&v)
	}
	return err
}

// endRow must be called after each row is added to the row group. endRow counts rows with errors, and flushes the row group when needed.
func (e *encoder) endRow(added *datum.Value) error {
	const maxValues, yieldRows = 64 << 10, 256
	if hasError(added) {
		e.failed++
	}
	e.rows++
	if e.rows%yieldRows == 0 {
		runtime.Gosched() // yield to the goroutines that serve producers and consumers
	}
	if !e.group.NeedsFlush() && e.arena.Count < maxValues {
		return nil
	}
	defer e.arena.Reset()
	return e.group.Flush()
}

func hasError(row *datum.Value) bool { return row.Items[columns.Kafka].Items[columns.Error].Present }

// fallBackToRaw marks the row to be stored as raw bytes, with reason as its error.
func (r *row) fallBackToRaw(reason error) {
	r.shape = r.shape.undecoded
	r.reason = reason.Error()
}

var errColumns = errors.New("the record has too many values for the table's columns")

// shortText truncates text from a schema, which many rows may repeat, and makes the text valid UTF-8.
func shortText(text string) []byte {
	const maxBytes = 1000
	return []byte(strings.ToValidUTF8(text[:min(len(text), maxBytes)], "\uFFFD"))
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
		// An undecodable key is not an error: the key's bytes are stored anyway, and a plain number may look like a schema id.
		if key, err := a.Read(r.shape.key, r.key[r.keyFrom:]); err == nil {
			kafka[len(kafka)-1] = key // _kafka.decoded_key is the last field
		}
	}
	isDecoded := r.decodeInto(fields, a)
	if !r.shape.isLegacy {
		kafka[columns.SchemaID] = datum.Value{Present: r.schemaID != 0, Int: int64(r.schemaID)}
		kafka[columns.Tombstone] = datum.Bool(r.isTombstone)
		// An undecodable row never gets a schema name. A schema has no reader, and so no name, until one record has decoded, and the result
		// must not depend on the order of the records.
		if isDecoded {
			kafka[columns.SchemaName] = r.shape.name
		}
	}
	return datum.Nested(fields)
}

// decodeInto decodes the record's value into a row whose _timestamp and _kafka are already set. If the columns cannot hold the whole value,
// decodeInto sets _kafka.value and _kafka.error.
func (r *row) decodeInto(fields []datum.Value, a *datum.Arena) (isDecoded bool) {
	isDecoded, reason := r.decodeValue(fields[columns.Builtins:], a)
	if r.leftOut != "" {
		reason = strings.TrimSuffix(r.leftOut+"; "+reason, "; ")
	}
	if reason != "" {
		kafka := fields[columns.Kafka].Items
		kafka[columns.RawValue] = nullable(r.value)
		kafka[columns.Error] = datum.Bytes(shortText(reason))
	}
	return isDecoded
}

// decodeValue decodes the record's value into fields. reason is set if the fields do not hold the whole value.
func (r *row) decodeValue(fields []datum.Value, a *datum.Arena) (isDecoded bool, reason string) {
	if r.shape.value == nil {
		return false, r.reason
	}
	a.Loss = ""
	value, err := a.Read(r.shape.value, r.value[r.valueFrom:])
	switch {
	case errors.Is(err, datum.ErrBudget):
		return false, err.Error()
	case err != nil:
		return false, "the value does not fit its schema: " + err.Error()
	case r.shape.isStruct:
		copy(fields, value.Items)
	default:
		fields[0] = value
	}
	return true, a.Loss
}

// headersOf returns a record's headers as the value of _kafka.headers, which is a list of key-value pairs.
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
