package ops

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/vmihailenco/msgpack/v5"
)

// A command is logged as an array of its fields. A struct among them is an array too, of its
// own fields in their order, which thereby is a format: a field is only ever added at the end,
// as a later one. A struct says so with omitzero, as for the wire, and a command with later.

// later is a field that earlier releases do not know. It is left out where it is zero, so that
// they go on, and entries that they wrote are short of it.
type later struct{ pointer any }

// hashed is a field whose bytes are kept when they are read, to be hashed.
type hashed struct {
	pointer any
	logged  *[]byte
}

// membersOf points to the fields of a struct, for a command that has them as its own.
func membersOf(pointer any) []any {
	v := reflect.ValueOf(pointer).Elem()
	members := make([]any, v.NumField())
	for i := range members {
		members[i] = v.Field(i).Addr().Interface()
		if i >= firstFields(v.Type()) {
			members[i] = later{members[i]}
		}
	}
	return members
}

// firstFields is how many fields a struct always has in the log: those before the later ones.
func firstFields(t reflect.Type) int {
	if n, ok := firstFieldsOf.Load(t); ok {
		return n.(int)
	}
	n := t.NumField()
	for n > 0 && strings.HasSuffix(t.Field(n-1).Tag.Get("json"), ",omitzero") {
		n--
	}
	firstFieldsOf.Store(t, n)
	return n
}

var firstFieldsOf sync.Map // by reflect.Type

// logWriter appends what is logged.
type logWriter struct{ *msgpack.Encoder }

// fields writes an array of what the fields point to.
func (w logWriter) fields(fields []any) error {
	n := len(fields)
	for ; n > 0; n-- {
		if l, ok := fields[n-1].(later); !ok || !reflect.ValueOf(l.pointer).Elem().IsZero() {
			break
		}
	}
	if err := w.EncodeArrayLen(n); err != nil {
		return err
	}
	return each(fields[:n], func(f any) error { return w.value(pointed(f)) })
}

func pointed(field any) reflect.Value {
	switch f := field.(type) {
	case later:
		field = f.pointer
	case hashed:
		field = f.pointer
	}
	return reflect.ValueOf(field).Elem()
}

func (w logWriter) value(v reflect.Value) error {
	switch v.Kind() {
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return w.EncodeInt(v.Int())
	case reflect.Uint64:
		return w.EncodeInt(int64(v.Uint()))
	case reflect.Bool:
		return w.EncodeBool(v.Bool())
	case reflect.String:
		return w.EncodeString(v.String())
	case reflect.Array: // of bytes
		return w.EncodeBytes(v.Bytes())
	case reflect.Struct:
		return w.structure(v, firstFields(v.Type()))
	case reflect.Map:
		return w.pairs(v.Interface().(map[string]string))
	}
	if v.Type().Elem().Kind() == reflect.Uint8 {
		return w.bytes(v.Bytes())
	}
	return w.list(v)
}

// bytes writes an empty value for nil, where EncodeBytes does not.
func (w logWriter) bytes(b []byte) error {
	if err := w.EncodeBytesLen(len(b)); err != nil {
		return err
	}
	_, err := w.Writer().Write(b)
	return err
}

func (w logWriter) structure(v reflect.Value, first int) error {
	n := v.NumField()
	for n > first && v.Field(n-1).IsZero() {
		n--
	}
	err := w.EncodeArrayLen(n)
	for i := 0; i < n && err == nil; i++ {
		err = w.value(v.Field(i))
	}
	return err
}

func (w logWriter) list(v reflect.Value) error {
	if err := w.EncodeArrayLen(v.Len()); err != nil {
		return err
	}
	if v.Type() == commitBatchesType {
		return w.commitBatches(v.Interface().([]CommitBatch))
	}
	return eachElement(v, w.value, w.structure)
}

// eachElement goes through a list. It looks up what its structs have in common only once.
func eachElement(list reflect.Value, value func(reflect.Value) error, structure func(reflect.Value, int) error) (err error) {
	if t := list.Type().Elem(); t.Kind() == reflect.Struct {
		first := firstFields(t)
		value = func(v reflect.Value) error { return structure(v, first) }
	}
	for i := 0; i < list.Len() && err == nil; i++ {
		err = value(list.Index(i))
	}
	return err
}

// pair is one key of a map and its value.
type pair struct{ Key, Value string }

// pairs writes a map as an array of pairs in order of key, so that equal maps are equal bytes.
func (w logWriter) pairs(m map[string]string) error {
	all := make([]pair, 0, len(m))
	for _, k := range slices.Sorted(maps.Keys(m)) {
		all = append(all, pair{k, m[k]})
	}
	return w.list(reflect.ValueOf(all))
}

