package access

import (
	"regexp"
	"slices"
	"time"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Tokens, stored users and certificates all have principals of the form User:NAME. Whoever can choose a name at the OAuth
// provider could therefore take the permissions of another, such as a broker's. This file keeps tokens out of those names.

const (
	sharedNamesKey  = "sasl.oauthbearer.shared.names"
	reasonNameTaken = "the token has the same name as a stored user, a certificate's subject or " +
		"ANONYMOUS; rename one, or see " + sharedNamesKey

	reasonNameDeleted = "the token has the same name as a deleted user whose permissions remain; remove the name from super.users, and " +
		"delete its allow ACLs with cpnode acl delete; ACLs that you add afterwards apply to the token"
)

// likeSubject matches the beginning of a name as Subject writes it.
var likeSubject = regexp.MustCompile(`^(CN|C|L|ST|STREET|O|OU|DC|UID|[0-9]+(\.[0-9]+)+)=`)

// rejectsSharedNames applies the configuration, or else the cluster's default.
func (g *Guard) rejectsSharedNames(r *rules) bool {
	if g.sharedNames == oauth.SharedNamesAuto {
		return r.exclusiveNames
	}
	return g.sharedNames == oauth.SharedNamesReject
}

// addDeletedUsers needs the super users and the ACLs of the snapshot. A new ACL never makes a token a super user: the state cannot
// tell whether a name in super.users was meant for the user or for the token.
func (s *Snapshot) addDeletedUsers(tx *store.ReadTx) error {
	allowed := map[string]bool{} // by principal
	for _, acl := range s.ACLs {
		if acl.Permission == ops.Allow {
			allowed[acl.Principal] = true
		}
	}
	return tx.DeletedUsers(func(name string, u store.DeletedUser) {
		hasOldACLs := allowed[userPrefix+name] && !u.Regranted
		if s.Users[name] == nil && (hasOldACLs || slices.Contains(s.SuperUsers, name)) {
			s.DeletedUsers = append(s.DeletedUsers, name)
		}
	})
}

// lapsed is rules.lapsed, and also ends the login of a token when a user of its name is created.
func (g *Guard) lapsed(r *rules, id *Identity) string {
	if g.usurps(r, id) {
		return r.whyTaken(id.Name)
	}
	return r.lapsed(id, time.Now)
}

// usurps reports whether an identity is that of a token which may not have a stored or deleted user's name, and has.
func (g *Guard) usurps(r *rules, id *Identity) bool {
	return id.Kind == ByOAuth && r.isOfUser(id.Name) && g.rejectsSharedNames(r)
}

// isOfUser reports whether a name is that of a stored user, or has the permissions of a deleted one.
func (r *rules) isOfUser(name string) bool { return r.users[name] != nil || r.deletedUsers[name] }

func (r *rules) whyTaken(name string) string {
	if r.deletedUsers[name] {
		return reasonNameDeleted
	}
	return reasonNameTaken
}

// checkTokenName returns why a token may not log in under its name, or nothing. It warns if only the cluster's age allows it.
func (g *Guard) checkTokenName(id *Identity) (whyNot string) {
	r := g.rules()
	if !r.isOfUser(id.Name) && id.Name != ops.AnonymousName && !likeSubject.MatchString(id.Name) {
		return ""
	}
	if r.Version == 0 && g.mirror == nil { // these rules were not read from the state, so they lack the default
		r, _ = g.readRules()
	}
	if g.rejectsSharedNames(r) {
		return r.whyTaken(id.Name)
	}
	if g.sharedNames == oauth.SharedNamesAuto {
		g.notices.Say(sharedNamesKey+id.Name, func() {
			g.logger.Warn("an OAuth token has the permissions of a stored or deleted user, a certificate or ANONYMOUS, because it has "+
				"the same name; this cluster allows that because it "+
				"was created before 0.5.0: set "+sharedNamesKey+" to reject, or to allow",
				"name", cut(id.Name, 64), "address", id.address())
		})
	}
	return ""
}

// warnOfNames says, when the first users appear, that only the cluster's age opens their names to tokens.
func (g *Guard) warnOfNames(before, now *rules) {
	if g.oauth == nil || g.sharedNames == oauth.SharedNamesAllow || g.rejectsSharedNames(now) {
		return
	}
	if len(before.users) == 0 && len(now.users) > 0 {
		g.logger.Warn("OAuth tokens with the same names as stored users get those users' permissions, because this cluster " +
			"was created before 0.5.0: set " + sharedNamesKey + " to reject, or to allow")
	}
}
