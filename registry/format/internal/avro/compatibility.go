package avro

import (
	"slices"

	"github.com/cpnode/cpnode/registry/format/internal/compare"
)

// promotions lists, for a reader's type, the other types of a writer that it reads.
var promotions = map[string][]string{
	"long":   {"int"},
	"float":  {"int", "long"},
	"double": {"int", "long", "float"},
	"bytes":  {"string"},
	"string": {"bytes"},
}

// Incompatibilities applies "Schema Resolution" of the Avro specification. Like Java's SchemaCompatibility, it ignores
// logical types.
func (s *Schema) Incompatibilities(writer *Schema) []string {
	var c comparison
	return c.Report(c.compare(s.root, writer.root))
}

type comparison struct{ compare.Pairs[*node] }

func (c *comparison) compare(reader, writer *node) compare.Problems {
	return c.Compare(reader, writer, c.check)
}

func (c *comparison) check(reader, writer *node) (problems compare.Problems) {
	if !c.Spend(len(reader.fields) + len(reader.aliases) + len(writer.symbols)) {
		return nil
	}
	switch {
	case writer.kind == "union":
		for _, branch := range writer.branches {
			problems.Add("", c.compare(reader, branch))
		}
	case reader.kind == "union":
		return c.anyBranch(reader, writer)
	case !matches(reader, writer):
		return compare.Problemf("the reader's type %s cannot read the writer's type %s", reader.label(), writer.label())
	case reader.element != nil:
		problems.Add("[]", c.compare(reader.element, writer.element))
	case reader.size != writer.size:
		return compare.Problemf("fixed %s has %d bytes for the reader and %d for the writer", reader.name, reader.size, writer.size)
	case reader.kind == "enum":
		return missingSymbols(reader, writer)
	case reader.kind == "record":
		return c.fields(reader, writer)
	}
	return problems
}

// matches compares the kinds and the names of two types that are not unions.
func matches(reader, writer *node) bool {
	if reader.kind != writer.kind {
		return slices.Contains(promotions[reader.kind], writer.kind)
	}
	return reader.name == writer.name ||
		slices.ContainsFunc(reader.aliases, func(alias string) bool { return qualify(alias, reader.namespace) == writer.fullName })
}

func (c *comparison) anyBranch(reader, writer *node) compare.Problems {
	var closest compare.Problems
	for _, branch := range reader.branches {
		if !c.Spend(1 + len(branch.aliases)) {
			return nil
		}
		if !matches(branch, writer) {
			continue
		}
		closest = c.compare(branch, writer)
		if len(closest) == 0 {
			return nil
		}
	}
	if closest != nil {
		return closest
	}
	return compare.Problemf("the reader's union is missing the writer's type %s", writer.label())
}

func missingSymbols(reader, writer *node) (problems compare.Problems) {
	if _, hasDefault := reader.source.StringMember("default"); hasDefault {
		return nil
	}
	for _, symbol := range writer.symbols {
		if _, ok := reader.ordinals[symbol]; !ok {
			problems.Addf("", "the reader's enum %s is missing the symbol %s, and has no default", reader.name, symbol)
		}
	}
	return problems
}

func (c *comparison) fields(reader, writer *node) (problems compare.Problems) {
	for _, f := range reader.fields {
		c.Spend(len(f.aliases))
		if written := writer.fieldFor(f); written != nil {
			problems.Add(f.name, c.compare(f.typ, written))
		} else if f.defaultValue == nil {
			problems.Addf(f.name, "the writer does not have this field, and the reader has no default for it")
		}
	}
	return problems
}

// fieldFor returns the type of the field that a reader's field reads, or nil.
func (n *node) fieldFor(f field) *node {
	for _, name := range append([]string{f.name}, f.aliases...) {
		if i, ok := n.ordinals[name]; ok {
			return n.fields[i].typ
		}
	}
	return nil
}
