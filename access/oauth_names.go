package access

import (
	"regexp"
	"time"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Tokens, stored users and certificates all have principals of the form User:NAME. Whoever can choose a name at the OAuth
// provider could therefore take the permissions of another, such as a broker's. This file keeps tokens out of those names.

const (
	sharedNamesKey  = "sasl.oauthbearer.shared.names"
	reasonNameTaken = "the token is named like a stored user, a certificate's subject or ANONYMOUS; rename one, or see " + sharedNamesKey
)

// likeSubject matches the beginning of a name as Subject writes it.
var likeSubject = regexp.MustCompile(`^(CN|C|L|ST|STREET|O|OU|DC|UID|[0-9]+(\.[0-9]+)+)=`)

// beganWithExclusiveNames reports whether a cluster has never run at a feature level at which tokens could have any name.
func beganWithExclusiveNames(level uint64, row *store.Access) bool {
	return !row.SharedNames && !ops.SharesNames(level)
}

// rejectsSharedNames applies the configuration, or else the cluster's default.
func (g *Guard) rejectsSharedNames(r *rules) bool {
	if g.sharedNames == oauth.SharedNamesAuto {
		return r.exclusiveNames
	}
	return g.sharedNames == oauth.SharedNamesReject
}

// lapsed is rules.lapsed, and also ends the login of a token when a user of its name is created.
func (g *Guard) lapsed(r *rules, id *Identity) string {
	if g.usurps(r, id) {
		return reasonNameTaken
	}
	return r.lapsed(id, time.Now)
}

// usurps reports whether an identity is that of a token which may not have a stored user's name, and has.
func (g *Guard) usurps(r *rules, id *Identity) bool {
	return id.Kind == ByOAuth && r.users[id.Name] != nil && g.rejectsSharedNames(r)
}

// checkTokenName returns why a token may not log in under its name, or nothing. It warns if only the cluster's age allows it.
func (g *Guard) checkTokenName(id *Identity) (whyNot string) {
	r := g.rules()
	if r.users[id.Name] == nil && id.Name != ops.AnonymousName && !likeSubject.MatchString(id.Name) {
		return ""
	}
	if r.Version == 0 && g.mirror == nil { // these rules were not read from the state, so they lack the default
		r, _ = g.readRules()
	}
	if g.rejectsSharedNames(r) {
		return reasonNameTaken
	}
	if g.sharedNames == oauth.SharedNamesAuto {
		g.notices.Say(sharedNamesKey+id.Name, func() {
			g.logger.Warn("an OAuth token has the permissions of a stored user, a certificate or ANONYMOUS, whose name it has; "+
				"this cluster allows that because it began before 0.5.0: set "+sharedNamesKey+" to reject, or to allow",
				"name", cut(id.Name, 64), "address", id.address())
		})
	}
	return ""
}

// warnOfNames logs what a change of the rules has opened to tokens.
func (g *Guard) warnOfNames(before, now *rules) {
	if g.oauth == nil || g.sharedNames == oauth.SharedNamesAllow {
		return
	}
	if !g.rejectsSharedNames(now) {
		if len(before.users) == 0 && len(now.users) > 0 {
			g.logger.Warn("OAuth tokens that are named like stored users get their permissions, because this cluster began " +
				"before 0.5.0: set " + sharedNamesKey + " to reject, or to allow")
		}
		return
	}
	for name := range before.users {
		if now.users[name] == nil && now.allowsAnything(name) {
			g.logger.Warn("a deleted user still has permissions, which an OAuth token with its name now gets; "+
				"remove them with cpnode acl delete, or from super.users", "name", name)
		}
	}
}

// allowsAnything reports whether a user's name is that of a super user, or of an ACL that allows.
func (r *rules) allowsAnything(name string) bool { return r.superUsers[name] || r.allowedUsers[name] }
