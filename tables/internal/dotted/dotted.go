// Package dotted lets the two forms of a nested field share a column: the dotted name, as in {"log.level": 3}, and the nested object, as in
// {"log": {"level": 3}}. The form that arrives first gets the column, and a reader moves the values of the other form there.
//
// A scope is a record or an element of a list. A leaf is a field within a scope that is not a struct. Values move only within a scope.
package dotted

import (
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/declared"
)

// Key returns the same key for all forms and spellings of a path, whose names are joined with dots.
func Key(path string) string {
	names := strings.Split(path, ".")
	for i := range names {
		names[i] = declared.SpellingKey(names[i])
	}
	return strings.Join(names, ".")
}

// Reader returns a reader whose fields have the forms that they have in known, the type of a table's columns. The result is inner if no
// field moves. Two forms in inner's type are different fields, unless areAlternatives promises that no record has both.
func Reader(inner datum.Reader, known *datum.Type, areAlternatives bool) datum.Reader {
	if !hasDots(inner.Type()) && !hasDots(known) {
		return inner
	}
	root := planScope(inner.Type(), known, areAlternatives)
	if root == nil {
		return inner
	}
	return &reader{inner, root}
}

func hasDots(t *datum.Type) bool {
	return slices.ContainsFunc(t.Fields, func(f datum.Field) bool { return strings.Contains(f.Name, ".") || hasDots(f.Type) })
}

type reader struct {
	inner datum.Reader
	root  *part
}

func (r *reader) Type() *datum.Type { return r.root.Type }

// Read decodes a record with the inner reader, and moves the values.
func (r *reader) Read(record []byte, a *datum.Arena) (datum.Value, error) {
	v, err := r.inner.Read(record, a)
	if err != nil || !v.Present {
		return v, err
	}
	return r.root.value(a, &v), nil
}

// part describes how to build one field of the result.
type part struct {
	datum.Field
	// sources holds the positions of the field's values in the scope, as indexes of nested fields. The first value that is present counts.
	sources  [][]int
	children []*part // of a struct
	element  *part   // of a list whose elements change
	// isRebuilt marks a struct within which a value moves. hasMovedOut means that a value leaves the struct.
	isRebuilt, hasMovedOut bool
}

// leaf is a leaf of a scope, with the parts from the scope's root down to the leaf.
type leaf []*part

func (l leaf) last() *part { return l[len(l)-1] }

func (l leaf) key() string {
	var names []string
	for _, p := range l[1:] {
		names = append(names, p.Name)
	}
	return Key(strings.Join(names, "."))
}

func (l leaf) hasFormOf(other leaf) bool {
	return slices.EqualFunc(l, other, func(a, b *part) bool { return declared.AreSpellings(a.Name, b.Name) })
}

// expand returns the parts for a scope of type t, with the scope's leaves in order and by key.
func expand(t *datum.Type) (root *part, leaves []leaf, byKey map[string][]leaf) {
	byKey = map[string][]leaf{}
	var visit func(path leaf)
	visit = func(path leaf) {
		parent := path.last()
		for i, f := range parent.Type.Fields {
			child := &part{Field: f, sources: [][]int{append(slices.Clone(parent.sources[0]), i)}}
			parent.children = append(parent.children, child)
			switch own := append(slices.Clone(path), child); {
			case f.Type.Kind == datum.Struct:
				visit(own)
			case !f.Rest && !f.Plain:
				leaves = append(leaves, own)
				byKey[own.key()] = append(byKey[own.key()], own)
			}
		}
	}
	root = &part{Field: datum.Field{Type: t}, sources: [][]int{nil}}
	visit(leaf{root})
	return root, leaves, byKey
}