// logReader reads what a logWriter wrote. Lengths are checked against the bytes that are left
// before anything is allocated.
type logReader struct {
	dec *msgpack.Decoder
	in  *input
}

var (
	errTooFewFields  = errors.New("array is too short")
	errTooManyFields = errors.New("array has fields that this version does not support")
	errLength        = errors.New("declared length exceeds the entry")
)

// fields reads an array into what the fields point to.
func (r *logReader) fields(fields []any) error {
	first := len(fields)
	for first > 0 {
		if _, ok := fields[first-1].(later); !ok {
			break
		}
		first--
	}
	n, err := r.fieldCount(first, len(fields))
	if err != nil {
		return err
	}
	for _, f := range fields[:n] {
		start := r.in.at
		if err := r.value(pointed(f)); err != nil {
			return err
		}
		if h, ok := f.(hashed); ok {
			*h.logged = r.in.data[start:r.in.at]
		}
	}
	return nil
}

// fieldCount reads the length of an array of fields, of which the first are never left out.
func (r *logReader) fieldCount(first, known int) (int, error) {
	n, err := r.length()
	switch {
	case err != nil:
		return 0, err
	case n < first:
		return 0, errTooFewFields
	case n > known:
		return 0, errTooManyFields
	}
	return n, nil
}

func (r *logReader) length() (int, error) {
	n, err := r.dec.DecodeArrayLen()
	switch {
	case err != nil:
		return 0, err
	case n < 0:
		return 0, errors.New("array is nil")
	case n > r.in.Len():
		return 0, errLength
	}
	return n, nil
}

func (r *logReader) value(v reflect.Value) error {
	switch v.Kind() {
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		var err error
		n, ok := r.in.usualInt()
		if !ok {
			n, err = r.dec.DecodeInt64()
		}
		if err == nil && v.OverflowInt(n) {
			return fmt.Errorf("%d does not fit its field", n)
		}
		v.SetInt(n)
		return err
	case reflect.Uint64:
		n, err := r.dec.DecodeInt64()
		v.SetUint(uint64(n))
		return err
	case reflect.Bool:
		b, err := r.dec.DecodeBool()
		v.SetBool(b)
		return err
	case reflect.String:
		b, err := r.bytes()
		v.SetString(string(b))
		return err
	case reflect.Array:
		return r.fixed(v.Bytes())
	case reflect.Struct:
		return r.structure(v, firstFields(v.Type()))
	case reflect.Map:
		return r.pairs(v)
	}
	if v.Type().Elem().Kind() == reflect.Uint8 {
		b, err := r.bytes()
		v.SetBytes(b)
		return err
	}
	return r.list(v)
}

// fixed reads bytes of exactly the length of b.
func (r *logReader) fixed(b []byte) error {
	n, err := r.dec.DecodeBytesLen()
	if err != nil {
		return err
	}
	if n != len(b) {
		return fmt.Errorf("%d bytes instead of %d", n, len(b))
	}
	return r.dec.ReadFull(b)
}

func (r *logReader) bytes() ([]byte, error) {
	n, err := r.dec.DecodeBytesLen()
	if err != nil {
		return nil, err
	}
	if n < 0 || n > r.in.Len() {
		return nil, errLength
	}
	b := make([]byte, n)
	return b, r.dec.ReadFull(b)
}

func (r *logReader) structure(v reflect.Value, first int) error {
	n, err := r.fieldCount(first, v.NumField())
	for i := 0; i < n && err == nil; i++ {
		err = r.value(v.Field(i))
	}
	return err
}

func (r *logReader) list(v reflect.Value) error {
	n, err := r.length()
	if err != nil {
		return err
	}
	v.Set(reflect.MakeSlice(v.Type(), n, n))
	if v.Type() == commitBatchesType {
		return r.commitBatches(v.Interface().([]CommitBatch))
	}
	return eachElement(v, r.value, r.structure)
}

func (r *logReader) pairs(v reflect.Value) error {
	var all []pair
	if err := r.list(reflect.ValueOf(&all).Elem()); err != nil {
		return err
	}
	m := make(map[string]string, len(all))
	for _, p := range all {
		m[p.Key] = p.Value
	}
	v.Set(reflect.ValueOf(m))
	return nil
}

const digestSize = 16

// asLogged encodes a request, a struct, as an entry has it.
func asLogged(request any) ([]byte, error) {
	var buf bytes.Buffer
	enc := msgpack.GetEncoder()
	defer msgpack.PutEncoder(enc)
	enc.Reset(&buf)
	enc.UseCompactInts(true)
	err := logWriter{enc}.value(reflect.ValueOf(request).Elem())
	return buf.Bytes(), err
}

func digestOf(logged []byte) [digestSize]byte {
	sum := sha256.Sum256(logged)
	return [digestSize]byte(sum[:])
}
