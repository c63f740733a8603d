package connect

import (
	"encoding/json/v2"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// schema is a Kafka Connect schema as the JsonConverter writes it.
type schema struct {
	Type       string            `json:"type"`
	Name       string            `json:"name"`
	Field      string            `json:"field"`
	Parameters map[string]string `json:"parameters"`
	Fields     []*schema         `json:"fields"`
	Items      *schema           `json:"items"`
	Keys       *schema           `json:"keys"`
	Values     *schema           `json:"values"`
}

// node reads the values of a schema.
type node struct {
	field    string // for messages
	typ      *datum.Type
	children []*node
	ordinals map[string]int // the indexes of a struct's fields, by name
	isPair   bool           // a struct that is written as an array of its key and its value
}

var scalarKinds = map[string]datum.Kind{
	"boolean": datum.Boolean, "int8": datum.Int, "int16": datum.Int, "int32": datum.Int, "int64": datum.Long,
	"float": datum.Float, "double": datum.Double, "string": datum.String, "bytes": datum.Binary,
}

// parseSchema returns the root node for a Kafka Connect schema, or nil if the text is not such a schema. The text is the "schema" member of
// a JsonConverter record.
func parseSchema(text []byte) *node {
	var s schema
	if json.Unmarshal(text, &s) != nil || !s.isValid() {
		return nil
	}
	var b nodeBuilder
	root := b.build(&s, "value")
	root.typ.Name = s.Name
	return root
}

// isValid reports whether the schema and all nested schemas have known types, and each struct's fields have unique, non-empty names.
func (s *schema) isValid() bool {
	if s == nil {
		return false
	}
	switch s.Type {
	case "array":
		return s.Items.isValid()
	case "map":
		return s.Keys.isValid() && s.Values.isValid()
	case "struct":
		names := map[string]bool{}
		for _, f := range s.Fields {
			if !f.isValid() || f.Field == "" || names[f.Field] {
				return false
			}
			names[f.Field] = true
		}
		return s.Fields != nil
	}
	return scalarKinds[s.Type] != 0
}

type nodeBuilder struct{ expansion datum.Expansion[*schema] }

// build returns the node that reads the values of a schema. field names the values in loss messages.
func (b *nodeBuilder) build(s *schema, field string) *node {
	n := &node{field: field, typ: datum.Of(datum.JSON)}
	switch {
	case s.Type == "struct":
		b.buildStruct(n, s)
	case s.Type == "array", s.Type == "map":
		b.buildCollection(n, s)
	case s.Type == "bytes" && s.Name == datum.ConnectDecimal: // a number or a string, so it stays JSON until Reader converts it
		n.typ.Declared = datum.ConnectDigits(func(name string) string { return s.Parameters[name] })
	default:
		n.typ.Kind = scalarKinds[s.Type]
	}
	n.typ.Semantic = datum.SemanticOf(s.Name)
	return n
}

// buildStruct makes n the node for a struct. If the struct exceeds the limits of datum.Expansion, n keeps the type JSON.
func (b *nodeBuilder) buildStruct(n *node, s *schema) {
	if !b.expansion.Enter(s, len(s.Fields)) {
		return
	}
	defer b.expansion.Leave(s)
	n.typ = &datum.Type{Kind: datum.Struct, Name: s.Name}
	n.ordinals = map[string]int{}
	for i, f := range s.Fields {
		child := b.build(f, f.Field)
		n.ordinals[f.Field] = i
		n.children = append(n.children, child)
		n.typ.Fields = append(n.typ.Fields, datum.Field{Name: f.Field, Type: child.typ})
	}
}

// buildCollection builds the node for an array or a map. A map with non-string keys becomes a list of structs, as in the Avro converters.
func (b *nodeBuilder) buildCollection(n *node, s *schema) {
	if !b.expansion.EnterCollection(s) {
		return
	}
	defer b.expansion.LeaveCollection(s)
	switch {
	case s.Type == "array":
		n.children = []*node{b.build(s.Items, n.field)}
		n.typ = datum.ListOf(n.children[0].typ)
	case s.Keys.Type == "string":
		n.children = []*node{b.build(s.Values, n.field)}
		n.typ = datum.MapOf(datum.Of(datum.String), n.children[0].typ)
	default:
		s.Keys.Field = "key"
		s.Values.Field = "value"
		pair := b.build(&schema{Type: "struct", Fields: []*schema{s.Keys, s.Values}}, n.field)
		pair.isPair = true
		n.children = []*node{pair}
		n.typ = datum.ListOf(pair.typ)
	}
}
