package jsonschema

import (
	"encoding/json"
	"slices"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/cpnode/cpnode/registry/format/internal/compare"
)

var (
	anything = &subschema{Bool: new(true)}
	nothing  = &subschema{Bool: new(false)}
	allTypes = []string{"null", "boolean", "number", "string", "array", "object"}
)

// Incompatibilities returns why a value that is valid for writer may be invalid for s. It compares keyword by keyword,
// and reports what it cannot prove. As in Confluent's registry, a new required property with a default is compatible,
// oneOf is compared like anyOf, and format is ignored. With lenient, only the properties that both schemas declare are compared.
func (s *Schema) Incompatibilities(writer *Schema, lenient bool) []string {
	c := comparison{parts: map[*subschema][]*subschema{}, lenient: lenient}
	return c.Report(c.compare(s.root, writer.root))
}

type comparison struct {
	compare.Pairs[*subschema]
	parts   map[*subschema][]*subschema
	lenient bool
}

// compare takes nil for a schema that is absent, and so allows anything.
func (c *comparison) compare(reader, writer *subschema) compare.Problems {
	return c.Compare(resolve(reader), resolve(writer), c.check)
}

// resolve follows references that have no other effect.
func resolve(s *subschema) *subschema {
	const maxHops = 100 // references may form a cycle
	for range maxHops {
		if s == nil || s.Ref == nil || s.DraftVersion >= 2019 {
			break
		}
		s = s.Ref
	}
	if s == nil {
		return anything
	}
	return s
}

func isNothing(s *subschema) bool { return s != nil && s.Bool != nil && !*s.Bool }

// conjuncts returns the other schemas that a value of s must satisfy.
func conjuncts(s *subschema) []*subschema {
	all := slices.Clone(s.AllOf)
	if s.DynamicRef != nil {
		all = append(all, s.DynamicRef.Ref)
	}
	return slices.DeleteFunc(append(all, s.Ref, s.RecursiveRef), func(s *subschema) bool { return s == nil })
}

func (c *comparison) check(reader, writer *subschema) compare.Problems {
	switch {
	case reader == anything || isNothing(writer):
		return nil
	case isNothing(reader):
		return compare.Problemf("the reader allows no value here, and the writer does")
	}
	problems := c.whole(reader, writer)
	if len(problems) == 0 {
		return nil
	}
	// The writer is within each of its conjuncts, and within the union of its alternatives.
	for _, conjunct := range conjuncts(writer) {
		found := c.compare(reader, conjunct)
		if len(found) == 0 {
			return nil
		}
		if writer.Types == nil && len(reader.AllOf) == 0 {
			problems = found
		}
	}
	for _, alternatives := range [][]*subschema{writer.AnyOf, writer.OneOf, c.byType(writer)} {
		if len(alternatives) == 0 {
			continue
		}
		var found compare.Problems
		for _, alternative := range alternatives {
			found.Add("", c.compare(reader, alternative))
		}
		if len(found) == 0 || writer.Types == nil {
			return found
		}
	}
	return problems
}

// byType splits a schema with several types into one for each, so that each can find its alternative in a reader.
func (c *comparison) byType(s *subschema) []*subschema {
	if s.Types == nil || len(s.Types.ToStrings()) < 2 || c.parts[s] != nil {
		return c.parts[s]
	}
	for _, name := range s.Types.ToStrings() {
		part := *s
		part.Types = new(library.Types)
		part.Types.Add(name)
		c.parts[s] = append(c.parts[s], &part)
	}
	return c.parts[s]
}

// whole checks all that the reader demands against the writer as it stands.
func (c *comparison) whole(reader, writer *subschema) compare.Problems {
	problems := c.keywords(reader, writer)
	for _, conjunct := range conjuncts(reader) {
		problems.Add("", c.compare(conjunct, writer))
	}
	problems.Add("", c.union(reader.AnyOf, writer))
	problems.Add("", c.union(reader.OneOf, writer))
	if reader.Not != nil && (writer.Not == nil || len(c.compare(writer.Not, reader.Not)) > 0) {
		problems.Addf("", `the reader's "not" excludes more than the writer's`)
	}
	if reader.If != nil {
		then, otherwise := writer, writer
		if writer.If != nil && len(c.compare(reader.If, writer.If))+len(c.compare(writer.If, reader.If)) == 0 {
			then, otherwise = writer.Then, writer.Else
		}
		problems.Add("", c.compare(reader.Then, then))
		problems.Add("", c.compare(reader.Else, otherwise))
	}
	return problems
}