// planScope returns the part that builds a scope of type t, or nil if no value moves.
func planScope(t, known *datum.Type, areAlternatives bool) *part {
	if t.Kind == datum.List && known.Kind == datum.List {
		element := planScope(t.Fields[0].Type, known.Fields[0].Type, areAlternatives)
		if element == nil {
			return nil
		}
		return &part{Field: datum.Field{Type: datum.ListOf(element.Type)}, sources: [][]int{nil}, element: element}
	}
	if t.Kind != datum.Struct || known.Kind != datum.Struct {
		return nil
	}
	root, leaves, forms := expand(t)
	_, _, columns := expand(known)
	for _, own := range leaves {
		found := columns[own.key()]
		switch at := slices.IndexFunc(found, own.hasFormOf); {
		case at >= 0:
			own.adopt(planScope(own.last().Type, found[at].last().Type, areAlternatives))
		case len(found) > 0 && (areAlternatives || len(forms[own.key()]) == 1):
			own.moveTo(found[0])
		}
	}
	if !root.isRebuilt {
		return nil
	}
	root.hasMovedOut = false // a scope stays present without any value
	root.rebuildType()
	return root
}

// adopt makes a leaf follow the plan for its list, which may be nil.
func (l leaf) adopt(list *part) {
	if list == nil {
		return
	}
	l.last().Type = list.Type
	l.last().element = list.element
	for _, p := range l[:len(l)-1] {
		p.isRebuilt = true
	}
}

// moveTo moves a leaf to the names of a column. The leaf stays if another field is in the way.
func (l leaf) moveTo(column leaf) {
	moved, target := l.last(), l[0]
	for i, step := range column[1:] {
		isLast := i == len(column)-2
		target.isRebuilt = true
		target = target.child(step.Name, isLast, moved.Type)
		if (target.Type.Kind == datum.Struct) == isLast {
			return
		}
	}
	target.sources = append(target.sources, moved.sources...)
	parent := l[len(l)-2]
	parent.children = slices.DeleteFunc(parent.children, func(child *part) bool { return child == moved })
	for _, p := range l[:len(l)-1] {
		p.isRebuilt = true
		p.hasMovedOut = true
	}
}

// child returns the child with any spelling of a name, and adds the child if necessary: as a leaf of the given type, or else as a struct.
func (p *part) child(name string, isLeaf bool, leafType *datum.Type) *part {
	at := slices.IndexFunc(p.children, func(child *part) bool { return child.Name == name })
	if at < 0 {
		at = slices.IndexFunc(p.children, func(child *part) bool { return declared.AreSpellings(child.Name, name) })
	}
	if at >= 0 {
		return p.children[at]
	}
	added := &part{Field: datum.Field{Name: name, Type: datum.Of(datum.Struct)}}
	if isLeaf {
		added.Type = leafType
	}
	p.children = append(p.children, added)
	return added
}

// rebuildType gives a struct the fields of its children, except the structs that have lost all their fields.
func (p *part) rebuildType() {
	p.children = slices.DeleteFunc(p.children, func(child *part) bool {
		if child.isRebuilt {
			child.rebuildType()
		}
		return child.isRebuilt && len(child.children) == 0
	})
	p.Type = new(*p.Type)
	p.Type.Fields = nil
	for _, child := range p.children {
		p.Type.Fields = append(p.Type.Fields, child.Field)
	}
}

// value builds the part's value from a scope.
func (p *part) value(a *datum.Arena, scope *datum.Value) datum.Value {
	v := p.sourceIn(scope)
	for i := 0; p.element != nil && i < len(v.Items); i++ {
		if v.Items[i].Present {
			v.Items[i] = p.element.value(a, &v.Items[i])
		}
	}
	if !p.isRebuilt {
		return v
	}
	built := datum.Value{Present: v.Present && !p.hasMovedOut, Items: a.Values(len(p.children))}
	for i, child := range p.children {
		built.Items[i] = child.value(a, scope)
		built.Present = built.Present || built.Items[i].Present
	}
	if !built.Present {
		return datum.Value{}
	}
	return built
}

func (p *part) sourceIn(scope *datum.Value) datum.Value {
	for _, indexes := range p.sources {
		v := scope
		for i := 0; i < len(indexes) && v.Present; i++ {
			v = &v.Items[indexes[i]]
		}
		if v.Present {
			return *v
		}
	}
	return datum.Value{}
}
