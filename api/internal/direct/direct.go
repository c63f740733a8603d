// Package direct lets package wire check, append and decode a few hot types without reflection, and without knowing them.
//
// A type's code knows only its usual value, in the very bytes of msgpack that wire writes for it. All else goes to wire's general code, and
// so do all errors. FuzzDirect in that package holds the two against each other.
package direct

import (
	"bytes"
	"encoding"
	"reflect"

	"github.com/vmihailenco/msgpack/v5/msgpcode"

	"github.com/cpnode/cpnode/internal/base/packedint"
)

// Codec is the direct code of one type, with what its struct tags say.
type Codec struct {
	Visit  func(w *Walk, pointer any)
	Head   []byte  // begins the encoded value
	Fields []Field // those that are always written
}

// Field has the encoded name of a field, and its lower bound if it is an integer.
type Field struct {
	Name []byte
	Min  int64
}

var visitors = map[reflect.Type]func(*Walk, any){}

// Register is for the initialization of a package. visit passes each field of a T that is always written to the walk, in their order.
func Register[T any](visit func(*Walk, *T)) {
	visitors[reflect.TypeFor[T]()] = func(w *Walk, pointer any) { visit(w, pointer.(*T)) }
}

// VisitorOf returns nil for a type without direct code.
func VisitorOf(t reflect.Type) func(*Walk, any) { return visitors[t] }

// Purpose is what a walk does with each field.
type Purpose uint8

// The purposes.
const (
	ToCheck Purpose = iota
	ToAppend
	ToDecode
)

// Walk passes over the fields of one value after another. The zero value is ready.
type Walk struct {
	purpose Purpose
	fields  []Field // that are left
	data    []byte  // what has been appended, or what is left to decode
	isUsual bool

	// Adjacent values mostly have the same UUID, whose text is then made or parsed only once.
	lastUUID    [16]byte
	encodedUUID []byte
}

// Run walks over v. It returns what has become of data, or false if the value is not usual.
func (w *Walk) Run(purpose Purpose, c *Codec, v reflect.Value, data []byte) (_ []byte, isUsual bool) {
	w.purpose = purpose
	w.fields = c.Fields
	w.data = data
	w.isUsual = true
	w.literal(c.Head)
	c.Visit(w, v.Addr().Interface())
	data = w.data
	w.data = nil
	return data, w.isUsual
}

// Require leaves the value to the general code unless it is usual.
func (w *Walk) Require(isUsual bool) { w.isUsual = w.isUsual && isUsual }

// literal appends bytes, or expects them.
func (w *Walk) literal(encoded []byte) {
	switch w.purpose {
	case ToAppend:
		w.data = append(w.data, encoded...)
	case ToDecode:
		var found bool
		w.data, found = bytes.CutPrefix(w.data, encoded)
		w.Require(found)
	}
}

// name passes the name of the next field, and returns that field.
func (w *Walk) name() *Field {
	f := &w.fields[0]
	w.fields = w.fields[1:]
	w.literal(f.Name)
	return f
}

// Integer visits the next field.
func Integer[T int8 | int16 | int32 | int64](w *Walk, value *T) {
	f := w.name()
	switch w.purpose {
	case ToAppend:
		w.data = packedint.Append(w.data, int64(*value))
	case ToDecode:
		n, size := packedint.Usual(w.data)
		w.data = w.data[size:]
		*value = T(n)
		w.Require(size > 0 && int64(*value) == n)
	}
	w.Require(int64(*value) >= f.Min)
}

// Constant visits a field that has only one usual value.
func Constant[T comparable](w *Walk, value *T, usual T, encoded []byte) {
	w.name()
	w.literal(encoded)
	if w.purpose == ToDecode {
		*value = usual
	}
	w.Require(*value == usual)
}

// uuidPointer points to a UUID with its text form.
type uuidPointer[T any] interface {
	*T
	encoding.TextAppender
	encoding.TextUnmarshaler
}

// UUID visits a field that is written as the canonical text of a UUID.
func UUID[T ~[16]byte, P uuidPointer[T]](w *Walk, id P) {
	const headBytes, textBytes = 2, 36
	w.name()
	isNew := w.encodedUUID == nil
	switch w.purpose {
	case ToCheck:
		return
	case ToAppend:
		isNew = isNew || *id != T(w.lastUUID)
	case ToDecode:
		if isNew = isNew || !bytes.HasPrefix(w.data, w.encodedUUID); isNew {
			w.Require(len(w.data) >= headBytes+textBytes && id.UnmarshalText(w.data[headBytes:][:textBytes]) == nil)
		} else {
			*id = T(w.lastUUID)
		}
	}
	if isNew {
		w.lastUUID = [16]byte(*id)
		w.encodedUUID, _ = id.AppendText(append(w.encodedUUID[:0], msgpcode.Str8, textBytes)) // it never fails
	}
	w.literal(w.encodedUUID)
}
