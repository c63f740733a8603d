package ops

import (
	"strings"

	"github.com/cpnode/cpnode/store"
)

// A deleted user's ACLs stay, as in Kafka, and so does its name in super.users. An OAuth token of that name would inherit both, so
// the state remembers the name, and package access rejects such tokens. It remembers every name, since super.users is
// configuration, which Apply cannot see.

// maxDeletedUsers bounds the remembered names. Those that still have their user's ACLs may exceed it, and maxACLs bounds them.
const maxDeletedUsers = 10_000

// deleteUser removes a user, which must exist, and remembers its name.
func deleteUser(tx *store.WriteTx, name string) error {
	if err := tx.DropUser(name); err != nil || !rulesOf(&tx.ReadTx).hasExclusiveNames() {
		return err
	}
	all, err := tx.Access()
	if err != nil {
		return err
	}
	if err := forgetOldestDeletedUser(tx); err != nil {
		return err
	}
	return tx.PutDeletedUser(name, store.DeletedUser{Version: all.Version})
}

// forgetOldestDeletedUser makes room for one name at the limit. It never forgets one that still has its user's ACLs.
func forgetOldestDeletedUser(tx *store.WriteTx) error {
	count := 0
	if err := tx.DeletedUsers(func(string, store.DeletedUser) { count++ }); err != nil || count < maxDeletedUsers {
		return err
	}
	allowed, err := allowedUsers(&tx.ReadTx)
	if err != nil {
		return err
	}
	var oldest string
	var oldestVersion uint64
	err = tx.DeletedUsers(func(name string, u store.DeletedUser) {
		hasOldACLs := allowed[name] && !u.Regranted
		if !hasOldACLs && (oldest == "" || u.Version < oldestVersion) {
			oldest = name
			oldestVersion = u.Version
		}
	})
	if err != nil || oldest == "" {
		return err
	}
	return tx.DropDeletedUser(oldest)
}

// regrantDeletedUsers must precede the creation of ACLs. If they allow something to a deleted user's name that has no such ACL left,
// they are meant for whoever has that name now.
func regrantDeletedUsers(tx *store.WriteTx, created []store.ACL) error {
	var allowed map[string]bool // read only when needed, since that scans all ACLs
	for _, acl := range created {
		name, allows := userAllowedBy(acl)
		if !allows {
			continue
		}
		u, deleted, err := tx.DeletedUser(name)
		if err != nil {
			return err
		}
		if !deleted || u.Regranted {
			continue
		}
		if allowed == nil {
			if allowed, err = allowedUsers(&tx.ReadTx); err != nil {
				return err
			}
		}
		if allowed[name] {
			continue
		}
		u.Regranted = true
		if err := tx.PutDeletedUser(name, u); err != nil {
			return err
		}
	}
	return nil
}

// allowedUsers returns the names to which an ACL allows something.
func allowedUsers(tx *store.ReadTx) (map[string]bool, error) {
	names := map[string]bool{}
	err := tx.ACLs(func(acl store.ACL) {
		if name, allows := userAllowedBy(acl); allows {
			names[name] = true
		}
	})
	return names, err
}

// userAllowedBy returns the user's name in an ACL, and whether the ACL allows something to a user at all.
func userAllowedBy(acl store.ACL) (name string, allows bool) {
	name, isUser := strings.CutPrefix(acl.Principal, "User:")
	return name, isUser && acl.Permission == Allow
}
