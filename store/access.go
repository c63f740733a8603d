package store

// Access is the one row about users and rights as a whole. A state that never had any has none.
type Access struct {
	// Version counts the changes of this row, of users and of ACLs: a copy in memory is good while it stays.
	Version uint64
	On      bool // every port asks for a user
	Users   int64
	ACLs    int64
	// DecoyKey is kept for the digest alone. It comes of the first password: show clients nothing that is made from it.
	DecoyKey []byte
}

// User is somebody who logs in with a password or a token.
type User struct {
	// Created and PasswordSet are values of Access.Version. They tell a user, and a password, from earlier ones.
	Created     uint64
	PasswordSet uint64
	Admin       bool
	Credentials []Credential
	Tokens      []Token
}

// Credential is what a server keeps of a password for one SCRAM mechanism (RFC 5802).
type Credential struct {
	Mechanism                  string
	Iterations                 int32
	Salt, StoredKey, ServerKey []byte
}

// Token is what is kept of a bearer token.
type Token struct {
	ID        string
	Hash      []byte // SHA-256
	ExpiresAt int64
}

// ACL is one of Kafka's access control entries, in Kafka's words. All of it is the key of its row.
type ACL struct {
	ResourceType, ResourceName, PatternType string
	Principal, Host, Operation, Permission  string
}

// Access is the row, or the zero one.
func (tx *ReadTx) Access() (Access, error) {
	a, _, err := getRow(tx, bucketAccess, metaKey, decodeAccess)
	return a, err
}

// ChangeAccess writes the row as change leaves it, with the next version.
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

// User is the row of a user.
func (tx *ReadTx) User(name string) (User, bool, error) {
	if name == "" {
		return User{}, false, nil
	}
	return getRow(tx, bucketUsers, []byte(name), decodeUser)
}

// Users calls fn for each user, by name.
func (tx *ReadTx) Users(fn func(name string, u *User)) error {
	return tx.scan(bucketUsers, nil, func(key, payload []byte) (bool, error) {
		u, err := decodeUser(key, payload)
		if err == nil {
			fn(string(key), &u)
		}
		return true, err
	})
}

// PutUser writes the row of a user.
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

// DropUser removes a user, who must exist.
func (tx *WriteTx) DropUser(name string) error {
	if err := tx.delete(bucketUsers, []byte(name)); err != nil {
		return err
	}
	return tx.ChangeAccess(func(a *Access) { a.Users-- })
}

// ACLs calls fn for each ACL. Those of one resource follow each other.
func (tx *ReadTx) ACLs(fn func(ACL)) error {
	return tx.scan(bucketACLs, nil, func(key, _ []byte) (bool, error) {
		acl, err := decodeACLKey(key)
		if err == nil {
			fn(acl)
		}
		return true, err
	})
}

// HasACL says whether exactly this ACL exists.
func (tx *ReadTx) HasACL(acl ACL) (bool, error) {
	_, ok, err := tx.get(bucketACLs, appendACLKey(nil, acl))
	return ok, err
}

// AddACL writes an ACL, which must be new.
func (tx *WriteTx) AddACL(acl ACL) error {
	if err := tx.put(bucketACLs, appendACLKey(nil, acl), nil); err != nil {
		return err
	}
	return tx.ChangeAccess(func(a *Access) { a.ACLs++ })
}

// DropACL removes an ACL, which must exist.
func (tx *WriteTx) DropACL(acl ACL) error {
	if err := tx.delete(bucketACLs, appendACLKey(nil, acl)); err != nil {
		return err
	}
	return tx.ChangeAccess(func(a *Access) { a.ACLs-- })
}
