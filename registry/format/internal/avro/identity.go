package avro

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/registry/format/internal/document"
)

// reserved are the attributes of any type. Java's parser drops those that do not apply to the type that has them.
var reserved = []string{"type", "name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values"}

// Identity returns a text that two schemas share if Java's parser reads them as the same. Clients send what that parser
// prints, so the text has nothing that it drops or respells. The types of references are written out.
// The order of properties never counts, so normalizing changes nothing.
func (s *Schema) Identity(bool) []byte {
	w := identityWriter{written: map[*node]bool{}}
	w.node(s.root)
	return w.out
}

type identityWriter struct {
	written map[*node]bool
	out     []byte
}

func (w *identityWriter) words(words ...string) {
	w.out = append(w.out, '[')
	for _, word := range words {
		w.out = document.AppendString(w.out, word)
	}
	w.out = append(w.out, ']')
}

func (w *identityWriter) node(n *node) {
	w.words(n.kind, n.fullName)
	if w.written[n] {
		return
	}
	w.written[n] = true
	w.out = append(w.out, '(')
	if n.name != "" {
		w.definition(n)
	}
	if n.element != nil {
		w.node(n.element)
	}
	for _, branch := range n.branches {
		w.node(branch)
	}
	if n.source.Kind == document.Object {
		w.properties(n.source, reserved...)
	}
	w.out = append(w.out, ')')
}

func (w *identityWriter) definition(n *node) {
	var aliases []string
	for _, alias := range n.aliases {
		aliases = append(aliases, qualify(strings.TrimPrefix(alias, "."), n.namespace)) // Java prints ".A" as "A"
	}
	w.description(n.source, aliases)
	w.words(strconv.Itoa(n.size))
	w.words(n.symbols...)
	for _, f := range n.fields {
		order, _ := f.source.StringMember("order")
		w.words(f.name, strings.TrimPrefix(strings.ToLower(order), "ascending"))
		w.description(f.source, f.aliases)
		w.node(f.typ)
		if f.defaultValue != nil {
			w.value(numericDefault(f))
		}
		w.properties(f.source, "name", "type", "doc", "default", "order", "aliases")
	}
	w.words()
}

func (w *identityWriter) description(v *document.Value, aliases []string) {
	w.words(slices.Compact(slices.Sorted(slices.Values(aliases)))...)
	if doc, ok := v.StringMember("doc"); ok {
		w.words("doc", doc)
	}
}

func (w *identityWriter) properties(v *document.Value, except ...string) {
	kind, _ := v.StringMember("type")
	for _, member := range document.SortedByName(v.Children) {
		// The canonical text drops a named type's default of null, and Java any of an enum that is no symbol.
		isVoid := slices.Contains(namedKinds, kind) && member.Kind == document.Null || kind == "enum" && member.Kind != document.String
		noDefault := member.Name == "default" && isVoid
		if !noDefault && !slices.Contains(except, member.Name) {
			w.words(member.Name)
			w.value(member)
		}
	}
}

func (w *identityWriter) value(v *document.Value) {
	w.out = append(v.Respelled(asJavaReads).Append(append(w.out, '='), true), ';')
}

// numericDefault returns a field's default, as a number if it is one in quotes.
func numericDefault(f field) *document.Value {
	number, ok := quotedFloat(f)
	if !ok || math.IsNaN(number) || math.IsInf(number, 0) {
		return f.defaultValue
	}
	return &document.Value{Kind: document.Number, Text: strconv.FormatFloat(number, 'e', -1, 64)}
}

// asJavaReads keeps an integer exact, and rounds any other number to a double.
func asJavaReads(text string) string {
	if number, err := strconv.ParseFloat(text, 64); err == nil && strings.ContainsAny(text, ".eE") {
		if number == 0 && math.Signbit(number) {
			return "-0"
		}
		text = strconv.FormatFloat(number, 'e', -1, 64)
	}
	return document.ExactNumber(text)
}
