package avro

import (
	"encoding/binary"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/registry/format/internal/document"
	"github.com/cpnode/cpnode/registry/format/internal/limit"
)

var errShort = errors.New("the record ends too early")

// Decode turns the binary encoding into JSON as it reads, so it holds nothing but the result.
func (s *Schema) Decode(record []byte) ([]byte, error) {
	d := decoder{in: record}
	d.value(s.root, 0)
	if d.err == nil && len(d.in) > 0 {
		d.err = fmt.Errorf("%d bytes follow the record", len(d.in))
	}
	if d.err != nil && s.root.kind == "bytes" { // Confluent's serializers write such a record without its length
		d = decoder{}
		d.bytes(s.root, record)
	}
	if d.err == nil && len(d.out) > limit.RecordBytes {
		d.err = limit.ErrRecordBytes
	}
	if d.err != nil {
		return nil, d.err
	}
	return d.out, nil
}

// decoder keeps its first error, after which every read returns zero and every loop ends.
type decoder struct {
	in, out []byte
	values  int
	err     error

	arena   *datum.Arena // nil for Decode
	charged int          // of out
}

func (d *decoder) fail(err error) {
	if d.err == nil {
		d.err, d.in = err, nil
	}
}

func (d *decoder) raw(s string) { d.out = append(d.out, s...) }

func (d *decoder) key(name string) { d.out = append(document.AppendString(d.out, name), ':') }

func (d *decoder) long() int64 {
	n, size := binary.Varint(d.in)
	if size <= 0 {
		d.fail(errShort)
		return 0
	}
	d.in = d.in[size:]
	return n
}

func (d *decoder) take(size int64) []byte {
	if size < 0 || size > int64(len(d.in)) {
		d.fail(errShort)
		return nil
	}
	taken := d.in[:size]
	d.in = d.in[size:]
	return taken
}

// index reads the position of a symbol or a branch.
func (d *decoder) index(n *node, length int) (int64, bool) {
	i := d.long()
	if i < 0 || i >= int64(length) {
		d.fail(fmt.Errorf("%s has no index %d", n.label(), i))
	}
	return i, d.err == nil
}

func (d *decoder) value(n *node, depth int) {
	d.values++
	switch {
	case d.values > limit.Values:
		d.fail(limit.ErrValues)
	case depth > limit.Nesting:
		d.fail(limit.ErrNesting)
	case n.kind == "record":
		d.record(n, depth+1)
	case n.kind == "union":
		d.union(n, depth)
	case n.element != nil:
		d.collection(n, depth+1)
	default:
		d.scalar(n)
	}
	if len(d.out) > limit.RecordBytes {
		d.fail(limit.ErrRecordBytes)
	}
	if d.arena != nil {
		d.arena.Charge(1, len(d.out)-d.charged)
		d.charged = len(d.out)
	}
}

// fits reports whether the JSON has room for text from the record, in which a control character takes up to six bytes.
func (d *decoder) fits(text []byte) bool {
	const maxEscaped = 6
	size := len(d.out) + len(text)
	if len(d.out)+maxEscaped*len(text) > limit.RecordBytes {
		for _, c := range text {
			if c < ' ' && !strings.ContainsRune("\b\t\n\f\r", rune(c)) {
				size += maxEscaped - 1
			}
		}
	}
	if size > limit.RecordBytes {
		d.fail(limit.ErrRecordBytes)
	}
	return d.err == nil
}

// text reads a string that fits.
func (d *decoder) text() string {
	if b := d.take(d.long()); d.fits(b) {
		return string(b)
	}
	return ""
}

func (d *decoder) record(n *node, depth int) {
	d.raw("{")
	for i, f := range n.fields {
		if i > 0 {
			d.raw(",")
		}
		d.key(f.name)
		d.value(f.typ, depth)
		if d.err != nil {
			d.err = inField(f.name, d.err)
			return
		}
	}
	d.raw("}")
}

// tagged reports whether the JSON of a union must name the branch.
func (n *node) tagged() bool {
	_, nullable := n.ordinals["null"]
	return len(n.branches) > 2 || len(n.branches) == 2 && !nullable
}

func (d *decoder) union(n *node, depth int) {
	i, ok := d.index(n, len(n.branches))
	if !ok {
		return
	}
	d.values-- // the branch is the value
	branch := n.branches[i]
	if !n.tagged() || branch.kind == "null" {
		d.value(branch, depth)
		return
	}
	d.raw("{")
	d.key(branch.label())
	d.value(branch, depth+1)
	d.raw("}")
}

func (d *decoder) collection(n *node, depth int) {
	brackets, separator := "[]", ""
	if n.kind == "map" {
		brackets = "{}"
	}
	d.raw(brackets[:1])
	for count := d.blockCount(); count > 0; count = d.blockCount() {
		for ; count > 0 && d.err == nil; count-- {
			d.raw(separator)
			separator = ","
			if n.kind == "map" {
				d.key(d.text())
			}
			d.value(n.element, depth)
		}
	}
	d.raw(brackets[1:])
}

func (d *decoder) blockCount() uint64 {
	count := d.long()
	if count < 0 {
		d.long() // the size of the block
		return -uint64(count)
	}
	return uint64(count)
}

func (d *decoder) scalar(n *node) {
	switch n.kind {
	case "null":
		d.raw("null")
	case "boolean":
		b := d.take(1)
		d.out = strconv.AppendBool(d.out, b != nil && b[0] == 1)
	case "int", "long":
		d.out = appendInteger(d.out, n, d.long())
	case "float":
		if b := d.take(4); b != nil {
			d.float(float64(math.Float32frombits(binary.LittleEndian.Uint32(b))), 32)
		}
	case "double":
		if b := d.take(8); b != nil {
			d.float(math.Float64frombits(binary.LittleEndian.Uint64(b)), 64)
		}
	case "string":
		d.out = document.AppendString(d.out, d.text())
	case "bytes":
		d.bytes(n, d.take(d.long()))
	case "fixed":
		d.bytes(n, d.take(int64(n.size)))
	case "enum":
		if i, ok := d.index(n, len(n.symbols)); ok {
			d.out = document.AppendString(d.out, n.symbols[i])
		}
	}
}

func (d *decoder) float(f float64, bits int) {
	switch {
	case math.IsNaN(f):
		d.raw(`"NaN"`)
	case math.IsInf(f, 1):
		d.raw(`"Infinity"`)
	case math.IsInf(f, -1):
		d.raw(`"-Infinity"`)
	default:
		d.out = jsontext.AppendFloat(d.out, f, bits)
	}
}

// bytes writes each byte as the code point of that number, as the specification does.
func (d *decoder) bytes(n *node, b []byte) {
	if n.isDecimal() && len(b) <= maxDecimalBytes {
		d.out = document.AppendString(d.out, datum.DecimalText(b, n.scale))
		return
	}
	if !d.fits(b) {
		return
	}
	text := make([]byte, 0, len(b))
	for _, c := range b {
		text = utf8.AppendRune(text, rune(c))
	}
	d.out = document.AppendString(d.out, string(text))
}

// fieldError is an error within a field. The path grows as the error is returned.
type fieldError struct {
	reversed []string
	err      error
}

func inField(name string, err error) error {
	e, ok := errors.AsType[*fieldError](err)
	if !ok {
		e = &fieldError{err: err}
	}
	e.reversed = append(e.reversed, name)
	return e
}

func (e *fieldError) Error() string {
	path := slices.Clone(e.reversed)
	slices.Reverse(path)
	return fmt.Sprintf("%.300s: %v", strings.Join(path, "."), e.err)
}

func (e *fieldError) Unwrap() error { return e.err }
