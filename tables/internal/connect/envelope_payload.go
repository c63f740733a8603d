package connect

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"strconv"
	"sync"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

var (
	errOtherSchema = errors.New("the record has another schema")
	errEnd         = errors.New("the record does not end after its payload")
)

// envelopeReader decodes the payloads of the JsonConverter records with one schema, without converting logical types.
type envelopeReader struct {
	schema []byte
	root   *node
}

func (r *envelopeReader) Type() *datum.Type { return r.root.typ }

// Read decodes a record's payload. Meter aborts the decoding if the record exceeds the arena's budget for one record.
func (r *envelopeReader) Read(record []byte, a *datum.Arena) (datum.Value, error) {
	return a.Meter(func() (datum.Value, error) { return r.read(record, a) })
}

// read decodes the payload of a record of the form {"schema":...,"payload":...}. The schema must equal r.schema byte for byte. Members
// after the payload are reported as a loss.
func (r *envelopeReader) read(record []byte, a *datum.Arena) (datum.Value, error) {
	rest, _ := cutTokens(record, "{", `"schema"`, ":")
	payload, matches := payloadAfter(rest, r.schema)
	if !matches {
		return datum.Value{}, errOtherSchema
	}
	a.Charge(0, len(payload)) // charged once for all copied text; only the values can multiply
	// Invalid UTF-8 alone needs no repair, because the decoder handles that for each field.
	if hasNonFinite := !bytes.Equal(datum.NullNonFinite(payload), payload); hasNonFinite {
		payload = a.RepairJSON(payload)
	}
	d := newDecoder(payload)
	defer d.release()
	v := r.root.read(d, a)
	if d.err != nil {
		return datum.Value{}, d.err
	}
	rest = payload[d.tokens.InputOffset():]
	if after, isClosed := cutTokens(rest, "}"); isClosed && len(after) == 0 {
		return v, nil
	}
	if _, hasMore := cutTokens(rest, ","); !hasMore {
		return datum.Value{}, errEnd
	}
	a.Lose("payload", "is not the last member of the record")
	return v, nil
}

// decoder is a JSON decoder with a sticky error. After the first error, every read returns nothing and every loop ends.
type decoder struct {
	tokens jsontext.Decoder
	buffer bytes.Buffer
	text   []byte
	err    error
}

var decoders = sync.Pool{New: func() any { return new(decoder) }}

func newDecoder(text []byte) *decoder {
	d := decoders.Get().(*decoder)
	d.reset(text)
	return d
}

