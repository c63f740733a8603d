package avro

import (
	"slices"

	"github.com/cpnode/cpnode/registry/format/internal/document"
)

// printer writes a graph as JSON, with the attributes of the specification in a fixed order.
type printer struct {
	defined map[string]*node // the types that are written by name
	sorted  bool
	out     []byte
}

func (p *printer) print(n *node) string {
	p.node(n, "")
	return string(p.out)
}

func (p *printer) raw(s string)    { p.out = append(p.out, s...) }
func (p *printer) string(s string) { p.out = document.AppendString(p.out, s) }

func (p *printer) key(name string) {
	p.raw(",")
	p.string(name)
	p.raw(":")
}

func (p *printer) list(length int, item func(i int)) {
	p.raw("[")
	for i := range length {
		if i > 0 {
			p.raw(",")
		}
		item(i)
	}
	p.raw("]")
}

func (p *printer) node(n *node, namespace string) {
	switch {
	case n.kind == "union":
		p.list(len(n.branches), func(i int) { p.node(n.branches[i], namespace) })
	case n.name != "" && p.defined[n.fullName] != nil && n.namespace == namespace:
		p.string(n.name)
	case n.name != "" && p.defined[n.fullName] != nil:
		p.string(n.fullName)
	case n.name != "":
		p.definition(n, namespace)
	case len(n.source.Children) <= 1:
		p.string(n.kind)
	default:
		p.unnamed(n, namespace)
	}
}

func (p *printer) unnamed(n *node, namespace string) {
	p.raw(`{"type":`)
	p.string(n.kind)
	written := []string{"type"}
	if n.element != nil {
		key := "items"
		if n.kind == "map" {
			key = "values"
		}
		p.key(key)
		p.node(n.element, namespace)
		written = append(written, key)
	}
	p.properties(n.source, written...)
	p.raw("}")
}

func (p *printer) definition(n *node, namespace string) {
	p.defined[n.fullName] = n
	p.raw(`{"type":`)
	p.string(n.source.Member("type").Text)
	p.key("name")
	p.string(n.name)
	if n.namespace != namespace {
		p.key("namespace")
		p.string(n.namespace)
	}
	p.attributes(n.source, "doc")
	if n.kind == "record" {
		p.key("fields")
		p.list(len(n.fields), func(i int) { p.field(n.fields[i], n.namespace) })
	}
	p.attributes(n.source, "symbols", "default", "size")
	p.properties(n.source, "type", "name", "namespace", "doc", "fields", "symbols", "default", "size", "aliases")
	p.aliases(n.aliases)
	p.raw("}")
}

func (p *printer) field(f field, namespace string) {
	p.raw(`{"name":`)
	p.string(f.name)
	p.key("type")
	p.node(f.typ, namespace)
	p.attributes(f.source, "doc")
	if f.defaultValue != nil {
		p.member(f.defaultValue)
	}
	if order, _ := f.source.StringMember("order"); order != "ascending" {
		p.attributes(f.source, "order")
	}
	p.aliases(f.aliases)
	p.properties(f.source, "name", "type", "doc", "default", "order", "aliases")
	p.raw("}")
}

func (p *printer) member(v *document.Value) {
	p.key(v.Name)
	p.out = v.Append(p.out, p.sorted)
}

// attributes writes those of the named members that v has.
func (p *printer) attributes(v *document.Value, names ...string) {
	for _, name := range names {
		if member := v.Member(name); member != nil && member.Kind != document.Null {
			p.member(member)
		}
	}
}

// properties writes the members of v but the named ones.
func (p *printer) properties(v *document.Value, except ...string) {
	members := v.Children
	if p.sorted {
		members = document.SortedByName(members)
	}
	for _, member := range members {
		if !slices.Contains(except, member.Name) {
			p.member(member)
		}
	}
}

func (p *printer) aliases(aliases []string) {
	if len(aliases) == 0 {
		return
	}
	if p.sorted {
		aliases = slices.Sorted(slices.Values(aliases))
	}
	p.key("aliases")
	p.list(len(aliases), func(i int) { p.string(aliases[i]) })
}
