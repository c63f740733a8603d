// Package document reads JSON into a tree that keeps the order of members, the text of numbers and the line of each value.
package document

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/registry/format/internal/limit"
)

// Exact arithmetic on a number takes time and memory in proportion to its digits and its exponent.
const (
	maxNumberBytes    = 1000
	maxExponentDigits = 3
)

// Kind is the type of a JSON value.
type Kind string

// The kinds, as messages name them.
const (
	Null    Kind = "null"
	Boolean Kind = "a boolean"
	Number  Kind = "a number"
	String  Kind = "a string"
	Array   Kind = "an array"
	Object  Kind = "an object"
)

// Value is a JSON value.
type Value struct {
	Kind Kind
	Line int
	// Name is the key of a member of an object.
	Name string
	// Text is the content of a string, or the literal of another scalar.
	Text string
	// Children are the items of an array or the members of an object.
	Children []*Value
}

type parser struct {
	text    []byte
	decoder *jsontext.Decoder
	offset  int // up to which lines are counted
	line    int
	values  int
}

// Parse reads one JSON value. Of members with the same name, the last value counts. An error begins with the line.
func Parse(text []byte) (*Value, error) {
	p := newParser(text)
	v, err := p.value(0)
	if err != nil {
		return nil, p.locate(err)
	}
	rest := bytes.TrimLeft(text[p.decoder.InputOffset():], " \t\r\n")
	if len(rest) > 0 {
		return nil, atLine(p.lineAt(len(text)-len(rest)), errors.New("text follows the JSON value"))
	}
	return v, nil
}

// ParseFirst is Parse, but ignores what follows the value.
func ParseFirst(text []byte) (*Value, error) {
	p := newParser(text)
	v, err := p.value(0)
	if err != nil {
		return nil, p.locate(err)
	}
	return v, nil
}

func newParser(text []byte) *parser {
	return &parser{text: text, line: 1, decoder: jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true))}
}

// ParseRecord is Parse for a record, which is one line of somebody's input: its errors have no line of their own.
func ParseRecord(text []byte) (*Value, error) {
	v, err := Parse(text)
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	return v, nil
}

func (p *parser) locate(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return atLine(p.lineAt(len(p.text)), errors.New("the JSON ends too early"))
	}
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return atLine(p.lineAt(int(syntax.ByteOffset)), fmt.Errorf("invalid JSON: %w", syntax.Err))
	}
	return atLine(p.line, err)
}

func atLine(line int, err error) error { return fmt.Errorf("line %d: %w", line, err) }

func (p *parser) lineAt(offset int) int {
	offset = min(max(offset, p.offset), len(p.text))
	p.line += bytes.Count(p.text[p.offset:offset], []byte{'\n'})
	p.offset = offset
	return p.line
}

func (p *parser) value(depth int) (*Value, error) {
	token, err := p.decoder.ReadToken()
	if err != nil {
		return nil, err
	}
	v := &Value{Line: p.lineAt(int(p.decoder.InputOffset()))}
	p.values++
	if p.values > limit.Values {
		return nil, limit.ErrValues
	}
	switch token.Kind() {
	case '{':
		v.Kind = Object
		return v, p.children(v, depth+1)
	case '[':
		v.Kind = Array
		return v, p.children(v, depth+1)
	case '0':
		v.Kind, v.Text = Number, token.String()
		return v, checkNumber(v.Text)
	case '"':
		v.Kind = String
	case 'n':
		v.Kind = Null
	default:
		v.Kind = Boolean
	}
	v.Text = token.String()
	return v, nil
}

func checkNumber(text string) error {
	_, exponent, _ := strings.Cut(strings.ToLower(text), "e")
	if len(text) > maxNumberBytes || len(strings.TrimLeft(exponent, "+-0")) > maxExponentDigits {
		return fmt.Errorf("a number has more than %d digits, or more than %d in its exponent", maxNumberBytes, maxExponentDigits)
	}
	return nil
}