func (d *decoder) reset(text []byte) {
	d.buffer = *bytes.NewBuffer(text)
	d.tokens.Reset(&d.buffer, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	d.text = text
	d.err = nil
}

func (d *decoder) release() {
	d.reset(nil)
	decoders.Put(d)
}

func (d *decoder) peek() jsontext.Kind {
	if d.err != nil {
		return 0
	}
	return d.tokens.PeekKind()
}

// raw returns the next value as a subslice of the text.
func (d *decoder) raw() jsontext.Value {
	if d.err != nil {
		return nil
	}
	value, err := d.tokens.ReadValue()
	d.err = err
	end := int(d.tokens.InputOffset())
	return d.text[end-len(value) : end : end]
}

// bracket reads the start or the end of an object or an array.
func (d *decoder) bracket() {
	if d.err == nil {
		_, d.err = d.tokens.ReadToken()
	}
}

// more reports whether an object or an array has another item. If not, more consumes the closing bracket.
func (d *decoder) more() bool {
	if kind := d.peek(); kind != '}' && kind != ']' && kind != 0 {
		return true
	}
	d.bracket()
	return false
}

// read decodes the next JSON value as the node's type. A value of another type becomes null, and is reported as a loss.
func (n *node) read(d *decoder, a *datum.Arena) datum.Value {
	switch next := d.peek(); {
	case n.typ.Kind == datum.Struct && next == '{':
		return n.object(d, a)
	case n.typ.Kind == datum.Struct && next == '[' && n.isPair:
		return n.pair(d, a)
	case n.typ.Kind == datum.List && next == '[', n.typ.Kind == datum.Map && next == '{':
		return n.collection(d, a)
	}
	text := d.raw()
	if d.err != nil || text.Kind() == 'n' {
		return datum.Value{}
	}
	return n.scalar(text, a)
}

// object decodes a JSON object as a struct. An unknown or repeated member is reported as a loss.
func (n *node) object(d *decoder, a *datum.Arena) datum.Value {
	items := a.Values(len(n.children))
	for d.bracket(); d.more(); {
		name, _ := unquote(d.raw())
		i, isDeclared := n.ordinals[string(name)]
		if !isDeclared {
			a.Lose(string(name), "is not in the schema")
			d.raw()
			continue
		}
		if items[i].Present {
			a.Lose(string(name), "is repeated")
		}
		items[i] = n.children[i].read(d, a)
	}
	return datum.Nested(items)
}

// pair decodes a [key, value] array as a struct. The JsonConverter writes a map's entries as such arrays if the keys are not strings.
func (n *node) pair(d *decoder, a *datum.Arena) datum.Value {
	items := a.Values(len(n.children))
	d.bracket()
	for i := 0; d.more(); i++ {
		if i < len(items) {
			items[i] = n.children[i].read(d, a)
			continue
		}
		a.Lose(n.field, "has an entry with more than a key and a value")
		d.raw()
	}
	return datum.Nested(items)
}

// collection decodes a JSON array as a list, or a JSON object as a map. The items of a map alternate between key and value.
func (n *node) collection(d *decoder, a *datum.Arena) datum.Value {
	var items []datum.Value
	for d.bracket(); d.more(); {
		if len(items) == cap(items) { // the capacity is even, so an entry of a map fits
			items = append(a.Values(max(2*len(items), 4))[:0], items...)
		}
		if n.typ.Kind == datum.Map {
			key, isText := unquote(d.raw())
			if !isText {
				a.Lose(n.field, "has a key that is not UTF-8")
			}
			items = append(items, datum.Bytes(key))
		}
		items = append(items, n.children[0].read(d, a))
	}
	if n.typ.Kind == datum.Map {
		return a.StringMap(n.field, items)
	}
	return datum.Nested(items)
}

// scalar converts the text of a non-null JSON value to the node's primitive type, or reports a loss if the types differ.
func (n *node) scalar(text jsontext.Value, a *datum.Arena) datum.Value {
	switch kind := n.typ.Kind; {
	case kind == datum.JSON:
		return a.String(n.field, text)
	case kind == datum.Boolean && (text.Kind() == 't' || text.Kind() == 'f'):
		return datum.Bool(text.Kind() == 't')
	case kind == datum.Int, kind == datum.Long:
		return n.integer(text, a)
	case kind == datum.Float, kind == datum.Double:
		return n.float(text, a)
	case kind == datum.String && text.Kind() == '"':
		return n.text(text, a)
	case kind == datum.Binary && text.Kind() == '"':
		encoded, _ := unquote(text) // a replacement character fails base64 decoding anyway
		return base64Bytes(a, n.field, new(datum.Bytes(encoded)))
	}
	return a.Lose(n.field, "does not have the type that its schema declares")
}

func (n *node) text(quoted jsontext.Value, a *datum.Arena) datum.Value {
	text, isText := unquote(quoted)
	if !isText {
		return a.Lose(n.field, "is not UTF-8")
	}
	return a.String(n.field, text)
}

// integer parses a JSON number as an Int or a Long.
func (n *node) integer(text jsontext.Value, a *datum.Arena) datum.Value {
	value, err := strconv.ParseInt(string(text), 10, 64)
	switch {
	case err != nil:
		return a.Lose(n.field, "is not an integer of 64 bits")
	case n.typ.Kind == datum.Int:
		return a.Int32(n.field, value)
	}
	return datum.Integer(value)
}

// float parses a JSON number as a Float or a Double. float also accepts NaN and the infinities, which are written as strings.
func (n *node) float(text jsontext.Value, a *datum.Arena) datum.Value {
	switch string(text) {
	case `"NaN"`, `"Infinity"`, `"-Infinity"`:
		text = text[1 : len(text)-1]
	}
	bits := 64
	if n.typ.Kind == datum.Float {
		bits = 32
	}
	value, err := strconv.ParseFloat(string(text), bits)
	if err != nil {
		return a.Lose(n.field, "is not a number within the range of its type")
	}
	return datum.Real(value)
}

// unquote returns the content of a JSON string, and copies the content only if it has escapes. isText is false if the escapes do not decode
// to UTF-8.
func unquote(quoted jsontext.Value) (_ []byte, isText bool) {
	if len(quoted) >= 2 && bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1], true
	}
	text, err := jsontext.AppendUnquote(nil, quoted)
	return text, err == nil
}
