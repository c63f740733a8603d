package jsonschema

import (
	"cmp"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/registry/format/internal/document"
)

// decimalReader is the reader of a schema that has one of Connect's decimals.
type decimalReader struct {
	*typed
	exact *typed
}

var _ datum.Approximate = (*decimalReader)(nil)

func (r *decimalReader) Exact() datum.Reader { return r.exact }

// annotate sets a type's name and semantic. Confluent's converter writes the name of a Connect schema as the title.
func (b *typeBuilder) annotate(t *datum.Type, facets []*subschema) {
	for _, s := range facets {
		source := b.sourceOf(s)
		if source == nil || t.Semantic != "" {
			continue
		}
		title, _ := source.StringMember("title")
		connectType, _ := source.StringMember("connect.type")
		t.Semantic = datum.SemanticOf(title)
		switch {
		case t.Kind == datum.Struct:
			t.Name = cmp.Or(t.Name, title)
		case t.Kind == datum.Double && title == datum.ConnectDecimal:
			b.annotateDecimal(t, source)
		case t.Kind == datum.String && connectType == "bytes":
			t.Semantic = datum.Base64
			if title == datum.ConnectDecimal {
				t.Declared = digitsOf(source)
			}
		}
	}
}

func (b *typeBuilder) annotateDecimal(t *datum.Type, source *document.Value) {
	b.hasDecimals = true
	if b.exactDecimals {
		t.Kind = datum.JSON
	}
	t.Declared = digitsOf(source)
}

// digitsOf returns nil for a decimal without a scale.
func digitsOf(source *document.Value) *datum.Digits {
	parameters := source.Member("connect.parameters")
	if parameters == nil {
		return nil
	}
	return datum.ConnectDigits(func(name string) string {
		value, _ := parameters.StringMember(name)
		return value
	})
}
