package jsonschema

import (
	"cmp"
	"fmt"
	"maps"
	"math/big"
	"slices"

	"github.com/cpnode/cpnode/registry/format/internal/compare"
)

const stricter = "the reader's %s is stricter than the writer's"

// counts compares a pair of keywords such as minLength and maxLength.
func counts(suffix string, readerMin, writerMin, readerMax, writerMax *int) (problems compare.Problems) {
	if readerMin != nil && *readerMin > 0 && (writerMin == nil || *writerMin < *readerMin) {
		problems.Addf("", stricter, "min"+suffix)
	}
	if readerMax != nil && (writerMax == nil || *writerMax > *readerMax) {
		problems.Addf("", stricter, "max"+suffix)
	}
	return problems
}

func stringKeywords(reader, writer *subschema) compare.Problems {
	problems := counts("Length", reader.MinLength, writer.MinLength, reader.MaxLength, writer.MaxLength)
	if reader.Pattern != nil && (writer.Pattern == nil || writer.Pattern.String() != reader.Pattern.String()) {
		problems.Addf("", "the reader has the pattern %.100q, and the writer does not", reader.Pattern)
	}
	return problems
}

func numbers(reader, writer *subschema) (problems compare.Problems) {
	// within reports whether a writer's bound is at least margin steps of Cmp inside a reader's.
	within := func(read, written *big.Rat, sign, margin int) bool {
		return written != nil && read.Cmp(written)*sign >= margin
	}
	check := func(keyword string, bound, inclusive, exclusive *big.Rat, sign, margin int) {
		if bound != nil && !within(bound, inclusive, sign, margin) && !within(bound, exclusive, sign, 0) {
			problems.Addf("", stricter, keyword)
		}
	}
	check("maximum", reader.Maximum, writer.Maximum, writer.ExclusiveMaximum, 1, 0)
	check("exclusiveMaximum", reader.ExclusiveMaximum, writer.Maximum, writer.ExclusiveMaximum, 1, 1)
	check("minimum", reader.Minimum, writer.Minimum, writer.ExclusiveMinimum, -1, 0)
	check("exclusiveMinimum", reader.ExclusiveMinimum, writer.Minimum, writer.ExclusiveMinimum, -1, 1)
	if reader.MultipleOf != nil && (writer.MultipleOf == nil || !new(big.Rat).Quo(writer.MultipleOf, reader.MultipleOf).IsInt()) {
		problems.Addf("", stricter, "multipleOf")
	}
	return problems
}

// asSchema converts a keyword that is absent, a boolean or a schema.
func asSchema(keyword any) *subschema {
	if keyword == false {
		return nothing
	}
	s, _ := keyword.(*subschema)
	return s
}

// itemsOf returns the schemas of an array's first items and of the rest, in the keywords of any draft.
func itemsOf(s *subschema) (first []*subschema, rest *subschema) {
	if tuple, ok := s.Items.([]*subschema); ok {
		return tuple, asSchema(s.AdditionalItems)
	}
	return s.PrefixItems, cmp.Or(asSchema(s.Items), s.Items2020)
}

func itemAt(first []*subschema, rest *subschema, i int) *subschema {
	if i < len(first) {
		return first[i]
	}
	return rest
}

func (c *comparison) arrays(reader, writer *subschema) compare.Problems {
	problems := counts("Items", reader.MinItems, writer.MinItems, reader.MaxItems, writer.MaxItems)
	if reader.UniqueItems && !writer.UniqueItems {
		problems.Addf("", stricter, "uniqueItems")
	}
	if reader.Contains != nil {
		readMin, writtenMin := cmp.Or(reader.MinContains, new(1)), cmp.Or(writer.MinContains, new(1))
		problems.Add("", counts("Contains", readMin, writtenMin, reader.MaxContains, writer.MaxContains))
		if writer.Contains == nil || len(c.compare(reader.Contains, writer.Contains)) > 0 {
			problems.Addf("", stricter, "contains")
		}
	}
	readFirst, readRest := c.items(reader)
	writtenFirst, writtenRest := c.items(writer)
	for i := 0; i < max(len(readFirst), len(writtenFirst)) && c.Spend(1); i++ {
		problems.Add(fmt.Sprintf("[%d]", i), c.compare(itemAt(readFirst, readRest, i), itemAt(writtenFirst, writtenRest, i)))
	}
	problems.Add("[]", c.compare(readRest, writtenRest))
	return problems
}

