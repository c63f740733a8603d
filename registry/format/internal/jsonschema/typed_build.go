package jsonschema

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/registry/format/internal/document"
)

// Reader returns a reader of typed values.
func (s *Schema) Reader() datum.Reader {
	b := typeBuilder{tree: s.tree}
	reader := b.buildRoot(s)
	if !b.hasDecimals {
		return reader
	}
	exact := typeBuilder{tree: s.tree, exactDecimals: true}
	return &decimalReader{reader, exact.buildRoot(s)}
}

func (b *typeBuilder) buildRoot(s *Schema) *typed {
	root := b.build(s.root, "value")
	root.typ.Name = cmp.Or(s.Title(), root.typ.Name)
	return root
}

type typeBuilder struct {
	tree      *document.Value
	expansion datum.Expansion[*subschema]
	// exactDecimals gives Connect's decimals the kind JSON, and hasDecimals says whether there were any.
	exactDecimals, hasDecimals bool
}

// facetsOf returns s and the subschemas that apply with it to every value but null: by references, allOf, or a choice between null
// and one other. It returns nothing if there is a wider choice.
func facetsOf(s *subschema) []*subschema {
	const most = 256
	all := []*subschema{s}
	for i := 0; i < len(all) && i < most; i++ {
		choices := slices.DeleteFunc(slices.Concat(all[i].AnyOf, all[i].OneOf), isOnlyNull)
		if len(choices) > 1 && len(all[i].Properties) == 0 && all[i].Types == nil {
			return nil
		}
		if len(choices) > 1 { // they only constrain what is declared beside them
			choices = nil
		}
		for _, next := range slices.Concat(conjuncts(all[i]), choices) {
			if next != nil && !slices.Contains(all, next) {
				all = append(all, next)
			}
		}
	}
	return all
}

func isOnlyNull(s *subschema) bool {
	return s.Types != nil && slices.Equal(s.Types.ToStrings(), []string{"null"})
}

// typeName returns the one JSON type beside null that the facets allow, or "".
func typeName(facets []*subschema) string {
	for _, s := range facets {
		if s.Types == nil {
			continue
		}
		names := slices.DeleteFunc(s.Types.ToStrings(), func(name string) bool { return name == "null" })
		if slices.Equal(slices.Sorted(slices.Values(names)), []string{"integer", "number"}) {
			return "number"
		}
		if len(names) == 1 {
			return names[0]
		}
	}
	for _, s := range facets {
		switch {
		case s.Types != nil:
		case len(s.Properties) > 0:
			return "object"
		case s.Enum != nil && !slices.ContainsFunc(s.Enum.Values, isNotText):
			return "string"
		}
	}
	return ""
}

func isNotText(value any) bool {
	_, isText := value.(string)
	return !isText && value != nil
}

var scalarKinds = map[string]datum.Kind{"boolean": datum.Boolean, "integer": datum.Long, "number": datum.Double, "string": datum.String}

func (b *typeBuilder) build(s *subschema, name string) *typed {
	t := &typed{name: name, typ: datum.Of(datum.JSON)}
	facets := facetsOf(s)
	switch jsonType := typeName(facets); jsonType {
	case "object":
		b.buildObject(t, facets)
	case "array":
		for _, facet := range facets {
			if first, rest := itemsOf(facet); len(first) == 0 && rest != nil {
				b.buildCollection(t, rest, datum.ListOf)
				break
			}
		}
	case "string":
		t.typ.Kind = b.stringKind(facets)
	default:
		t.typ.Kind = cmp.Or(scalarKinds[jsonType], datum.JSON)
	}
	b.annotate(t.typ, facets)
	return t
}

func (b *typeBuilder) stringKind(facets []*subschema) datum.Kind {
	for _, s := range facets {
		format := ""
		if s.Format != nil {
			format = s.Format.Name
		}
		if source := b.sourceOf(s); source != nil && source.Member("format") != nil { // newer drafts compile no format
			format = source.Member("format").Text
		}
		switch format {
		case "date":
			return datum.Date
		case "date-time":
			return datum.TimestampTZ
		}
	}
	return datum.String
}

func (b *typeBuilder) buildCollection(t *typed, element *subschema, typeOf func(*datum.Type) *datum.Type) {
	if b.expansion.EnterCollection(element) {
		defer b.expansion.LeaveCollection(element)
		t.children = []*typed{b.build(element, t.name)}
		t.typ = typeOf(t.children[0].typ)
	}
}

func (b *typeBuilder) buildObject(t *typed, facets []*subschema) {
	var declaring []*subschema
	var values *subschema
	count := 0
	for _, s := range facets {
		if len(s.Properties) > 0 {
			declaring = append(declaring, s)
			count += len(s.Properties)
		}
		if other := asSchema(s.AdditionalProperties); other != nil && !isBoolean(other) {
			values = other
		}
	}
	if count == 0 {
		if values != nil {
			b.buildCollection(t, values, func(value *datum.Type) *datum.Type { return datum.MapOf(datum.Of(datum.String), value) })
		}
		return
	}
	// The first property stands for the object, which may itself be the element of the collection that is being built.
	definition := declaring[0].Properties[b.propertyNames(declaring[0])[0]]
	if !b.expansion.Enter(definition, count) {
		return
	}
	defer b.expansion.Leave(definition)
	t.typ.Kind = datum.Struct
	t.ordinals = map[string]int{}
	for _, s := range declaring {
		b.addProperties(t, s)
	}
}

func (b *typeBuilder) addProperties(t *typed, s *subschema) {
	for _, name := range b.propertyNames(s) {
		if _, repeated := t.ordinals[name]; !repeated {
			child := b.build(s.Properties[name], name)
			t.ordinals[name] = len(t.children)
			t.children = append(t.children, child)
			t.typ.Fields = append(t.typ.Fields, datum.Field{Name: name, Type: child.typ})
		}
	}
}

// propertyNames are in the order of the schema's text. Those of a referenced document are sorted.
func (b *typeBuilder) propertyNames(s *subschema) []string {
	position := map[string]int{}
	if source := b.sourceOf(s); source != nil && source.Member("properties") != nil {
		for i, property := range source.Member("properties").Children {
			position[property.Name] = i
		}
	}
	return slices.SortedFunc(maps.Keys(s.Properties), func(x, y string) int { return cmp.Or(position[x]-position[y], cmp.Compare(x, y)) })
}

// sourceOf returns the text of a subschema, or nil if that is in a referenced document.
func (b *typeBuilder) sourceOf(s *subschema) *document.Value {
	pointer, isOwn := strings.CutPrefix(s.Location, rootURL+"#")
	if !isOwn {
		return nil
	}
	v := b.tree
	for _, token := range strings.Split(pointer, "/")[1:] {
		token, _ = url.PathUnescape(token)
		index, err := strconv.Atoi(token)
		if v.Kind == document.Array && err == nil && index >= 0 && index < len(v.Children) {
			v = v.Children[index]
		} else {
			v = v.Member(strings.NewReplacer("~1", "/", "~0", "~").Replace(token))
		}
		if v == nil {
			break
		}
	}
	return v
}
