package access

import (
	"iter"
	"net/netip"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// rules are the users and ACLs of one version of the state. They never change.
type rules struct {
	store.Access
	superUsers map[string]bool // by name
	users      map[string]*store.User
	tokens     map[string]token // by hash
	// acls are found by what they are about, so a decision costs the same however many others there are.
	acls map[subject]*grants
}

type token struct {
	user      string
	expiresAt int64
}

// subject is a user's name, or *, and a type of resource.
type subject struct{ user, resourceType string }

// grants are the ACLs of one subject.
type grants struct {
	named    map[string][]grant
	patterns []grant // prefixes and *
}

type grant struct {
	ops.ACL
	network netip.Prefix
}

func newRules(s *Snapshot) *rules {
	r := &rules{Access: s.Access, superUsers: map[string]bool{}, users: map[string]*store.User{}, tokens: map[string]token{}, acls: map[subject]*grants{}}
	for _, name := range s.SuperUsers {
		r.superUsers[name] = true
	}
	for name, u := range s.Users {
		r.addUser(name, u)
	}
	for _, acl := range s.ACLs {
		r.addACL(acl)
	}
	return r
}

func (r *rules) addUser(name string, u *store.User) {
	r.users[name] = u
	for _, t := range u.Tokens {
		r.tokens[string(t.Hash)] = token{name, t.ExpiresAt}
	}
}

func (r *rules) addACL(row store.ACL) {
	acl := ops.ACL(row)
	key := subject{acl.Principal[len(userPrefix):], acl.ResourceType}
	if r.acls[key] == nil {
		r.acls[key] = &grants{named: map[string][]grant{}}
	}
	of, g := r.acls[key], grant{acl, acl.Network()}
	if acl.PatternType == ops.PatternPrefixed || acl.ResourceName == ops.Wildcard {
		of.patterns = append(of.patterns, g)
	} else {
		of.named[acl.ResourceName] = append(of.named[acl.ResourceName], g)
	}
}

// lapsed is why an identity holds no longer, empty while it does.
func (r *rules) lapsed(id *Identity, now func() time.Time) string {
	if id.Kind == Anonymous && r.On {
		return reasonNoUser
	}
	if id.ExpiresAt != 0 && now().UnixMilli() >= id.ExpiresAt {
		return "the token has expired"
	}
	if id.Kind != ByPassword && id.Kind != ByToken {
		return ""
	}
	u := r.users[id.Name]
	switch {
	case u == nil || u.Created != id.Created:
		return "the user was deleted"
	case id.PasswordSet != 0 && u.PasswordSet != id.PasswordSet:
		return "the password was changed"
	case id.Kind == ByPassword:
		return ""
	}
	switch t, ok := r.tokens[id.TokenHash]; {
	case !ok:
		return "the token was revoked"
	case now().UnixMilli() >= t.expiresAt:
		return "the token has expired"
	}
	return ""
}

// of yields the ACLs for a user, and those for all.
func (r *rules) of(id *Identity, resourceType string) iter.Seq[*grants] {
	return func(yield func(*grants) bool) {
		for _, user := range [...]string{id.Name, ops.Wildcard} {
			if of := r.acls[subject{user, resourceType}]; of != nil && !yield(of) {
				return
			}
		}
	}
}

// grant decides as Kafka does: some ACL allows it, and none denies it.
func (r *rules) grant(id *Identity, right Right) bool {
	allowed, denied := r.match(id, right)
	if right.ResourceType != ops.ResourceSubject || denied {
		return allowed
	}
	enclosingAllowed, enclosingDenied := r.match(id, right.enclosing())
	return enclosingAllowed || allowed && !enclosingDenied
}

// match applies the ACLs of one type of resource. What is denied is not allowed.
func (r *rules) match(id *Identity, right Right) (allowed, denied bool) {
	for of := range r.of(id, right.ResourceType) {
		for _, list := range [...][]grant{of.named[right.Name], of.patterns} {
			for i := range list {
				if !list[i].applies(id, right) {
					continue
				}
				if list[i].Permission == ops.Deny {
					return false, true
				}
				allowed = true
			}
		}
	}
	return allowed, false
}

func (g *grant) applies(id *Identity, right Right) bool {
	operation := Operation(g.Operation)
	meant := operation == All || operation == right.Operation || g.Permission == ops.Allow && implied[operation] == right.Operation
	return meant && g.Covers(right.Name) && (g.Host == ops.Wildcard || g.network.Contains(id.Host))
}

// grantSomeTopic says whether there could be a topic on which the operation is granted.
func (r *rules) grantSomeTopic(id *Identity, operation Operation) bool {
	for of := range r.of(id, ops.ResourceTopic) {
		for i := range of.patterns {
			// A name that the pattern covers, and that no ACL for a real topic does.
			if r.grant(id, operation.Topic(of.patterns[i].ResourceName+"\x00")) {
				return true
			}
		}
		for name := range of.named {
			if r.grant(id, operation.Topic(name)) {
				return true
			}
		}
	}
	return false
}