func (p *parser) children(parent *Value, depth int) error {
	if depth > limit.Nesting {
		return limit.ErrNesting
	}
	positions := map[string]int{}
	for p.decoder.PeekKind() != '}' && p.decoder.PeekKind() != ']' {
		child, err := p.child(parent.Kind, depth)
		if err != nil {
			return err
		}
		if at, repeated := positions[child.Name]; repeated {
			parent.Children[at] = child
			continue
		}
		if parent.Kind == Object {
			positions[child.Name] = len(parent.Children)
		}
		parent.Children = append(parent.Children, child)
	}
	_, err := p.decoder.ReadToken()
	return err
}

func (p *parser) child(of Kind, depth int) (*Value, error) {
	if of == Array {
		return p.value(depth)
	}
	token, err := p.decoder.ReadToken()
	if err != nil {
		return nil, err
	}
	name := token.String()
	v, err := p.value(depth)
	if err != nil {
		return nil, err
	}
	v.Name = name
	return v, nil
}

// Member returns the member of an object with this name, or nil.
func (v *Value) Member(name string) *Value {
	if v.Kind != Object {
		return nil
	}
	for _, child := range v.Children {
		if child.Name == name {
			return child
		}
	}
	return nil
}

// StringMember returns the member with this name if it is a string.
func (v *Value) StringMember(name string) (string, bool) {
	if member := v.Member(name); member != nil && member.Kind == String {
		return member.Text, true
	}
	return "", false
}

// Walk calls visit for v and everything in it, in the order of the text.
func (v *Value) Walk(visit func(*Value)) {
	visit(v)
	for _, child := range v.Children {
		child.Walk(visit)
	}
}

// Errorf returns an error that begins with the line of v.
func (v *Value) Errorf(format string, args ...any) error {
	return atLine(v.Line, fmt.Errorf(format, args...))
}

// Append appends v as JSON without white space, with the members of objects sorted by name if sorted is set.
func (v *Value) Append(out []byte, sorted bool) []byte {
	switch v.Kind {
	case String:
		return AppendString(out, v.Text)
	case Array:
		return append(v.appendChildren(append(out, '['), sorted), ']')
	case Object:
		return append(v.appendChildren(append(out, '{'), sorted), '}')
	}
	return append(out, v.Text...)
}

func (v *Value) appendChildren(out []byte, sorted bool) []byte {
	children := v.Children
	if sorted && v.Kind == Object {
		children = SortedByName(children)
	}
	for i, child := range children {
		if i > 0 {
			out = append(out, ',')
		}
		if v.Kind == Object {
			out = append(AppendString(out, child.Name), ':')
		}
		out = child.Append(out, sorted)
	}
	return out
}

// SortedByName returns a sorted copy of members.
func SortedByName(members []*Value) []*Value {
	return slices.SortedFunc(slices.Values(members), func(a, b *Value) int { return strings.Compare(a.Name, b.Name) })
}

// AppendString appends s as a JSON string. Bytes that are not UTF-8 become U+FFFD.
func AppendString(out []byte, s string) []byte {
	out, _ = jsontext.AppendQuote(out, s) // the only error reports that replacement
	return out
}

// Any returns v as encoding/json would decode it with UseNumber.
func (v *Value) Any() any {
	switch v.Kind {
	case Boolean:
		return v.Text == "true"
	case Number:
		return json.Number(v.Text)
	case String:
		return v.Text
	case Array:
		items := make([]any, len(v.Children))
		for i, child := range v.Children {
			items[i] = child.Any()
		}
		return items
	case Object:
		members := make(map[string]any, len(v.Children))
		for _, child := range v.Children {
			members[child.Name] = child.Any()
		}
		return members
	}
	return nil
}

// Named is the text of a referenced schema, with the name by which it is referenced.
type Named struct{ Name, Text string }
