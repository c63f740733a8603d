package oauth

import (
	"iter"
	"slices"
	"strings"
	"unicode"
)

// Groups is the set of groups that a token names. It is a string, so that what holds it stays comparable: a line break, and
// then each name in order, followed by a line break. That form travels between releases. The size of a token bounds it.
//
// The zero value means that the groups are unknown, which is not the same as having none.
type Groups string

const groupSeparator = "\n"

// GroupsOf returns a known set. It leaves out the names that no ACL can have: the empty one, and those with control characters.
func GroupsOf(names ...string) Groups {
	var text strings.Builder
	text.WriteString(groupSeparator)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if name != "" && !strings.ContainsFunc(name, unicode.IsControl) {
			text.WriteString(name + groupSeparator)
		}
	}
	return Groups(text.String())
}

// Known reports whether the set is complete.
func (g Groups) Known() bool { return g != "" }

// All yields the names in order.
func (g Groups) All() iter.Seq[string] {
	return func(yield func(string) bool) {
		for name := range strings.SplitSeq(string(g), groupSeparator) {
			if name != "" && !yield(name) {
				return
			}
		}
	}
}

// groups returns those in the named claim. A missing claim leaves the groups unknown. Some providers write a single group
// as a string.
func (c claimSet) groups(claim string) Groups {
	if claim == "" || c.isWithheld(claim) {
		return ""
	}
	switch value := c.find(claim).(type) {
	case string:
		return GroupsOf(value)
	case []any:
		return groupsInList(value)
	}
	return ""
}

func groupsInList(list []any) Groups {
	names := make([]string, len(list))
	for i, item := range list {
		name, isName := item.(string)
		if !isName {
			return ""
		}
		names[i] = name
	}
	return GroupsOf(names...)
}

// isWithheld reports whether the token only says where a claim could be fetched. Entra ID does that for a user with more than
// 200 groups, as a distributed claim of OpenID Connect or with hasgroups.
func (c claimSet) isWithheld(claim string) bool {
	elsewhere, _ := c["_claim_names"].(map[string]any)
	outermost, _, _ := strings.Cut(claim, ".")
	onlyHinted := claim == "groups" && c.has("hasgroups") && !c.has(claim)
	return elsewhere[claim] != nil || elsewhere[outermost] != nil || onlyHinted
}

// maxListDepth reaches Keycloak's resource_access.CLIENT.roles.
const maxListDepth = 3

// lists returns, in order, the names of the claims that are lists of names, nested ones too.
func (c claimSet) lists(depth int) (names []string) {
	if depth == 0 {
		return nil
	}
	for name, value := range c {
		switch value := value.(type) {
		case []any:
			if name != "aud" && groupsInList(value).Known() {
				names = append(names, name)
			}
		case map[string]any:
			for _, inner := range claimSet(value).lists(depth - 1) {
				names = append(names, name+"."+inner)
			}
		}
	}
	slices.Sort(names)
	return names
}
