package infer

import (
	"slices"

	"github.com/cpnode/cpnode/tables/internal/declared"
)

// spellings tracks the members of a struct whose names differ only in spelling, such as amount and Amount. All maps except separate are
// keyed by declared.SpellingKey.
type spellings struct {
	names map[string][]string
	// repeated lists the keys that have several names. together holds the keys for which one record had two of the names.
	repeated []string
	together map[string]bool
	// takers holds the members that receive the values of all spellings of their names, because their fields are declared.
	takers map[string]string
	// separate holds the names that had a value in the same record as their taker. Such a name is a different field.
	separate map[string]bool
}

// add records the name of a new member. With takesAnySpelling, the member becomes the taker of all spellings of the name, unless they
// already have a taker.
func (s *spellings) add(name string, takesAnySpelling bool) {
	if s.names == nil {
		*s = spellings{names: map[string][]string{}, together: map[string]bool{}, takers: map[string]string{}, separate: map[string]bool{}}
	}
	key := declared.SpellingKey(name)
	s.names[key] = append(s.names[key], name)
	if len(s.names[key]) == 2 {
		s.repeated = append(s.repeated, key)
	}
	if takesAnySpelling && s.takers[key] == "" {
		s.takers[key] = name
	}
}

// addAlias makes a member the taker of a name that its field has had in a schema, unless the name already has a taker.
func (s *spellings) addAlias(alias, name string) {
	if key := declared.SpellingKey(alias); s.takers[key] == "" {
		s.takers[key] = name
	}
}

// remove is the reverse of add.
func (s *spellings) remove(name string) {
	key := declared.SpellingKey(name)
	s.names[key] = slices.DeleteFunc(s.names[key], func(own string) bool { return own == name })
	if s.takers[key] == name {
		delete(s.takers, key)
	}
}

// isAlternative reports whether a member has another spelling, and no record has had both spellings.
func (s *spellings) isAlternative(name string) bool {
	key := declared.SpellingKey(name)
	return slices.Contains(s.repeated, key) && !s.together[key]
}

// takerOf returns the member that receives the values of a name without a member: the declared field with another spelling of the name, or
// else the name itself. The member may not exist yet. For example, if amount is declared, the result for Amount is amount.
func (n *node) takerOf(name string) string {
	// A record had both this name and the taker, so the name is a different field.
	if n.spellings.separate[name] {
		return name
	}
	field := n.declarations.Find(name)
	if len(n.spellings.takers) > 0 {
		taker, exists := n.spellings.takers[declared.SpellingKey(name)]
		// If the user has declared this spelling separately, the spelling gets a separate member. A dotted form is not declared itself.
		isAnotherDeclaration := field.IsPending() && field == field.Nested() && field != n.declarations.Find(taker)
		if exists && !isAnotherDeclaration {
			return taker
		}
	}
	if field.IsPending() {
		return field.Name
	}
	return name
}

// recordFilled records that a member has a value in an object. spelling is the name used in the object, or "" for the member's own name. If
// the object also has a value for another spelling, the two are different fields, and the record must be observed again. first is the
// member's first variant, and object is the object's number.
func (in *Inference) recordFilled(parent, first *node, object int, spelling string) {
	if first.filledIn == object && first.filledAs != spelling && in.mayChange() {
		other := spelling
		if other == "" {
			other = first.filledAs
		}
		parent.spellings.separate[other] = true
		in.mustRepeat = true
	}
	first.filledIn = object
	first.filledAs = spelling
}

// recordTogether runs at the end of an object, and records each name that the object had in two spellings, because such spellings are
// different fields. object is the object's number.
func (in *Inference) recordTogether(n *node, object int) {
	for _, key := range n.spellings.repeated {
		if n.spellings.together[key] {
			continue
		}
		seen := 0
		for _, name := range n.spellings.names[key] {
			if n.byName[name][0].seenIn == object {
				seen++
			}
		}
		if seen > 1 && in.mayChange() {
			n.spellings.together[key] = true
		}
	}
}