// union checks the alternatives of a reader against the writer, or else against each of the writer's own. Those may stand
// beside its other keywords, as in "these properties, and one of them is required".
func (c *comparison) union(alternatives []*subschema, writer *subschema) compare.Problems {
	problems := c.anyAlternative(alternatives, writer)
	isLeftOut := func(written *subschema) bool { return len(c.anyAlternative(alternatives, written)) > 0 }
	for _, written := range [][]*subschema{writer.AnyOf, writer.OneOf} {
		if len(problems) > 0 && len(written) > 0 && !slices.ContainsFunc(written, isLeftOut) {
			return nil
		}
	}
	return problems
}

func (c *comparison) anyAlternative(alternatives []*subschema, writer *subschema) compare.Problems {
	var closest compare.Problems
	for _, alternative := range alternatives {
		found := c.compare(alternative, writer)
		if len(found) == 0 {
			return nil
		}
		if closest == nil || closest[0].Path == "" && found[0].Path != "" {
			closest = found
		}
	}
	if len(closest) > 0 && closest[0].Path == "" {
		return compare.Problemf("no alternative of the reader accepts the writer's values, as in: %.300s", closest[0].Text)
	}
	return closest
}

// keywords checks the keywords that do not combine schemas.
func (c *comparison) keywords(reader, writer *subschema) (problems compare.Problems) {
	written := c.typesOf(writer)
	for _, name := range written {
		if !allowsType(reader, name) {
			return compare.Problemf("the writer allows the type %s, and the reader does not", name)
		}
	}
	problems.Add("", c.enum(reader, writer))
	for _, name := range written {
		switch name {
		case "number", "integer":
			problems.Add("", numbers(reader, writer))
		case "string":
			problems.Add("", stringKeywords(reader, writer))
		case "array":
			problems.Add("", c.arrays(reader, writer))
		case "object":
			problems.Add("", c.objects(reader, writer))
		}
	}
	return problems
}

func allowsType(s *subschema, name string) bool {
	if s.Types == nil {
		return true
	}
	types := s.Types.ToStrings()
	return slices.Contains(types, name) || name == "integer" && slices.Contains(types, "number")
}

func (c *comparison) typesOf(s *subschema) []string {
	values := valuesOf(s)
	switch {
	case s.Types != nil:
		return s.Types.ToStrings()
	case values == nil || !c.Spend(len(values)):
		return allTypes
	}
	var types []string
	for _, value := range values {
		if name := typeOf(value); !slices.Contains(types, name) {
			types = append(types, name)
		}
	}
	return types
}

func typeOf(value any) string {
	switch value := value.(type) {
	case bool:
		return "boolean"
	case string:
		return "string"
	case []any:
		return "array"
	case map[string]any:
		return "object"
	case json.Number:
		if _, err := value.Int64(); err == nil {
			return "integer"
		}
		return "number"
	}
	return "null"
}

// valuesOf returns the only values that s allows, or nil if it does not list them.
func valuesOf(s *subschema) []any {
	switch {
	case s.Const != nil:
		return []any{*s.Const}
	case s.Enum != nil:
		return s.Enum.Values
	}
	return nil
}

func (c *comparison) enum(reader, writer *subschema) (problems compare.Problems) {
	read, written := valuesOf(reader), valuesOf(writer)
	if read == nil || !c.Spend(0) {
		return nil
	}
	if written == nil {
		return compare.Problemf("the reader allows only the values that it lists, and the writer lists none")
	}
	allowed := map[string]bool{}
	for _, value := range read {
		allowed[c.text(value)] = true
	}
	for _, value := range written {
		if text := c.text(value); !allowed[text] {
			problems.Addf("", "the reader's enum is missing the value %.100s", text)
		}
	}
	return problems
}

func (c *comparison) text(value any) string {
	text, _ := json.Marshal(value) // it was JSON
	c.Spend(1 + len(text)/64)
	return string(text)
}
