package access

import (
	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/ops"
)

// Groups is the set of groups that an OAuth token names.
type Groups = oauth.Groups

// anyGroup stands in a subject for the denials of all groups. No ACL names it.
const anyGroup = ops.Wildcard

// hasUnknownGroups reports whether an identity may be in groups that it does not list. It is then bound by the denials of all
// groups, so that a denial never depends on a complete token, on a process's configuration, or on its release.
func (id *Identity) hasUnknownGroups() bool { return id.Kind == ByOAuth && !id.Groups.Known() }

// inSuperGroup reports whether super.users names one of an identity's groups.
func (r *rules) inSuperGroup(id *Identity) bool {
	if len(r.superGroups) == 0 {
		return false
	}
	for name := range id.Groups.All() {
		if r.superGroups[name] {
			return true
		}
	}
	return false
}

// EffectiveGroups returns those of an identity's groups that ACLs or super.users name. Until Version changes, they give the
// same decisions as all of them, and take less room where they are stored.
func (g *Guard) EffectiveGroups(id *Identity) Groups {
	if !id.Groups.Known() {
		return ""
	}
	r := g.rules()
	var names []string
	for name := range id.Groups.All() {
		if r.namedGroups[name] || r.superGroups[name] {
			names = append(names, name)
		}
	}
	return oauth.GroupsOf(names...)
}

// warnOfUnknownGroups explains why a token gets less than its user may expect.
func (g *Guard) warnOfUnknownGroups(id *Identity) {
	r := g.rules()
	if !id.hasUnknownGroups() || len(r.namedGroups)+len(r.superGroups) == 0 {
		return
	}
	g.notices.Say("groups"+id.Name, func() {
		g.logger.Warn("the groups of an OAuth token are unknown, so the deny ACLs of all groups apply to the token, and no group's "+
			"permissions apply: sasl.oauthbearer.groups.claim.name is not set or is misspelled, the claim is not a list of names, or "+
			"the provider omitted the claim",
			"name", cut(id.Name, 64), "address", id.address())
	})
}

// warnOfMissingGroupsClaim points to a misspelt name of the claim, with which no group's ACLs would apply. Providers also omit the
// claim for a user without groups, so the warnings end with the first token that has it. otherLists is as in oauth.Grant.
func (g *Guard) warnOfMissingGroupsClaim(id *Identity, otherLists string) {
	if id.Groups.Known() {
		g.sawGroupsClaim.Store(true)
	}
	if otherLists == "" || g.sawGroupsClaim.Load() {
		return
	}
	if r := g.rules(); len(r.namedGroups)+len(r.superGroups) == 0 {
		return
	}
	g.notices.Say("missing claim", func() {
		g.logger.Warn("ACLs or super.users name groups, but no OAuth token has contained the claim named by "+
			"sasl.oauthbearer.groups.claim.name, so no group's permissions apply: check that key, unless this user is in no group",
			"name", cut(id.Name, 64), "claims_with_lists", cut(otherLists, 512))
	})
}
