package mix

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/test/framework/must"
)

// Format is how a topic's records are encoded.
type Format string

// The formats.
const (
	PlainJSON Format = "JSON"
	Avro      Format = "Avro"     // with schemas in the registry
	Connect   Format = "Connect"  // JSON that carries its schema
	Debezium  Format = "Debezium" // the same, with the row in an event
)

const (
	// lastShape is the newest schema. Shape 1 widens the amount and adds a field, and shape 2 gives the amount a fraction, which widens
	// its column.
	lastShape = 2
	persons   = 8
	// placeholder is what Debezium sends for a large value that has not changed.
	placeholder = "__debezium_unavailable_value"
)

// document is the value of a record.
type document struct {
	shape  int32
	person string
	note   string // of no other document
	amount float64
	tags   []any
	time   time.Time
	gauges object
	// isRespelled means that the record has Price instead of price.
	isRespelled bool
	// These are for Debezium.
	isDeletion, omitsNote bool
}

func (a *actor) newDocument(t *topic) *document {
	d := &document{
		shape: a.random.Int32N(t.shape.Load() + 1), person: a.anyPerson(), note: fmt.Sprintf("n%015x", a.random.Uint64()>>4),
		amount: float64(a.random.IntN(1000)), time: time.Now().Truncate(time.Millisecond).UTC(),
	}
	if d.shape == lastShape {
		d.amount += 0.5
	}
	for i := range 1 + a.random.IntN(2) {
		d.tags = append(d.tags, fmt.Sprint("tag-", i))
	}
	d.isRespelled = t.Respelled && a.chance(30)
	if t.TableMode != "" && a.plan.Has(Widening) {
		d.gauges = a.drawGauges(d.time)
	}
	if t.Format == Debezium {
		d.isDeletion = a.chance(10)
		d.omitsNote = a.chance(15)
	}
	return d
}

func (a *actor) anyPerson() string { return fmt.Sprint("person-", a.random.IntN(persons)) }

// fields are those that all formats have.
func (d *document) fields() map[string]any {
	fields := map[string]any{
		"person": d.person, "note": d.note, "amount": d.amount, "tags": d.tags, "place": map[string]any{"owner": d.person},
	}
	maps.Copy(fields, d.gauges)
	if d.shape > 0 {
		fields["paid"] = d.amount > 500
	}
	return fields
}

// columns are the values that a table must have, by field.
func (t *topic) columns(d *document) map[string]any {
	columns := d.fields()
	if t.Format == Connect || t.Format == Debezium {
		maps.Copy(columns, connectColumns(d))
	}
	return columns
}

func (t *topic) encode(d *document) []byte {
	switch t.Format {
	case Avro:
		return t.encodeAvro(avroShapes[d.shape], d.fields())
	case Connect:
		return must.Get(json.Marshal(connectRecord(d)))
	case Debezium:
		return must.Get(json.Marshal(debeziumRecord(d)))
	}
	return must.Get(json.Marshal(t.plainRecord(d)))
}

// encodeKey gives the formats with schemas a key of one field, which a table compares by its value.
func (t *topic) encodeKey(key string) []byte {
	switch t.Format {
	case Avro:
		return t.encodeAvro(avroKey, map[string]any{"id": key})
	case Debezium:
		return must.Get(json.Marshal(envelope{connectStruct("Key", connectField("id", "string")), object{"id": key}}))
	}
	return []byte(key)
}

const avroRecord = `{"type": "record", "name": "Order", "fields": [
	{"name": "person", "type": "string"}, {"name": "note", "type": ["null", "string"]}, {"name": "amount", "type": %q},
	{"name": "tags", "type": {"type": "array", "items": "string"}},
	{"name": "place", "type": {"type": "record", "name": "Place", "fields": [{"name": "owner", "type": "string"}]}}%s]}`

const avroAddedField = `, {"name": "paid", "type": "boolean", "default": false}`

var (
	avroKey    = avro.MustParse(`{"type": "record", "name": "Key", "fields": [{"name": "id", "type": "string"}]}`)
	avroShapes = []*avro.Schema{
		avro.MustParse(fmt.Sprintf(avroRecord, "int", "")),
		avro.MustParse(fmt.Sprintf(avroRecord, "long", avroAddedField)),
		avro.MustParse(fmt.Sprintf(avroRecord, "double", avroAddedField)),
	}
)

func (t *topic) encodeAvro(schema *avro.Schema, value map[string]any) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, t.schemaIDs[schema]), must.Get(schema.Encode(value))...)
}

func (a *actor) registerShapes(ctx context.Context, t *topic) {
	client := must.Get(sr.NewClient(sr.URLs(a.site.Registries...), sr.HTTPClient(a.http)))
	t.schemaIDs = map[*avro.Schema]uint32{}
	for i, schema := range append([]*avro.Schema{avroKey}, avroShapes...) {
		insist(ctx, "a schema of "+t.Name, func(ctx context.Context) {
			registered := must.Get(client.CreateSchema(ctx, fmt.Sprint(t.Name, "-", i), sr.Schema{Schema: schema.String()}))
			t.schemaIDs[schema] = uint32(registered.ID)
		})
	}
}
