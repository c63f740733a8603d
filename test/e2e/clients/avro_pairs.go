//go:build ignore

// avro_pairs SEED PAIRS prints random pairs of similar Avro schemas, with cpnode's verdict and canonical form.
package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/registry/format"
	"github.com/cpnode/cpnode/test/framework/must"
)

const maxDepth = 3

var primitives = [][2]string{ // with a default
	{"null", "null"}, {"boolean", "true"}, {"int", "1"}, {"long", "2"}, {"float", "1.5"}, {"double", "2.5"},
	{"bytes", `"b"`}, {"string", `"s"`},
}

// generator makes a schema. Each type draws its choices from a seed that its parent gave it, so that two generators
// with one seed differ only where noise has replaced a choice.
type generator struct {
	noise *rand.Rand
	named []string
}

// generated is a type with its name in a union, and a default if one is known.
type generated struct{ text, label, defaultValue string }

func (g *generator) pick(r *rand.Rand, n int) int {
	choice := int(r.Uint32()) % n
	if g.noise.IntN(25) == 0 {
		return g.noise.IntN(n)
	}
	return choice
}

func (g *generator) typ(seed uint64, depth int, inUnion bool) generated {
	r := rand.New(rand.NewPCG(seed, 0))
	switch kind := g.pick(r, 12); {
	case depth == 0 || kind == 0 && depth < maxDepth:
		return g.record(r, depth)
	case kind == 1 && depth < maxDepth:
		return generated{`{"type":"array","items":` + g.typ(r.Uint64(), depth+1, false).text + "}", "array", "[]"}
	case kind == 2 && depth < maxDepth:
		return generated{`{"type":"map","values":` + g.typ(r.Uint64(), depth+1, false).text + "}", "map", "{}"}
	case (kind == 3 || kind == 4) && !inUnion:
		return g.union(r, depth)
	case kind == 5:
		head, name := g.name(r)
		symbols := []string{`"A"`, `"A","B"`, `"B","A","C"`}[g.pick(r, 3)]
		return generated{`{"type":"enum",` + head + `,"symbols":[` + symbols + "]" + g.maybe(r, `,"default":"A"`) + "}", name, `"A"`}
	case kind == 6:
		head, name := g.name(r)
		return generated{fmt.Sprintf(`{"type":"fixed",%s,"size":%d}`, head, 1+g.pick(r, 2)), name, ""}
	case kind == 7:
		name := g.named[g.pick(r, len(g.named))]
		return generated{strconv.Quote(name), name, ""}
	case kind == 8:
		return generated{`{"logicalType":"date","type":"int"}`, "int", "0"}
	}
	p := primitives[g.pick(r, len(primitives))]
	return generated{strconv.Quote(p[0]), p[0], p[1]}
}

func (g *generator) maybe(r *rand.Rand, text string) string { return []string{"", text}[g.pick(r, 2)] }

// name returns the attributes of a named type, and its full name.
func (g *generator) name(r *rand.Rand) (attributes, name string) {
	number := r.IntN(1000)
	name = fmt.Sprintf("%s.%s%d", []string{"a", "b"}[g.pick(r, 2)], []string{"Old", "New"}[g.pick(r, 2)], number)
	g.named = append(g.named, name)
	alias := ""
	if strings.Contains(name, "New") {
		alias = fmt.Sprintf(`,"aliases":["Old%d"]`, number)
	}
	return `"name":` + strconv.Quote(name) + g.maybe(r, alias) + g.maybe(r, `,"x":{"z":1,"y":[]},"doc":"ä"`), name
}

func (g *generator) union(r *rand.Rand, depth int) generated {
	var texts, labels []string
	defaultValue := ""
	for range 1 + g.pick(r, 4) {
		before := len(g.named)
		branch := g.typ(r.Uint64(), depth+1, true)
		if slices.Contains(labels, branch.label) {
			g.named = g.named[:before]
			continue
		}
		if texts == nil {
			defaultValue = branch.defaultValue
		}
		texts, labels = append(texts, branch.text), append(labels, branch.label)
	}
	return generated{"[" + strings.Join(texts, ",") + "]", "", defaultValue}
}

func (g *generator) record(r *rand.Rand, depth int) generated {
	head, name := g.name(r)
	var fields []string
	for i := range 1 + g.pick(r, 4) {
		typ := g.typ(r.Uint64(), depth+1, false)
		attributes := []string{`"name":"old%d"`, `"name":"new%d"`, `"name":"new%d","aliases":["old%[1]d"]`}[g.pick(r, 3)]
		field := fmt.Sprintf("{"+attributes, i) + `,"type":` + typ.text
		if g.pick(r, 2) == 0 && typ.defaultValue != "" {
			field += `,"default":` + typ.defaultValue
		}
		fields = append(fields, field+g.maybe(r, `,"p":true,"order":"ignore"`)+"}")
	}
	return generated{`{"type":"record",` + head + `,"fields":[` + strings.Join(fields, ",") + "]}", name, ""}
}

// schema returns nil if two types happen to have one name.
func schema(seed uint64, noise *rand.Rand) (string, *format.Schema) {
	g := generator{noise: noise}
	text := g.typ(seed, 0, false).text
	slices.Sort(g.named)
	if len(slices.Compact(g.named)) < len(g.named) {
		return "", nil
	}
	return text, must.Get(format.Parse(&format.Source{Text: text}))
}

func main() {
	random := rand.New(rand.NewPCG(must.Get(strconv.ParseUint(os.Args[1], 10, 64)), 0))
	for left := must.Get(strconv.Atoi(os.Args[2])); left > 0; {
		seed := random.Uint64()
		readerText, reader := schema(seed, random)
		writerText, writer := schema(seed, random)
		if reader != nil && writer != nil && readerText != writerText {
			fmt.Printf("%s\t%s\t%t\t%s\n", readerText, writerText, len(reader.Incompatibilities(writer)) == 0, reader.Canonical())
			left--
		}
	}
}
