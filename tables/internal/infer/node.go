package infer

import "github.com/cpnode/cpnode/internal/datum"

// node is the type of a value. It can be widened until a reader has it, because columns may exist from then on.
type node struct {
	kind    datum.Kind // 0 until an element of a list was seen
	isFixed bool
	element *node
	// A name has several members if its values are of several types. The first that takes a value gets it.
	members []member
	byName  map[string][]*node
}

type member struct {
	name string
	*node
}

// fixedNode returns nil for a type that JSON does not have.
func fixedNode(t *datum.Type) *node {
	n := &node{kind: t.Kind, isFixed: true}
	switch t.Kind {
	case datum.Boolean, datum.Long, datum.Double, datum.String, datum.JSON:
	case datum.List:
		n.element = fixedNode(t.Fields[0].Type)
		if n.element == nil {
			return nil
		}
	case datum.Struct:
		for _, f := range t.Fields {
			if child := fixedNode(f.Type); child != nil {
				n.add(f.Name, child)
			}
		}
	default:
		return nil
	}
	return n
}

func (n *node) add(name string, child *node) {
	if n.byName == nil {
		n.byName = map[string][]*node{}
	}
	n.byName[name] = append(n.byName[name], child)
	n.members = append(n.members, member{name, child})
}

// takes reports whether a field of this kind holds a value of another.
func takes(field, value datum.Kind) bool {
	switch field {
	case value, datum.JSON:
		return true
	case datum.Double:
		return value == datum.Long
	case datum.String:
		return value != datum.Struct && value != datum.List && value != datum.JSON
	}
	return false
}

// widened returns the narrowest kind that takes two others.
func widened(a, b datum.Kind) datum.Kind {
	for _, kind := range []datum.Kind{a, b, datum.Double, datum.String} {
		if takes(kind, a) && takes(kind, b) {
			return kind
		}
	}
	return datum.JSON
}

// choose returns the position of the variant that gets a value, or -1. Of several lists, each is wider than the one before.
func choose[T any](variants []T, kindOf func(T) datum.Kind, value datum.Kind) int {
	chosen := -1
	for i, variant := range variants {
		kind := kindOf(variant)
		switch {
		case kind == datum.List && value == datum.List:
			chosen = i
		case takes(kind, value):
			return i
		}
	}
	return chosen
}
