package access

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/store"
)

// Snapshot is all that a guard decides by. It holds the verifiers of passwords and tokens: only those may have it who
// may take a backup. It travels between releases as JSON, so its field names, nested ones too, are a format.
type Snapshot struct {
	Access     store.Access
	Users      map[string]*store.User
	ACLs       []store.ACL
	SuperUsers []string // by name
	// OAuthKeys serve a broker that starts while the OAuth provider is unavailable.
	OAuthKeys []byte `json:",omitempty"`
	// SuperGroups are the groups in super.users, by name.
	SuperGroups []string `json:",omitempty"`
	// ExclusiveNames is the cluster's default for tokens that are named like users: true rejects them.
	ExclusiveNames bool `json:",omitempty"`
	// DeletedUsers are the names that still have permissions from a deleted user.
	DeletedUsers []string `json:",omitempty"`
}

// Snapshot is what this guard decides by in a state.
func (g *Guard) Snapshot(tx *store.ReadTx) (_ *Snapshot, err error) {
	s := &Snapshot{Users: map[string]*store.User{}, SuperUsers: slices.Clone(g.superUsers), SuperGroups: slices.Clone(g.superGroups)}
	if g.oauth != nil {
		s.OAuthKeys = g.oauth.Export()
	}
	s.Access, err = tx.Access()
	s.ExclusiveNames = !s.Access.SharedNames
	err = errors.Join(err,
		tx.Users(func(name string, u *store.User) { s.Users[name] = u }),
		tx.ACLs(func(acl store.ACL) { s.ACLs = append(s.ACLs, acl) }))
	s.Access.On = s.Access.On || g.initiallyOn && len(s.Users) == 0
	return s, errors.Join(err, s.addDeletedUsers(tx))
}

// Mirror feeds the guard of a process that has no state. That guard lets nobody in before the first Set, after Revoke,
// or once the rules are no longer confirmed. One goroutine at a time may change a Mirror.
type Mirror struct {
	guard *Guard
	lease atomic.Pointer[lease]
}

// lease is rules, and for how long they may be taken for the cluster's.
type lease struct {
	rules   *rules
	until   time.Time
	revoked bool
}

// closingTime is for how long rules outlast their lease. Connections are closed in that time, so that clients go to
// another broker: a refusal by lockedRules would be fatal to them.
const closingTime = 4 * watchEvery

var lockedRules = &rules{On: true}

// NewMirror ignores the SuperUsers of config: they come with each snapshot.
func NewMirror(config Config) *Mirror {
	m := &Mirror{}
	m.lease.Store(&lease{rules: lockedRules, revoked: true})
	m.guard = newGuard(nil, m, config)
	return m
}

// Guard decides by the latest snapshot.
func (m *Mirror) Guard() *Guard { return m.guard }

// Set replaces the rules, which hold until then.
func (m *Mirror) Set(s *Snapshot, until time.Time) error {
	unusable := func(acl store.ACL) bool { return len(acl.Principal) < len(userPrefix) }
	if slices.ContainsFunc(s.ACLs, unusable) || slices.Contains(slices.Collect(maps.Values(s.Users)), nil) {
		return errors.New("the snapshot of users and ACLs is malformed")
	}
	if verifier := m.guard.oauth; verifier != nil {
		verifier.Seed(s.OAuthKeys)
	}
	m.lease.Store(&lease{rules: newRules(s), until: until})
	return nil
}

// Confirm says that the rules still hold, until then.
func (m *Mirror) Confirm(until time.Time) {
	if l := m.lease.Load(); !l.revoked {
		m.lease.Store(&lease{rules: l.rules, until: until})
	}
}

// Revoke ends the rules now, until the next Set.
func (m *Mirror) Revoke() {
	if l := m.lease.Load(); !l.revoked {
		m.lease.Store(&lease{rules: l.rules, until: time.Now(), revoked: true})
	}
}

// overdue is the time since the lease ended, negative before. A cluster that never had a user has nothing to protect,
// so that lease ends only by Revoke. The wall clock counts too: a machine may have slept.
func (l *lease) overdue() time.Duration {
	if l.rules.Version == 0 && !l.revoked {
		return -1
	}
	now := time.Now()
	return max(now.Sub(l.until), now.Round(0).Sub(l.until.Round(0)))
}

func (m *Mirror) rules() *rules {
	if l := m.lease.Load(); l.overdue() < closingTime {
		return l.rules
	}
	return lockedRules
}

// Current reports whether the guard knows the users and ACLs of its cluster, which that of a node always does. While it
// does not, a listener closes its connections without an answer.
func (g *Guard) Current() bool { return g.mirror == nil || g.mirror.lease.Load().overdue() < 0 }