func (c *comparison) objects(reader, writer *subschema) compare.Problems {
	size := len(reader.Properties) + len(writer.Properties) + len(reader.Required) + len(writer.Required)
	if !c.Spend(size + len(reader.PatternProperties) + len(writer.PatternProperties)) {
		return nil
	}
	problems := counts("Properties", reader.MinProperties, writer.MinProperties, reader.MaxProperties, writer.MaxProperties)
	for _, name := range missing(reader.Required, writer.Required) {
		if property := reader.Properties[name]; property == nil || property.Default == nil {
			problems.Addf(name, "the reader requires this property and has no default for it, and the writer does not require it")
		}
	}
	names := append(c.propertyNames(reader), c.propertyNames(writer)...)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if !c.lenient || reader.Properties[name] != nil && writer.Properties[name] != nil {
			problems.Add(name, c.property(reader, writer, name))
		}
	}
	if !c.lenient {
		problems.Add("", c.otherProperties(reader, writer))
	}
	problems.Add("", c.dependencies(reader, writer))
	if len(c.compare(reader.PropertyNames, writer.PropertyNames)) > 0 {
		problems.Addf("", stricter, "propertyNames")
	}
	return problems
}

// missing returns the names of wanted that are not in present.
func missing(wanted, present []string) []string {
	sorted := slices.Sorted(slices.Values(present))
	return slices.DeleteFunc(slices.Clone(wanted), func(name string) bool {
		_, found := slices.BinarySearch(sorted, name)
		return found
	})
}

// schemasFor returns the schemas of s that apply to a property. There is at least one.
func (c *comparison) schemasFor(s *subschema, name string) []*subschema {
	var all []*subschema
	if property := s.Properties[name]; property != nil {
		all = append(all, property)
	}
	for expression, property := range s.PatternProperties {
		p := expression.(*pattern)
		if !c.Spend(p.cost(name)) {
			break
		}
		if p.matches(name) {
			all = append(all, property)
		}
	}
	if all == nil {
		return []*subschema{c.inherited(s, name)}
	}
	return all
}

func (c *comparison) property(reader, writer *subschema, name string) (problems compare.Problems) {
	written := c.schemasFor(writer, name)
	for _, read := range c.schemasFor(reader, name) {
		if slices.ContainsFunc(written, func(w *subschema) bool { return len(c.compare(read, w)) == 0 }) {
			continue
		}
		switch {
		case written[0] == nil:
			problems.Addf("", `the reader adds this property, and the writer's open content model allows any value for it; `+
				`properties can be added only to a schema with "additionalProperties": false`)
		case isNothing(read) && reader.Properties[name] == nil:
			problems.Addf("", "the writer has this property, and the reader's closed content model does not allow it")
		default:
			problems.Add("", c.compare(read, written[0]))
		}
	}
	return problems
}

func byPattern(s *subschema) map[string]*subschema {
	properties := map[string]*subschema{}
	for expression, property := range s.PatternProperties {
		properties[expression.String()] = property
	}
	return properties
}

// otherProperties compares the properties that neither schema names. Different patterns are taken not to overlap.
func (c *comparison) otherProperties(reader, writer *subschema) (problems compare.Problems) {
	read, written := byPattern(reader), byPattern(writer)
	expressions := slices.AppendSeq(slices.Collect(maps.Keys(read)), maps.Keys(written))
	slices.Sort(expressions)
	otherRead, otherWritten := c.additional(reader), c.additional(writer)
	for _, e := range slices.Compact(expressions) {
		problems.Add("/"+e+"/", c.compare(cmp.Or(read[e], otherRead), cmp.Or(written[e], otherWritten)))
	}
	problems.Add("additionalProperties", c.compare(otherRead, otherWritten))
	return problems
}

// dependenciesOf returns what the presence of a property demands, in the keywords of any draft.
func dependenciesOf(s *subschema) (names map[string][]string, schemas map[string]*subschema) {
	names, schemas = map[string][]string{}, map[string]*subschema{}
	maps.Copy(names, s.DependentRequired)
	maps.Copy(schemas, s.DependentSchemas)
	for name, dependency := range s.Dependencies {
		if list, ok := dependency.([]string); ok {
			names[name] = list
		} else {
			schemas[name] = asSchema(dependency)
		}
	}
	return names, schemas
}

func (c *comparison) dependencies(reader, writer *subschema) (problems compare.Problems) {
	readNames, readSchemas := dependenciesOf(reader)
	writtenNames, writtenSchemas := dependenciesOf(writer)
	c.Spend(len(readNames) + len(writtenNames) + len(writtenSchemas))
	for _, name := range slices.Sorted(maps.Keys(readNames)) {
		c.Spend(len(readNames[name]) + len(writtenNames[name]))
		for _, other := range missing(readNames[name], writtenNames[name]) {
			problems.Addf(name, "with this property the reader requires %s, and the writer does not", other)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(readSchemas)) {
		if len(c.compare(readSchemas[name], writtenSchemas[name])) > 0 {
			problems.Addf(name, stricter, "dependent schema")
		}
	}
	return problems
}
