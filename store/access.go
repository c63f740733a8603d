package store

// Users and ACLs are kept in three tables. Every change to users or acls also rewrites the row of access, so that its
// counts match the tables and its version invalidates cached copies.
//
//	access | metaKey |                                      -> Access
//	users  | name ... |                                     -> User
//	acls   | the fields of ACL, each after its length ... | -> nothing

// Access is the single row with the cluster-wide state of authentication and authorization. It exists only once access
// control has been used, or SharedNames is set.
type Access struct {
	// Version increases with every change to this row, a user or an ACL. A cached copy is valid while it is unchanged.
	Version uint64
	On      bool // every listener requires authentication
	Users   int64
	ACLs    int64
	// DecoyKey is unused, and is kept only so that the digest does not change. It is derived from the first password,
	// so nothing computed from it may be shown to clients.
	DecoyKey []byte
	// SharedNames marks a cluster that was upgraded from a release in which OAuth tokens could be named like users.
	SharedNames bool `json:",omitempty"`
}

// User is the row of a principal that logs in with a password or a token.
type User struct {
	// Created and PasswordSet are the values of Access.Version at those changes. They distinguish this user, and this
	// password, from earlier ones of the same name.
	Created     uint64
	PasswordSet uint64
	Admin       bool
	Credentials []Credential
	Tokens      []Token
}

// Credential is what a server stores of a password for one SCRAM mechanism (RFC 5802).
type Credential struct {
	Mechanism                  string
	Iterations                 int32
	Salt, StoredKey, ServerKey []byte
}

// Token is the stored form of a bearer token: its hash, never the token itself.
type Token struct {
	ID        string
	Hash      []byte // SHA-256
	ExpiresAt int64
}

// ACL is a Kafka access control entry, with Kafka's names for its values. All fields together are the key of its row.
type ACL struct {
	ResourceType, ResourceName, PatternType string
	Principal, Host, Operation, Permission  string
}

// Access returns the access row, or the zero value if there is none.
func (tx *ReadTx) Access() (Access, error) {
	a, _, err := getRow(tx, bucketAccess, metaKey, decodeAccess)
	return a, err
}

// ChangeAccess increments the version of the access row, lets change modify the row, and writes it.
func (tx *WriteTx) ChangeAccess(change func(*Access)) error {
	a, err := tx.Access()
	if err != nil {
		return err
	}
	tx.changes++
	a.Version++
	change(&a)
	return tx.put(bucketAccess, metaKey, appendAccess(tx.arena.Buf(64), &a))
}

// KeepSharedNames sets Access.SharedNames. The version stays: no decision changes, and version 0 must go on saying that
// access control has never been used.
func (tx *WriteTx) KeepSharedNames() error {
	a, err := tx.Access()
	if err != nil {
		return err
	}
	tx.changes++
	a.SharedNames = true
	return tx.put(bucketAccess, metaKey, appendAccess(tx.arena.Buf(64), &a))
}

// User returns the user with the given name, and whether it exists.
func (tx *ReadTx) User(name string) (User, bool, error) {
	if name == "" {
		return User{}, false, nil
	}
	return getRow(tx, bucketUsers, []byte(name), decodeUser)
}

// Users calls fn for each user, in order of name.
func (tx *ReadTx) Users(fn func(name string, u *User)) error {
	return tx.scan(bucketUsers, nil, func(key, payload []byte) (bool, error) {
		u, err := decodeUser(key, payload)
		if err == nil {
			fn(string(key), &u)
		}
		return true, err
	})
}

// PutUser creates or replaces a user, and advances Access.Version.
func (tx *WriteTx) PutUser(name string, u User) error {
	_, existed, err := tx.User(name)
	if err != nil {
		return err
	}
	if err := tx.put(bucketUsers, []byte(name), appendUser(tx.arena.Buf(512), &u)); err != nil {
		return err
	}
	return tx.ChangeAccess(func(a *Access) {
		if !existed {
			a.Users++
		}
	})
}

// DropUser removes a user, which must exist, and advances Access.Version.
func (tx *WriteTx) DropUser(name string) error {
	if err := tx.delete(bucketUsers, []byte(name)); err != nil {
		return err
	}
	return tx.ChangeAccess(func(a *Access) { a.Users-- })
}

// ACLs calls fn for each ACL. The ACLs of one resource are adjacent.
func (tx *ReadTx) ACLs(fn func(ACL)) error {
	return tx.scan(bucketACLs, nil, func(key, _ []byte) (bool, error) {
		acl, err := decodeACLKey(key)
		if err == nil {
			fn(acl)
		}
		return true, err
	})
}

// HasACL reports whether exactly this ACL exists.
func (tx *ReadTx) HasACL(acl ACL) (bool, error) {
	_, ok, err := tx.get(bucketACLs, appendACLKey(nil, acl))
	return ok, err
}

// AddACL adds an ACL, which must not exist yet, and advances Access.Version.
func (tx *WriteTx) AddACL(acl ACL) error {
	if err := tx.put(bucketACLs, appendACLKey(nil, acl), nil); err != nil {
		return err
	}
	return tx.ChangeAccess(func(a *Access) { a.ACLs++ })
}

// DropACL removes an ACL, which must exist, and advances Access.Version.
func (tx *WriteTx) DropACL(acl ACL) error {
	if err := tx.delete(bucketACLs, appendACLKey(nil, acl)); err != nil {
		return err
	}
	return tx.ChangeAccess(func(a *Access) { a.ACLs-- })
}
