package protobuf

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/bufbuild/protocompile/ast"
	"google.golang.org/protobuf/types/descriptorpb"
)

// option is an option, or a field of one, as its text has it. Its declaration may be unknown.
type option struct {
	name   string
	scalar string   // empty for a message
	fields []option // of a message; a list is a field that repeats
	listed bool     // it was written in a list
}

type optionsProto interface {
	GetUninterpretedOption() []*descriptorpb.UninterpretedOption
}

// options returns the texts "name = value" of an element's options.
func (w *writer) options(of optionsProto) (texts []string) {
	var all []option
	for _, o := range of.GetUninterpretedOption() {
		all = append(all, w.option(o)...)
	}
	if w.normalize {
		all = merged(all, func(o option) bool { return o.scalar == "" })
	}
	if w.normalize || w.identity { // Java moves "default" and "json_name"
		sortByName(all)
	}
	for _, o := range all {
		if w.identity && o.name == "default" && o.scalar != `""` { // Java quotes it by the field's type
			o.scalar = strings.Trim(o.scalar, `"`)
		}
		texts = append(texts, o.name+" = "+w.value(o))
	}
	return texts
}

func (w *writer) option(o *descriptorpb.UninterpretedOption) []option {
	var path []string
	for _, part := range o.Name {
		if part.GetIsExtension() {
			path = append(path, "("+strings.TrimPrefix(part.GetNamePart(), ".")+")")
		} else {
			path = append(path, part.GetNamePart())
		}
	}
	if w.parsed == nil {
		return []option{{name: strings.Join(path, "."), scalar: o.GetIdentifierValue()}}
	}
	value := w.parsed.OptionNode(o).GetValue()
	if !w.normalize || len(path) == 1 || strings.Contains(strings.Join(path[1:], ""), "(") {
		return w.read(strings.Join(path, "."), value)
	}
	nested := w.read(path[len(path)-1], value) // "(a).b = 1" is "(a) = { b: 1 }"
	for _, name := range slices.Backward(path[:len(path)-1]) {
		nested = []option{{name: name, fields: nested}}
	}
	return nested
}

func (w *writer) read(name string, node ast.ValueNode) (values []option) {
	o := option{name: name}
	switch value := node.Value().(type) {
	case []ast.ValueNode:
		for _, item := range value {
			values = append(values, w.read(name, item)...)
		}
		for i := range values {
			values[i].listed = true
		}
		return values
	case []*ast.MessageFieldNode:
		for _, f := range value {
			o.fields = append(o.fields, w.read(f.Name.Value(), f.Val)...)
		}
	case string:
		if w.identity {
			value = asJavaReads(value)
		}
		o.scalar = quote(value)
	case float64:
		o.scalar = floatText(value)
	default:
		o.scalar = fmt.Sprint(value)
	}
	return []option{o}
}

func floatText(f float64) string {
	if f == math.Trunc(f) && math.Abs(f) < math.MaxInt64 {
		return strconv.FormatInt(int64(f), 10)
	}
	return strings.ToLower(strings.ReplaceAll(strconv.FormatFloat(f, 'g', -1, 64), "+", "")) // Java cannot read a plus
}

// merged joins the messages of one name that may be joined: "(a).b = 1, (a).c = 2" sets two fields of one option.
func merged(all []option, may func(option) bool) (joined []option) {
	places := map[string]int{}
	for _, o := range all {
		if at, found := places[o.name]; found && may(o) {
			joined[at].fields = append(joined[at].fields, o.fields...)
			continue
		}
		if may(o) {
			places[o.name] = len(joined)
		}
		joined = append(joined, o)
	}
	return joined
}

func sortByName(all []option) {
	slices.SortStableFunc(all, func(a, b option) int { return strings.Compare(a.name, b.name) })
}

func (w *writer) value(o option) string {
	if o.scalar != "" {
		return o.scalar
	}
	if w.normalize || w.identity {
		sortByName(o.fields)
	}
	var names []string
	values, listed := map[string][]string{}, map[string]bool{}
	for _, f := range o.fields {
		if values[f.name] == nil {
			names = append(names, f.name)
		}
		values[f.name] = append(values[f.name], w.value(f))
		listed[f.name] = len(values[f.name]) > 1 || f.listed && !w.identity && !w.normalize // as Confluent normalizes a list of one
	}
	for i, name := range names {
		if w.normalize && strings.HasPrefix(values[name][0], "{ key: ") { // the entries of a map
			slices.Sort(values[name])
		}
		text := strings.Join(values[name], ", ")
		if listed[name] {
			text = "[" + text + "]"
		}
		names[i] = name + ": " + text
	}
	return "{ " + strings.Join(names, ", ") + " }"
}

// quote uses only the escapes that Java reads.
func quote(s string) string {
	out := []byte{'"'}
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		switch {
		case r == '"' || r == '\\':
			out = append(out, '\\', s[0])
		case r == '\n':
			out = append(out, `\n`...)
		case r < ' ' || r == utf8.RuneError && size == 1:
			out = fmt.Appendf(out, `\%03o`, s[0])
		default:
			out = append(out, s[:size]...)
		}
		s = s[size:]
	}
	return string(append(out, '"'))
}

// asJavaReads maps a string and Java's reprint of it to the same. Java takes an escaped byte for a character of Latin-1,
// and "\u00A0", which the canonical text has for what is not printable, for "u00A0".
func asJavaReads(s string) string {
	runes := decodeOrLatin1([]byte(s))
	for !slices.ContainsFunc(runes, func(r rune) bool { return r > unicode.MaxLatin1 }) {
		bytes := make([]byte, len(runes))
		for i, r := range runes {
			bytes[i] = byte(r)
		}
		runes = decodeOrLatin1(bytes)
		if len(runes) == len(bytes) {
			break
		}
	}
	var out []byte
	for _, r := range runes {
		switch {
		case r < utf8.RuneSelf || unicode.IsPrint(r):
			out = utf8.AppendRune(out, r)
		case r > math.MaxUint16:
			out = fmt.Appendf(out, "U%08X", r)
		default:
			out = fmt.Appendf(out, "u%04X", r)
		}
	}
	return string(out)
}

func decodeOrLatin1(b []byte) (runes []rune) {
	for len(b) > 0 {
		r, size := utf8.DecodeRune(b)
		if size == 1 {
			r = rune(b[0])
		}
		runes, b = append(runes, r), b[size:]
	}
	return runes
}
