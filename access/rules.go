package access

import (
	"iter"
	"net/netip"
	"slices"
	"strings"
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

	superGroups    map[string]bool // by name
	namedGroups    map[string]bool // those that an ACL names
	deletedUsers   map[string]bool // see Snapshot
	exclusiveNames bool            // see Snapshot
}

type token struct {
	user      string
	expiresAt int64
}

// subject is the name of a user or a group, or *, and a type of resource.
type subject struct {
	name, resourceType string
	isGroup            bool
}

// grants are the ACLs of one subject.
type grants struct {
	named map[string][]grant
	// prefixed has the ACLs for * under the empty prefix.
	prefixed      map[string][]grant
	prefixLengths []int // of the keys of prefixed, ascending
}

// covering yields the lists of ACLs whose resource patterns match a name.
func (g *grants) covering(name string) iter.Seq[[]grant] {
	return func(yield func([]grant) bool) {
		if !yield(g.named[name]) {
			return
		}
		for _, length := range g.prefixLengths {
			if length > len(name) || !yield(g.prefixed[name[:length]]) {
				return
			}
		}
	}
}

func (g *grants) addPrefixed(prefix string, acl grant) {
	g.prefixed[prefix] = append(g.prefixed[prefix], acl)
	if at, found := slices.BinarySearch(g.prefixLengths, len(prefix)); !found {
		g.prefixLengths = slices.Insert(g.prefixLengths, at, len(prefix))
	}
}

type grant struct {
	ops.ACL
	network netip.Prefix
}

func newRules(s *Snapshot) *rules {
	r := &rules{
		Access: s.Access, superUsers: setOf(s.SuperUsers), superGroups: setOf(s.SuperGroups), exclusiveNames: s.ExclusiveNames,
		users: map[string]*store.User{}, tokens: map[string]token{}, acls: map[subject]*grants{},
		namedGroups: map[string]bool{}, deletedUsers: setOf(s.DeletedUsers),
	}
	for name, u := range s.Users {
		r.addUser(name, u)
	}
	for _, acl := range s.ACLs {
		r.addACL(acl)
	}
	return r
}

func setOf(names []string) map[string]bool {
	set := map[string]bool{}
	for _, name := range names {
		set[name] = true
	}
	return set
}

func (r *rules) addUser(name string, u *store.User) {
	r.users[name] = u
	for _, t := range u.Tokens {
		r.tokens[string(t.Hash)] = token{name, t.ExpiresAt}
	}
}

func (r *rules) addACL(row store.ACL) {
	acl := ops.ACL(row)
	_, name, _ := strings.Cut(acl.Principal, ":")
	r.index(subject{name, acl.ResourceType, acl.NamesGroup()}, acl)
	if !acl.NamesGroup() {
		return
	}
	r.namedGroups[name] = true
	if acl.Permission == ops.Deny {
		r.index(subject{anyGroup, acl.ResourceType, true}, acl)
	}
}

func (r *rules) index(key subject, acl ops.ACL) {
	if r.acls[key] == nil {
		r.acls[key] = &grants{named: map[string][]grant{}, prefixed: map[string][]grant{}}
	}
	of, g := r.acls[key], grant{acl, acl.Network()}
	switch {
	case acl.PatternType == ops.PatternPrefixed:
		of.addPrefixed(acl.ResourceName, g)
	case acl.ResourceName == ops.Wildcard:
		of.addPrefixed("", g)
	default:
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

// of yields the ACLs for a user, those for all, and those for its groups.
func (r *rules) of(id *Identity, resourceType string) iter.Seq[*grants] {
	return func(yield func(*grants) bool) {
		visit := func(name string, isGroup bool) bool {
			of := r.acls[subject{name, resourceType, isGroup}]
			return of == nil || yield(of)
		}
		if !visit(id.Name, false) || !visit(ops.Wildcard, false) || len(r.namedGroups) == 0 {
			return
		}
		if id.hasUnknownGroups() {
			visit(anyGroup, true)
			return
		}
		for name := range id.Groups.All() {
			if r.namedGroups[name] && !visit(name, true) {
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
		for list := range of.covering(right.Name) {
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
	return meant && (g.Host == ops.Wildcard || g.network.Contains(id.Host))
}

// grantSomeTopic says whether there could be a topic on which the operation is granted.
func (r *rules) grantSomeTopic(id *Identity, operation Operation) bool {
	for of := range r.of(id, ops.ResourceTopic) {
		for prefix := range of.prefixed {
			// A name that the pattern covers, and that no ACL for a real topic does.
			if r.grant(id, operation.Topic(prefix+"\x00")) {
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
