package shape

import (
	"bytes"
	"reflect"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type kind int

const (
	fixed kind = iota
	text
	blob
	array
	nullable // a record that may be null
	record
)

// layout describes the wire encoding of a value in one version of a request.
type layout struct {
	kind    kind
	bytes   int       // of a fixed one
	element *layout   // of an array, or of a nullable record
	fields  []*layout // of a record, without the tagged ones
}

type requestVersion struct{ key, version int16 }

var layouts sync.Map // of requestVersion

// layoutOf derives the layout from kmsg, so that the two cannot disagree. kmsg's structs have their fields in wire order. A
// version has a field if changing that field changes the encoded request.
func layoutOf(r kmsg.Request) *layout {
	id := requestVersion{r.Key(), r.GetVersion()}
	if known, ok := layouts.Load(id); ok {
		return known.(*layout)
	}
	sample := kmsg.RequestForKey(id.key)
	sample.SetVersion(id.version)
	l := prober{sample}.record(reflect.ValueOf(sample).Elem())
	layouts.Store(id, l)
	return l
}

type prober struct{ sample kmsg.Request }

// effect changes a field of the sample, and reports whether its encoding changes, and by how many bytes.
func (p prober) effect(change func()) (changed bool, grown int) {
	before := p.sample.AppendTo(nil)
	change()
	after := p.sample.AppendTo(nil)
	return !bytes.Equal(before, after), len(after) - len(before)
}

func (p prober) record(v reflect.Value) *layout {
	if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
		d.Default()
	}
	l := &layout{kind: record}
	for i := range v.NumField() {
		if _, root := v.Addr().Interface().(kmsg.Request); (root && i == 0) || v.Type().Field(i).Name == "UnknownTags" {
			continue // the first field of a request is its version
		}
		if field := p.field(v.Field(i)); field != nil {
			l.fields = append(l.fields, field)
		}
	}
	return l
}

// field returns nil if the version lacks the field, or has it as a tagged field. A tagged field is omitted while it has its
// default, so it is recognized by the request growing by more than the value.
func (p prober) field(v reflect.Value) *layout {
	was := reflect.New(v.Type()).Elem()
	was.Set(v)
	defer v.Set(was)
	l, change, grows := p.candidate(v)
	if l == nil || change == nil {
		return l
	}
	changed, grown := p.effect(change)
	if !changed || (grows >= 0 && grown != grows) {
		return nil
	}
	switch l.kind {
	case array:
		if _, second := p.effect(func() { v.Set(reflect.MakeSlice(v.Type(), 2, 2)) }); second != grown {
			return nil
		}
		l.element = p.element(v.Index(0))
	case nullable:
		l.element = p.record(v.Elem())
	default:
	}
	return l
}

// candidate is the layout of a field if the version has it, a change of its value, and by how much that makes an
// untagged field grow; -1 if that is not known.
func (p prober) candidate(v reflect.Value) (l *layout, change func(), grows int) {
	t := v.Type()
	switch {
	case t.Kind() == reflect.Bool:
		return &layout{bytes: 1}, func() { v.SetBool(!v.Bool()) }, 0
	case v.CanInt():
		return &layout{bytes: int(t.Size())}, func() { v.SetInt(v.Int() ^ 1) }, 0
	case v.CanUint():
		return &layout{bytes: int(t.Size())}, func() { v.SetUint(v.Uint() ^ 1) }, 0
	case v.CanFloat():
		return &layout{bytes: int(t.Size())}, func() { v.SetFloat(v.Float() + 1) }, 0
	case t.Kind() == reflect.Array:
		return &layout{bytes: t.Len()}, func() { v.Index(0).SetUint(1) }, 0
	case t.Kind() == reflect.String:
		return &layout{kind: text}, func() { v.SetString(v.String() + "x") }, 1
	case t == reflect.TypeFor[*string]():
		return &layout{kind: text}, func() { v.Set(reflect.ValueOf(new("x"))) }, 1
	case t == reflect.TypeFor[[]byte]():
		return &layout{kind: blob}, func() { v.SetBytes([]byte{0}) }, 1
	case t.Kind() == reflect.Slice:
		return &layout{kind: array}, func() { v.Set(reflect.MakeSlice(t, 1, 1)) }, -1
	case t.Kind() == reflect.Pointer:
		return &layout{kind: nullable}, func() { v.Set(reflect.New(t.Elem())) }, -1
	case t.Kind() == reflect.Struct:
		if l := p.record(v); len(l.fields) > 0 {
			return l, nil, 0
		}
		return nil, nil, 0
	}
	panic("shape: a request has a field of type " + t.String()) // a test takes the layout of every request
}

func (p prober) element(v reflect.Value) *layout {
	if v.Kind() == reflect.Struct {
		return p.record(v)
	}
	return p.field(v)
}
